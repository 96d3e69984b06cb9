/**
 * Gets one transaction's ACK commands to the broker, and knows when the transaction may abort.
 *
 * A broker accepts an ACK that arrives after its transaction's abort, and then withholds the message for good (seen on 4.0.8). After a
 * commit the same ACK only conflicts. So a consumer that is cut off repeats its unanswered commands after the resubscribe:
 *
 * - If the broker accepts them all, the transaction commits.
 * - If the last one conflicts, its first copy has arrived, and so have the commands before it. The transaction may abort at once.
 * - Otherwise a copy may still be on its way. An abort then waits until the broker has dropped the old connection, and at most for the
 *   time to live.
 *
 * An answer counts only while its subscribe lasts. A topic that is being unloaded can accept a command that the reloaded one doesn't know.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type { Connection } from "../../../Client/connection/connection.ts"
import { Completion } from "../../../internal/completion.ts"
import { sleepOnEitherClock } from "../../../internal/sleepOnEitherClock.ts"
import { CommandType } from "../../../Protocol/frame.ts"
import { type MessageIdDataInput, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../../PulsarError.ts"
import type { OpenTransaction } from "../../../Transaction/openTransaction.ts"
import { SessionComponent } from "../sessionComponent.ts"

/** One ACK command. Only the sender writes `answer` and `copies`. */
export interface AckCommand {
  readonly messageId: ReadonlyArray<MessageIdDataInput>
  /** A repeat's conflict is `"heldAlready"`, because its cause may be the command's own first copy. */
  answer: "accepted" | "conflict" | "heldAlready" | "failed" | undefined
  /** How often the command was written. */
  copies: number
}

/** How long a consumer that can't repeat its commands still waits for their answers on a live connection. */
const lastAnswersMillis = 3000
/** An abort that has waited for the time to live needs this long to reach the coordinator. */
const abortMillis = 1000
/** A broker takes up to 5 seconds to find out that an old connection is dead. */
const warnAfterMillis = 10_000

interface Deps {
  readonly transaction: OpenTransaction
  readonly commands: ReadonlyArray<AckCommand>
}

export class TransactionAckSender extends SessionComponent<Deps> {
  /** Completes when every command has its answer, or the transaction can no longer commit for lack of one. */
  readonly answered = new Completion()
  /** The lost connections that may still deliver copies of the commands. */
  private strays: Array<Connection> = []
  private readonly requests: Array<readonly [Connection, requestId: number]> = []

  /** Sends the commands, and goes on until the answers are known, also if the commit stops waiting for them. */
  start(connection: Connection): void {
    const { runFork, transaction } = this.deps
    runFork(
      this.sendUntilAnswered(connection).pipe(
        Effect.raceFirst(transaction.released.await),
        Effect.ensuring(Effect.sync(() => {
          for (const [connection, requestId] of this.requests) connection.forget(requestId)
          this.answered.resolve(Effect.void)
        }))
      )
    )
  }

  /** Waits until an abort can't overtake a command, or the transaction is about to expire. */
  readonly quiet: Effect.Effect<void> = Effect.suspend(() => {
    const { transaction } = this.deps
    const warning = Effect.map(Effect.sleep(warnAfterMillis), () =>
      this.warn(
        "transaction_holds_messages",
        `an acknowledgement of transaction ${transaction.name} may still be on its way to the broker, so the abort waits up to ` +
          `${Math.max(0, Math.round(transaction.millisToLive / 1000))} s longer, and so do the readers of its output`
      ))
    const settled = Effect.flatMap(this.answered.await, () =>
      Effect.raceFirst(
        Effect.forEach(this.strays, ({ dropped }) => dropped.await),
        Effect.andThen(warning, Effect.never)
      ))
    return Effect.asVoid(Effect.timeoutOption(settled, Math.max(0, transaction.millisToLive - abortMillis)))
  })

  private readonly sendUntilAnswered = Effect.fnUntraced({ self: this }, function*(
    this: TransactionAckSender,
    first: Connection
  ) {
    const { commands, position, position: { moves }, subscription, subscription: { sessionState }, transaction } =
      this.deps
    const isAnswered = ({ answer }: AckCommand) => answer !== undefined
    for (let connection = first;;) {
      const unanswered = commands.filter((command) => !isAnswered(command))
      const answers = this.send(connection, unanswered)
      const lost = yield* Effect.raceAllFirst([
        Effect.as(answers.await, undefined),
        sessionState.untilLost(),
        Effect.as(sessionState.ended.await, { error: undefined, onPurpose: true })
      ])
      if (unanswered.every(isAnswered)) {
        // A conflict shows the arrival of only one copy.
        if (this.strays.length === 1 && unanswered.at(-1)?.answer === "heldAlready") this.strays = []
        return
      }
      const next = yield* Effect.orElseSucceed(subscription.positioned, () => undefined)
      // After a seek or a switch of clusters, the ids may name other messages.
      const mayRepeat = next !== undefined && position.moves === moves && transaction.mayRepeatAcks
      if (!mayRepeat) {
        this.doomForCut()
        if (connection.lost === undefined) yield* Effect.raceFirst(answers.await, sleepOnEitherClock(lastAnswersMillis))
      }
      // A broker ignores the commands of a consumer that it has closed.
      const isClosedByBroker = lost !== undefined && lost.error === undefined && lost.onPurpose !== true
      if (connection.lost !== undefined && !isClosedByBroker) this.strays.push(connection)
      if (!mayRepeat) return
      connection = next
    }
  })

  /** The result completes when the broker has answered all these commands on this connection. */
  private send(connection: Connection, commands: ReadonlyArray<AckCommand>): Completion {
    const { deps: { subscription, transaction }, settings: { consumerId, topic } } = this
    const { subscribes } = subscription
    const ackType = pulsar.proto.CommandAck.AckType.Individual
    const answers = new Completion()
    let left = commands.length
    for (const command of commands) {
      const isRepeat = command.copies++ > 0
      const requestId = connection.ask("ack", topic, (requestId) => ({
        type: CommandType.ACK,
        ack: { consumerId, ackType, messageId: command.messageId, requestId, ...transaction.id }
      }), (exit) => {
        if (connection.lost !== undefined) return
        const isLasting = subscription.connection === connection && subscription.subscribes === subscribes
        if (isLasting) command.answer = this.judge(exit, isRepeat)
        if (--left === 0) answers.resolve(Effect.void)
      })
      this.requests.push([connection, requestId])
    }
    if (left === 0) answers.resolve(Effect.void)
    return answers
  }

  /** Marks the transaction for abort, unless the broker has accepted the command. */
  private judge(exit: Exit.Exit<unknown, PulsarError>, isRepeat: boolean): AckCommand["answer"] {
    const { deps: { transaction }, settings: { topic } } = this
    const error = Exit.findErrorOption(exit)
    if (error._tag === "None") return "accepted"
    const { _tag, message } = error.value.reason
    // A `NotAllowedError` here is the broker's TransactionConflict. The client has ruled out that error's other causes before sending.
    if (_tag !== "NotAllowedError") {
      transaction.doomBy(error.value)
      return "failed"
    }
    if (isRepeat) {
      this.doomForCut()
      return "heldAlready"
    }
    transaction.doom(
      "conflict",
      `on ${topic} a message is acknowledged already, or held by another transaction (${message})`
    )
    return "conflict"
  }

  private doomForCut(): void {
    this.deps.transaction.doom(
      "disconnected",
      `the consumer on ${this.settings.topic} was cut off before its acknowledgements were confirmed`
    )
  }
}
