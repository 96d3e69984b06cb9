/**
 * Writes dead letters and retry letters: the Effect shell around `policy.ts`, one a consumer.
 *
 * A letter is written first and its message acknowledged after the receipt, so that the message is on one topic or the
 * other at any time, and on both only when something breaks in between. Whoever asks for a letter claims the message
 * (`DeliveredEntry.claim`), so that it isn't asked for again meanwhile. When the letter can't be written the message is given
 * back, and asked for again like after any negative acknowledgement. Other messages wait for nothing of this.
 *
 * Only what was handed over becomes a dead letter by its count: the broker counts what a lost connection brings back
 * too, and such a message may never have been seen.
 *
 * **Memory.** A message whose letter is under way is held: at most {@link maxLetters} of them, with
 * {@link maxLetterBytes}. What is beyond that is asked for again instead. And messages that were handed over for the
 * last time are held until they are settled, because what is asked for by time or by id comes without its bytes.
 */
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Metric from "effect/Metric"
import * as Random from "effect/Random"
import * as Scope from "effect/Scope"
import { randomUUID } from "node:crypto"
import * as Backoff from "../../Client/backoff.ts"
import type * as Codec from "../../Codec.ts"
import type { SchemaInfo } from "../../Codec/schemaInfo.ts"
import { updateMetric } from "../../internal/metricNames.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { Envelope, UndecodableMessage } from "../../Message.ts"
import { type EntryId, lastOf, type MessageId } from "../../MessageId.ts"
import * as Producer from "../../Producer.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Reason } from "../../PulsarError.ts"
import type { LetterReason, TelemetryEvent } from "../../Telemetry.ts"
import * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import * as Transaction from "../../Transaction.ts"
import { CurrentTransaction } from "../../Transaction/openTransaction.ts"
import type { DeliveredEntry } from "../session/deliveredEntry.ts"
import * as Topics from "../topics.ts"
import * as DeadLetter from "./policy.ts"
import type { Letter } from "./policy.ts"
import { type LetterSchema, produceWithSchema, schemaOfLetter } from "./schemas.ts"

/** A letter on its way. */
export interface Posted extends Letter {
  /** Milliseconds since 1970. */
  readonly deliverAt?: number | undefined
}

/** A producer as far as letters need it. */
export interface LetterProducer {
  readonly send: (payload: Uint8Array | null, letter: Posted) => Effect.Effect<unknown, PulsarError.PulsarError>
}

export interface LetterTopicDeps {
  readonly clock: Clock.Clock
  readonly backoff: Backoff.Backoff
  /** The producer lives in it. */
  readonly scope: Scope.Scope
  readonly produce: (
    schema: SchemaInfo | undefined,
    reference: string | undefined
  ) => Effect.Effect<LetterProducer, PulsarError.PulsarError, Scope.Scope>
}

/** A producer in the making, or made. */
interface Attempt {
  readonly key: string
  readonly producer: Deferred.Deferred<LetterProducer, PulsarError.PulsarError>
  readonly scope: Scope.Closeable
}

/** A topic's schema seldom changes. For one more the producer is closed that was used least recently. */
const maxProducers = 8
/** The pause grows up to this. */
const maxPauseMillis = 5_000

/** Faults of a single message, which say nothing about the producer. */
const ofTheMessage: ReadonlySet<Reason["_tag"]> = new Set(["MessageTooLargeError", "InvalidConfigError", "EncodeError"])

/**
 * A topic that letters go to. Its producer is made for the first letter, shared by all of them, and made anew for the
 * next one after it has failed for good. There is one for each schema that the letters have, since a producer has one;
 * after a failure there is a pause, in which letters without a producer fail with the same error at once.
 */
export class LetterTopic {
  readonly topic: string
  private readonly deps: LetterTopicDeps
  /** By their schema, the one that was used last at the end. */
  private readonly attempts = new Map<string, Attempt>()
  private failure: PulsarError.PulsarError | undefined
  private failures = 0
  private pausedUntil = 0

  constructor(topic: string, deps: LetterTopicDeps) {
    this.topic = topic
    this.deps = deps
  }

  /** For how long letters without a producer fail at once from now on, in milliseconds. */
  get pause(): number {
    return Math.max(0, this.pausedUntil - monotonicMillis(this.deps.clock))
  }

