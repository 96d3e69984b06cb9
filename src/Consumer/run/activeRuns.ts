/**
 * The calls of `run` and `runTransactions` that a consumer has under way: their options checked, each tied to the
 * consumer's queue, all stopped when it closes.
 *
 * Workers, order and draining are in `workerPool.ts`.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { Internals } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import { CurrentTransaction, notAllowed, useOutside } from "../../Transaction/openTransaction.ts"
import { timeoutOf } from "../../Transaction/transact.ts"
import type { Consumer } from "../consumer.ts"
import { tagOf } from "../deadLetter/failureText.ts"
import { Letters } from "../deadLetter/writer.ts"
import { ReceiveQueue } from "../delivery.ts"
import { closedError } from "../errors.ts"
import type { FailureAction, Options, RunOptions, RunTransactionsOptions } from "../options.ts"
import { limitsOf } from "../receiveBatch.ts"
import type { MessageQueue } from "../session/messageQueue.ts"
import { ConsumerSession } from "../session/session.ts"
import { settleFailed, type Settlement, wantAgain } from "../settlement.ts"
import { traceHandler } from "../tracing.ts"
import { isOpen } from "../unsettledMessages.ts"
import { TransactionRun } from "./transactionLoop.ts"
import * as Run from "./workerPool.ts"

/** The lane whose messages are handled one at a time; none for a message that needs to wait for no other. */
const laneOf: Record<NonNullable<RunOptions<never, never>["ordering"]>, (message: Envelope) => string | undefined> = {
  none: () => undefined,
  partition: (message) => message.topic,
  key: ({ key, orderingKey }) =>
    orderingKey === undefined
      ? key === undefined ? undefined : `k${key}`
      : `o${Buffer.from(orderingKey).toString("latin1")}`
}

interface Deps<A> {
  readonly clock: Clock.Clock
  readonly incoming: ReceiveQueue<A>
  readonly queue: MessageQueue
  readonly internals: Internals
  readonly letters: Letters | undefined
}

export class Runs<A> {
  private readonly options: Options<A>
  private readonly topic: string
  private readonly deps: Deps<A>
  private readonly running = new Set<Run.Run<never>>()
  private isClosing = false

  constructor(options: Options<A>, topic: string, deps: Deps<A>) {
    this.options = options
    this.topic = topic
    this.deps = deps
  }

  /** The number of a session's messages that are being handled. */
  countAtWork(session: ConsumerSession): number {
    let count = 0
    for (const run of this.running) for (const { received } of run.atWork) if (received.session === session) count++
    return count
  }

