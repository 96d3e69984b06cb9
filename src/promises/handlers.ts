/**
 * Turns an async handler into one of the Effect API, with a time limit and retries in place.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { isSpent } from "../Consumer/delivery/delivery.ts"
import { payloadsOf } from "../Consumer/messages/payloadHead.ts"
import { retryPause } from "../Consumer/run/retryPause.ts"
import { LoggedError } from "../internal/errors/loggedError.ts"
import { withTimeLimit } from "../internal/withTimeLimit.ts"
import type { Envelope } from "../Message.ts"
import * as O from "../options/rules.ts"
import { forgetPassedOn } from "../Producer/passedOnIds.ts"
import * as PulsarError from "../PulsarError.ts"
import { logHandlerFailure } from "../Warnings/log.ts"
import { overrunWatcher } from "../Warnings/overrunningHandler.ts"
import { spanOf } from "./tracing.ts"
import { fromAsync } from "./userCode.ts"

/** The second argument of a handler. */
export interface HandlerContext {
  /**
   * Aborts when the client stops waiting for this call: after `timeout`, after `drainTimeout` at a close, or when an ordered loop starts
   * over because another consumer may have its message.
   */
  readonly signal: AbortSignal
  /** 1 at first, and one more for each retry of the option `retry`. After a failure that counts, it begins at 1 again. */
  readonly attempt: number
}

/** Handles a message or a group of them. It succeeds by returning or resolving, and fails by throwing or rejecting. */
export type Handler<Input> = (input: Input, context: HandlerContext) => unknown

/**
 * How a failed handler is called again before its failure counts. A retry calls no `onFailure`, and doesn't raise `redeliveryCount`.
 *
 * With an ordering, which is the default except on Shared, the pause takes no worker, and the later messages of the key wait. No ack
 * timeout runs in it, and a close doesn't wait for it. A group is collected anew for each retry, and its `attempt` is the highest
 * among its messages.
 *
 * The retries end when the consumer has lost the message: after a seek, a takeover on Failover, a lost connection or an unsubscribe. That is no
 * failure, so `onFailure` is not called. A redelivery begins with attempt 1, and so do the rest of a group and a message that a stopped loop
 * has put back. The retries go on if nothing would redeliver the message, as after a reconnect of a non-durable consumer.
 *
 * Without an ordering, and on a non-persistent topic, the handler keeps its worker during the pause:
 *
 * - Its retries go on after a redelivery that this consumer has requested, by a nack, an ack timeout or `redeliverUnacknowledged`.
 *   Otherwise a bad message might never reach `onFailure`. Another consumer can then handle the message at the same time.
 * - A payload that can't be read again gets no retry, and fails with the handler's error. That is a chunked message whose stream has
 *   begun, or a buffer that was transferred to another thread.
 */
export interface RetryOptions {
  /** The most retries after the first call, or `Infinity`. After them the message has failed. */
  readonly times: number
  /** The pause before the first retry. Default 100 milliseconds. */
  readonly min?: Duration.Input | undefined
  /** The longest pause. Default: 10 seconds, or `min` if that is longer. */
  readonly max?: Duration.Input | undefined
  /** The factor by which each retry lengthens the pause. Default 2. */
  readonly multiplier?: number | undefined
  /** Whether this error is worth a retry. Default: every error is. */
  readonly when?: ((error: unknown) => boolean | PromiseLike<boolean>) | undefined
}

/** The options that `run` and `runBatches` have beside those of the Effect API. */
export interface HandlerOptions {
  /** Calls a failed handler again before it counts as failed. Default: no retry. */
  readonly retry?: RetryOptions | undefined
  /**
   * How long one call may take. Then its signal aborts, and it fails with a `TimeoutError`. Default: no limit.
   *
   * A handler that ignores its signal frees its worker, and runs on beside the `concurrency`. With an ordering, its key is held until
   * its promise settles. The loop warns once if one still runs a further `timeout` later.
   */
  readonly timeout?: Duration.Input | undefined
  /** Stops this loop as a close does, and leaves the consumer open. */
  readonly signal?: AbortSignal | undefined
}

