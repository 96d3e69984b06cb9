/**
 * The story of a run for people: one line for each command that goes through the proxy and says something about
 * messages, and for each delivery. It decodes what passes and changes nothing.
 */
import { createWriteStream, type WriteStream } from "node:fs"
import * as Frame from "../../src/Protocol/frame.ts"
import type { BaseCommand, CommandSubscribe, MessageIdData } from "../../src/Protocol/PulsarApiGenerated.js"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import type { Direction } from "./Schedule.ts"

const type = Frame.CommandType

const idOf = (id: MessageIdData | null | undefined): string => id == null ? "-" : `${id.ledgerId}:${id.entryId}`

/** Neighbouring ids as a range. */
const rangesOf = (ids: ReadonlyArray<MessageIdData>): string =>
  ids.length > 4 ? `${idOf(ids[0])}..${idOf(ids[ids.length - 1])} (${ids.length})` : ids.map(idOf).join(" ")

/** What an entry says of its message. */
const entryOf = (body: Uint8Array | undefined): string => {
  const entry = Frame.decodeEntry(body, false)
  if (entry._tag === "Failure") return entry.failure.message
  const { metadata, payload } = entry.success
  const { chunkId, numChunksFromMsg, producerName, sequenceId } = metadata
  const chunk = numChunksFromMsg > 1 ? ` chunk ${chunkId} of ${numChunksFromMsg}` : ""
  return `${producerName} seq ${sequenceId}${chunk}, ${payload.length} bytes`
}

export class Trace {
  private readonly out: WriteStream
  private readonly started = Date.now()
  private links = 0

  constructor(file: string) {
    this.out = createWriteStream(file)
  }

  line(text: string): void {
    this.out.write(`${((Date.now() - this.started) / 1000).toFixed(3).padStart(8)} ${text}\n`)
  }

  /** A connection through the proxy: what it is told of each frame that is passed on. */
  link(): (direction: Direction, frame: Uint8Array) => void {
    const link = ++this.links
    const names = new Map<string, string>()
    this.line(`#${link} opened`)
    return (direction, frame) => {
      const decoded = Frame.decodeFrame(frame.subarray(4))
      const text = decoded._tag === "Failure"
        ? decoded.failure.message
        : this.textOf(names, decoded.success.command, decoded.success.body)
      if (text !== undefined) this.line(`#${link} ${direction === "up" ? ">" : "<"} ${text}`)
    }
  }

  private textOf(names: Map<string, string>, command: BaseCommand, body: Uint8Array | undefined): string | undefined {
    const consumer = (id: unknown) => names.get(`c${id}`) ?? `consumer ${id}`
    const producer = (id: unknown) => names.get(`p${id}`) ?? `producer ${id}`
    switch (command.type) {
      case type.PRODUCER: {
        const { epoch, producerId, requestId, topic } = command.producer!
        names.set(`p${producerId}`, `producer ${producerId} ${topic.replace(/^.*\//, "")}`)
        return `PRODUCER ${producer(producerId)} epoch ${epoch} request ${requestId}`
      }
      case type.PRODUCER_SUCCESS: {
        const { lastSequenceId, producerName, requestId } = command.producerSuccess!
        return `PRODUCER_SUCCESS ${producerName} last ${lastSequenceId} request ${requestId}`
      }
      case type.SEND:
        return `SEND ${producer(command.send!.producerId)}: ${entryOf(body)}`
      case type.SEND_RECEIPT: {
        const { messageId, producerId, sequenceId } = command.sendReceipt!
        return `RECEIPT ${producer(producerId)} seq ${sequenceId} at ${idOf(messageId)}`
      }
      case type.SEND_ERROR: {
        const { error, message, producerId, sequenceId } = command.sendError!
        return `SEND_ERROR ${producer(producerId)} seq ${sequenceId}: ${error} ${message}`
      }
      case type.SUBSCRIBE: {
        const { consumerEpoch, consumerId, requestId, subscription, topic }: CommandSubscribe = command.subscribe!
        names.set(`c${consumerId}`, `consumer ${consumerId} ${topic.replace(/^.*\//, "")} ${subscription}`)
        return `SUBSCRIBE ${consumer(consumerId)} epoch ${consumerEpoch} request ${requestId}`
      }
      case type.MESSAGE: {
        const { consumerId, messageId, redeliveryCount } = command.message!
        const epoch = Object.hasOwn(command.message!, "consumerEpoch") ? ` epoch ${command.message!.consumerEpoch}` : ""
        return `MESSAGE ${consumer(consumerId)} ${idOf(messageId)}${epoch} again ${redeliveryCount}: ${entryOf(body)}`
      }
      case type.ACK: {
        const { ackType, consumerId, messageId, requestId, validationError } = command.ack!
        const how = ackType === pulsar.proto.CommandAck.AckType.Cumulative ? "ACK up to" : "ACK"
        const why = Object.hasOwn(command.ack!, "validationError") ? ` as damaged ${validationError}` : ""
        return `${how} ${consumer(consumerId)} ${rangesOf(messageId)}${why} request ${requestId}`
      }
      case type.ACK_RESPONSE:
        return `ACK_RESPONSE request ${command.ackResponse!.requestId} ${command.ackResponse!.message}`
      case type.FLOW:
        return `FLOW ${consumer(command.flow!.consumerId)} ${command.flow!.messagePermits}`
      case type.REDELIVER_UNACKNOWLEDGED_MESSAGES: {
        const { consumerEpoch, consumerId, messageIds } = command.redeliverUnacknowledgedMessages!
        return `REDELIVER ${consumer(consumerId)} epoch ${consumerEpoch} ${rangesOf(messageIds)}`
      }
      case type.ACTIVE_CONSUMER_CHANGE: {
        const { consumerId, isActive } = command.activeConsumerChange!
        return `ACTIVE ${consumer(consumerId)} ${isActive}`
      }
      case type.CLOSE_PRODUCER:
        return `CLOSE ${producer(command.closeProducer!.producerId)}`
      case type.CLOSE_CONSUMER:
        return `CLOSE ${consumer(command.closeConsumer!.consumerId)}`
      case type.SUCCESS:
        return `SUCCESS request ${command.success!.requestId}`
      case type.ERROR:
        return `ERROR request ${command.error!.requestId}: ${command.error!.error} ${command.error!.message}`
      default:
        return undefined
    }
  }

  async end(): Promise<void> {
    await new Promise<void>((resolve) => this.out.end(resolve))
  }
}
