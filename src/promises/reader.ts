/**
 * A reader and a table view with promises.
 */
import type { Checkpoint } from "../Checkpoint.ts"
import type { TopicMessageId } from "../Consumer.ts"
import type { Delivery, Message } from "../Message.ts"
import type * as Core from "../Reader.ts"
import type * as CoreView from "../TableView.ts"
import type { Plain } from "./options.ts"
import { Resource, waitFor, type WaitOptions } from "./resource.ts"

/** The options of `client.createReader`. Only `topic` and `start` are required. */
export type ReaderOptions<A> = Plain<Core.Options<A>>

/** The options of `client.createTableView`. Only `topic` is required. */
export type TableViewOptions<A> = Plain<CoreView.Options<A>>

/**
 * Reads a topic without acknowledgements. All its reads share one position, so after `break` the next read goes on there.
 * `for await` over it gives {@link messages}.
 */
export class Reader<A> extends Resource implements AsyncIterable<Message<A>> {
  /** @internal */
  declare protected readonly core: Core.Reader<A>

  /** The name of the reader's non-durable subscription. */
  get subscription(): string {
    return this.core.subscription
  }

  /** The same as {@link messages}. */
  [Symbol.asyncIterator](): AsyncIterator<Message<A>> {
    return this.messages()[Symbol.asyncIterator]()
  }

  /** The messages from the current position on, until the reader is closed. */
  readonly messages = (): AsyncIterable<Message<A>> => this.life.follow(this.core.messages)

  /** The messages up to the end that the topic has when the loop begins. The loop throws if a close cuts it short. */
  readonly messagesToEnd = (): AsyncIterable<Message<A>> => this.life.follow(this.core.messagesToEnd, true)

  /** Like {@link messages}, with the undecodable and incomplete messages. */
  readonly deliveries = (): AsyncIterable<Delivery<A>> => this.life.follow(this.core.deliveries)

  /** Like {@link messagesToEnd}, with the undecodable and incomplete messages. */
  readonly deliveriesToEnd = (): AsyncIterable<Delivery<A>> => this.life.follow(this.core.deliveriesToEnd, true)

  /** Waits for the next message. */
  readonly readNext = (options?: WaitOptions): Promise<Message<A>> =>
    waitFor(this.life, this.core.readNext, { operation: "read", topic: this.topic }, options)

  /** Asks the broker whether there is an unread message. Prefer {@link messagesToEnd} to a loop with it. */
  readonly hasNext = (): Promise<boolean> => this.life.call(this.core.hasNext)

  /** Moves the reader to `"earliest"`, `"latest"`, a time, a checkpoint, or after a message id (with `inclusive`: to it). */
  readonly seek = (
    to: Core.Destination | Checkpoint,
    options?: { readonly inclusive?: boolean | undefined }
  ): Promise<void> => this.life.call(this.core.seek(to, options))

  /** The position after the messages that were read so far, for `start` or `seek`. Take it after your work on the last one. */
  readonly checkpoint = (): Checkpoint => this.life.read(this.core.checkpoint)

  /** Gets the id of the last message of each partition from the broker. */
  readonly lastMessageIds = (): Promise<ReadonlyArray<TopicMessageId>> => this.life.call(this.core.lastMessageIds)

  /** The bytes that were received and not yet read. */
  get queuedBytes(): number {
    return this.life.read(this.core.queuedBytes)
  }
}

/** The latest value of each key of a topic, in memory. After a failure or a close every read throws. */
export class TableView<A> extends Resource {
  /** @internal */
  declare protected readonly core: CoreView.TableView<A>

  /** Returns the latest value of a key, or `undefined` if it has none. */
  readonly get = (key: string): A | undefined => this.life.read(this.core.get, key)

  /** Returns a copy of all keys and values. */
  readonly entries = (): ReadonlyMap<string, A> => this.life.read(this.core.entries)

  /** The number of keys. */
  get size(): number {
    return this.life.read(this.core.size)
  }

  /** A snapshot of the entries, and then each change, until the view is closed. */
  readonly changes = (): AsyncIterable<CoreView.Change<A>> => this.life.follow(this.core.changes)

  /** Waits until the view has applied every message that was stored before the call. */
  readonly refresh = (): Promise<void> => this.life.call(this.core.refresh)
}