  /** Succeeds with the broker's receipt for the letter. */
  send(payload: Uint8Array | null, letter: Posted, schema: LetterSchema): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.suspend(() => {
      if (!this.attempts.has(schema.key) && this.failure !== undefined && this.pause > 0) {
        return Effect.fail(this.failure)
      }
      return Effect.flatMap(
        this.open(schema),
        (attempt) =>
          Effect.flatMap(
            Deferred.await(attempt.producer),
            (producer) =>
              Effect.matchEffect(producer.send(payload, letter), {
                onSuccess: () => {
                  this.failures = 0
                  return Effect.void
                },
                onFailure: (error) =>
                  error.isRetryable || ofTheMessage.has(error.reason._tag)
                    ? Effect.fail(error)
                    : Effect.andThen(this.drop(attempt, Exit.fail(error)), Effect.fail(error))
              })
          )
      )
    })
  }

  /** Made in a fiber of its own: who asked for it first may go away, and others wait for it too. */
  private readonly open = Effect.fnUntraced(
    { self: this },
    function*(this: LetterTopic, { info, key, reference }: LetterSchema) {
      const current = this.attempts.get(key)
      if (current !== undefined) {
        this.attempts.delete(key)
        this.attempts.set(key, current)
        return current
      }
      const { produce, scope } = this.deps
      const attempt: Attempt = { key, producer: Deferred.makeUnsafe(), scope: Scope.forkUnsafe(scope) }
      this.attempts.set(key, attempt)
      for (const oldest of this.attempts.values()) {
        if (this.attempts.size > maxProducers) yield* this.drop(oldest, Exit.void)
      }
      const make = Scope.provide(Effect.flatMap(info, (schema) => produce(schema, reference)), attempt.scope).pipe(
        Effect.onExit((exit) =>
          Effect.andThen(
            Exit.isFailure(exit) ? this.drop(attempt, exit) : Effect.void,
            Deferred.done(attempt.producer, exit)
          )
        )
      )
      yield* Effect.forkIn(Effect.ignore(make), scope, { startImmediately: true })
      return attempt
    }
  )

  /** This producer is of no use any more. Nobody waits until it is closed on the broker. */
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
      yield* Effect.forkIn(Scope.close(attempt.scope, exit), this.deps.scope, { startImmediately: true })
    })
  }
}

/** The messages whose letters may be under way because they came too often. */
export const maxLetters = 10_000
/** Their payload bytes; a single message may be larger. */
export const maxLetterBytes = 64 * 1024 * 1024
/** How long the consumer's end waits for letters that are under way, and then for their producers. */
const closeMillis = 5_000
/** So many messages that may be settled by now are looked through when one is added. */
const sweepFrom = 64

const counter = Metric.counter("pulsar_consumer_letters", {
  description: "Messages written to a dead letter or retry topic, and those that could not be",
  incremental: true
})

export interface Deps extends Omit<LetterTopicDeps, "produce" | "scope"> {
  /** The letters' own scope: `close` closes it. */
  readonly scope: Scope.Closeable
  readonly policy: DeadLetter.Policy
  /** Whether the letters of several topics go to the same one. */
  readonly isShared: boolean
  /** Whether a codec reads by the writer's schema. */
  readonly needsSchema: boolean
  /** The schema of the codecs whose messages go to a topic, if they have one in common. */
  readonly schemaFor: (topic: string) => SchemaInfo | undefined
  readonly emit: ((event: TelemetryEvent) => void) | undefined
  readonly runFork: (effect: Effect.Effect<void>) => Fiber.Fiber<void>
  /** Makes a producer on a topic, for the lifetime of the scope. */
  readonly produce: (topic: string, initialSubscription: string | undefined) => LetterTopicDeps["produce"]
}

/** A letter and where it goes. */
type Posting =
  & { readonly target: LetterTopic; readonly letter: Posted }
  & (
    | { readonly kind: LetterReason }
    | { readonly kind: "later"; readonly times: number; readonly delayMillis: number }
  )

/** The complaint when something is put off without a place for it. */
export const noRetryTopic = "there is no retry topic; set deadLetter.retryTopic to true, or to a name"

export class Letters {
  private readonly deps: Deps
  /** By topic. */
  private readonly dead = new Map<string, LetterTopic>()
  private readonly later: LetterTopic | undefined
  /** The dead letter topics that have a letter of ours. */
  private readonly begun = new Set<string>()
  /** All received copies of each message whose letter is under way. */
  private readonly underWay = new Map<string, Array<Envelope>>()
  private bytes = 0
  /** Letters that nobody waits for. */
  private readonly writing = new Set<Fiber.Fiber<void>>()
  /** Messages that are asked for again when the pause of their topic is over. */
  private readonly pausing = new Set<Fiber.Fiber<void>>()
  /** Messages that were handed over for the last time, by their last entry. */
  private readonly last = new Map<string, DeliveredEntry>()
  /** The last error of each message whose handler has failed. */
  private readonly errors = new WeakMap<Envelope, unknown>()
  private sweepAt = sweepFrom
  private isClosed = false

