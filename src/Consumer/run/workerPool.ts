/**
 * `consumer.run`: workers that take messages, hand them to the application's handler, and settle them by what comes of
 * it. As many workers as handlers may be at work; no fiber a message.
 *
 * One worker at a time takes the next message, so that the order in which messages are taken is the order of the
 * consumer; `HandlerOrder` says which of them may be handled. When it is to end, nothing more is taken, the handlers that are
 * at work get some time to finish, and what was taken and not begun goes back to the front of the queue.
 *
 * A handler is the application's code, and may do what its type forbids. Its message is settled before anything is told of
 * it, and a worker that it takes down with it is replaced.
 */
import * as Cause from "effect/Cause"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Formatter from "effect/Formatter"
import * as Metric from "effect/Metric"
import { resolve } from "../../internal/callUserCode.ts"
import { Fifo } from "../../internal/fifo.ts"
import { isEffect } from "../../internal/immediateExit.ts"
import { updateMetric } from "../../internal/metricNames.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import { type CopiesOf, HandlerOrder } from "./handlerOrder.ts"

/** Handlers that did not succeed, by topic, subscription and kind. */
const failures = Metric.counter("pulsar_consumer_handler_failures", {
  description: "Messages whose handler failed, died or was interrupted",
  incremental: true
})

/** The fate of a message whose handler failed, in words. */
export interface Outcome {
  readonly becomes: string
  /** Why what was chosen for it can't be done with any message. */
  readonly wrong?: string | undefined
}

/** The time that an interrupted handler gets to tidy up before the consumer is closed under it. */
const graceMillis = 1000

export interface RunConfig<A, E, R, Action> {
  readonly subscription: string
  /** Milliseconds that only grow. */
  readonly now: () => number
  readonly concurrency: number
  readonly laneOf: (message: Message<A>) => string | undefined
  readonly copies: CopiesOf<Message<A>>
  /** Messages that may wait here behind others of their lane. */
  readonly maxWaiting: number
  /** How long handlers may go on when it is to end, in milliseconds. */
  readonly drainMillis: number
  /** How to wait for them then. */
  readonly ending: <B>(wait: Effect.Effect<B>) => Effect.Effect<B>
  /** Learns of an error or defect before the message is settled. */
  readonly noteError: (message: Message<A>, error: unknown) => void
  readonly handler: (message: Message<A>) => Effect.Effect<unknown, E, R>
  /** The wrapper of each handler: its span. */
  readonly around:
    | ((message: Message<A>, handler: Effect.Effect<unknown, E, R>) => Effect.Effect<unknown, E, R>)
    | undefined
  readonly onFailure: (error: E, message: Message<A>) => Action
  /** The next message. */
  readonly next: Effect.Effect<Message<A>, PulsarError | Cause.Done>
  /** The next message, if it is there. */
  readonly poll: () => Message<A> | undefined
  /** Whether the message need not be handled: it is settled, or comes again. */
  readonly isMoot: (message: Message<A>) => boolean
  readonly succeeded: (message: Message<A>) => void
  readonly failed: (message: Message<A>, action: Action) => Outcome
  /** How a failure is logged that `onFailure` has judged. */
  readonly failureLevel: "Info" | "Warn"
  /** It is wanted again, come what may. */
  readonly nack: (message: Message<A>) => void
  readonly putBack: (messages: ReadonlyArray<Message<A>>) => void
}

/** A run under way. */
export interface Run<R> {
  /** Handles messages until the topic ends, `stop`, an interruption, or a failure of the consumer. */
  readonly effect: Effect.Effect<void, PulsarError, R>
  /** The messages that are being handled. */
  readonly atWork: Iterable<Envelope>
  /** Takes nothing more; done when the handlers are, or their time is over. */
  readonly stop: Effect.Effect<void>
}

/** A worker's current message. It outlives the worker. */
interface Hand<A> {
  message: Message<A> | undefined
}

