/**
 * The probable mistakes that a consumer can see in its options and its messages. Each is logged once, and changes nothing.
 */
import * as Duration from "effect/Duration"
import * as BrokerVersion from "../../Client/brokerVersion.ts"
import type { Envelope } from "../../Message.ts"
import { comparePositions, type EntryId } from "../../MessageId.ts"
import type { BatchView } from "../../Protocol/batchView.ts"
import type { Once, Traps } from "../../Warnings/once.ts"
import type { DeliveredEntry } from "../messages/deliveredEntry.ts"
import type { CheckedOptions } from "../optionRules.ts"
import type { Selection } from "../topics.ts"

/** With the default `nackDelay`, a message has then failed for about a quarter of an hour. */
const manyRedeliveries = 16

const allChecked = 1000
const sampleEvery = 61

interface Deps {
  readonly once: Once
  readonly sentTo: Traps["sentTo"]
  readonly selection: Selection<unknown>
  readonly isReader: boolean
}

export class ReceiveTraps {
  private readonly options: CheckedOptions
  private readonly deps: Deps
  private batches = 0
  /** The broker's version at the latest chunk, which need not be parsed again. */
  private checkedVersion = ""

  constructor(options: CheckedOptions, deps: Deps) {
    this.options = options
    this.deps = deps
  }

  /** Called when the consumer has subscribed. `skipped` has the partitions whose stored messages it begins after. */
  onOpened(skipped: ReadonlyArray<string>): void {
    const { initialPosition, readCompacted, startAfter, subscription, type } = this.options
    const { isReader, once, selection, sentTo } = this.deps
    if (isReader) return
    if (readCompacted && !selection.isPersistent) this.onNotStored(selection.name, "readCompacted")
    const sent = skipped.find((topic) => sentTo.has(topic))
    if (initialPosition === undefined && startAfter === undefined && sent !== undefined) {
      const begins = `subscription ${subscription} begins after the messages that this client has sent`
      const ifNew =
        `if it is new it never gets them; make the consumer before you send, or set initialPosition: "earliest"`
      if (type === "exclusive") once.warn("own_messages_skipped", sent, `${begins}, so ${ifNew}`)
      else once.inform("own_messages_skipped", sent, `${begins}; another consumer may have handled them, but ${ifNew}`)
    }
    // Later consumers of the subscription find it at the end because this one has acknowledged everything.
    once.dismiss("own_messages_skipped")
  }

  /** Called when a subscribe is refused, because another consumer has the subscription. So that is not new. */
  onTaken(): void {
    this.deps.once.dismiss("own_messages_skipped")
  }

  /** Called for an entry that goes to the application before its delivery time. */
  onEarly({ session, topic }: DeliveredEntry): void {
    const { deps: { once }, options: { subscription } } = this
    if (!session.settings.isPersistent) return this.onNotStored(topic, "a delivery time")
    if (once.isDone("delay_ignored")) return
    once.warn(
      "delay_ignored",
      topic,
      `subscription ${subscription} gets a delayed message before its time, because the broker doesn't delay it or the clocks ` +
        "differ. It keeps such messages until they are due, and gets no others once they fill its memory; check delayedDeliveryEnabled " +
        `and the clocks, or set delays: "ignore"`
    )
  }

  onRedelivered(topic: string, redeliveryCount: number): void {
    const { deps: { isReader, once }, options: { deadLetter, subscription } } = this
    if (redeliveryCount < manyRedeliveries || deadLetter?.maxRedeliverCount !== undefined || isReader) return
    if (once.isDone("redelivered_without_limit")) return
    once.warn(
      "redelivered_without_limit",
      topic,
      `subscription ${subscription} has tried a message ${redeliveryCount} times, and its attempts have no end; ` +
        "set deadLetter: { maxRedeliverCount }"
    )
  }

  onBatch({ batchSize, session, topic }: DeliveredEntry, batch: BatchView): void {
    const { once } = this.deps
    if (session.settings.groupsKeys === true) return
    if (this.options.type !== "keyShared" || batchSize < 2 || once.isDone("batch_mixes_keys")) return
    // A correct program would pay for the search for ever, so after its first batches only samples are checked.
    if ((++this.batches > allChecked && this.batches % sampleEvery !== 0) || !batch.mixesKeys()) return
    once.warn(
      "batch_mixes_keys",
      topic,
      `a batch has messages of several keys, so Key_Shared subscription ${this.options.subscription} can give one key to ` +
        "two consumers at once; give a Java producer BatcherBuilder.KEY_BASED, and upgrade one of this client or leave out its batching.mixKeys"
    )
  }

