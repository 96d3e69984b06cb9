/**
 * The probable mistakes that a consumer can see in its options and its messages. Each is logged once, and changes nothing.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as BrokerVersion from "../../Client/brokerVersion.ts"
import type { Part } from "../../Client/parts.ts"
import type { Envelope } from "../../Message.ts"
import { comparePositions, type EntryId } from "../../MessageId.ts"
import type { BatchView } from "../../Protocol/batchView.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Once, Traps } from "../../Warnings/once.ts"
import { timeUnitText } from "../../Warnings/timeUnit.ts"
import type { DeliveredEntry, Session } from "../messages/deliveredEntry.ts"
import type { CheckedOptions } from "../optionRules.ts"
import type { Selection } from "../topics.ts"

/** With the default `nackDelay`, a message has then failed for about a quarter of an hour. */
const manyRedeliveries = 16

const allChecked = 1000
const sampleEvery = 61

const letterTopic = /-(DLQ|RETRY)$/

interface Deps {
  readonly once: Once
  readonly clock: Clock.Clock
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
  /** For each session: in how many epochs in a row there was a nack, while the mark-delete position stood still. */
  private readonly rounds = new WeakMap<Session, { epoch: number; mark: EntryId; count: number }>()

  constructor(options: CheckedOptions, deps: Deps) {
    this.options = options
    this.deps = deps
  }

