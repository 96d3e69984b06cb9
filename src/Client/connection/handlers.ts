/**
 * Routes the broker's commands to the producers, consumers and watchers of one connection, by their ids. Each of them
 * is notified once when the connection is lost.
 */
import { CommandType } from "../../Protocol/frame.ts"
import type {
  BaseCommand,
  CommandActiveConsumerChange,
  CommandCloseConsumer,
  CommandCloseProducer,
  CommandMessage,
  CommandSendError,
  CommandSendReceipt,
  CommandTopicMigrated
} from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { Answer } from "./requests.ts"

/** Receives the broker's commands for one producer. Its methods are called synchronously, and must not throw. */
export interface ProducerHandler {
  onReceipt(receipt: CommandSendReceipt): void
  onSendError(error: CommandSendError): void
  onClosed(command: CommandCloseProducer): void
  onMigrated(command: CommandTopicMigrated): void
  onConnectionLost(error: PulsarError.PulsarError): void
}

/** Receives the broker's commands for one consumer. Its methods are called synchronously, and must not throw. */
export interface ConsumerHandler {
  /** The session's `EntryReader`, which turns an entry into messages. Every consumer has one: it is not Pulsar's Reader. */
  readonly reader: { onMessage(command: CommandMessage, body: Uint8Array | undefined): void }
  /**
   * Its `onReadEnd` is called after the last message of a socket read, so that the consumer can deliver, ack and grant
   * permits in bulk.
   */
  readonly buffer: { onReadEnd(): void }
  onClosed(command: CommandCloseConsumer): void
  onActiveChange(command: CommandActiveConsumerChange): void
  onEndOfTopic(): void
  onMigrated(command: CommandTopicMigrated): void
  onConnectionLost(error: PulsarError.PulsarError): void
}

/** Receives the names of created and deleted topics. Its methods are called synchronously, and must not throw. */
export interface TopicWatcher {
  onChange(topics: ReadonlyArray<string>): void
  onConnectionLost(error: PulsarError.PulsarError): void
}

/**
 * A session that only sends requests, and must learn when its connection is lost. Called synchronously; must not throw.
 */
export interface ConnectionObserver {
  onConnectionLost(error: PulsarError.PulsarError): void
}

/** Receives every answer to a request that the broker answers again at each change. Called synchronously; must not throw. */
export interface WatchHandler extends ConnectionObserver {
  onUpdate(command: BaseCommand, objection: Answer["objection"]): void
}

export class Handlers {
  private readonly producers = new Map<number, ProducerHandler>()
  private readonly consumers = new Map<number, ConsumerHandler>()
  /** The watchers of topic lists, by their ids. */
  readonly watchers = new Map<number, TopicWatcher>()
  /** The watches, by the id of the request that began each. */
  readonly watches = new Map<number, WatchHandler>()
  readonly observers = new Set<ConnectionObserver>()
  private readonly touched = new Set<ConsumerHandler>()
  private readonly onOther: (command: BaseCommand) => void

  /** `onOther` receives the commands that are not addressed to a producer, consumer or watcher. */
  constructor(onOther: (command: BaseCommand) => void) {
    this.onOther = onOther
  }

  addProducer(id: number, handler: ProducerHandler): void {
    this.producers.set(id, handler)
  }
  addConsumer(id: number, handler: ConsumerHandler): void {
    this.consumers.set(id, handler)
  }
  /** Removes a producer's handler, unless another handler has since been registered under its id. */
  removeProducer(id: number, handler: ProducerHandler): void {
    if (this.producers.get(id) === handler) this.producers.delete(id)
  }
  removeConsumer(id: number, handler: ConsumerHandler): void {
    if (this.consumers.get(id) === handler) this.consumers.delete(id)
  }

  dispatch(command: BaseCommand, body: Uint8Array | undefined): void {
    switch (command.type) {
      case CommandType.MESSAGE: {
        const handler = this.consumers.get(Uint64.toNumber(command.message!.consumerId))
        if (handler === undefined) return
        this.touched.add(handler)
        return handler.reader.onMessage(command.message!, body)
      }
      case CommandType.SEND_RECEIPT:
        return this.producers.get(Uint64.toNumber(command.sendReceipt!.producerId))?.onReceipt(command.sendReceipt!)
      case CommandType.SEND_ERROR:
        return this.producers.get(Uint64.toNumber(command.sendError!.producerId))?.onSendError(command.sendError!)
      case CommandType.WATCH_TOPIC_UPDATE: {
        const { deletedTopics, newTopics, watcherId } = command.watchTopicUpdate!
        return this.watchers.get(Uint64.toNumber(watcherId))?.onChange([...newTopics, ...deletedTopics])
      }
      case CommandType.SCALABLE_TOPIC_ASSIGNMENT_UPDATE: {
        const id = Uint64.toNumber(command.scalableTopicAssignmentUpdate!.consumerId)
        return this.watches.get(id)?.onUpdate(command, undefined)
      }
      case CommandType.CLOSE_PRODUCER: {
        const id = Uint64.toNumber(command.closeProducer!.producerId)
        const handler = this.producers.get(id)
        // The broker has already dropped this producer, so stop routing commands to it.
        this.producers.delete(id)
        return handler?.onClosed(command.closeProducer!)
      }
      case CommandType.CLOSE_CONSUMER: {
        const id = Uint64.toNumber(command.closeConsumer!.consumerId)
        const handler = this.consumers.get(id)
        this.consumers.delete(id)
        return handler?.onClosed(command.closeConsumer!)
      }
      case CommandType.ACTIVE_CONSUMER_CHANGE: {
        const change = command.activeConsumerChange!
        return this.consumers.get(Uint64.toNumber(change.consumerId))?.onActiveChange(change)
      }
      case CommandType.REACHED_END_OF_TOPIC:
        return this.consumers.get(Uint64.toNumber(command.reachedEndOfTopic!.consumerId))?.onEndOfTopic()
      case CommandType.TOPIC_MIGRATED: {
        const migrated = command.topicMigrated!
        const id = Uint64.toNumber(migrated.resourceId)
        // Ignore resource types that a newer broker may add: their ids are unrelated to producer and consumer ids.
        return [this.producers, this.consumers][migrated.resourceType]?.get(id)?.onMigrated(migrated)
      }
      default:
        return this.onOther(command)
    }
  }

  onReadEnd(): void {
    if (this.touched.size > 0) {
      for (const handler of this.touched) handler.buffer.onReadEnd()
      this.touched.clear()
    }
  }

  onConnectionLost(error: PulsarError.PulsarError): void {
    const handlers = [
      ...this.producers.values(),
      ...this.consumers.values(),
      ...this.watchers.values(),
      ...this.watches.values(),
      ...this.observers
    ]
    this.producers.clear()
    this.consumers.clear()
    this.watchers.clear()
    this.watches.clear()
    this.observers.clear()
    this.touched.clear()
    for (const handler of handlers) handler.onConnectionLost(error)
  }
}
