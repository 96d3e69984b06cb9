/**
 * Writes the dead letters and retry messages ("letters") of one consumer, as `policy.ts` decides.
 *
 * The letter is written first, and the original is acknowledged after the send receipt. So the message is always on one
 * of the two topics, and on both only after a failure in between. Meanwhile the original is in a `deadLettering` state,
 * and other messages continue.
 *
 * A message that has reached `maxRedeliverCount` is still delivered, and is dead-lettered only if that fails. The broker
 * also counts redeliveries after a lost connection, so the application may never have seen the message.
 *
 * A streamed message is read from the topic again. Its letter waits for the last chunk, which completes its id and has the redelivery
 * count that matters. A stream that breaks off before gets no letter.
 *
 * **Memory.** At most {@link maxLetters} letters with {@link maxLetterBytes} are in flight, and further messages are
 * redelivered instead.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import { randomUUID } from "node:crypto"
import type * as Codec from "../../Codec.ts"
import type { SchemaInfo } from "../../Codec/schemaInfo.ts"
import { Completion } from "../../internal/completion.ts"
import type { Properties } from "../../internal/properties.ts"
import { makeRunFork, type RunFork } from "../../internal/runFork.ts"
import type { Envelope, UndecodableMessage } from "../../Message.ts"
import * as Producer from "../../Producer.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Emit, LetterReason } from "../../Telemetry.ts"
import * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import * as Transaction from "../../Transaction.ts"
import { CurrentTransaction } from "../../Transaction/openTransaction.ts"
import { logError } from "../../Warnings/log.ts"
import { delayMillisOf, wholeMillis } from "../delays.ts"
import { isWithdrawn } from "../errors.ts"
import { noteError, notesOf } from "../messages/attemptNotes.ts"
import { raise, type Receipt, stateOf } from "../messages/deliveredEntry.ts"
import { copiesKeyOf } from "../messages/messageKeys.ts"
import { Event, State, step } from "../messages/messageState.ts"
import type { OutstandingMessage } from "../messages/outstanding.ts"
import type { CheckedOptions } from "../optionRules.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import * as Topics from "../topics.ts"
import { AttemptsInPauses } from "./attemptsInPauses.ts"
import { checkKeeping, makeOpenKept } from "./keeping.ts"
import { LetterTopic, type LetterTopicDeps, type OutgoingLetter } from "./letterTopic.ts"
import type { Packing } from "./packing.ts"
import * as DeadLetter from "./policy.ts"
import { produceWithSchema, schemaOfLetter } from "./schemas.ts"

/** The most dead letters and retry messages that the consumer writes in the background at the same time. */
export const maxLetters = 10_000
/** The most payload bytes of dead letters and retry messages in flight. A single message may be larger. */
export const maxLetterBytes = 64 * 1024 * 1024
/** How long closing the consumer waits for dead letters in flight, and then again for their producers. */
const closeMillis = 5_000

export interface Deps extends Omit<LetterTopicDeps, "produce" | "scope"> {
  /** The scope of the dead letter and retry producers. `close` closes it. */
  readonly scope: Scope.Closeable
  readonly policy: DeadLetter.Policy
  /** Whether several source topics share one dead letter topic. */
  readonly isShared: boolean
  /** Whether a part of the retry topic has lost its subscription, so that nothing would keep a retry message. */
  readonly isRetryUnsubscribed: () => boolean
  /** Whether any of the consumer's codecs needs the producer's schema to decode a message. */
  readonly needsSchema: boolean
  /** The schema for a dead letter or retry topic: the schema of its source topics' codecs, if they all have the same. */
  readonly schemaFor: (topic: string) => SchemaInfo | undefined
  readonly emit: Emit | undefined
  readonly runFork: RunFork
  /** Makes a producer on a topic, for the lifetime of the scope. */
  readonly produce: (topic: string) => LetterTopicDeps["produce"]
}

/** A dead letter or retry message, with its target topic. */
type AddressedLetter =
  & { readonly target: LetterTopic; readonly letter: OutgoingLetter }
  & (
    | { readonly kind: LetterReason }
    | { readonly kind: "later"; readonly times: number; readonly delayMillis: number }
  )

/** The actions of `onFailure` that write a dead letter or a retry message. */
export type LetterAction = "deadLetter" | { readonly reconsumeLater: Duration.Input }

