/** The producers of one dead letter or retry topic. */
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Random from "effect/Random"
import * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import * as Backoff from "../../Client/sessions/backoff.ts"
import type { SchemaInfo } from "../../Codec/schemaInfo.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { wasOverTopicLimit } from "../../Producer/failures.ts"
import { writerSchemaProperty } from "../../Producer/forwarding/letterProperties.ts"
import type { Reason } from "../../PulsarError.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { StoredPayload } from "../messages/storedChunk.ts"
import { type Packing, sendFitting } from "./packing.ts"
import type { Letter } from "./policy.ts"
import type { LetterProducer, LetterSchema } from "./schemas.ts"

/** The send options of a dead letter or retry message. */
export interface OutgoingLetter extends Letter {
  /** The delivery time of a retry message, in milliseconds since 1970. */
  readonly deliverAt?: number | undefined
}

type Payload = Uint8Array | StoredPayload | null

const isStored = (payload: Payload): payload is StoredPayload => payload !== null && !(payload instanceof Uint8Array)

export interface LetterTopicDeps {
  readonly clock: Clock.Clock
  readonly backoff: Backoff.Backoff
  /** The scope of the topic's producers. */
  readonly scope: Scope.Scope
  readonly produce: (
    schema: SchemaInfo | undefined,
    packing: Packing
  ) => Effect.Effect<LetterProducer, PulsarError.PulsarError, Scope.Scope>
}

/** A producer for a dead letter or retry topic, which may still be connecting. */
interface Attempt {
  readonly key: string
  readonly producer: Deferred.Deferred<LetterProducer, PulsarError.PulsarError>
  readonly scope: Scope.Closeable
  /** The sends that use the producer or wait for it. */
  sends: number
  /** The monotonic time from which no further send uses it. */
  retiresAt: number
}

/**
 * How long a producer is used. Only a new one creates the subscription that keeps the letters, and the broker deletes a subscription
 * without consumers after the namespace's `subscriptionExpirationTime`, which is at least a minute.
 */
const maxAgeMillis = 30_000

/** The most producers per dead letter or retry topic, one per schema. Beyond that the least recently used idle ones are closed. */
const maxProducers = 8
/** The longest backoff after a producer has failed. */
const maxPauseMillis = 5_000

/** The send errors that are caused by the message and not by the producer, so the producer stays in use. */
const ofTheMessage: ReadonlySet<Reason["_tag"]> = new Set(["MessageTooLargeError", "InvalidConfigError", "EncodeError"])

const keepsProducer = (error: PulsarError.PulsarError): boolean =>
  error.isRetryable || ofTheMessage.has(error.reason._tag) || wasOverTopicLimit(error)

/**
 * A dead letter or retry topic, with one producer per schema and packing. A producer is created on first use, and again when it
 * is old or has failed for good. During the backoff after such a failure, a send that needs a new producer fails at once with the
 * same error.
 */
export class LetterTopic {
  readonly topic: string
  private readonly deps: LetterTopicDeps
  /** The producers by schema and packing, least recently used first. */
  private readonly attempts = new Map<string, Attempt>()
  /** Payloads from the topic go one at a time, and through their own producer, so that no letter times out behind them. */
  private readonly piping = Semaphore.makeUnsafe(1)
  private failure: PulsarError.PulsarError | undefined
  private failures = 0
  private pausedUntil = 0

  constructor(topic: string, deps: LetterTopicDeps) {
    this.topic = topic
    this.deps = deps
  }

  /** The milliseconds until a producer may be created again after one has failed. */
  get pause(): number {
    return Math.max(0, this.pausedUntil - monotonicMillis(this.deps.clock))
  }

  /** Sends a dead letter or retry message, and waits for the broker's send receipt. */
  send(
    payload: Payload,
    letter: OutgoingLetter,
    schema: LetterSchema
  ): Effect.Effect<void, PulsarError.PulsarError> {
    const sent = sendFitting(payload, (packing) => this.sendPacked(payload, letter, schema, packing))
    return isStored(payload) ? this.piping.withPermit(sent) : sent
  }

