/** Decides what a read makes of a taken message: it hands it over, skips it, or fails. */
import * as ChunkAssembler from "../Chunking/chunkAssembler.ts"
import * as ChunkAssembly from "../Chunking/reducer.ts"
import { isStoreOutage } from "../ClaimCheck/errors.ts"
import { payloadsOf } from "../Consumer/messages/payloadHead.ts"
import type { CheckedOptions } from "../Consumer/optionRules.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Supply } from "../Consumer/supply.ts"
import { decodeErrorText } from "../internal/errors/loggedError.ts"
import type { RunFork } from "../internal/runFork.ts"
import type { Delivery, Message } from "../Message.ts"
import * as PulsarError from "../PulsarError.ts"
import { logWarning } from "../Warnings/log.ts"
import { notRetryable } from "./omissions.ts"
import { cursorOf } from "./readerCursor.ts"

/** What a read hands over, undefined if it goes on with the next message, or its error. */
export type Admitted<B> = B | undefined | PulsarError.PulsarError

/** Gets a message that would fail one read, and returns whether to go on instead. */
export type Excuse<A> = (unreadable: Exclude<Delivery<A>, Message<A>>, why: string) => boolean

interface Settings extends Pick<CheckedOptions, "chunks"> {
  readonly onUndecodable: "fail" | "skip"
  readonly readCompacted?: boolean | undefined
}

interface Deps<A> {
  readonly supply: Supply<A>
  readonly runFork: RunFork
}

export const makeAdmission = <A>(options: Settings, { supply, runFork }: Deps<A>) => {
  const { onUndecodable } = options
  const maxChunkedMessageSize = options.chunks?.maxChunkedMessageSize ?? ChunkAssembly.defaultConfig.maxTotalSize

  const warn = (delivery: Delivery<A>, why: string): void =>
    void runFork(
      logWarning(
        "message_skipped",
        delivery.topic,
        `${delivery.topic}: message ${delivery.messageId} is skipped: ${why}`
      )
    )

  /** Acknowledges a message as soon as it is read. The ack of a message from before a seek is ignored. */
  const settle = (delivery: Delivery<A>): void => {
    delivery.received.ack(delivery.batchIndex)
    cursorOf(delivery.received.session)?.onRead(delivery.messageId)
  }

  /** Passes a message that can't be read, and fails this one read for it. */
  const pass = (
    delivery: Exclude<Delivery<A>, Message<A>>,
    why: string,
    reason: PulsarError.Reason | undefined,
    excuse: Excuse<A> | undefined
  ): Admitted<never> => {
    settle(delivery)
    if (reason === undefined || excuse?.(delivery, why) === true) return void warn(delivery, why)
    // A view's error stays as retryable as its cause, because a new view reads the message again.
    return PulsarError.make("read", excuse === undefined ? notRetryable(reason) : reason, delivery.topic)
  }

  const admitDecoded = (delivery: Delivery<A>, excuse?: Excuse<A>): Admitted<Message<A>> => {
    switch (delivery._tag) {
      case "Message":
        settle(delivery)
        return delivery
      case "Undecodable": {
        const { error, messageId } = delivery
        const why = decodeErrorText(error, payloadsOf(delivery))
        const reasonFor = (problem: string) =>
          new PulsarError.DecodeError({ message: `message ${messageId} ${problem}: ${why}`, cause: error })
        if (!isStoreOutage(error)) {
          return pass(delivery, why, onUndecodable === "fail" ? reasonFor("can't be decoded") : undefined, excuse)
        }
        supply.giveBack([delivery], "unused")
        return PulsarError.make(
          "read",
          reasonFor("can't be fetched now, and the next read tries it again"),
          delivery.topic
        )
      }
      case "Incomplete": {
        const { messageId, raw, reason, topic } = delivery
        const { onIncomplete } = options.chunks ?? {}
        const size = raw[0].totalChunkMsgSize
        const isRemnant = options.readCompacted === true && reason === "expired" &&
          raw[0].chunkId === raw[0].numChunksFromMsg - 1
        const why = isRemnant
          ? "only its last chunk is left, probably because compaction has removed the others"
          : `incomplete (${reason}): ${ChunkAssembler.explain(reason, size, maxChunkedMessageSize)}`
        if (
          ChunkAssembler.isForRoom(reason, size, maxChunkedMessageSize) && onIncomplete !== "ack" &&
          delivery.received.session.settings.isPersistent
        ) {
          // Every later read must fail too, or it would pass over this message.
          supply.giveBack([delivery], "unused")
          const message = `message ${messageId} is ${why}. It can't be read again in its place; raise that option, ` +
            "or let the broker accept further Exclusive subscriptions"
          return PulsarError.make("read", new PulsarError.IncompleteError({ message, reason }), topic)
        }
        if (onIncomplete === "redeliver") {
          void runFork(
            logWarning("message_incomplete", topic, `${topic}: message ${messageId} will be redelivered: ${why}`)
          )
          return void supply.giveBack([delivery], "failed")
        }
        // A reader that starts later may begin inside an upload. And the late chunks of a refused message come apart from its first.
        const isLost = isRemnant
          ? delivery.key !== undefined && (delivery.received.session as ConsumerSession).reader!.cursor.isFromEarliest
          : raw[0].chunkId === 0 && (reason === "invalid" || size > maxChunkedMessageSize)
        const message = `message ${messageId} can't be read: ${why}. The next read goes on after it; ` +
          `to go on without an error, set chunks.onIncomplete: "ack"`
        const fails = isLost && onIncomplete !== "ack"
        return pass(delivery, why, fails ? new PulsarError.IncompleteError({ message, reason }) : undefined, excuse)
      }
    }
  }

  const admitAny = (delivery: Delivery<A>): Admitted<Delivery<A>> => {
    settle(delivery)
    return delivery
  }

  return { admitAny, admitDecoded }
}
