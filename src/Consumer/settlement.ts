/**
 * Settles what the application names, by message or by id: finds the session that it came from, refuses what can't be
 * meant, settles all or none, and waits for receipts where they are asked for.
 *
 * How the broker learns of it is the sessions' business.
 */
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { recordOf } from "../internal/properties.ts"
import type { Envelope } from "../Message.ts"
import * as MessageId from "../MessageId.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import { CurrentTransaction, type OpenTransaction, useOutside } from "../Transaction/openTransaction.ts"
import { type Letters, noRetryTopic, wholeMillis } from "./deadLetter/writer.ts"
import { closedError } from "./errors.ts"
import type { FailureAction, SubscriptionType } from "./options.ts"
import type { TopicMessageId } from "./position.ts"
import type { Outcome } from "./run/workerPool.ts"
import { ofAnotherCluster } from "./session/clusterHistory.ts"
import type { Receipt } from "./session/deliveredEntry.ts"
import type { ConsumerSession } from "./session/session.ts"
import type { Sessions } from "./sessions.ts"
import type { Checked } from "./settings.ts"
import * as Topics from "./topics.ts"
import { TransactionAcks } from "./transactionAcks.ts"
import type { Loan } from "./unsettledMessages.ts"

interface Settings extends Pick<Checked, "singleActive" | "streaming"> {
  /** The topic that errors name. */
  readonly topic: string
  readonly type: SubscriptionType | undefined
  /** Whether an id says what it is of only with its topic. */
  readonly hasSeveral: boolean
  readonly isOfRetry: (part: { readonly baseTopic: string }) => boolean
}

interface Deps {
  readonly sessions: Sessions
  readonly letters: Letters | undefined
  readonly client: object
  readonly loans: ReadonlySet<Loan>
}

type Settled = Effect.Effect<void, PulsarError.PulsarError>
/** A message, or an id, with its topic or without. */
type Named = Envelope | TopicMessageId | MessageId.MessageId

/** The complaint without the option `deadLetter`. */
const noPlaceFor = (action: FailureAction | "reconsumeLater"): string =>
  action === "deadLetter" ? "there is no dead letter topic; set the option deadLetter" : noRetryTopic