  constructor(deps: Deps) {
    this.deps = deps
    const { retryTopic } = deps.policy
    this.later = retryTopic === undefined
      ? undefined
      : new LetterTopic(retryTopic, { ...deps, produce: deps.produce(retryTopic, undefined) })
  }

  /** Where the message goes when it is given up. */
  private deadFor(message: Envelope): LetterTopic {
    const { deps } = this
    const topic = DeadLetter.topicFor(deps.policy, message.topic)
    let target = this.dead.get(topic)
    if (target === undefined) {
      target = new LetterTopic(topic, {
        ...deps,
        produce: deps.produce(topic, deps.policy.initialSubscription || undefined)
      })
      this.dead.set(topic, target)
    }
    return target
  }

  /** Whether the message comes for the last time: asked for once more, it is dead. */
  isLast(message: Envelope): boolean {
    return DeadLetter.isPast(this.deps.policy, message.redeliveryCount)
  }

  /** Keeps an error for the dead letter that the message may get. */
  noteError(message: Envelope, error: unknown): void {
    this.errors.set(message, error)
  }

  /** The application has got this message. */
  handed(message: Envelope): void {
    const { received } = message
    if (!this.isLast(message)) return
    received.holdMessage(message)
    this.last.set(keyOf(received.topic, lastOf(received.entries)), received)
    if (this.last.size < this.sweepAt) return
    for (const [key, one] of this.last) if (one.isDone || one.epoch !== one.session.epoch) this.last.delete(key)
    this.sweepAt = Math.max(sweepFrom, 2 * this.last.size)
  }

  /** How many entries and chunked messages are kept in mind for that. */
  get held(): number {
    return this.last.size
  }

  /** Nobody has seen it after all. */
  takenBack(message: Envelope): void {
    message.received.letGo(message.batchIndex)
  }

  /** The message of an id, when it was handed over for the last time. */
  find(topic: string, id: MessageId): Envelope | undefined {
    return heldOf(this.last.get(keyOf(topic, id)))?.get(id.batchIndex)
  }

  /**
   * A message is wanted again. When it came too often already, its dead letter is written instead. True: there is
   * nothing left to do about it.
   */
  takes(message: Envelope): boolean {
    const isWanted = this.isLast(message) ||
      // It came again while its letter is under way, perhaps without its count.
      this.underWay.has(copiesKeyOf(message.received, message.batchIndex))
    return isWanted && this.write(message, "redelivered")
  }

  /** As `takes`, for whatever of an entry or a chunked message has been handed over and not been settled. */
  takesAll(received: DeliveredEntry, error?: unknown): boolean {
    if (received.isClaimed) return true
    const messages = [...heldOf(received)?.values() ?? []]
    if (error !== undefined) messages.forEach((message) => this.noteError(message, error))
    return messages.length > 0 &&
      messages.map((message) => this.write(message, "redelivered")).every((isTaken) => isTaken)
  }

  /** As `takesAll`, for everything, and waits until it is decided about each. */
  readonly takeEverything: Effect.Effect<void> = Effect.suspend(() => {
    for (const received of this.last.values()) {
      // What waits to be handled has not been seen.
      if (received.epoch === received.session.epoch && received.waiting === 0) this.takesAll(received)
    }
    return Effect.forEach([...this.writing], Fiber.await, { discard: true })
  })

  /**
   * Writes a dead letter, while nobody waits. False when that can't be tried now: the message is as it was. True: it
   * is acknowledged when the letter is written, and asked for again when it can't be.
   */
  write(message: Envelope, reason: LetterReason): boolean {
    return this.background(message, {
      target: this.deadFor(message),
      kind: reason,
      letter: DeadLetter.deadLetter(this.deps.policy, message)
    })
  }

  /** Why this can't be done with any message. */
  unfit(action: "deadLetter" | { readonly reconsumeLater: Duration.Input }): string | undefined {
    if (action === "deadLetter") return undefined
    if (this.later === undefined) return noRetryTopic
    return Duration.fromInput(action.reconsumeLater)._tag === "None" ? "reconsumeLater is not a duration" : undefined
  }