const defaultMax = Duration.seconds(10)

const functionRule = O.required(O.callback<unknown>())

const rules = O.struct<Omit<HandlerOptions, "signal">>()({
  retry: O.struct<RetryOptions>()({
    times: O.required(O.number(0)),
    min: O.withDefault(O.duration, 100),
    max: O.duration,
    multiplier: O.withDefault(O.number(1), 2),
    when: O.withDefault(O.callback<(error: unknown) => boolean>(), () => true)
  }),
  timeout: O.positiveDuration
})

export const toEffectHandler = Effect.fnUntraced(function*<Input extends Envelope | ReadonlyArray<Envelope>>(
  handler: Handler<Input>,
  options: Omit<HandlerOptions, "signal">,
  call: O.Call
) {
  // Refuse before the first call, or every message would fail, and might become a dead letter.
  const callable = O.read(functionRule, handler, "the handler")
  if (callable._tag === "Failure") return yield* PulsarError.invalidConfig(call.operation, callable.failure, call.topic)
  const { retry, timeout } = yield* O.check(rules, options, call)

  const isWorthRetry = (error: unknown, attempt: number): Effect.Effect<unknown> =>
    retry === undefined || attempt > retry.times ? Effect.void : Effect.promise(async () => retry.when(error))

  const watchOverrun = yield* overrunWatcher(call.topic)

  const callOnce = (input: Input, attempt: number): Effect.Effect<unknown, unknown> => {
    if (attempt > 1) messagesOf(input).forEach(forgetPassedOn)
    // Each attempt gets its own array, because the handler may empty it.
    const work = (context: HandlerContext) => handler(Array.isArray(input) ? [...input] as never : input, context)
    const holdKeys = (running: Promise<unknown>) =>
      messagesOf(input).forEach((message) => message.received.session.holds.holdUntil(message, running))
    if (timeout === undefined) return fromAsync(work, attempt, holdKeys)
    let running: Promise<unknown> | undefined
    const once = fromAsync((context) => running = Promise.resolve(work(context)), attempt, holdKeys)
    const limited = withTimeLimit(once, timeout, call.operation, call.topic, "the handler has not ended")
    return Effect.tapError(limited, () => watchOverrun(running, timeout))
  }

  const handle = (input: Input, attempt: number): Effect.Effect<unknown, unknown> =>
    Effect.catch(
      callOnce(input, attempt),
      (error) =>
        Effect.flatMap(isWorthRetry(error, attempt), (isWorth) => {
          const messages = messagesOf(input)
          if (retry === undefined || !isWorth || messages.some(isUnreadable)) return Effect.fail(error)
          spanOf(Fiber.getCurrent()!)?.noteFailure(error)
          const growing = Duration.toMillis(retry.min) * retry.multiplier ** (attempt - 1)
          const longest = retry.max ?? Duration.max(retry.min, defaultMax)
          const pause = Math.round(Math.min(growing || 0, Duration.toMillis(longest)))
          const logged = new LoggedError(error, messages.flatMap(payloadsOf))
          const [{ messageId, topic }] = messages
          const line = `${topic}: the handler failed on message ${messageId}; retry ${attempt} follows in ${pause} ms`
          return Effect.flatMap(
            Effect.andThen(logHandlerFailure(topic, () => line, logged), retryPause(pause, messages)),
            // A call that has timed out may have begun to read during the pause.
            () => messages.some(isSpent) ? Effect.fail(error) : handle(input, attempt + 1)
          )
        })
    )
  // An ordered loop calls the handler anew for each retry.
  const retriesOf = (most: number, it: Envelope) => Math.max(most, it.received.session.holds.retriesOf(it))
  return (input: Input) => handle(input, retry === undefined ? 1 : 1 + messagesOf(input).reduce(retriesOf, 0))
})

const messagesOf = (input: Envelope | ReadonlyArray<Envelope>) => [input].flat()

/** An ordered loop reads a spent payload from the topic again. */
const isUnreadable = (message: Envelope): boolean =>
  isSpent(message) && !message.received.isRetriedHere(message.batchIndex)
