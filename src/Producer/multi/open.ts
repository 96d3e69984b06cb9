/**
 * Opens a producer for many topics: runs the decisions of `producerPool.ts`, and passes each call to its topic's producer.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import { identity } from "effect/Function"
import * as Random from "effect/Random"
import * as Result from "effect/Result"
import * as Scheduler from "effect/Scheduler"
import * as Scope from "effect/Scope"
import type { Codec } from "../../Codec.ts"
import { ownIfSmall, ownValue } from "../../Codec/memory/callerBytes.ts"
import * as ConnectionState from "../../ConnectionState.ts"
import { BoundedMap } from "../../internal/boundedMap.ts"
import { type OpenSends, sendsOf, unopened } from "../../internal/callersSends.ts"
import { Completion } from "../../internal/completion.ts"
import { directSync } from "../../internal/directForms.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { makeRunFork } from "../../internal/runFork.ts"
import { withInspection } from "../../internal/withInspection.ts"
import * as O from "../../options/rules.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import { CurrentTransaction, type OpenTransaction } from "../../Transaction/openTransaction.ts"
import { firstFailure, openProducer } from "../open.ts"
import {
  checkStore,
  commonRules,
  commonSettingsOf,
  longestClose,
  settingsOn,
  streamOptionsOf,
  sweepMillisOf
} from "../options.ts"
import { interruptedSend } from "../partitionFanOut.ts"
import { keptCall, ownOptions } from "../payloadGuard.ts"
import { noSlotError } from "../pipeline/limits.ts"
import { untilClosed } from "../pipeline/outerWaits.ts"
import type { Producer } from "../producer.ts"
import { hash } from "../router.ts"
import type { Source } from "../source/parameters.ts"
import { awaitedByCommit } from "../spool/lateSends.ts"
import { readFirst } from "../spool/sendSpooled.ts"
import { checkWritable, fittedCodec, sharingReads } from "../topicDefinition.ts"
import type { MultiOptions, MultiProducer } from "./multiProducer.ts"
import { ProducerPool, type Slot } from "./producerPool.ts"
import { chooseTopic, namespaceRule } from "./topicChoice.ts"

interface Member<A> {
  readonly producer: Producer<A>
  readonly board: ConnectionState.Board
  readonly scope: Scope.Closeable
}

type Use<A, B, E, R> = (producer: Producer<A>) => Effect.Effect<B, E, R>

/** What a send has beyond a flush. */
interface Send {
  readonly transaction?: OpenTransaction | undefined
  readonly sends?: OpenSends | undefined
  /** Called if the send has to wait for its producer. It may refuse that with an error. */
  readonly beforeWaiting?: () => PulsarError.PulsarError | undefined
}

const rules = O.struct<MultiOptions<unknown>>()({
  ...commonRules,
  codec: O.required(O.shaped("a codec, such as Codec.json(schema)", ({ encode }) => typeof encode === "function")),
  accessMode: O.withDefault(O.oneOf(["shared"]), "shared"),
  namespace: namespaceRule,
  maxOpen: O.withDefault(O.integer(1), 1000),
  idleTimeout: O.withDefault(O.positiveDuration, "5 minutes")
})

const closedError = (topic?: string) => PulsarError.alreadyClosed("send", "the producer is closed", topic)

const errorOf = (cause: Cause.Cause<PulsarError.PulsarError>, topic: string): PulsarError.PulsarError => {
  const error = Cause.findErrorOption(cause)
  if (error._tag === "Some") return error.value
  if (Cause.hasInterruptsOnly(cause)) return closedError(topic)
  const defect = Cause.squash(cause)
  const reason = new PulsarError.ConnectionError({ message: `opening the producer died: ${defect}`, cause: defect })
  return PulsarError.make("createProducer", reason, topic)
}

