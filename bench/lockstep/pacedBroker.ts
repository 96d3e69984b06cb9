/** A broker for one client and a topic of 8 partitions, or several topics that repeat those. It delivers or confirms messages only during `work`. */
import * as Result from "effect/Result"
import { once } from "node:events"
import { type AddressInfo, createServer, type Socket } from "node:net"
import { setImmediate as nextTurn } from "node:timers/promises"
import * as Frame from "../../src/Protocol/frame.ts"
import { FrameSplitter } from "../../src/Protocol/frameSplitter.ts"
import type { BaseCommandInput, CommandSend, SchemaInput } from "../../src/Protocol/PulsarApiGenerated.js"

const { CommandType: Type } = Frame
const partitions = 8
const schemaVersion = new Uint8Array(8)

interface StoredEntry {
  readonly metadata: Uint8Array
  readonly payload: Uint8Array
  readonly messages: number
}

/** The entries of each partition. */
export type Stored = ReadonlyArray<Array<StoredEntry>>

export const emptyTopic = (): Stored => Array.from({ length: partitions }, () => [])

const partitionOf = (topic: string) => Number(/\d+$/.exec(topic)?.[0]) % partitions

interface Subscriber {
  readonly consumerId: number
  readonly partition: number
  readonly socket: Socket
  permits: number
  nextEntry: number
}

export class PacedBroker {
  url = ""
  private stored: Stored | undefined
  private readonly partitionOfProducer = new Map<number, number>()
  private readonly subscribers: Array<Subscriber> = []
  private bursts = 0
  private readonly unconfirmed: Array<{ readonly send: CommandSend; readonly socket: Socket }> = []
  private confirmed = 0
  private schema: SchemaInput | undefined
  private wake = () => {}

  /** A producer adds to `stored`, and a consumer gets its entries again and again. Without it, the broker keeps nothing. */
  static async start(stored?: Stored): Promise<PacedBroker> {
    const broker = new PacedBroker()
    broker.stored = stored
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

  /** Delivers `count` messages in as few writes as the permits allow. Each subscriber gets `burst` of them in its turn. */
  async deliverBacklog(count: number, burst: number): Promise<void> {
    for (let left = count; left > 0;) {
      const sockets = new Set(this.subscribers.map(({ socket }) => socket))
      const before = left
      for (const socket of sockets) socket.cork()
      for (let done; left > 0 && (done = this.deliver(Math.min(burst, left))) > 0;) left -= done
      for (const socket of sockets) socket.uncork()
      await (left < before ? nextTurn() : new Promise<void>((resolve) => this.wake = resolve))
    }
  }

  private serve(socket: Socket): void {
    const splitter = new FrameSplitter()
    socket.on("error", () => {}).on("data", (chunk: Buffer) => {
      splitter.push(chunk, (bytes) => {
        const frame = Frame.decodeFrame(bytes)
        if (frame._tag === "Failure") throw frame.failure
        const answer = this.answer(frame.success, socket)
        if (answer !== undefined) socket.write(Frame.encodeCommand(answer))
      })
      this.wake()
    })
  }

  private answer({ body, command }: Frame.Frame, socket: Socket): BaseCommandInput | undefined {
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
        const { producerId, requestId, topic } = command.producer!
        this.partitionOfProducer.set(Number(producerId), partitionOf(topic))
        const producerSuccess = { requestId, producerName: "standalone-0-17", schemaVersion }
        return { type: Type.PRODUCER_SUCCESS, producerSuccess }
      }
      case Type.SEND:
        this.store(command.send!, body!)
        return void this.unconfirmed.push({ send: command.send!, socket })
      case Type.SUBSCRIBE: {
        const { consumerId, requestId, schema, topic } = command.subscribe!
        const partition = partitionOf(topic)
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

  private store({ numMessages, producerId }: CommandSend, body: Uint8Array): void {
    if (this.stored === undefined) return
    const { metadata, payload } = Result.getOrThrow(Frame.decodeEntry(Uint8Array.from(body)))
    const entry = { metadata: Frame.encodeMetadata(metadata), payload, messages: numMessages }
    this.stored[this.partitionOfProducer.get(Number(producerId))!].push(entry)
  }

  /** Writes about `most` messages of one partition, and returns their number. */
  private deliver(most: number): number {
    const mayGet = ({ partition, permits }: Subscriber) => permits > 0 && this.stored![partition].length > 0
    if (!this.subscribers.some(mayGet)) return 0
    const subscriber = this.subscribers[this.bursts++ % this.subscribers.length]
    if (!mayGet(subscriber)) return this.deliver(most)
    const { consumerId, partition, socket } = subscriber
    const entries = this.stored![partition]
    const frames: Array<Frame.EntryFrame> = []
    let count = 0
    while (count < Math.min(most, subscriber.permits)) {
      const entryId = subscriber.nextEntry++
      const { messages, metadata, payload } = entries[entryId % entries.length]
      const message = { consumerId, messageId: { ledgerId: 1234 + partition, entryId, partition } }
      frames.push(Frame.encodeEntry({ type: Type.MESSAGE, message }, metadata, payload))
      count += messages
    }
    subscriber.permits -= count
    socket.write(Buffer.concat(frames.flatMap(({ head, payload }) => [head, payload])))
    return count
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