  /** Before Pulsar 4.0 the rescue is the best cure there is, so only its absence is a mistake. */
  onFirstChunk(topic: string, serverVersion: string): void {
    const { chunks, subscription, type } = this.options
    if (type !== "shared" || !BrokerVersion.stallsOnSharedChunks(serverVersion) || chunks?.unloadOnStall === true) {
      return
    }
    const rescueAfter = chunks?.rescueAfter
    const isOff = rescueAfter !== undefined && (Duration.isZero(rescueAfter) || !Duration.isFinite(rescueAfter))
    if (!isOff && BrokerVersion.stallsOnKeySharedChunks(serverVersion)) return
    this.deps.once.warn(
      "chunks_on_shared",
      topic,
      `subscription ${subscription} is Shared and gets chunked messages. The broker (${serverVersion}) can stall it when a ` +
        "consumer is killed or cut off in the middle of one, " +
        (isOff
          ? "and the rescue is off; leave out chunks.rescueAfter, or set chunks.unloadOnStall"
          : "until the rescue (chunks.rescueAfter)") +
        ". At a broken upload or behind a delayed message, it can stay stopped until an operator acts. From Pulsar 4.0 on, use the type " +
        `"keyShared" (Key_Shared). If you keep Shared for long jobs, set deadLetter.maxRedeliverCount and ` +
        `chunks.onIncomplete: "deadLetter", and silence this warning`
    )
  }

  onChunk(topic: string, serverVersion: string): void {
    const { keyShared, subscription, type } = this.options
    if (type !== "keyShared" || keyShared?.allowOutOfOrder === true || serverVersion === this.checkedVersion) return
    this.checkedVersion = serverVersion
    if (!BrokerVersion.stallsOnKeySharedChunks(serverVersion)) return
    const cure = BrokerVersion.keepsChunksTogether(serverVersion)
      ? `"shared", or "failover" if the order matters`
      : `"failover"`
    this.deps.once.warn(
      "chunks_on_key_shared",
      topic,
      `subscription ${subscription} is Key_Shared and gets chunked messages. The broker (${serverVersion}) can stall it without ` +
        `a warning when a consumer joins; before Pulsar 4.0, use the type ${cure}`
    )
  }

  /** `mark` is the subscription's mark-delete position at the last subscribe. */
  onNack(received: DeliveredEntry, mark: EntryId | undefined): void {
    const { entries, session, topic } = received
    const { isReader, once } = this.deps
    if (isReader) return
    if (!session.settings.isPersistent) return this.onNotStored(topic, "a nack")
    if (mark === undefined || !this.options.readCompacted || comparePositions(entries[0], mark) > 0) return
    once.warn(
      "compacted_not_redelivered",
      topic,
      `subscription ${this.options.subscription} has nacked a message that only the compacted topic has, which the broker ` +
        "may not redeliver; use run with its default ordering, which retries from memory"
    )
  }

  /** Called when the application turns down a message after its acknowledgement. */
  onTooLate(operation: string, { messageId, topic }: Envelope): void {
    this.deps.once.warn(
      "settled_too_late",
      topic,
      `message ${messageId} is already acknowledged, so its ${operation} has no effect. run acknowledges when the handler ends; ` +
        "let the handler wait for its work, or use receive and settle each message yourself"
    )
  }

  /** Called when a consumer without `batchIndexAck` closes inside a batch. `isReported`: it has told the broker what is done. */
  onCloseInsideBatch(topic: string, serverVersion: string, isReported: boolean): void {
    if (isReported && BrokerVersion.acknowledgesPartsByDefault(serverVersion)) return
    this.deps.once.warn(
      "closed_inside_batch",
      topic,
      `subscription ${this.options.subscription} has a consumer that closes inside a batch, so its acknowledged messages ` +
        "may be redelivered too, and a short job may never advance; use runToEnd, which finishes its batches, set " +
        "batchIndexAck if the broker has acknowledgmentAtBatchIndexLevelEnabled, or send smaller batches"
    )
  }

  /** Called after a seek, if a Stream has emitted messages of the old position that still wait for the application. */
  onSeekPastEmitted(): void {
    this.deps.once.warn(
      "emitted_before_seek",
      this.deps.selection.name,
      `subscription ${this.options.subscription} has moved, but a Stream still has messages from before the seek, ` +
        "and goes on with them; set maxMessagesPerPull: 1, or use run"
    )
  }

  private onNotStored(topic: string, feature: string): void {
    if (this.deps.once.isDone("topic_not_persistent")) return
    const text = `${feature} has no effect, because a non-persistent topic stores nothing; use a persistent topic`
    this.deps.once.warn("topic_not_persistent", topic, text)
  }
}
