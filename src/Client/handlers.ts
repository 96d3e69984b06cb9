/**
 * The sessions on one connection, by their ids. Each gets the broker's commands for it, and hears once of the connection's end.
 */
import { CommandType } from "../Protocol/frame.ts"
import type {
  BaseCommand,
  CommandActiveConsumerChange,
  CommandCloseConsumer,
  CommandCloseProducer,
  CommandMessage,
  CommandSendError,
  CommandSendReceipt,
  CommandTopicMigrated
} from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import type * as PulsarError from "../PulsarError.ts"

/** What the broker says to a producer. Called synchronously; must not throw. */
export interface ProducerHandler {
  onReceipt(receipt: CommandSendReceipt): void
  onSendError(error: CommandSendError): void
  onClosed(command: CommandCloseProducer): void
  onMigrated(command: CommandTopicMigrated): void
  onConnectionLost(error: PulsarError.PulsarError): void
}

/** What the broker says to a consumer. Called synchronously; must not throw. */
export interface ConsumerHandler {
  readonly reader: { onMessage(command: CommandMessage, body: Uint8Array | undefined): void }
  /** After the last message of one read: the moment to hand over, acknowledge and ask for more in bulk. */
  readonly buffer: { onReadEnd(): void }
  onClosed(command: CommandCloseConsumer): void
  onActiveChange(command: CommandActiveConsumerChange): void
  onEndOfTopic(): void
  onMigrated(command: CommandTopicMigrated): void
  onConnectionLost(error: PulsarError.PulsarError): void
}

/** Somebody who wants to know which topics come and go. Called synchronously; must not throw. */
export interface TopicWatcher {
  onChange(topics: ReadonlyArray<string>): void
  onConnectionLost(error: PulsarError.PulsarError): void
}

/** A session that only asks, and has to know when its connection ends. Called synchronously; must not throw. */
export interface ConnectionObserver {
  onConnectionLost(error: PulsarError.PulsarError): void
}

export class Handlers {
  private readonly producers = new Map<number, ProducerHandler>()
  private readonly consumers = new Map<number, ConsumerHandler>()
  private readonly watchers = new Map<number, TopicWatcher>()
  private readonly observers = new Set<ConnectionObserver>()
  private readonly touched = new Set<ConsumerHandler>()
  private readonly onOther: (command: BaseCommand) => void

  /** `onOther` gets the kinds of commands that are for no session. */
  constructor(onOther: (command: BaseCommand) => void) {
    this.onOther = onOther
  }

  addProducer(id: number, handler: ProducerHandler): void {
    this.producers.set(id, handler)
  }
  addConsumer(id: number, handler: ConsumerHandler): void {
    this.consumers.set(id, handler)
  }
  addWatcher(id: number, watcher: TopicWatcher): void {
    this.watchers.set(id, watcher)
  }
  removeWatcher(id: number): void {
    this.watchers.delete(id)
  }
  addObserver(observer: ConnectionObserver): void {
    this.observers.add(observer)
  }
  removeObserver(observer: ConnectionObserver): void {
    this.observers.delete(observer)
  }
  /** Removes a handler, unless another took its id since. */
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
      case CommandType.CLOSE_PRODUCER: {
        const id = Uint64.toNumber(command.closeProducer!.producerId)
        const handler = this.producers.get(id)
        // The broker has dropped it already, whatever it is told now.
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
        // A newer broker may move other kinds of resource, whose ids are their own.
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
      ...this.observers
    ]
    this.producers.clear()
    this.consumers.clear()
    this.watchers.clear()
    this.observers.clear()
    this.touched.clear()
    for (const handler of handlers) handler.onConnectionLost(error)
  }
}