const noRetryTopic = "there is no retry topic; set deadLetter.retryTopic to true, or to a name"

/** The error text for `deadLetter` or `reconsumeLater` on a consumer without that topic. */
export const missingTopicFor = (operation: "deadLetter" | "reconsumeLater"): string =>
  operation === "deadLetter" ? "there is no dead letter topic; set the option deadLetter" : noRetryTopic

/**
 * A dead letter or retry message that is being written, and every delivery of its original message that waits for the
 * result.
 */
interface InFlight {
  readonly copies: Array<Envelope>
  readonly ended: Completion
}

const retryOfOtherKind = "a transaction can't take both a topic:// topic and a persistent:// retry topic; use nack"

const retryUnsubscribed =
  "an unsubscribe has deleted the subscription on the retry topic; unsubscribe again to delete the rest, or make a new consumer"

export class LetterWriter {
  readonly pauses = new AttemptsInPauses()
  private readonly deps: Deps
  /** The dead letter topics and the retry topic, by name. */
  private readonly targets = new Map<string, LetterTopic>()
  private readonly inFlight = new Map<string, InFlight>()
  private bytes = 0
  /** The fibers that write dead letters and retry messages in the background. */
  private readonly writing = new Set<Fiber.Fiber<void>>()
  /** The fibers for which nobody waits: they await a stream's last chunk, or the target topic's backoff after a failed write. */
  private readonly pausing = new Set<Fiber.Fiber<void>>()
  private isClosed = false
  /** Whether the write of any dead letter or retry message has begun. Its original is acknowledged only later. */
  hasBegun = false

  constructor(deps: Deps) {
    this.deps = deps
  }

  private targetOf(topic: string): LetterTopic {
    const { deps, targets } = this
    if (!targets.has(topic)) {
      targets.set(topic, new LetterTopic(topic, { ...deps, produce: deps.produce(topic) }))
    }
    return targets.get(topic)!
  }

  /** The dead letter topic for a message. */
  private deadFor(message: Envelope): LetterTopic {
    return this.targetOf(DeadLetter.topicFor(this.deps.policy, message.topic))
  }

  get retryTopic(): string | undefined {
    return this.deps.policy.retryTopic
  }

  /** Whether the message has reached `maxRedeliverCount`, so that this may be its last delivery. */
  isLast(message: Envelope): boolean {
    return DeadLetter.isExhausted(this.deps.policy, message.redeliveryCount)
  }

  /** Whether a nack now dead-letters the message. */
  isExhausted(message: Envelope): boolean {
    return this.isLast(message) && DeadLetter.isExhausted(this.policyFor(message), message.redeliveryCount)
  }

  private policyFor(message: Envelope): DeadLetter.Policy {
    const { policy } = this.deps
    return { ...policy, maxRedeliverCount: policy.maxRedeliverCount + this.pauses.extraAttemptsOf(message) }
  }

  onDelivered(message: Envelope): void {
    if (this.isLast(message)) message.received.session.outstanding.onLastDelivery(message)
    this.onAttempt(message)
  }

  /** Notes that a handler gets the message. One in a transaction stays held, and is never marked as delivered. */
  onAttempt(message: Envelope): void {
    if (this.isLast(message) || message.received.session.settings.baseTopic === this.retryTopic) {
      this.pauses.onDelivered(message)
    }
  }

  /** Dead-letters a nacked message if it has reached `maxRedeliverCount`. Returns false if it must be redelivered instead. */
  deadLetterIfExhausted(message: Envelope): boolean {
    if (stateOf(message) === State.void) return false
    return this.attachIfInFlight(message) || (this.isExhausted(message) && this.write(message, "redelivered"))
  }

  /** Dead-letters those of these messages that the application has unsettled, and that have reached `maxRedeliverCount`. */
  deadLetterDelivered(listed: ReadonlyArray<OutstandingMessage<Envelope>>, error?: unknown): void {
    for (const { isLast, message } of listed) {
      if (!isLast || stateOf(message) !== State.delivered || !this.isExhausted(message)) continue
      if (error !== undefined) noteError([message], error)
      this.write(message, "redelivered")
    }
  }

  /** Whether a write has begun in the background, and not ended. */
  get isWriting(): boolean {
    return this.writing.size > 0
  }