  /** Does what the application has chosen for a message, as `write`, and says which letter it gets; none: as it was. */
  follow(
    message: Envelope,
    action: "deadLetter" | { readonly reconsumeLater: Duration.Input }
  ): "dead" | "later" | undefined {
    if (action === "deadLetter") return this.write(message, "requested") ? "dead" : undefined
    const posting = this.laterOf(message, wholeMillis(Duration.fromInputUnsafe(action.reconsumeLater)))
    if (posting === undefined || !this.background(message, posting)) return undefined
    return posting.kind === "later" ? "later" : "dead"
  }

  /** Whether the message's letter is under way already: this copy of it shares its fate. */
  joins(message: Envelope): boolean {
    if (this.underWay.size === 0) return false
    const { batchIndex, received } = message
    const copies = this.underWay.get(copiesKeyOf(received, batchIndex))
    if (copies === undefined) return false
    if (received.claim(batchIndex)) copies.push(message)
    return true
  }

  private background(message: Envelope, posting: Posting): boolean {
    // It comes again, to whoever is there.
    if (this.isClosed || this.joins(message)) return true
    const { batchIndex, received } = message
    const key = copiesKeyOf(received, batchIndex)
    const size = sizeOf(message)
    const obstacle = DeadLetter.obstacle(this.deps.policy, message, posting.kind) ?? this.crowded(size)
    if (obstacle !== undefined) {
      const reason = new PulsarError.NotAllowedError({ message: obstacle })
      this.deps.runFork(this.failed(message, posting, PulsarError.make("send", reason, posting.target.topic)))
      return false
    }
    if (!received.claim(batchIndex)) return true
    const mine = [message]
    this.underWay.set(key, mine)
    this.bytes += size
    const done = () => {
      this.underWay.delete(key)
      this.bytes -= size
    }
    const fiber = this.deps.runFork(Effect.matchEffect(this.post(message, posting), {
      onSuccess: () =>
        Effect.sync(() => {
          done()
          for (const { batchIndex, received } of mine) received.ack(batchIndex)
        }),
      onFailure: () => Effect.sync(() => this.giveBack(mine, posting.target.pause, done))
    }))
    this.writing.add(fiber)
    fiber.addObserver(() => this.writing.delete(fiber))
    return true
  }

  private crowded(size: number): string | undefined {
    return this.underWay.size >= maxLetters || (this.underWay.size > 0 && this.bytes + size > maxLetterBytes)
      ? `${this.underWay.size} letters with ${this.bytes} bytes wait to be written already`
      : undefined
  }

  /** Asks for messages again, not before their topic may be tried again. */
  private giveBack(messages: ReadonlyArray<Envelope>, pause: number, done: () => void): void {
    const release = Effect.sync(() => {
      done()
      for (const { batchIndex, received } of messages) {
        received.unclaim(batchIndex)
        received.nack(batchIndex)
      }
    })
    const fiber = this.deps.runFork(pause > 0 ? Effect.andThen(Effect.sleep(pause), release) : release)
    this.pausing.add(fiber)
    fiber.addObserver(() => this.pausing.delete(fiber))
  }

  /** Writes the dead letter of a message, whatever its count, and acknowledges the message. */
  deadLetter(
    message: Envelope,
    properties: Readonly<Record<string, string>> | undefined,
    kind: LetterReason = "requested"
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return this.settle("deadLetter", message, () => ({
      target: this.deadFor(message),
      kind,
      letter: DeadLetter.deadLetter(this.deps.policy, message, properties)
    }))
  }

  /** Writes the retry letter of a message, or its dead letter, and acknowledges the message. */
  reconsumeLater(
    message: Envelope,
    delayMillis: number,
    properties: Readonly<Record<string, string>> | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return this.settle("reconsumeLater", message, () => this.laterOf(message, delayMillis, properties))
  }

  private laterOf(
    message: Envelope,
    delayMillis: number,
    properties?: Readonly<Record<string, string>>
  ): Posting | undefined {
    const { deps, later } = this
    if (later === undefined) return undefined
    const { isDead, letter, times } = DeadLetter.retryLetter(deps.policy, message, delayMillis, properties)
    if (isDead) return { target: this.deadFor(message), kind: "reconsumed", letter }
    const deliverAt = delayMillis > 0 ? deps.clock.currentTimeMillisUnsafe() + delayMillis : undefined
    return { target: later, kind: "later", letter: { ...letter, deliverAt }, times, delayMillis }
  }