export const openMulti = Effect.fnUntraced(function*<A>(
  given: MultiOptions<A, any>
): Effect.fn.Return<MultiProducer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const { internals } = yield* PulsarClient
  const call = { operation: "createProducer" }
  const { idleTimeout, maxOpen, namespace, ...options } = yield* O.check(rules, given, call)
  const codec = given.codec as Codec<unknown, A>
  yield* checkStore(codec, options.encryption)
  const common = yield* commonSettingsOf(options, internals)
  yield* Effect.mapError(codec.loaded ?? Effect.void, (reason) => PulsarError.make(call.operation, reason))
  yield* checkWritable(codec)
  const clock = yield* Clock.Clock
  const seed = yield* Random.nextIntBetween(0, 0x7fffffff)
  const dispatcher = (yield* Scheduler.Scheduler).makeDispatcher()
  const connection = yield* ConnectionState.board({ canIdle: true })
  const producers = yield* Scope.fork(yield* Effect.scope, "parallel")
  const work = yield* Scope.fork(yield* Effect.scope, "parallel")
  const runFork = yield* makeRunFork<PulsarClient>()
  const fork = <B, E>(effect: Effect.Effect<B, E, PulsarClient>) => Fiber.runIn(runFork(effect), work)

  const open = Effect.fnUntraced(function*(topic: string) {
    yield* internals.throttle.step
    const fitted = yield* fittedCodec(topic, codec)
    // A topic's producers all route alike, or `routing: "single"` would change its partition at each opening.
    const settings = { ...yield* settingsOn(common, topic, fitted, given), routingStart: seed + hash("murmur3", topic) }
    return yield* openProducer(settings, fitted, connection)
  }, sharingReads)
  const pool = new ProducerPool<Member<A>>({
    maxOpen,
    idleMillis: Duration.toMillis(idleTimeout),
    timeoutMillis: Duration.toMillis(common.sendTimeout) || Infinity,
    openMillis: Duration.toMillis(internals.operationTimeout),
    now: () => monotonicMillis(clock),
    later: (step) => dispatcher.scheduleTask(step, 0),
    open: (topic, done) => {
      const scope = Scope.forkUnsafe(producers)
      const opened = Effect.map(Scope.provide(open(topic), scope), (it) => ({ ...it, scope }))
      const fiber = fork(Effect.onError(opened, (cause) => Scope.close(scope, Exit.failCause(cause))))
      fiber.addObserver((exit) =>
        done(Exit.isSuccess(exit) ? Result.succeed(exit.value) : Result.fail(errorOf(exit.cause, topic)))
      )
      return () => fiber.interruptUnsafe()
    },
    close: ({ scope }, done) => fork(Effect.uninterruptible(Scope.close(scope, Exit.void))).addObserver(done),
    hasFailed: ({ board }) => board.hasFailed
  })
  fork(Effect.forever(Effect.map(Effect.sleep(sweepMillisOf(common) ?? 1000), () => pool.sweep())))

  /** After a failure or an interruption, messages of the call may still be pending. Closing would have to wait for them. */
  const release = (slot: Slot<Member<A>>, exit: Exit.Exit<unknown, unknown>): void => {
    if (Exit.isSuccess(exit)) pool.release(slot)
    else fork(slot.producer!.producer.flush).addObserver(() => pool.release(slot))
  }

  /** The ends of the calls that have had to wait for a producer. Its own `flush` may not know of them. */
  const delayed = new Set<Completion<void, PulsarError.PulsarError>>()

  /** Runs a call with the topic's producer, after the earlier calls for that topic have begun. */
  const using = <B, E, R>(topic: string, use: Use<A, B, E, R>, { beforeWaiting, sends, transaction }: Send = {}) => {
    let slot: Slot<Member<A>> | undefined
    let ended: Completion<void, PulsarError.PulsarError> | undefined
    const begin = Effect.callback<B, E | PulsarError.PulsarError, R>((resume) => {
      slot = pool.take(topic)
      if (slot !== undefined) return resume(use(slot.producer!.producer))
      const refusal = beforeWaiting?.()
      if (refusal !== undefined) return resume(Effect.fail(refusal))
      const begun = new Completion()
      transaction?.gate.expect(begun)
      delayed.add(ended = new Completion())
      sends?.count(unopened, 1)
      const withdraw = pool.wait(topic, (result) => {
        sends?.count(unopened, -1)
        slot = Result.getOrUndefined(result)
        resume(
          Result.isFailure(result) ? Effect.fail(result.failure) : Effect.suspend(() => use(slot!.producer!.producer))
        )
        begun.resolve(Effect.void)
      })
      return Effect.sync(() => {
        withdraw()
        transaction?.doomBy(PulsarError.notAllowed("send", interruptedSend, topic))
        begun.resolve(Effect.void)
      })
    })
    return Effect.onExit(begin, (exit) => {
      if (slot !== undefined) release(slot, exit)
      if (ended !== undefined && delayed.delete(ended)) {
        const error = Exit.isFailure(exit) && Cause.squash(exit.cause)
        ended.resolve(PulsarError.isPulsarError(error) ? Effect.fail(error) : Effect.void)
      }
      return Effect.void
    })
  }

  const queueFull = (topic: string): PulsarError.PulsarError | undefined => {
    const { maxPendingMessages: limit, onQueueFull } = common
    const waiting = pool.slots.get(topic)?.waiting.size ?? 0
    const isFull = onQueueFull === "fail" && limit > 0 && waiting >= limit
    return isFull ? PulsarError.make("send", noSlotError(waiting, limit), topic) : undefined
  }

  yield* common.spool.checkFolder()

  /** The full names of the given ones. Parsing a name would take a large part of each send's time. */
  const fullNames = new BoundedMap<string, Result.Result<string, string>>(maxOpen)
  const topicOf = (name: string) => {
    const known = fullNames.get(name)
    if (known !== undefined) return known
    const topic = chooseTopic(name, namespace)
    if (Result.isSuccess(topic)) fullNames.set(name, topic)
    return topic
  }

  const closed = new Completion<never, PulsarError.PulsarError>()
  /** `keep` copies what the caller may reuse while the call waits. */
  const sending = <V, B, E, R>(
    name: string,
    given: V,
    keep: (given: V) => V,
    send: (producer: Producer<A>, value: V) => Effect.Effect<B, E, R>
  ) =>
    Effect.withFiber((fiber) => {
      const topic = topicOf(name)
      if (Result.isFailure(topic)) return Effect.fail(PulsarError.invalidConfig("send", topic.failure))
      if (closed.isDone) return Effect.fail(closedError(topic.success))
      let value = given
      return using(topic.success, (producer) => send(producer, value), {
        transaction: fiber.getRef(CurrentTransaction),
        sends: sendsOf(fiber),
        beforeWaiting: () => {
          value = keep(given)
          return queueFull(topic.success)
        }
      })
    })

  /** A stream is spooled without a producer, or slow uploads would use up `maxOpen`, and hold up `flush`. */
  const sendStream: MultiProducer<A>["sendStream"] = (name, stream, given) =>
    Effect.suspend(() => {
      const options = ownOptions(given)
      const send = <E, R>(bytes: Source<E, R>) =>
        sending(name, bytes, identity, (producer) => producer.sendStream(bytes, options))
      const topic = Result.getOrUndefined(topicOf(name))
      const checked = streamOptionsOf(options)
      if (topic === undefined || typeof checked === "string") return send(stream)
      if (!checked.spool) return codec.encodeStream === undefined ? send(stream) : awaitedByCommit(send(stream), topic)
      return awaitedByCommit(
        readFirst(stream, checked.length, { spool: common.spool, topic }, untilClosed(closed, internals, topic), send),
        topic
      )
    })

  /** Runs `use` for each topic, after the calls that wait for its producer now. */
  const afterWaiting = (use: Use<A, void, PulsarError.PulsarError, never>) =>
    [...pool.slots.values()].flatMap(({ topic, waiting }) => waiting.size > 0 ? [using(topic, use)] : [])

  // The producers close after this, and each waits for its own receipts.
  yield* Effect.addFinalizer(() => {
    closed.resolve(Effect.suspend(closedError))
    const served = Effect.timeoutOption(
      Effect.ignore(firstFailure(afterWaiting(() => Effect.void))),
      longestClose(common)
    )
    return Effect.map(internals.ending(served), () => pool.fail(({ topic }) => closedError(topic)))
  })

  /** A bare array is copied whatever its class, as a single producer with `Codec.bytes` would do. */
  const own = (value: A): A => value instanceof Uint8Array ? ownIfSmall(value) : ownValue(value)

  return withInspection<MultiProducer<A>>({
    connection,
    send: (topic, value, options) =>
      sending(
        topic,
        { value, options },
        () => ({ value: own(value), options: ownOptions(options) }),
        (producer, { value, options }) => producer.send(value, options)
      ),
    sendAll: (topic, values, options) =>
      sending(
        topic,
        [values, options] as const,
        (call) => keptCall(call, own),
        (producer, call) => producer.sendAll(...call)
      ),
    sendStream,
    flush: Effect.suspend(() => {
      if (closed.isDone) return Effect.fail(closedError())
      const busy = [...pool.slots.values()].flatMap(({ producer, users }) =>
        users > 0 ? [producer!.producer.flush] : []
      )
      return firstFailure([
        ...Array.from(delayed, (ended) => ended.await),
        ...busy,
        ...afterWaiting(({ flush }) => flush)
      ])
    }),
    openTopics: directSync(() => closed.isDone ? 0 : pool.size)
  }, () => ({ _id: "MultiProducer", namespace, openTopics: pool.size, connection }))
})
