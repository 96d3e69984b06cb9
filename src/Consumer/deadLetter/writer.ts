/**
 * Writes dead letters and retry letters: the Effect shell around `policy.ts`, one a consumer.
 *
 * The letter is written first, and its message is acknowledged after the receipt. So the message is always on one of the two
 * topics, and on both only when something breaks in between. Meanwhile the message is in a `deadLettering` state. Other messages
 * wait for nothing of this.
 *
 * Only a message that the application got becomes a dead letter by its count. The broker also counts what a lost connection
 * brings back, and nobody may have seen that.
 *
 * **Memory.** At most {@link maxLetters} letters with {@link maxLetterBytes} are in flight, and further messages are
 * redelivered instead. A message on its last delivery is kept until it is settled, because an ack timeout or an id brings no bytes.
 */
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Random from "effect/Random"
import * as Scope from "effect/Scope"
import { randomUUID } from "node:crypto"
import * as Backoff from "../../Client/backoff.ts"
import type * as Codec from "../../Codec.ts"
import type { SchemaInfo } from "../../Codec/schemaInfo.ts"
import { resolve } from "../../internal/callUserCode.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import * as O from "../../internal/options.ts"
import type { Envelope, UndecodableMessage } from "../../Message.ts"
import { type EntryId, lastOf, type MessageId } from "../../MessageId.ts"
import * as Producer from "../../Producer.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Reason } from "../../PulsarError.ts"
import type { LetterReason, TelemetryEvent } from "../../Telemetry.ts"
import * as Topic from "../../Topic.ts"
import * as Transaction from "../../Transaction.ts"
import { CurrentTransaction } from "../../Transaction/openTransaction.ts"
import type { CheckedOptions } from "../optionRules.ts"
import { type DeliveredEntry, raise, type Receipt, stateOf } from "../session/deliveredEntry.ts"
import { Event, State, step } from "../session/messageState.ts"
import type { ReceiveStats } from "../session/stats.ts"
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

const noRetryTopic = "there is no retry topic; set deadLetter.retryTopic to true, or to a name"

/** The complaint about a letter for which the consumer has no topic. */
export const missingTopicFor = (operation: "deadLetter" | "reconsumeLater"): string =>
  operation === "deadLetter" ? "there is no dead letter topic; set the option deadLetter" : noRetryTopic

/** A letter in flight, and all received copies of its message. */
interface InFlight {
  readonly copies: Array<Envelope>
  readonly ended: Deferred.Deferred<void>
}

export class Letters {
  private readonly deps: Deps
  /** By topic. */
  private readonly dead = new Map<string, LetterTopic>()
  private readonly later: LetterTopic | undefined
  /** The dead letter topics that have a letter of ours. */
  private readonly begun = new Set<string>()
  private readonly inFlight = new Map<string, InFlight>()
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

  onDelivered(message: Envelope): void {
    const { received } = message
    if (!this.isLast(message)) return
    received.keep(message)
    this.last.set(keyOf(received.topic, lastOf(received.entries)), received)
    if (this.last.size < this.sweepAt) return
    for (const [key, one] of this.last) if (one.isDone || one.epoch !== one.session.epoch) this.last.delete(key)
    this.sweepAt = Math.max(sweepFrom, 2 * this.last.size)
  }

  /** The number of entries that are remembered for their last delivery. */
  get held(): number {
    return this.last.size
  }

  /** The message of an id, if it is on its last delivery. */
  find(topic: string, id: MessageId): Envelope | undefined {
    return keptOf(this.last.get(keyOf(topic, id)))?.get(id.batchIndex)
  }

  /** Writes the dead letter of a message that is nacked after its last delivery. False when it is to be redelivered. */
  deadLetterIfExhausted(message: Envelope): boolean {
    if (stateOf(message) === State.void) return false
    return this.joins(message) || (this.isLast(message) && this.write(message, "redelivered"))
  }

  /** Writes the dead letters of an entry's last deliveries that the application has and has not settled. */
  deadLetterDelivered(received: DeliveredEntry, error?: unknown): void {
    for (const message of [...keptOf(received)?.values() ?? []]) {
      if (stateOf(message) !== State.delivered) continue
      if (error !== undefined) this.noteError(message, error)
      this.write(message, "redelivered")
    }
  }