  /** A letter that somebody waits for: when it fails, the message is theirs again. In a transaction they acknowledge it. */
  private settle(
    operation: string,
    message: Envelope,
    postingOf: () => Posting | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.withFiber((fiber) => {
      const { batchIndex, received } = message
      const posting = postingOf()
      if (posting === undefined) return refused(operation, noRetryTopic, message)
      const obstacle = DeadLetter.obstacle(this.deps.policy, message, posting.kind)
      if (obstacle !== undefined) return refused(operation, obstacle, message)
      const key = copiesKeyOf(received, batchIndex)
      // After an abort the message counts as late, and a second try may still have it.
      const isFree = !this.underWay.has(key) && (!received.isHandled(batchIndex) || received.isLate)
      received.reuseBuffer = undefined
      if (isFree && fiber.getRef(CurrentTransaction) !== undefined) return this.post(message, posting)
      if (this.underWay.has(key) || !received.claim(batchIndex)) {
        return refused(
          operation,
          `message ${message.messageId} is acknowledged, asked for again or on its way to another topic already`,
          message
        )
      }
      const mine = [message]
      this.underWay.set(key, mine)
      const written = Effect.onExit(this.post(message, posting), (exit) =>
        Effect.sync(() => {
          this.underWay.delete(key)
          if (exit._tag === "Success") return
          received.unclaim(batchIndex)
          for (const copy of mine.slice(1)) {
            copy.received.unclaim(copy.batchIndex)
            copy.received.nack(copy.batchIndex)
          }
        }))
      return Effect.flatMap(written, () => {
        const receipts = mine.map((copy) => copy.received.ack(copy.batchIndex))
        return receipts[0] === undefined ? Effect.void : Deferred.await(receipts[0])
      })
    })
  }

  /** Writes a letter, and tells how that went. */
  private post(message: Envelope, posting: Posting): Effect.Effect<void, PulsarError.PulsarError> {
    const { kind, target } = posting
    const error = message._tag === "Undecodable" ? (message as UndecodableMessage).error : this.errors.get(message)
    const why = kind === "later" ? undefined : DeadLetter.failureProperties(this.deps.policy, message, kind, error)
    const letter = { ...posting.letter, properties: { ...why, ...posting.letter.properties } }
    return Effect.matchEffect(target.send(message.payload, letter, schemaOfLetter(message, target.topic, this.deps)), {
      onSuccess: () =>
        Effect.suspend(() => {
          const attributes = this.attributesOf(message, target)
          const size = sizeOf(message)
          this.deps.emit?.(
            kind === "later"
              ? {
                _tag: "ConsumerReconsumedLater",
                measurements: { size, times: posting.times, delay_ms: posting.delayMillis },
                attributes
              }
              : {
                _tag: "ConsumerDeadLettered",
                measurements: { size, redelivery_count: message.redeliveryCount },
                attributes: { ...attributes, reason: kind }
              }
          )
          if (kind !== "later") message.received.session.stats.onIncident?.(`a message became a dead letter (${kind})`)
          return kind === "later"
            ? this.count(message, "reconsumed_later")
            : Effect.andThen(this.count(message, "dead_lettered"), this.warnOfLoss(target.topic))
        }).pipe(Transaction.afterCommit),
      onFailure: (error) => Effect.andThen(this.failed(message, posting, error), Effect.fail(error))
    })
  }

  /** Nobody but the application knows whether a topic keeps what is written to it. */
  private warnOfLoss(topic: string): Effect.Effect<void> {
    if (this.begun.has(topic)) return Effect.void
    this.begun.add(topic)
    return this.deps.policy.initialSubscription !== undefined ? Effect.void : Effect.logWarning(
      `${topic}: has its first dead letter; a broker keeps letters only for a subscription or retention, and deletes ` +
        "them soon without. Name a subscription in deadLetter.initialSubscription, or set it to false if there is one"
    )
  }

  private failed(
    message: Envelope,
    { kind, target }: Posting,
    error: PulsarError.PulsarError
  ): Effect.Effect<void> {
    return Effect.suspend(() => {
      message.received.session.stats.onIncident?.(`a letter was not written: ${error.reason._tag}`)
      this.deps.emit?.({
        _tag: "ConsumerLetterFailed",
        measurements: { size: sizeOf(message), redelivery_count: message.redeliveryCount },
        attributes: { ...this.attributesOf(message, target), reason: kind, error: error.message }
      })
      return Effect.andThen(
        this.count(message, "failed"),
        Effect.logError(
          `${message.topic}: message ${message.messageId} could not be written to ${target.topic}; ` +
            `it stays unacknowledged: ${error.message}`
        )
      )
    })
  }

