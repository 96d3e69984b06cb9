/**
 * The keys whose latest value a claim check's store has refused. The view reads on past such a message, because only the later
 * ones can show that the store serves others. The key is unreadable until a retry succeeds, or a newer message arrives.
 */
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { isStoreOutage } from "../ClaimCheck/errors.ts"
import { isRefusal, isRefusedAlone, refusalsToBlame } from "../ClaimCheck/refusals.ts"
import type { Codec, DecodeContext } from "../Codec.ts"
import * as CodecRun from "../Codec/codecRun.ts"
import { decodeErrorText } from "../internal/errors/loggedError.ts"
import { unframedOf } from "../internal/unframedBytes.ts"
import type { MessageId } from "../MessageId.ts"
import * as PulsarError from "../PulsarError.ts"
import { logWarning } from "../Warnings/log.ts"
import type { Cell, Unreadable } from "./table.ts"

/** Takes the place of a value that the store has refused. */
class Refused<A> {
  error: PulsarError.DecodeError
  readonly decode: Effect.Effect<A | null, PulsarError.DecodeError>
  readonly context: DecodeContext | undefined

  constructor(error: PulsarError.DecodeError, decode: Refused<A>["decode"], context: DecodeContext | undefined) {
    this.context = context
    this.error = error
    this.decode = decode
  }
}

/** The value of a message for a view. `null` deletes its key. */
export type Value<A> = A | null | Refused<A>

/** Makes a decoder that succeeds with `Refused` instead of failing with a refusal. */
export const deferringRefusals = <A>(
  codec: Pick<Codec<A | null>, "decode">,
  services: Context.Context<never>
): Codec<Value<A>>["decode"] => {
  const decode = CodecRun.decoder(codec, services)
  return (bytes: Uint8Array | null, context?: DecodeContext) =>
    Effect.catchEager(decode(bytes, context!), (error) =>
      isRefusal(error)
        ? Effect.succeed(new Refused(error, Effect.suspend(() => decode(bytes, context!)), context))
        : Effect.fail(error))
}

interface Waiting<A> {
  readonly value: Refused<A>
  readonly messageId: MessageId
}

type SetValue<A> = (key: string, value: Cell<A> | null) => void

/** What a key has while its latest message can't be read. Undefined if it keeps its previous value. */
export type StandIn = (messageId: MessageId, why: string, cause: unknown) => Unreadable | undefined

const retriesPerWarning = 60

export class RefusedKeys<A> {
  /** In the order of their next retry. */
  private readonly waiting = new Map<string, Waiting<A>>()
  private readonly topic: string
  private readonly standIn: StandIn
  private retriesUntilWarning = 0

  constructor(topic: string, standIn: StandIn) {
    this.standIn = standIn
    this.topic = topic
  }

  get isEmpty(): boolean {
    return this.waiting.size === 0
  }

  get keys(): Iterable<string> {
    return this.waiting.keys()
  }

  /** Passes a message's value to `set`, or keeps it for a retry. Either way it replaces the key's earlier message. */
  apply(key: string, value: Value<A> | Unreadable, messageId: MessageId, set: SetValue<A>): void {
    if (value instanceof Refused) {
      if (this.isEmpty) this.retriesUntilWarning = 0
      this.waiting.set(key, { value, messageId })
      this.setUnreadable(key, messageId, value.error.message, value.error, set)
    } else {
      this.waiting.delete(key)
      set(key, value)
    }
  }

  private setUnreadable(key: string, messageId: MessageId, why: string, cause: unknown, set: SetValue<A>): void {
    const unreadable = this.standIn(messageId, why, cause)
    if (unreadable !== undefined) set(key, unreadable)
  }

  /** Ends the retries here. `next` continues those of the chosen keys, unless it has a message of its own for them. */
  moveTo(next: RefusedKeys<A>, isChosen: (key: string) => boolean): void {
    for (const [key, entry] of this.waiting) if (isChosen(key) && !next.waiting.has(key)) next.waiting.set(key, entry)
    this.waiting.clear()
  }

  /** Returns whether the message still waits. */
  private retry(key: string, entry: Waiting<A>, set: SetValue<A>): Effect.Effect<boolean> {
    const { topic, waiting } = this
    return Effect.flatMap(Effect.result(entry.value.decode), (result) => {
      if (waiting.get(key) !== entry) return Effect.succeed(false)
      waiting.delete(key)
      if (result._tag === "Success") set(key, result.success)
      else if (isStoreOutage(result.failure)) {
        entry.value.error = result.failure
        waiting.set(key, entry)
      } else {
        const why = decodeErrorText(result.failure, unframedOf(entry.value.context) ?? [])
        this.setUnreadable(key, entry.messageId, why, result.failure, set)
        const text = `${topic}: message ${entry.messageId} is skipped: ${why}`
        return Effect.as(logWarning("message_skipped", topic, text), false)
      }
      return Effect.succeed(waiting.has(key))
    })
  }

  /** Retries all keys. Fails as in an outage, unless each gets its value or is refused while the store serves others. */
  retryAll(set: SetValue<A>): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.gen({ self: this }, function*() {
      for (const [key, entry] of [...this.waiting]) {
        for (let tries = 1; (yield* this.retry(key, entry, set)) && !isRefusedAlone(entry.value.error); tries++) {
          const cause = entry.value.error
          if (tries < refusalsToBlame && isRefusal(cause)) continue
          const message = `message ${entry.messageId} can't be fetched now: ${cause.message}`
          return yield* PulsarError.make("read", new PulsarError.DecodeError({ message, cause }), this.topic)
        }
      }
      yield* this.warnIfDue()
    })
  }

  /** Retries the keys in turn, and stops at the first that fails again. So a failing store gets few requests. */
  retryNext(set: SetValue<A>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      for (const [key, entry] of this.waiting) if (yield* this.retry(key, entry, set)) break
      yield* this.warnIfDue()
    })
  }

  private warnIfDue(): Effect.Effect<void> {
    const { topic, waiting } = this
    if (this.isEmpty || this.retriesUntilWarning-- > 0) return Effect.void
    this.retriesUntilWarning = retriesPerWarning
    const [{ messageId, value }] = waiting.values()
    const text = `the table view lacks the latest value of ${waiting.size} of its keys, and keeps trying`
    return logWarning("view_behind", topic, `${topic}: ${text}; message ${messageId}: ${value.error.message}`)
  }
}