  /** Stops all of them, and waits for their handlers. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    this.isClosing = true
    return Effect.forEach(Array.from(this.running), (run) => run.stop, { concurrency: "unbounded", discard: true })
  })

  readonly run: Consumer<A>["run"] = <E, R>(
    handler: (message: Message<A>) => Effect.Effect<unknown, E, R>,
    runOptions: RunOptions<A, E> = {}
  ) => {
    const { deps: { clock, incoming, internals, letters }, options, topic } = this
    const { concurrency = 1, drainTimeout = "10 seconds", onFailure = () => "nack", ordering = "none" } = runOptions
    const invalid = (message: string) => Effect.fail(PulsarError.invalidConfig("run", message, topic))
    if (!(Number.isSafeInteger(concurrency) && concurrency > 0)) {
      return invalid(`concurrency is ${concurrency}; it must be a whole number above 0`)
    }
    if (!(ordering in laneOf)) {
      return invalid(`ordering is ${JSON.stringify(ordering)}; it must be one of ${Object.keys(laneOf).join(", ")}`)
    }
    const drain = Duration.fromInput(drainTimeout)
    if (drain._tag === "None") return invalid("drainTimeout is not a duration")
    return Effect.suspend(() => {
      const run = Run.make<A, E, R, FailureAction>({
        subscription: options.subscription,
        now: () => monotonicMillis(clock),
        concurrency,
        laneOf: laneOf[ordering],
        copies: {
          mayRepeat: ({ received }) => received.session.mayRepeat(received),
          isCopy: ({ batchIndex, received }, other) =>
            batchIndex === other.batchIndex && received.isCopyOf(other.received),
          isLate: ({ received }) => received.isLate
        },
        maxWaiting: incoming.most,
        drainMillis: Duration.toMillis(drain.value),
        ending: internals.ending,
        handler,
        around: options.tracing ?? internals.tracing
          ? (message, handler) => traceHandler(message, options.subscription, handler)
          : undefined,
        onFailure,
        noteError: (message, error) => {
          letters?.noteError(message, error)
          message.received.session.stats.onIncident?.(`a handler failed with ${tagOf(error)}`)
        },
        next: incoming.next,
        poll: () => incoming.poll(),
        isMoot: (message) => !isOpen(message) || letters?.joins(message) === true,
        succeeded: ({ batchIndex, received }) => {
          if (!received.isSettled(batchIndex) && !received.isRejected(batchIndex)) received.ack(batchIndex)
        },
        failed: (message, action) => settleFailed(message, action, letters),
        // What the application has thought of is no news.
        failureLevel: runOptions.onFailure === undefined ? "Warn" : "Info",
        nack: (message) => wantAgain(message, letters),
        putBack: (messages) => incoming.putBack(messages)
      })
      return this.start("run", run)
    })
  }

  runTransactions<R>(
    handler: (messages: ReadonlyArray<Message<A>>) => Effect.Effect<unknown, unknown, R>,
    options: RunTransactionsOptions,
    settlement: Settlement
  ): Effect.Effect<void, PulsarError.PulsarError, R> {
    const { deps, topic } = this
    const { concurrency = 1, maxMessages = 500 } = options
    const invalid = (message: string) => Effect.fail(PulsarError.invalidConfig("runTransactions", message, topic))
    const limits = limitsOf({ ...options, maxMessages })
    if (limits._tag === "Failure") return invalid(limits.failure)
    if (!(Number.isSafeInteger(concurrency) && concurrency > 0)) {
      return invalid(`concurrency is ${concurrency}; it must be a whole number above 0`)
    }
    // A streamed message that waits for others would hold up their chunks.
    if (
      this.options.durable === false || topic.includes("non-persistent://") ||
      (this.options.assembly ?? "whole") !== "whole"
    ) {
      return invalid("it needs whole messages of a durable subscription on persistent topics")
    }
    const maxWaitMillis = Duration.toMillis(Duration.min(limits.success.maxWait, deps.internals.longestGathering))
    const parts = { ...deps, ...limits.success, concurrency, handler, maxWaitMillis, settlement, topic }
    return Effect.flatMap(
      timeoutOf("runTransactions", options.timeout),
      (timeoutMillis) => this.start("runTransactions", new TransactionRun({ ...parts, timeoutMillis }))
    )
  }

  private start<R>(operation: string, run: Run.Run<R>): Effect.Effect<void, PulsarError.PulsarError, R> {
    const { topic } = this
    return Effect.withFiber((fiber) => {
      if (fiber.getRef(CurrentTransaction) !== undefined) {
        return Effect.fail(
          notAllowed(operation, `a consumer's loop can't be a part of a transaction; ${useOutside}`, topic)
        )
      }
      this.running.add(run as Run.Run<never>)
      return Effect.ensuring(
        Effect.flatMap(run.effect, (): Effect.Effect<void, PulsarError.PulsarError> =>
          // It was stopped because the consumer closes.
          this.isClosing
            ? Effect.fail(closedError(operation, topic))
            : Effect.logInfo(`${topic}: the topic is terminated and read to its end, so run ends`)),
        Effect.sync(() => void this.running.delete(run as Run.Run<never>))
      )
    })
  }
}