  private attributesOf(message: Envelope, target: LetterTopic) {
    return {
      topic: message.topic,
      subscription_name: this.deps.policy.subscription,
      message_id: message.messageId.toString(),
      letter_topic: target.topic
    }
  }

  private count(message: Envelope, outcome: string): Effect.Effect<void> {
    const { subscription } = this.deps.policy
    const topic = TopicName.baseOf(message.topic)
    return updateMetric(counter, 1, { topic, subscription, outcome })
  }

  /** Waits a while for letters that are under way, and gives up the others; their messages come again. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    this.isClosed = true
    for (const fiber of this.pausing) fiber.interruptUnsafe()
    const written = Effect.forEach([...this.writing], Fiber.await, { discard: true })
    return Effect.gen({ self: this }, function*() {
      yield* Effect.timeoutOption(written, closeMillis)
      yield* Fiber.interruptAll([...this.writing])
      // A producer waits for receipts that may never come; the consumer doesn't wait for that.
      const closing = yield* Effect.forkDetach(Scope.close(this.deps.scope, Exit.void), { startImmediately: true })
      yield* Effect.timeoutOption(Fiber.await(closing), closeMillis)
    })
  })
}

/** The messages that `handed` has left with their entry. */
const heldOf = (received: DeliveredEntry | undefined) => received?.held as ReadonlyMap<number, Envelope> | undefined

const keyOf = (topic: string, { entryId, ledgerId }: EntryId, batchIndex?: number): string =>
  `${topic} ${ledgerId}:${entryId}${batchIndex === undefined ? "" : `:${batchIndex}`}`

/** A duration as a delay. */
export const wholeMillis = (duration: Duration.Duration): number => Math.max(0, Math.ceil(Duration.toMillis(duration)))

const sizeOf = (message: Envelope): number => message.payload?.length ?? 0

const refused = (operation: string, message: string, { topic }: Envelope) =>
  Effect.fail(PulsarError.make(operation, new PulsarError.NotAllowedError({ message }), topic))

/** The letters of a consumer. */
export const openLetters = Effect.fnUntraced(function*(
  policy: DeadLetter.Policy,
  { codecs, hasSeveral }: Topics.Selection<unknown>,
  consumerName: string | undefined,
  emit: ((event: TelemetryEvent) => void) | undefined
) {
  const client = yield* PulsarClient
  // A scope of their own, so that letters under way aren't torn off when the consumer's begins to close.
  const scope = yield* Effect.acquireRelease(Scope.make(), Scope.close)
  const [source] = codecs.keys()
  const owner = [hasSeveral ? "topics" : source, policy.subscription, consumerName].filter(Boolean).join("-")
  const produce = (name: string, initialSubscription: string | undefined, codec: Codec.Codec<Uint8Array | null>) =>
    Producer.make({
      topic: Topic.make(name, { codec }),
      // The random part keeps the producers of several processes and schemas apart.
      name: `${owner}-${randomUUID().slice(0, 8)}-${name === policy.retryTopic ? "RETRY" : "DLQ"}`,
      sending: "chunk",
      initialSubscription,
      // The context of the message goes with its letter.
      tracing: false,
      encryption: policy.encryption
    })
  return new Letters({
    policy,
    isShared: hasSeveral && policy.topic !== undefined,
    clock: yield* Clock.Clock,
    backoff: client.internals.backoff,
    emit,
    // The consumer may be made inside a transaction, and outlive it.
    runFork: Effect.runForkWith(yield* Transaction.outside(Effect.context<never>())),
    scope,
    needsSchema: Topics.needsSchema({ codecs }),
    schemaFor: (name) => {
      const sources = [...codecs].filter(([topic]) =>
        name === policy.retryTopic || name === DeadLetter.topicFor(policy, topic)
      )
      return Topics.commonSchema(sources.map(([, codec]) => codec))
    },
    produce: (name, initialSubscription) => (schema, reference) =>
      produceWithSchema((codec) => produce(name, initialSubscription, codec), schema, reference).pipe(
        Effect.provideService(PulsarClient, client)
      )
  })
})

/** The key that all copies of one message share. */
const copiesKeyOf = ({ entries, switchesBefore, topic }: DeliveredEntry, batchIndex: number): string =>
  `${switchesBefore} ${keyOf(topic, lastOf(entries), batchIndex)}`