  /** Called when the consumer has subscribed. `skipped` has the partitions whose stored messages it begins after. */
  onOpened(skipped: ReadonlyArray<string>): void {
    const { durable, initialPosition, readCompacted, startAfter, subscription } = this.options
    const { isReader, once, selection, sentTo } = this.deps
    const [repeated, ...others] = selection.withSeveralCodecs
    if (repeated !== undefined) {
      once.warn(
        "topic_has_two_codecs",
        repeated,
        `the list names this topic${
          others.map((it) => ` and ${it}`).join("")
        } with several codecs, and only the last ` +
          "decodes its messages; name each topic once, with a codec for all its messages, such as that of a union"
      )
    }
    if (isReader) return
    if (readCompacted && !selection.isPersistent) this.onNotStored(selection.name, "readCompacted")
    if (selection.pattern === undefined && /\*|[.\]]\+/.test(selection.name)) {
      once.warn(
        "pattern_matches_nothing",
        selection.name,
        "this is one topic's name; for a pattern, use Topic.matching"
      )
    }
    const sent = skipped.find((topic) => sentTo.has(topic))
    if (initialPosition === undefined && startAfter === undefined && sent !== undefined) {
      once.warn(
        "own_messages_skipped",
        sent,
        `subscription ${subscription} begins after the messages that this client has sent, so if it is new it never gets ` +
          `them; make the consumer before you send, or set initialPosition: "earliest"`
      )
    }
    // Later consumers of the subscription find it at the end because this one has acknowledged everything.
    once.dismiss("own_messages_skipped")
    if (initialPosition === undefined && durable && selection.pattern?.isPersistent === true) {
      once.warn(
        "pattern_starts_at_latest",
        selection.name,
        `subscription ${subscription} skips the stored messages of each topic that is created while its consumers are ` +
          `stopped; set initialPosition: "earliest", or "latest" if you want that`
      )
    }
  }

  /** Called for each topic or partition that the consumer reads, except those of its retry topic. */
  onPart({ baseTopic }: Part): void {
    const { name, pattern } = this.deps.selection
    const suffix = pattern && letterTopic.exec(baseTopic)?.[1]
    if (suffix === undefined || name.includes(suffix)) return
    this.deps.once.warn(
      "pattern_matches_dead_letters",
      baseTopic,
      `the pattern ${name} matches this dead letter or retry topic, so subscription ${this.options.subscription} gets ` +
        "copies of failed messages; end the pattern with (?<!-DLQ|-RETRY)"
    )
  }

  /** Called for an entry that goes to the application before its delivery time. */
  onEarly({ metadata: [metadata], session, topic }: DeliveredEntry, isSingleActive: boolean): void {
    const { isReader, once } = this.deps
    // A message without a delay is early only if the producer's clock is ahead.
    if (isReader || Uint64.toNumber(metadata.deliverAtTime) <= Uint64.toNumber(metadata.publishTime)) return
    if (!session.settings.isPersistent) return this.onNotStored(topic, "a delivery time")
    if (once.isDone("delay_ignored")) return
    const { subscription, type } = this.options
    once.warn(
      "delay_ignored",
      topic,
      `subscription ${subscription} gets a delayed message before its time, ` +
        (isSingleActive
          ? `because the type "${type}" ignores deliverAt and deliverAfter; set type: "shared" or "keyShared"`
          : "because the broker doesn't delay it or the clocks differ; check delayedDeliveryEnabled and the clocks")
    )
  }

  onRedelivered({ redeliveryCount, topic }: DeliveredEntry): void {
    if (redeliveryCount < manyRedeliveries || this.options.deadLetter?.maxRedeliverCount !== undefined) return
    this.onEndless(topic, redeliveryCount, "set deadLetter: { maxRedeliverCount }")
  }

  /** Exclusive and Failover count no redeliveries. But each one is a new epoch that begins at the same mark. */
  private countRound({ epoch, session, topic }: DeliveredEntry, mark: EntryId): void {
    const before = this.rounds.get(session)
    if (before?.epoch === epoch) return
    const count = before !== undefined && comparePositions(before.mark, mark) === 0 ? before.count + 1 : 0
    this.rounds.set(session, { epoch, mark, count })
    if (count < manyRedeliveries) return
    this.onEndless(topic, count, `acknowledge it, give it to deadLetter, or use type: "shared" with maxRedeliverCount`)
  }

  private onEndless(topic: string, redeliveries: number, cure: string): void {
    if (this.deps.once.isDone("redelivered_without_limit")) return
    this.deps.once.warn(
      "redelivered_without_limit",
      topic,
      `subscription ${this.options.subscription} has got a message ${
        redeliveries + 1
      } times, and its redelivery has no ` +
        `end; ${cure}`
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
  onNack(received: DeliveredEntry, mark: EntryId | undefined, isSingleActive: boolean): void {
    const { chunk, entries, session, topic } = received
    const { isReader, once } = this.deps
    if (isReader) return
    if (!session.settings.isPersistent) return this.onNotStored(topic, "a nack")
    if (mark === undefined) return
    // An incomplete chunked message has its own warning.
    if (isSingleActive && chunk?.complete !== false) {
      this.onUncountedNack(topic)
      this.countRound(received, mark)
    }
    if (!this.options.readCompacted || comparePositions(entries[0], mark) > 0) return
    once.warn(
      "compacted_not_redelivered",
      topic,
      `subscription ${this.options.subscription} has nacked a message that only the compacted topic has, which the broker ` +
        "may not redeliver; retry inside the handler, or use a dead letter"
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

  private onUncountedNack(topic: string): void {
    const { deadLetter, nackBackoff, subscription, type } = this.options
    const hasRetryTopic = deadLetter?.retryTopic !== undefined
    const grows = nackBackoff !== undefined && !Duration.equals(nackBackoff.min, nackBackoff.max)
    if ((!hasRetryTopic && !grows) || this.deps.once.isDone("redeliveries_not_counted")) return
    this.deps.once.warn(
      "redeliveries_not_counted",
      topic,
      `subscription ${subscription} has nacked a message, and the type "${type}" counts no redeliveries, so ` +
        (hasRetryTopic
          ? "its nacks never reach maxRedeliverCount; use reconsumeLater, which onFailure of run can choose, and for " +
            `undecodable messages onUndecodable: "deadLetter"`
          : `nackBackoff stays at its min; set type: "shared" or "keyShared", or use nackDelay`)
    )
  }

  /** Called when a consumer without `batchIndexAck` closes inside a batch. `isReported`: it has told the broker what is done. */
  onCloseInsideBatch(topic: string, serverVersion: string, isReported: boolean): void {
    if (isReported && BrokerVersion.acknowledgesPartsByDefault(serverVersion)) return
    this.deps.once.warn(
      "closed_inside_batch",
      topic,
      `subscription ${this.options.subscription} has a consumer that closes inside a batch, so its acknowledged messages ` +
        "may be redelivered too; set batchIndexAck if the broker has " +
        "acknowledgmentAtBatchIndexLevelEnabled, or send smaller batches"
    )
  }

  /** Called when a loop begins with a concurrency above 1, and without the option `ordering`. */
  onUnorderedRun(call: "run" | "runBatches" | "runTransactions"): void {
    if (this.options.type !== "keyShared") return
    this.deps.once.warn(
      "keys_handled_concurrently",
      this.deps.selection.name,
      `subscription ${this.options.subscription} is Key_Shared, but ${call} handles messages of one key at the same time; ` +
        (call === "run"
          ? `give run ordering: "key", or "none" if their order doesn't matter`
          : "leave its concurrency at 1, and add consumers instead")
    )
  }

  /** Called when `run` has nacked a failed message or sent it to the retry topic, and `ordering` names its key or partition. */
  onOrderedRetry(topic: string, ordering: string): void {
    this.deps.once.warn(
      "failure_breaks_order",
      topic,
      `subscription ${this.options.subscription} handles later messages of a ${ordering} before a failed one is ` +
        "redelivered; to keep the order, use Effect.retry in the handler (with promises, the option retry), and then " +
        `onFailure: () => "deadLetter"`
    )
  }

  /** Called after a seek, if a Stream has emitted messages of the old position that still wait for the application. */
  onSeekPastEmitted(): void {
    this.deps.once.warn(
      "emitted_before_seek",
      this.deps.selection.name,
      `subscription ${this.options.subscription} has moved, but a Stream or for await loop still has messages from before the seek, ` +
        "and goes on with them; set maxMessagesPerPull: 1, or use run"
    )
  }

  /** Called for a seek to a time, which is also how a reader starts at one. */
  onSeekToTime(topic: string, millis: number): void {
    const { clock, once } = this.deps
    const text = timeUnitText("the position", millis, clock.currentTimeMillisUnsafe())
    if (text !== undefined) once.warn("time_in_other_unit", topic, text)
    if (!this.options.readCompacted) return
    once.warn(
      "time_skips_compacted",
      topic,
      "the broker doesn't search compacted messages for a time, so with readCompacted some may be missing or too old; " +
        `begin at "earliest" or at a message id`
    )
  }

  private onNotStored(topic: string, feature: string): void {
    if (this.deps.once.isDone("topic_not_persistent")) return
    const text = `${feature} has no effect, because a non-persistent topic stores nothing; use a persistent topic`
    this.deps.once.warn("topic_not_persistent", topic, text)
  }
}