export class Settlement {
  private readonly settings: Settings
  private readonly deps: Deps

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
  }

  readonly ackAll = (messages: Iterable<Named>): Settled =>
    Effect.withFiber((fiber) => {
      const transaction = fiber.getRef(CurrentTransaction)
      return transaction === undefined ? this.ackOutside(messages) : this.ackIn(transaction, Array.from(messages))
    })

  private readonly ackOutside = (messages: Iterable<Named>): Settled =>
    this.settle(
      "ack",
      messages,
      (message) => message.received.ack(message.batchIndex),
      (session, id) => session.acknowledgeId(id),
      (session, id) => session.unfitForAck(id)
    )

  readonly ack = (message: Named): Settled =>
    Effect.withFiber((fiber) => {
      const { sessions } = this.deps
      if (fiber.getRef(CurrentTransaction) !== undefined) return this.ackAll([message])
      if (
        sessions.isClosed || !isMessage(message) || !sessions.has(message.received.session) ||
        isForeign(message.received.session, message)
      ) {
        return this.ackAll([message])
      }
      const receipt = message.received.ack(message.batchIndex)
      return receipt === undefined ? Effect.void : Deferred.await(receipt)
    })

  readonly ackCumulative = (message: Named): Settled =>
    Effect.withFiber((fiber) => {
      const unfit = fiber.getRef(CurrentTransaction) === undefined
        ? this.unfitForCumulative(message)
        : "brokers don't keep cumulative acknowledgements apart in transactions; use ackAll"
      if (unfit !== undefined) return this.notAllowed("ackCumulative", unfit)
      return this.settle(
        "ackCumulative",
        [message],
        ({ batchIndex, received }) => received.ackCumulative(batchIndex),
        (session, id) => session.acknowledgeUpToId(id),
        () => undefined
      )
    })

  readonly nack = (message: Named): Settled =>
    this.settle(
      "nack",
      [message],
      (message) => void wantAgain(message, this.deps.letters),
      (session, id) => {
        const message = this.deps.letters?.find(session.settings.topic, id)
        if (message === undefined) session.negativeAcknowledgeId(id)
        else wantAgain(message, this.deps.letters)
      },
      (session, id) => session.unfitForNack(id)
    )

  readonly deadLetter = (message: Envelope, properties?: Readonly<Record<string, string>>): Settled =>
    this.post("deadLetter", message, (letters) => letters.deadLetter(message, recordOf(properties)))

  readonly reconsumeLater = (
    message: Envelope,
    delay: Duration.Input,
    properties?: Readonly<Record<string, string>>
  ): Settled =>
    this.post("reconsumeLater", message, (letters) => {
      const duration = Duration.fromInput(delay)
      return duration._tag === "None"
        ? Effect.fail(PulsarError.invalidConfig("reconsumeLater", "delay is not a duration", this.settings.topic))
        : letters.reconsumeLater(message, wholeMillis(duration.value), recordOf(properties))
    })

  /** Notes acknowledgements for the commit, all or none. One step: the transaction can't end in between. */
  private ackIn(transaction: OpenTransaction, all: ReadonlyArray<Named>): Settled {
    const sessions = this.sessionsIn(transaction, "ack", all)
    if (Effect.isEffect(sessions)) return sessions
    all.forEach((named, i) => {
      const acks = TransactionAcks.of(transaction, sessions[i])
      if (isMessage(named)) return acks.noteMessage(named)
      for (const loan of this.deps.loans) loan.settleId(acks.topic, idOf(named))
      acks.noteId(idOf(named))
    })
    return Effect.void
  }

  /** The session of each message, or the failure of the first message that can't take part in the transaction. */
  private sessionsIn(
    transaction: OpenTransaction,
    operation: string,
    all: ReadonlyArray<Named>
  ): Array<ConsumerSession> | Settled {
    if (this.deps.sessions.isClosed) return Effect.fail(closedError(operation, this.settings.topic))
    const sessions: Array<ConsumerSession> = []
    for (const named of all) {
      const session = this.sessionOf(named)
      if (typeof session === "string") return this.notAllowed(operation, session)
      const refusal = transaction.refusal(operation, this.deps.client, session.settings.topic)
      if (refusal !== undefined) return Effect.fail(refusal)
      const wrong = unfitForTransaction(session, named)
      if (wrong !== undefined) return this.notAllowed(operation, wrong)
      sessions.push(session)
    }
    return sessions
  }

  private unfitForCumulative(message: Named): string | undefined {
    const { isOfRetry, singleActive, streaming, type } = this.settings
    if (streaming) {
      return "messages that come as streams end in another order than they begin; acknowledge them one by one"
    }
    if (!singleActive) return `a ${type} subscription spreads messages over its consumers; acknowledge them one by one`
    return isMessage(message) && isOfRetry({ baseTopic: TopicName.baseOf(message.topic) })
      ? "the messages of a retry topic are spread over its consumers; acknowledge them one by one"
      : undefined
  }

  /** A letter that the caller waits for. */
  private post(
    operation: "deadLetter" | "reconsumeLater",
    message: Envelope,
    write: (letters: Letters) => Settled
  ): Settled {
    return Effect.withFiber((fiber) => {
      if (this.deps.sessions.isClosed) return Effect.fail(closedError(operation, this.settings.topic))
      const session = this.sessionOf(message)
      if (typeof session === "string") return this.notAllowed(operation, session)
      const { letters } = this.deps
      if (letters === undefined) return this.notAllowed(operation, noPlaceFor(operation))
      const transaction = fiber.getRef(CurrentTransaction)
      if (transaction === undefined) {
        return isForeign(session, message)
          ? this.notAllowed(operation, ofAnotherCluster)
          : write(letters)
      }
      const checked = this.sessionsIn(transaction, operation, [message])
      return Effect.isEffect(checked) ? checked : Effect.andThen(write(letters), this.ack(message))
    })
  }

  private settle(
    operation: string,
    messages: Iterable<Named>,
    byMessage: (message: Envelope) => Receipt | undefined | void,
    byId: (session: ConsumerSession, id: MessageId.MessageId) => Receipt | undefined | void,
    unfit: (session: ConsumerSession, id: MessageId.MessageId) => string | undefined
  ): Settled {
    return Effect.suspend(() => {
      if (this.deps.sessions.isClosed) return Effect.fail(closedError(operation, this.settings.topic))
      const all = Array.from(messages)
      const sessions: Array<ConsumerSession> = []
      for (const named of all) {
        const session = this.sessionOf(named)
        if (typeof session === "string") return this.notAllowed(operation, session)
        // The old cluster delivers an unacknowledged message again, so a nack has nothing left to do.
        if (isForeign(session, named)) {
          return operation === "nack"
            ? Effect.void
            : this.notAllowed(operation, ofAnotherCluster)
        }
        const wrong = isMessage(named) ? undefined : unfit(session, idOf(named))
        if (wrong !== undefined) return this.notAllowed(operation, wrong)
        sessions.push(session)
      }
      const receipts = new Set<Receipt>()
      for (let i = 0; i < all.length; i++) {
        const named = all[i]
        if (!isMessage(named)) {
          for (const loan of this.deps.loans) loan.settleId(sessions[i].settings.topic, idOf(named))
        }
        const receipt = isMessage(named) ? byMessage(named) : byId(sessions[i], idOf(named))
        if (receipt) receipts.add(receipt)
      }
      return receipts.size === 0 ? Effect.void : Effect.forEach(receipts, Deferred.await, { discard: true })
    })
  }

  /** The session that a message or id belongs to, or why there is none. */
  private sessionOf(named: Named): ConsumerSession | string {
    if (isMessage(named)) {
      const { session } = named.received
      return this.deps.sessions.has(session) ? session : "another consumer received this message"
    }
    const isAlone = MessageId.isMessageId(named)
    const id = isAlone ? named : named?.messageId
    if (!MessageId.isMessageId(id)) return "neither a message nor a message id"
    if (isAlone && this.settings.hasSeveral) return Topics.withoutTopic(id)
    const found = this.deps.sessions.ofTopics.find(({ settings }) =>
      settings.partition === id.partition && (isAlone || settings.topic === named.topic)
    )
    return found ?? `${id} is not of a ${isAlone ? "partition" : "topic"} that this consumer reads`
  }

  private notAllowed(operation: string, message: string): Settled {
    return Effect.fail(
      PulsarError.make(operation, new PulsarError.NotAllowedError({ message }), this.settings.topic)
    )
  }
}