  /** The same for all entries. Waits until each letter is stored or has failed. */
  readonly deadLetterAllDelivered: Effect.Effect<void> = Effect.suspend(() => {
    for (const received of this.last.values()) this.deadLetterDelivered(received)
    return Effect.forEach([...this.writing], Fiber.await, { discard: true })
  })

  /** Waits for the letters in flight whose messages share a batch with one of these messages. */
  awaitNeighbours(messages: ReadonlyArray<Envelope>): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (this.inFlight.size === 0) return Effect.void
      const entries = new Set(messages.map(({ received }) => received))
      const letters = [...this.inFlight.values()].filter(({ copies }) => copies.some((it) => entries.has(it.received)))
      return Effect.forEach(letters, ({ ended }) => Deferred.await(ended), { discard: true })
    })
  }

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
    const delay = O.read(O.required(O.timeLeft), action.reconsumeLater, "reconsumeLater")
    return delay._tag === "Failure" ? delay.failure : undefined
  }

  /** Whether the action would write the message to the dead letter topic, and not to the retry topic. */
  isFinal(message: Envelope, action: "deadLetter" | { readonly reconsumeLater: Duration.Input }): boolean {
    return action === "deadLetter" || DeadLetter.retryLetter(this.deps.policy, message, 0).isDead
  }

  /** Writes the letter that `onFailure` has chosen, as `write` does. */
  follow(message: Envelope, action: "deadLetter" | { readonly reconsumeLater: Duration.Input }): boolean {
    if (action === "deadLetter") return this.write(message, "requested")
    const posting = this.laterOf(message, wholeMillis(Duration.fromInputUnsafe(action.reconsumeLater)))
    return posting !== undefined && this.background(message, posting)
  }

  /** Whether the message's letter is in flight already. This copy then shares its fate. */
  joins(message: Envelope): boolean {
    if (this.inFlight.size === 0) return false
    const letter = this.inFlight.get(copiesKeyOf(message))
    if (letter === undefined) return false
    if (raise(message, Event.giveUp) === "writeLetter") letter.copies.push(message.compacted())
    return true
  }

  private background(message: Envelope, posting: Posting): boolean {
    if (this.isClosed) return false
    if (this.joins(message)) return true
    const size = sizeOf(message)
    if (step(stateOf(message), Event.giveUp).action === "writeLetter") {
      const obstacle = DeadLetter.obstacle(this.deps.policy, message, posting.kind) ?? this.whyFull(size)
      if (obstacle !== undefined) {
        const reason = new PulsarError.NotAllowedError({ message: obstacle })
        this.deps.runFork(this.failed(message, posting, PulsarError.make("send", reason, posting.target.topic)))
        return false
      }
    }
    if (raise(message, Event.giveUp) !== "writeLetter") return true
    // The limit counts payloads, so a letter must not keep its batch or its value in memory.
    const compacted = message.compacted()
    const end = this.begin(compacted)
    this.bytes += size
    const endWith = (isStored: boolean) =>
      Effect.sync(() => {
        this.bytes -= size
        end(isStored)
      })
    const written = Effect.matchEffect(this.post(compacted, posting, this.errorOf(message)), {
      onSuccess: () => endWith(true),
      // A message that came again at once would fail again while its letter topic pauses.
      onFailure: () => Effect.sync(() => this.runIn(this.pausing, delayed(endWith(false), posting.target.pause)))
    })
    this.runIn(this.writing, written)
    return true
  }

  private runIn(fibers: Set<Fiber.Fiber<void>>, effect: Effect.Effect<void>): void {
    const fiber = this.deps.runFork(effect)
    fibers.add(fiber)
    fiber.addObserver(() => fibers.delete(fiber))
  }

  /** Registers a letter in flight. The returned call settles all copies of its message, and gives the first one's receipt. */
  private begin(message: Envelope): (isStored: boolean) => Receipt | undefined {
    const key = copiesKeyOf(message)
    const letter: InFlight = { copies: [message], ended: Deferred.makeUnsafe() }
    this.inFlight.set(key, letter)
    return (isStored) => {
      this.inFlight.delete(key)
      const [receipt] = letter.copies.map((copy) =>
        isStored ? copy.received.ack(copy.batchIndex) : void raise(copy, Event.letterFailed)
      )
      resolve(letter.ended, Effect.void)
      return receipt
    }
  }

  private whyFull(size: number): string | undefined {
    return this.inFlight.size >= maxLetters || (this.inFlight.size > 0 && this.bytes + size > maxLetterBytes)
      ? `${this.inFlight.size} letters with ${this.bytes} bytes wait to be written already`
      : undefined
  }

  private errorOf(message: Envelope): unknown {
    return message._tag === "Undecodable" ? (message as UndecodableMessage).error : this.errors.get(message)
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
      const posting = postingOf()
      if (posting === undefined) return refused(operation, noRetryTopic, message)
      const obstacle = DeadLetter.obstacle(this.deps.policy, message, posting.kind)
      if (obstacle !== undefined) return refused(operation, obstacle, message)
      const isInTransaction = fiber.getRef(CurrentTransaction) !== undefined
      const event = isInTransaction ? Event.deadLetterInTransaction : Event.deadLetter
      if (this.inFlight.has(copiesKeyOf(message)) || raise(message, event) !== "writeLetter") {
        return refused(
          operation,
          `message ${message.messageId} is acknowledged, asked for again or on its way to another topic already`,
          message
        )
      }
      message.received.reuseBuffer = undefined
      const written = this.post(message, posting, this.errorOf(message))
      if (isInTransaction) return written
      const end = this.begin(message)
      let receipt: Receipt | undefined
      return Effect.andThen(
        Effect.onExit(written, (exit) => Effect.sync(() => receipt = end(Exit.isSuccess(exit)))),
        Effect.suspend(() => receipt === undefined ? Effect.void : Deferred.await(receipt))
      )
    })
  }

  /** Writes a letter, and reports how that went. `error` is why its message failed, if that is known. */
  private post(message: Envelope, posting: Posting, error: unknown): Effect.Effect<void, PulsarError.PulsarError> {
    const { kind, target } = posting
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

  private count({ received }: Envelope, outcome: keyof ReceiveStats["letters"]): Effect.Effect<void> {
    return Effect.sync(() => received.session.stats.letters[outcome]++)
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

const delayed = (effect: Effect.Effect<void>, millis: number) => millis > 0 ? Effect.delay(effect, millis) : effect

/** The messages that `onDelivered` has left with their entry. */
const keptOf = (received: DeliveredEntry | undefined) =>
  received?.keptMessages as ReadonlyMap<number, Envelope> | undefined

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
  options: Pick<CheckedOptions, "consumerName" | "dedicatedConnection" | "name">,
  emit: ((event: TelemetryEvent) => void) | undefined
) {
  const client = yield* PulsarClient
  // A scope of their own, so that letters under way aren't torn off when the consumer's begins to close.
  const scope = yield* Effect.acquireRelease(Scope.make(), Scope.close)
  const [source] = codecs.keys()
  const owner = [hasSeveral ? "topics" : source, policy.subscription, options.consumerName ?? options.name].filter(
    Boolean
  ).join("-")
  const produce = (name: string, initialSubscription: string | undefined, codec: Codec.Codec<Uint8Array | null>) =>
    Producer.make({
      topic: Topic.make(name, { codec }),
      // The random part keeps the producers of several processes and schemas apart.
      name: `${owner}-${randomUUID().slice(0, 8)}-${name === policy.retryTopic ? "RETRY" : "DLQ"}`,
      sending: "chunk",
      initialSubscription,
      // The context of the message goes with its letter.
      tracing: false,
      encryption: policy.encryption,
      dedicatedConnection: options.dedicatedConnection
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
const copiesKeyOf = ({ batchIndex, received }: Envelope): string => {
  const { entries, switchesBefore, topic } = received
  // On a non-persistent topic all ids are equal, and no message has a copy.
  return topic.startsWith("non-persistent:")
    ? `${received.takenAs} ${batchIndex}`
    : `${switchesBefore} ${keyOf(topic, lastOf(entries), batchIndex)}`
}