  /** Waits until the writes that have begun in the background have ended. */
  readonly awaitWrites: Effect.Effect<void> = Effect.suspend(() =>
    Effect.forEach([...this.writing], Fiber.await, { discard: true })
  )

  /** Waits for the dead letter and retry writes of messages that share a batch with one of these messages. */
  awaitNeighbours(messages: ReadonlyArray<Envelope>): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (this.inFlight.size === 0) return Effect.void
      const entries = new Set(messages.map(({ received }) => received))
      const letters = [...this.inFlight.values()].filter(({ copies }) => copies.some((it) => entries.has(it.received)))
      return Effect.forEach(letters, ({ ended }) => ended.await, { discard: true })
    })
  }

  /**
   * Writes a dead letter in the background. The message is acknowledged after the write, and redelivered if the write
   * fails. Returns false, with the message unchanged, if the write can't start.
   */
  write(message: Envelope, reason: LetterReason): boolean {
    return this.background(message, (it) => this.deadOf(it, reason))
  }

  /** The error text for an `onFailure` action that this consumer can never apply. */
  unfit(action: LetterAction): string | undefined {
    if (action === "deadLetter") return undefined
    if (this.retryTopic === undefined) return noRetryTopic
    const millis = this.millisOf(action.reconsumeLater, "reconsumeLater")
    return typeof millis === "string" ? millis : undefined
  }

  /** The delay of a retry message. A string says what is wrong. */
  millisOf(given: Duration.Input, name: string): number | string {
    return delayMillisOf(given, name, this.deps.clock.currentTimeMillisUnsafe())
  }

  /** Whether the action would write the message to the dead letter topic, and not to the retry topic. */
  isFinal(message: Envelope, action: LetterAction): boolean {
    return action === "deadLetter" || DeadLetter.retryLetter(this.policyFor(message), message, 0).isDead
  }

  /** Writes the dead letter or retry message that `onFailure` has chosen, in the background like `write`. */
  applyAction(message: Envelope, action: LetterAction): boolean {
    if (action === "deadLetter") return this.write(message, "requested")
    const delayMillis = wholeMillis(Duration.fromInputUnsafe(action.reconsumeLater))
    return this.retryTopic !== undefined && this.background(message, (it) => this.laterOf(it, delayMillis)!)
  }

  /**
   * Handles a redelivered message whose earlier delivery is being written to the dead letter or retry topic. The
   * redelivered message is then settled when that write ends. Returns false if there is no such write.
   */
  attachIfInFlight(message: Envelope): boolean {
    if (this.inFlight.size === 0) return false
    const letter = this.inFlight.get(copiesKeyOf(message))
    if (letter === undefined) return false
    if (raise(message, Event.giveUp) === "writeLetter") letter.copies.push(message.compacted())
    message.received.streamed?.skip()
    return true
  }

  private background(message: Envelope, addressOf: (message: Envelope) => AddressedLetter): boolean {
    const { streamed } = message.received
    if (this.isClosed || streamed?.isLost === true) return false
    if (this.attachIfInFlight(message)) return true
    const addressed = addressOf(message)
    const size = (message.payload ?? message.received.packed)?.length ?? 0
    if (step(stateOf(message), Event.giveUp).action === "writeLetter") {
      const obstacle = this.obstacleOf(message, addressed) ?? this.whyFull(size)
      if (obstacle !== undefined) {
        this.deps.runFork(
          this.failed(message, addressed, PulsarError.notAllowed("send", obstacle, addressed.target.topic))
        )
        return false
      }
    }
    if (raise(message, Event.giveUp) !== "writeLetter") return true
    // The byte limit counts payloads, so a pending write must not keep the whole batch or the decoded value in memory.
    const compacted = message.compacted()
    const end = this.begin(compacted)
    this.bytes += size
    const endWith = (isStored: boolean) =>
      Effect.sync(() => {
        this.bytes -= size
        end(isStored)
      })
    const why = this.whyOf(message, addressed)
    const write = (letter: AddressedLetter) =>
      this.runIn(
        this.writing,
        Effect.matchEffect(this.sendLetter(compacted, letter, why), {
          onSuccess: () => endWith(true),
          // Delay the redelivery until the target topic's backoff is over. Before that the write would fail again.
          onFailure: () => Effect.sync(() => this.runIn(this.pausing, delayed(endWith(false), letter.target.pause)))
        })
      )
    streamed?.skip()
    if (streamed?.isComplete !== false) write(addressed)
    else {
      const isDue = addressed.kind === "redelivered"
        ? Effect.map(streamed.untilComplete, () => this.isExhausted(compacted))
        : Effect.as(streamed.skipToEnd, true)
      this.runIn(
        this.pausing,
        Effect.flatMap(
          Effect.orElseSucceed(isDue, () => false),
          (isDue) => isDue ? Effect.sync(() => write(addressOf(compacted))) : endWith(false)
        )
      )
    }
    return true
  }

  private runIn(fibers: Set<Fiber.Fiber<void>>, effect: Effect.Effect<void>): void {
    const fiber = this.deps.runFork(effect)
    fibers.add(fiber)
    fiber.addObserver(() => fibers.delete(fiber))
  }

  /**
   * Registers a dead letter or retry write. Call the returned function with its outcome: after a success it acknowledges
   * every delivery of the message, and returns the ack receipt of the first.
   */
  private begin(message: Envelope): (isStored: boolean) => Receipt | undefined {
    const key = copiesKeyOf(message)
    const letter: InFlight = { copies: [message], ended: new Completion() }
    this.inFlight.set(key, letter)
    this.hasBegun = true
    return (isStored) => {
      this.inFlight.delete(key)
      const [receipt] = letter.copies.map((copy) =>
        isStored ? copy.received.ack(copy.batchIndex) : void raise(copy, Event.letterFailed)
      )
      letter.ended.resolve(Effect.void)
      return receipt
    }
  }

  private obstacleOf(message: Envelope, { kind }: AddressedLetter): string | undefined {
    return kind === "later" && this.deps.isRetryUnsubscribed()
      ? retryUnsubscribed
      : DeadLetter.obstacle(this.deps.policy, message, kind)
  }

  private whyFull(size: number): string | undefined {
    return this.inFlight.size >= maxLetters || (this.inFlight.size > 0 && this.bytes + size > maxLetterBytes)
      ? `${this.inFlight.size} dead letters or retry messages with ${this.bytes} bytes are already in flight`
      : undefined
  }

  /** The properties with a dead letter's reason and error. It needs the delivered message, because a compacted copy lacks both. */
  private whyOf(message: Envelope, { kind }: AddressedLetter): Record<string, string> | undefined {
    const error = message._tag === "Undecodable" ? (message as UndecodableMessage).error : notesOf(message)?.error
    return kind === "later" ? undefined : DeadLetter.failureProperties(this.deps.policy, message, kind, error)
  }

  /** Writes a message to the dead letter topic regardless of its redelivery count, and then acknowledges it. */
  deadLetter(
    message: Envelope,
    properties: Properties | undefined,
    kind: LetterReason = "requested"
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return this.settle("deadLetter", message, () => this.deadOf(message, kind, properties))
  }

  /** Writes a message to the retry topic, or after its last retry to the dead letter topic, and acknowledges it. */
  reconsumeLater(
    message: Envelope,
    delayMillis: number,
    properties: Properties | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return this.settle("reconsumeLater", message, () => this.laterOf(message, delayMillis, properties))
  }

  private deadOf(message: Envelope, kind: LetterReason, properties?: Properties): AddressedLetter {
    return { target: this.deadFor(message), kind, letter: DeadLetter.deadLetter(this.deps.policy, message, properties) }
  }

  private laterOf(message: Envelope, delayMillis: number, properties?: Properties): AddressedLetter | undefined {
    const { deps, retryTopic } = this
    if (retryTopic === undefined) return undefined
    const { isDead, letter, times } = DeadLetter.retryLetter(this.policyFor(message), message, delayMillis, properties)
    if (isDead) return { target: this.deadFor(message), kind: "reconsumed", letter }
    const deliverAt = delayMillis > 0 ? deps.clock.currentTimeMillisUnsafe() + delayMillis : undefined
    return { target: this.targetOf(retryTopic), kind: "later", letter: { ...letter, deliverAt }, times, delayMillis }
  }

  /**
   * Writes a dead letter or retry message while the caller waits, and then acknowledges the original. In a transaction, or
   * after a failed write, the caller must settle the original instead.
   */
  private settle(
    operation: string,
    message: Envelope,
    addressedOf: () => AddressedLetter | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.withFiber((fiber) => {
      const addressed = addressedOf()
      if (addressed === undefined) return refused(operation, noRetryTopic, message)
      const obstacle = this.obstacleOf(message, addressed)
      if (obstacle !== undefined) return refused(operation, obstacle, message)
      const transaction = fiber.getRef(CurrentTransaction)
      const isInTransaction = transaction !== undefined
      // A topic of the other kind can't join the transaction. A dead letter that outlives an abort is only a spare copy, but a
      // retry message would be handled beside its original.
      const isApart = isInTransaction && transaction.isScalable !== TopicName.isScalable(addressed.target.topic)
      if (isApart && addressed.kind === "later") return refused(operation, retryOfOtherKind, message)
      if (stateOf(message) === State.withdrawn) {
        return refused(operation, `message ${message.messageId} ${isWithdrawn}`, message)
      }
      const event = isInTransaction ? Event.deadLetterInTransaction : Event.deadLetter
      if (this.inFlight.has(copiesKeyOf(message)) || raise(message, event) !== "writeLetter") {
        return refused(
          operation,
          `message ${message.messageId} is already acknowledged, nacked or being written to another topic`,
          message
        )
      }
      message.received.reuseBuffer = undefined
      const { streamed } = message.received
      const send = (letter: AddressedLetter) => this.sendLetter(message, letter, this.whyOf(message, letter))
      const written = streamed === undefined
        ? send(addressed)
        : Effect.flatMap(streamed.skipToEnd, () => send(addressedOf()!))
      if (isInTransaction) return isApart ? Transaction.outside(written) : written
      const end = this.begin(message)
      let receipt: Receipt | undefined
      return Effect.andThen(
        Effect.onExit(written, (exit) => Effect.sync(() => receipt = end(Exit.isSuccess(exit)))),
        Effect.suspend(() => receipt === undefined ? Effect.void : receipt.await)
      )
    })
  }

  /** Sends a dead letter or retry message, and reports the outcome. */
  private sendLetter(
    message: Envelope,
    addressed: AddressedLetter,
    why: Record<string, string> | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    const { kind, target } = addressed
    const letter = { ...addressed.letter, properties: { ...why, ...addressed.letter.properties } }
    const renewing = message.hasLostPayload
      ? (message.received.session as ConsumerSession).renew(message.undecoded())
      : undefined
    const send = (whole = message) =>
      target.send(payloadOf(whole), letter, schemaOfLetter(message, target.topic, this.deps))
    return Effect.matchEffect(
      renewing === undefined ? send() : Effect.flatMap(renewing, send),
      {
        onSuccess: () =>
          Effect.sync(() => {
            const attributes = this.attributesOf(message, target)
            const size = sizeOf(message)
            this.deps.emit?.(
              kind === "later"
                ? {
                  _tag: "ConsumerReconsumedLater",
                  measurements: { size, times: addressed.times, delay_ms: addressed.delayMillis },
                  attributes
                }
                : {
                  _tag: "ConsumerDeadLettered",
                  measurements: { size, redelivery_count: message.redeliveryCount },
                  attributes: { ...attributes, reason: kind }
                }
            )
            const { stats } = message.received.session
            stats.letters[kind === "later" ? "reconsumed_later" : "dead_lettered"]++
            if (kind !== "later") stats.onIncident?.(`a message became a dead letter (${kind})`)
          }).pipe(Transaction.afterCommit),
        onFailure: (error) => Effect.andThen(this.failed(message, addressed, error), Effect.fail(error))
      }
    )
  }

  private failed(
    message: Envelope,
    { kind, target }: AddressedLetter,
    error: PulsarError.PulsarError
  ): Effect.Effect<void> {
    return Effect.suspend(() => {
      const { stats } = message.received.session
      stats.letters.failed++
      stats.onIncident?.(`a dead letter or retry message was not written: ${error.reason._tag}`)
      this.deps.emit?.({
        _tag: "ConsumerLetterFailed",
        measurements: { size: sizeOf(message), redelivery_count: message.redeliveryCount },
        attributes: { ...this.attributesOf(message, target), reason: kind, error: error.message }
      })
      return logError(
        "dead_letter_failed",
        message.topic,
        `${message.topic}: message ${message.messageId} could not be written to ${target.topic}; ` +
          `it stays unacknowledged: ${error.message}`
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

  /** Waits up to `closeMillis` for the writes in flight, and interrupts the rest. Their messages are redelivered. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    this.isClosed = true
    for (const fiber of this.pausing) fiber.interruptUnsafe()
    const written = Effect.forEach([...this.writing], Fiber.await, { discard: true })
    return Effect.gen({ self: this }, function*() {
      yield* Effect.timeoutOption(written, closeMillis)
      yield* Fiber.interruptAll([...this.writing])
      // Close the producers in a detached fiber with a time limit, because they wait for send receipts that may never come.
      const closing = yield* Effect.forkDetach(Scope.close(this.deps.scope, Exit.void), { startImmediately: true })
      yield* Effect.timeoutOption(Fiber.await(closing), closeMillis)
    })
  })
}

const delayed = (effect: Effect.Effect<void>, millis: number) => millis > 0 ? Effect.delay(effect, millis) : effect

const payloadOf = ({ payload, received }: Envelope) => received.storedPayload ?? payload

const sizeOf = (message: Envelope): number => payloadOf(message)?.length ?? 0

const refused = (operation: string, message: string, { topic }: Envelope) =>
  Effect.fail(PulsarError.notAllowed(operation, message, topic))

/** Creates a consumer's writer of dead letters and retry messages. Fails if the broker would refuse to keep the dead letters. */
export const openLetterWriter = Effect.fnUntraced(function*(
  policy: DeadLetter.Policy,
  { codecs, hasSeveral }: Topics.Selection<unknown>,
  options: Pick<CheckedOptions, "consumerName" | "dedicatedConnection" | "name">,
  emit: Emit | undefined,
  isRetryUnsubscribed: () => boolean
) {
  const client = yield* PulsarClient
  // A separate scope, so that writes in flight can finish while the consumer's scope is closing.
  const scope = yield* Effect.acquireRelease(Scope.make(), Scope.close)
  const [source] = codecs.keys()
  const owner = [hasSeveral ? "topics" : source, policy.subscription, options.consumerName ?? options.name].filter(
    Boolean
  ).join("-")
  const produce = (
    name: string,
    initialSubscription: string | undefined,
    codec: Codec.Codec<Uint8Array | null>,
    packing: Packing
  ) =>
    Producer.make({
      ...packing,
      topic: Topic.make(name, { codec }),
      // The random part makes the producer name unique among processes, and among this consumer's producers for different
      // schemas.
      name: `${owner}-${randomUUID().slice(0, 8)}-${name === policy.retryTopic ? "RETRY" : "DLQ"}`,
      sending: "chunk",
      initialSubscription,
      // No new span: the dead letter keeps the trace context of the original message.
      tracing: false,
      encryption: policy.encryption,
      dedicatedConnection: options.dedicatedConnection
    })
  const openKept = yield* makeOpenKept(policy)
  const producerOn: Deps["produce"] = (name) => (schema, packing) => {
    const open = (initialSubscription: string | undefined) =>
      produceWithSchema((codec) => produce(name, initialSubscription, codec, packing), schema).pipe(
        Effect.provideService(PulsarClient, client)
      )
    return name === policy.retryTopic ? open(policy.subscription) : openKept(name, open)
  }
  yield* Transaction.outside(checkKeeping(policy, [...codecs.keys()], (name) => producerOn(name)(undefined, {})))
  return new LetterWriter({
    policy,
    isShared: hasSeveral && policy.topic !== undefined,
    isRetryUnsubscribed,
    clock: yield* Clock.Clock,
    backoff: client.internals.backoff,
    emit,
    // Run background writes outside any transaction: the consumer may be created inside one, and outlive it.
    runFork: yield* Transaction.outside(makeRunFork()),
    scope,
    needsSchema: Topics.needsSchema({ codecs }),
    schemaFor: (name) => {
      const sources = [...codecs].filter(([topic]) =>
        name === policy.retryTopic || name === DeadLetter.topicFor(policy, topic)
      )
      return Topics.commonSchema(sources.map(([, codec]) => codec))
    },
    produce: producerOn
  })
})