const isMessage = (named: Named): named is Envelope => (named as Envelope | undefined)?.received !== undefined

const idOf = (named: Named): MessageId.MessageId => MessageId.isMessageId(named) ? named : named.messageId

const isForeign = ({ history }: ConsumerSession, named: Named): boolean =>
  isMessage(named) ? history.isForeign(named.received.epoch) : history.isForeignId(idOf(named))

const unfitForTransaction = (session: ConsumerSession, named: Named): string | undefined => {
  if (!session.settings.durable) return `only a durable subscription can take part in a transaction; ${useOutside}`
  if (!isMessage(named)) return session.unfitForAck(idOf(named))
  return named.received.flow?.isComplete === false
    ? "chunks of this message are still to come; in a transaction read its stream to the end first"
    : undefined
}

/** Asks for a message again. False when it has come often enough, and gets its letter instead. */
export const wantAgain = (message: Envelope, letters: Letters | undefined): boolean => {
  if (letters?.takes(message) === true) return false
  message.received.nack(message.batchIndex)
  return true
}

/** Does what was chosen for a message whose handler failed. Says what becomes of it, and why it isn't what was chosen. */
export const settleFailed = (message: Envelope, action: FailureAction, letters: Letters | undefined): Outcome => {
  const { batchIndex, received } = message
  if (received.session.history.isForeign(received.epoch)) return { becomes: "it stays on its old cluster" }
  if (received.isSettled(batchIndex)) return { becomes: "it was acknowledged before" }
  if (received.isRejected(batchIndex) && action === "ack") return { becomes: "its handler has nacked it" }
  if (action === "ack") {
    received.ack(batchIndex)
    return { becomes: "it is acknowledged" }
  }
  const wrong = action === "nack" ? undefined : letters === undefined ? noPlaceFor(action) : letters.unfit(action)
  if (action === "nack" || wrong !== undefined) {
    return {
      becomes: wantAgain(message, letters) ? "it is asked for again" : "it goes to the dead letter topic",
      wrong
    }
  }
  switch (letters?.follow(message, action)) {
    case "dead":
      return { becomes: "it goes to the dead letter topic" }
    case "later":
      return { becomes: "it is put off" }
    default:
      received.nack(batchIndex)
      return { becomes: "it is asked for again" }
  }
}