  private sendPacked(
    payload: Payload,
    letter: OutgoingLetter,
    schema: LetterSchema,
    packing: Packing
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.gen({ self: this }, function*() {
      const key = `${isStored(payload)} ${Object.values(packing)} ${schema.key}`
      yield* this.retireOld
      if (!this.attempts.has(key) && this.failure !== undefined && this.pause > 0) return yield* this.failure
      const attempt = yield* Effect.acquireRelease(this.open(key, schema, packing), (attempt) => {
        const isRetired = --attempt.sends === 0 && this.attempts.get(key) !== attempt
        return isRetired ? this.close(attempt, Exit.void) : this.closeSpare
      })
      const producer = yield* Deferred.await(attempt.producer)
      const options = producer.lacksSchema === true && schema.reference !== undefined
        ? { ...letter, properties: { ...letter.properties, [writerSchemaProperty]: schema.reference } }
        : letter
      const sent = isStored(payload)
        ? producer.sendStream(payload.bytes, { ...options, length: payload.length })
        : producer.send(payload, options)
      yield* sent.pipe(
        Effect.tapError((error) => keepsProducer(error) ? Effect.void : this.drop(attempt, Exit.fail(error)))
      )
      this.failures = 0
    }).pipe(Effect.scoped)
  }

  private readonly closeSpare: Effect.Effect<void> = Effect.suspend(() => {
    const excess = this.attempts.size - maxProducers
    if (excess <= 0) return Effect.void
    const spare = [...this.attempts.values()].filter(({ sends }) => sends === 0).slice(0, excess)
    for (const { key } of spare) this.attempts.delete(key)
    return Effect.forEach(spare, (attempt) => this.close(attempt, Exit.void), { discard: true })
  })

  /** A producer that still has sends is closed by the last of them. */
  private readonly retireOld: Effect.Effect<void> = Effect.suspend(() => {
    const now = monotonicMillis(this.deps.clock)
    const old = [...this.attempts.values()].filter(({ retiresAt }) => retiresAt <= now)
    for (const { key } of old) this.attempts.delete(key)
    return Effect.forEach(old.filter(({ sends }) => sends === 0), (it) => this.close(it, Exit.void), { discard: true })
  })

  private close({ scope }: Attempt, exit: Exit.Exit<unknown, unknown>) {
    return Effect.forkIn(Scope.close(scope, exit), this.deps.scope, { startImmediately: true })
  }

  /**
   * Gets or creates the producer for a schema, and counts a send. It is created in its own fiber, because the first caller may be
   * interrupted while others wait.
   */
  private readonly open = Effect.fnUntraced(
    { self: this },
    function*(this: LetterTopic, key: string, { info }: LetterSchema, packing: Packing) {
      const current = this.attempts.get(key)
      if (current !== undefined) {
        this.attempts.delete(key)
        this.attempts.set(key, current)
        current.sends++
        return current
      }
      const { clock, produce, scope } = this.deps
      const attempt: Attempt = {
        key,
        producer: Deferred.makeUnsafe(),
        scope: Scope.forkUnsafe(scope),
        sends: 1,
        retiresAt: Infinity
      }
      this.attempts.set(key, attempt)
      yield* this.closeSpare
      yield* Effect.flatMap(info, (schema) => produce(schema, packing)).pipe(
        Scope.provide(attempt.scope),
        Effect.tap(() => Effect.sync(() => attempt.retiresAt = monotonicMillis(clock) + maxAgeMillis)),
        Effect.onError((cause) => this.drop(attempt, Exit.failCause(cause))),
        Deferred.into(attempt.producer),
        Effect.forkIn(scope, { startImmediately: true })
      )
      return attempt
    }
  )

  /** Discards a producer, and closes it in the background. A failure starts the backoff. */
  private drop(attempt: Attempt, exit: Exit.Exit<unknown, PulsarError.PulsarError>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      if (this.attempts.get(attempt.key) !== attempt) return
      this.attempts.delete(attempt.key)
      const error = Exit.findErrorOption(exit)
      if (error._tag === "Some") {
        const { backoff, clock } = this.deps
        const step = { ...backoff, maxMillis: Math.min(backoff.maxMillis, maxPauseMillis) }
        this.failure = error.value
        this.pausedUntil = monotonicMillis(clock) +
          Backoff.delayMillis(step, this.failures++, yield* Random.next)
      }
      yield* this.close(attempt, exit)
    })
  }
}
