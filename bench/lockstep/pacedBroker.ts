/** A broker for one client and a topic of 8 partitions. It stores nothing, and delivers or confirms messages only during `work`. */
import { once } from "node:events"
import { type AddressInfo, createServer, type Socket } from "node:net"
import { setImmediate as nextTurn } from "node:timers/promises"
import * as Frame from "../../src/Protocol/frame.ts"
import { FrameSplitter } from "../../src/Protocol/frameSplitter.ts"
import type { BaseCommand, BaseCommandInput, CommandSend, SchemaInput } from "../../src/Protocol/PulsarApiGenerated.js"
import { entries, partitions, schemaVersion } from "./storedOrders.ts"

const { CommandType: Type } = Frame

interface Subscriber {
  readonly consumerId: number
  readonly partition: number
  readonly socket: Socket
  permits: number
  nextEntry: number
}

export class PacedBroker {
  url = ""
  private readonly subscribers: Array<Subscriber> = []
  private bursts = 0
  private readonly unconfirmed: Array<{ readonly send: CommandSend; readonly socket: Socket }> = []
  private confirmed = 0
  private schema: SchemaInput | undefined
  private wake = () => {}

  static async start(): Promise<PacedBroker> {
    const broker = new PacedBroker()
    const server = createServer({ noDelay: true }, (socket) => broker.serve(socket))
    await once(server.listen(0, "127.0.0.1"), "listening")
    broker.url = `pulsar://127.0.0.1:${(server.address() as AddressInfo).port}`
    return broker
  }

  /** Delivers or confirms `count` messages, with at most `burst` in one write. */
  async work(side: "produce" | "consume", count: number, burst: number): Promise<void> {
    for (let left = count; left > 0;) {
      const most = Math.min(burst, left)
      const done = side === "consume" ? this.deliver(most) : this.confirm(most)
      left -= done
      await (done > 0 ? nextTurn() : new Promise<void>((resolve) => this.wake = resolve))
    }
  }

  private serve(socket: Socket): void {
    const splitter = new FrameSplitter()
    socket.on("error", () => {}).on("data", (chunk: Buffer) => {
      splitter.push(chunk, (bytes) => {
        const frame = Frame.decodeFrame(bytes)
        if (frame._tag === "Failure") throw frame.failure
        const answer = this.answer(frame.success.command, socket)
        if (answer !== undefined) socket.write(Frame.encodeCommand(answer))
      })
      this.wake()
    })
  }

  private answer(command: BaseCommand, socket: Socket): BaseCommandInput | undefined {
    switch (command.type) {
      case Type.CONNECT:
        return { type: Type.CONNECTED, connected: { serverVersion: "Pulsar Server4.0.8", protocolVersion: 21 } }
      case Type.PING:
        return { type: Type.PONG, pong: {} }
      case Type.PARTITIONED_METADATA: {
        const { requestId, topic } = command.partitionMetadata!
        const partitionMetadataResponse = {
          requestId,
          response: 0,
          partitions: topic.endsWith("orders") ? partitions : 0
        }
        return { type: Type.PARTITIONED_METADATA_RESPONSE, partitionMetadataResponse }
      }
      case Type.LOOKUP: {
        const { requestId } = command.lookupTopic!
        const lookupTopicResponse = { requestId, brokerServiceUrl: this.url, response: 1, authoritative: true }
        return { type: Type.LOOKUP_RESPONSE, lookupTopicResponse }
      }
      case Type.PRODUCER: {
        const producerSuccess = {
          requestId: command.producer!.requestId,
          producerName: "standalone-0-17",
          schemaVersion
        }
        return { type: Type.PRODUCER_SUCCESS, producerSuccess }
      }
      case Type.SEND:
        return void this.unconfirmed.push({ send: command.send!, socket })
      case Type.SUBSCRIBE: {
        const { consumerId, requestId, schema, topic } = command.subscribe!
        const partition = Number(/\d+$/.exec(topic)![0])
        this.schema = schema ?? this.schema
        this.subscribers.push({ consumerId: Number(consumerId), partition, socket, permits: 0, nextEntry: 0 })
        return { type: Type.SUCCESS, success: { requestId } }
      }
      case Type.GET_SCHEMA: {
        const getSchemaResponse = { requestId: command.getSchema!.requestId, schema: this.schema, schemaVersion }
        return { type: Type.GET_SCHEMA_RESPONSE, getSchemaResponse }
      }
      case Type.GET_LAST_MESSAGE_ID: {
        const { requestId } = command.getLastMessageId!
        const getLastMessageIdResponse = { requestId, lastMessageId: { ledgerId: 1234, entryId: 2 ** 40 } }
        return { type: Type.GET_LAST_MESSAGE_ID_RESPONSE, getLastMessageIdResponse }
      }
      case Type.FLOW: {
        const { consumerId, messagePermits } = command.flow!
        this.subscribers.find((one) => one.consumerId === Number(consumerId))!.permits += messagePermits
        return undefined
      }
      case Type.ACK: {
        const { consumerId, requestId } = command.ack!
        const wantsReceipt = Object.hasOwn(command.ack!, "requestId")
        return wantsReceipt ? { type: Type.ACK_RESPONSE, ackResponse: { consumerId, requestId } } : undefined
      }
      default:
        return undefined
    }
  }

  /** Writes up to `most` messages of one partition, and returns their number. */
  private deliver(most: number): number {
    if (!this.subscribers.some(({ permits }) => permits > 0)) return 0
    const subscriber = this.subscribers[this.bursts++ % this.subscribers.length]
    if (subscriber.permits === 0) return this.deliver(most)
    const { consumerId, partition, socket } = subscriber
    const frames = Array.from({ length: Math.min(most, subscriber.permits) }, () => {
      const entryId = subscriber.nextEntry++
      const { metadata, payload } = entries[partition][entryId % entries[partition].length]
      const message = { consumerId, messageId: { ledgerId: 1234 + partition, entryId, partition } }
      return Frame.encodeEntry({ type: Type.MESSAGE, message }, metadata, payload)
    })
    subscriber.permits -= frames.length
    socket.write(Buffer.concat(frames.flatMap(({ head, payload }) => [head, payload])))
    return frames.length
  }

  /** Writes the receipts of about `most` messages, and returns their number. */
  private confirm(most: number): number {
    const socket = this.unconfirmed[0]?.socket
    const frames: Array<Uint8Array> = []
    let count = 0
    while (count < most && socket !== undefined && this.unconfirmed[0]?.socket === socket) {
      const { highestSequenceId, numMessages, producerId, sequenceId } = this.unconfirmed.shift()!.send
      const messageId = { ledgerId: 1234 + Number(producerId) % partitions, entryId: this.confirmed++ }
      const sendReceipt = { producerId, sequenceId, messageId, highestSequenceId }
      frames.push(Frame.encodeCommand({ type: Type.SEND_RECEIPT, sendReceipt }))
      count += numMessages
    }
    socket?.write(Buffer.concat(frames))
    return count
  }
}