/** Plain JavaScript may return anything; run as an effect, it would take the worker's fiber down, finalizers and all. */
const effectOf = <A, E, R>(returned: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  isEffect(returned) ? returned : Effect.die(
    new TypeError(
      `the handler returned ${returned === null ? "null" : typeof returned}, not an Effect; wrap what it does in ` +
        "Effect.sync or Effect.tryPromise"
    )
  )

export const make = <A, E, R, Action>(config: RunConfig<A, E, R, Action>): Run<R> => {
  const lanes = new HandlerOrder(config.laneOf, config.maxWaiting, config.copies)
  const idle = new Fifo<Deferred.Deferred<void>>()
  const stopped = Deferred.makeUnsafe<void>()
  const finished = Deferred.makeUnsafe<void>()
  /** How taking messages came to its end. */
  let end: Exit.Exit<void, PulsarError> | undefined
  let taker: Fiber.Fiber<unknown, unknown> | undefined
  /** Taken, and behind others of their lane. */
  const waiting = new Set<Message<A>>()
  let hasBegun = false
  let isWakeScheduled = false

  const mayTake = (): boolean => end === undefined && taker === undefined && lanes.wantsMore

  const wakeWhileWork = (): void => {
    for (let left = idle.length; left > 0 && idle.length > 0 && (lanes.hasReady || mayTake()); left--) {
      resolve(idle.shift()!, Effect.void)
    }
    isWakeScheduled = false
    if (lanes.hasReady || mayTake()) scheduleWake()
  }

  /** Idle workers get up when the current one waits: handlers begin in the order of their messages, and none within another. */
  const scheduleWake = (): void => {
    if (isWakeScheduled || idle.length === 0) return
    isWakeScheduled = true
    queueMicrotask(wakeWhileWork)
  }

  /** Wakes the workers that are idle now. A woken one runs at once, and may lie down again before the next one gets up. */
  const wakeAll = (): void => {
    for (const worker of idle.clear()) resolve(worker, Effect.void)
  }

  const putBackAll = (): void => {
    for (const message of waiting) message.received.setWaiting(false)
    waiting.clear()
    config.putBack(lanes.clear())
  }

  const finish = (exit: Exit.Exit<void, PulsarError>): void => {
    if (end !== undefined) return
    end = exit
    if (Exit.isFailure(exit)) {
      putBackAll()
      resolve(stopped, Effect.void)
    }
    wakeAll()
  }

  const stopTaking = Effect.sync(() => {
    if (end === undefined) {
      end = Exit.void
      putBackAll()
      wakeAll()
      taker?.interruptUnsafe()
    }
    resolve(stopped, Effect.void)
  })

  const admit = (message: Message<A>): void => {
    if (end !== undefined) {
      // Taken in the moment that it was to end.
      config.putBack([message])
    } else if (lanes.add(message)) {
      waiting.add(message)
      message.received.setWaiting(true)
    }
  }

  const take: Effect.Effect<void> = Effect.matchCause(config.next, {
    onSuccess: admit,
    onFailure: (cause) => {
      const error = Cause.findErrorOption(cause)
      if (error._tag === "Some" && Cause.isDone(error.value)) finish(Exit.void)
      else finish(Exit.failCause(cause as Cause.Cause<PulsarError>))
    }
  }).pipe(Effect.ensuring(Effect.sync(() => {
    taker = undefined
    scheduleWake()
  })))

  const textOf = ({ messageId, topic }: Message<A>) => `${topic}: the handler failed on message ${messageId}`

  /** Counts a handler that did not succeed, and tells of it. */
  const tell = (message: Message<A>, kind: string, line: Effect.Effect<void>): Effect.Effect<void> => {
    const topic = TopicName.baseOf(message.topic)
    return updateMetric(failures, 1, { topic, subscription: config.subscription, kind }).pipe(
      Effect.andThen(line),
      // An error may be one that can't be printed, and a logger the application's own.
      Effect.catchDefect(() => Effect.logError(`${textOf(message)}, with an error that can't be printed`)),
      Effect.ignoreCause
    )
  }

  const report = (message: Message<A>, cause: Cause.Cause<unknown>): Effect.Effect<void> =>
    tell(message, Cause.hasInterruptsOnly(cause) ? "interrupted" : "defect", Effect.logError(textOf(message), cause))

  const onFailure = (message: Message<A>, cause: Cause.Cause<E>): Effect.Effect<void> => {
    config.noteError(message, Cause.squash(cause))
    const error = Cause.findErrorOption(cause)
    if (error._tag === "None") {
      // What a bug means is not for a policy to say: the message is wanted again.
      config.nack(message)
      return report(message, cause)
    }
    return Effect.sync(() => config.failed(message, config.onFailure(error.value, message))).pipe(
      Effect.catchDefect((defect) => {
        config.nack(message)
        return Effect.as(report(message, Cause.die(defect)), { becomes: "it is asked for again" })
      }),
      Effect.flatMap(({ becomes, wrong }: Outcome) => {
        const level = wrong === undefined ? config.failureLevel : "Error"
        const line = Effect.suspend(() =>
          Effect.logWithLevel(level)(
            [textOf(message), becomes, wrong, Formatter.format(error.value).split("\n", 1)[0]]
              .filter((part) => part !== undefined).join("; ")
          )
        )
        return tell(message, "error", Effect.andThen(line, Effect.logDebug(cause)))
      })
    )
  }

  const letGo = (hand: Hand<A>): void => {
    lanes.done(hand.message!)
    hand.message = undefined
    scheduleWake()
  }

  /** A worker's loop. Its role, to take or to wait, is settled in the step that decides it: between two steps others have their turn. */
  const work = (hand: Hand<A>): Effect.Effect<void, never, R> =>
    Effect.withFiber((fiber) => {
      let since = 0
      const handler = Effect.suspend(() => effectOf(config.handler(hand.message!)))
      const countTime = () => hand.message!.received.session.stats.onHandled?.(config.now() - since)
      const goOn = () => {
        letGo(hand)
        return next()
      }
      const outcomes = {
        onSuccess: () => {
          countTime()
          config.succeeded(hand.message!)
          return goOn()
        },
        // An interruption of `run` itself doesn't come here; one that the handler ends with is a failure like others.
        onFailure: (cause: Cause.Cause<E>) => {
          countTime()
          return Effect.flatMap(onFailure(hand.message!, cause), goOn)
        }
      }
      const handle = Effect.matchCauseEffect(handler, outcomes)

      const next = (): Effect.Effect<void, never, R> => {
        while (mayTake()) {
          const message = config.poll()
          if (message === undefined) {
            taker = fiber
            return Effect.flatMap(take, next)
          }
          admit(message)
        }
        const message = hand.message = lanes.start()
        if (message === undefined) {
          if (end === undefined || (Exit.isSuccess(end) && !lanes.isIdle)) return Effect.flatMap(waitForWork(), next)
          return Effect.sync(wakeAll)
        }
        scheduleWake()
        if (waiting.size > 0 && waiting.delete(message)) message.received.setWaiting(false)
        if (config.isMoot(message)) return Effect.suspend(goOn)
        since = config.now()
        return config.around === undefined ? handle : Effect.matchCauseEffect(config.around(message, handler), outcomes)
      }
      return Effect.onInterrupt(
        Effect.suspend(next),
        () => Effect.sync(() => hand.message && config.nack(hand.message))
      )
    })

  /**
   * One of the workers, in a fiber after the other. A value that is no effect, somewhere within a handler's, ends the fiber
   * on the spot, and nothing that was to follow is run: its message is seen to here.
   */
  const worker: Effect.Effect<void, never, R> = Effect.suspend(() => {
    const hand: Hand<A> = { message: undefined }
    return Effect.forkChild(work(hand), { startImmediately: true }).pipe(
      Effect.flatMap(Fiber.await),
      Effect.flatMap((exit) => {
        const { message } = hand
        // Without a message it wasn't a handler's doing.
        if (Exit.isSuccess(exit) || message === undefined) return exit
        config.nack(message)
        letGo(hand)
        return Effect.andThen(report(message, exit.cause), worker)
      })
    )
  })

  const waitForWork = (): Effect.Effect<void> => {
    const work = Deferred.makeUnsafe<void>()
    idle.push(work)
    return Deferred.await(work)
  }

  const effect = Effect.uninterruptibleMask((restore) =>
    Effect.gen(function*() {
      hasBegun = true
      const workers: Array<Fiber.Fiber<void>> = []
      // One less would go unnoticed, until nobody is left.
      const guarded = Effect.catchDefect(worker, (defect) => Effect.sync(() => finish(Exit.die(defect))))
      for (let i = 0; i < config.concurrency; i++) workers.push(yield* Effect.forkChild(Effect.interruptible(guarded)))
      const all = Fiber.awaitAll(workers)
      const exit = yield* Effect.exit(restore(Effect.raceFirst(all, Deferred.await(stopped))))
      yield* stopTaking
      const over = yield* Effect.forkChild(
        Effect.interruptible(Effect.all([
          Effect.sleep(config.drainMillis),
          Effect.sync(() => {
            for (const fiber of workers) fiber.interruptUnsafe()
          }),
          Effect.sleep(graceMillis),
          // A handler that can't be interrupted may itself wait for the consumer to close.
          Deferred.succeed(finished, undefined)
        ])),
        { startImmediately: true }
      )
      yield* config.ending(all)
      over.interruptUnsafe()
      resolve(finished, Effect.void)
      if (Exit.isFailure(exit)) return yield* Exit.failCause(exit.cause)
      return yield* end!
    })
  )

  return {
    effect,
    get atWork() {
      return lanes.started
    },
    stop: Effect.andThen(stopTaking, Effect.suspend(() => hasBegun ? Deferred.await(finished) : Effect.void))
  }
}
