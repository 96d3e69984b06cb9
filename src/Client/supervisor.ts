/**
 * Keeps one producer or consumer session alive: finds the topic's broker, borrows its connection, opens the session
 * there, waits until it is lost, and starts again with backoff. What "open" and "lost" mean is the session's business.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Random from "effect/Random"
import * as Scope from "effect/Scope"
import type { Change } from "../ConnectionState.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import { tooLate } from "../internal/withTimeLimit.ts"
import {
  AlreadyClosedError,
  ConnectionError,
  make,
  type PulsarError,
  ServiceNotReadyError,
  TopicNotFoundError
} from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import * as Backoff from "./backoff.ts"
import type { Connection } from "./connection.ts"
import type { ConnectionPool, Owner, Target } from "./connectionPool.ts"
import type { Cluster, Lookup } from "./lookup.ts"
import { type Outages, settledMillis, whyOf } from "./outages.ts"
import * as ServerError from "./serverError.ts"
import type { Lost, SessionState } from "./sessionState.ts"

/** The way to one cluster. */
export interface Route {
  readonly lookup: Lookup
  readonly pool: ConnectionPool
  /** Done when the client has switched to another cluster, and all sessions have forgotten this one. */
  readonly left: Deferred.Deferred<void>
}

/** The clusters of a client. */
interface Clusters {
  readonly link: Route
  /** Whether automatic failover has another cluster to go to. */
  readonly hasStandby: boolean
}

export interface Options {
  /** For a session that follows the client from cluster to cluster. Others stay with `lookup` and `pool`. */
  readonly clusters?: Clusters | undefined
  readonly topic: string
  /** Of a consumer. */
  readonly subscription?: string | undefined
  readonly lookup: Lookup
  readonly pool: ConnectionPool
  /** Absent: the session shares the client's connections. */
  readonly owner?: Owner | undefined
  readonly outages: Outages
  readonly backoff: Backoff.Backoff
  /** Until when the first open is tried. Absent: nobody waits for it, and it is tried like one that was lost. */
  readonly deadline: Deadline | undefined
  /** Whether a session that was open, or is late, can't be had any more after this failure. Default: what the error says. */
  readonly isFinal?: ((error: PulsarError) => boolean) | undefined
  /** How long the broker may take to make it again. */
  readonly operationTimeout: Duration.Duration
  readonly life: Pick<SessionState, "untilLost" | "ended">
  /** Opens the session on a connection, within this time. Succeeds with whether it is open; see `SessionState.open`. */
  readonly open: (connection: Connection, within: Duration.Duration) => Effect.Effect<boolean, PulsarError>
  /** Runs before a lost session is opened again: opening it would make a topic that is gone. */
  readonly verify?: Effect.Effect<void, PulsarError> | undefined
  /** Ends the pause after this failure early. */
  readonly untilWanted?: ((failure: PulsarError) => Effect.Effect<void>) | undefined
  /** Told when the session is open, lost, can't be opened again, or has failed. */
  readonly onState?: ((change: Change) => void) | undefined
  /** Ends the session: it once worked and can't be had any more. */
  readonly fail: (error: PulsarError) => void
}

/** When the making of something ends, whatever it is at: all its steps have this time together. */
export interface Deadline {
  /** Milliseconds that only grow. */
  readonly at: number
  readonly after: Duration.Duration
}

/** The deadline for what is made from now on. */
export const deadlineIn = (after: Duration.Duration): Effect.Effect<Deadline> =>
  Effect.clockWith((clock) => Effect.sync(() => ({ at: monotonicMillis(clock) + Duration.toMillis(after), after })))

/**
 * A defect, or an interruption that comes from below, must not end the loop: a session that nobody opens again would be
 * silent for ever.
 */
const bug = (cause: Cause.Cause<PulsarError>): Effect.Effect<never, PulsarError> => {
  const defect = Cause.squash(cause)
  return Effect.fail(
    make("session", new ConnectionError({ message: `opening the session died: ${defect}`, cause: defect }))
  )
}

/** What the last attempt before a deadline gets, however little time is left. */
const lastAttemptMillis = 1000

/** When an attempt that begins now has to end. Several hosts that keep silent would each take a whole request's time otherwise. */
const endOf = (deadline: Deadline, clock: Clock.Clock): number =>
  Math.max(deadline.at, monotonicMillis(clock) + lastAttemptMillis)

/** Ends a step of making something. What failed before is the better reason than that it took too long. */
const until = <A, R>(
  end: number,
  step: Effect.Effect<A, PulsarError, R>,
  clock: Clock.Clock,
  late: () => PulsarError
): Effect.Effect<A, PulsarError, R> =>
  Effect.timeoutOrElse(step, {
    duration: Math.max(0, end - monotonicMillis(clock)),
    orElse: () => Effect.fail(late())
  })

/** The last step of making something has what the others have left. */
export const lastStep = <A, R>(
  step: Effect.Effect<A, PulsarError, R>,
  deadline: Deadline,
  operation: string,
  topic: string
): Effect.Effect<A, PulsarError, R> =>
  Effect.clockWith((clock) =>
    until(endOf(deadline, clock), step, clock, () => tooLate(operation, deadline.after, topic))
  )

/** Whether a failure ends the making of something before its deadline. */
const failsAtOnce = (error: PulsarError, clusters: Clusters | undefined): boolean =>
  ServerError.lineOf(error).create === "fails" && !(clusters?.hasStandby === true && ServerError.isOfAccess(error))

/** The part of a wait that nobody is spared. */
const leastWait = 0.25

/** A broker may end a session instead of making it, and say nothing of why. */
const closedAtOnce = (topic: string): PulsarError =>
  make("lookup", new ServiceNotReadyError({ message: "the broker closed it while it was being made" }), topic)

/** Whether the cluster lacks something that an operator can add while the session waits. */
const isUnprepared = ({ reason }: PulsarError): boolean =>
  reason._tag === "TopicNotFoundError" || reason._tag === "IncompatibleSchemaError"

/** The check before a session's first opening on another cluster. That cluster may create the topic first. */
const verifyOnArrival = (lookup: Lookup, topic: string, verify: Effect.Effect<void, PulsarError>) =>
  Effect.flatMap(lookup.partitions(TopicName.baseOf(topic)), (count) =>
    Effect.catchIf(verify, isUnprepared, () => {
      const message = `the topic has ${count} partitions on this cluster; give it as many as on the cluster before`
      return Effect.fail(make("partitions", new TopicNotFoundError({ message }), topic))
    }))

/** Succeeds when the session is open for the first time; keeps it open until it ends or the scope closes. */
export const run = Effect.fnUntraced(function*(
  options: Options
): Effect.fn.Return<void, PulsarError, Scope.Scope> {
  const clock = yield* Clock.Clock
  const now = () => monotonicMillis(clock)
  const {
    isFinal = (error: PulsarError) => ServerError.lineOf(error).reconnect === "ends",
    life,
    onState = () => {},
    outages,
    topic
  } = options
  const created = yield* Deferred.make<void, PulsarError>()
  /** Somebody waits for it. */
  let deadline = options.deadline
  /** Whether the last attempt has opened it. */
  let isOpen = false
  let wasOpen = false
  let attempt = 0
  /** Whether the last that was told is that it is connected. */
  let isTold = false
  let cluster: Cluster | undefined
  let route: Route = options.clusters?.link ?? { ...options, left: Deferred.makeUnsafe() }
  const hasSwitched = () => options.clusters !== undefined && options.clusters.link !== route
  /** From a switch of clusters until the session is open on the new one. */
  let isArriving = false
  let failure: PulsarError | undefined

  const anew = (after: Duration.Duration): Deadline => ({ at: now() + Duration.toMillis(after), after })

  const locate = (assigned: Target | undefined) =>
    assigned === undefined ? route.lookup.broker(topic, cluster) : Effect.succeed(assigned)
  const connect = (target: Target) => route.pool.get(target, options.owner)

  const open = Effect.fnUntraced(function*(assigned: Target | undefined) {
    if (deadline === undefined) {
      const connection = yield* connect(yield* locate(assigned))
      // A topic that was handed over is there, and one that has moved may have to be made.
      if (options.verify !== undefined && wasOpen && (assigned ?? cluster) === undefined) {
        yield* isArriving ? verifyOnArrival(route.lookup, topic, options.verify) : options.verify
      }
      return yield* options.open(connection, options.operationTimeout)
    }
    // All steps together have what is left.
    const { after } = deadline
    const end = endOf(deadline, clock)
    const late = (operation: string) => failure ?? tooLate(operation, after, topic)
    const target = yield* until(end, locate(assigned), clock, () => late("lookup"))
    const unreached = () => failure ?? route.pool.explain(target, tooLate("lookup", after, topic))
    const connection = yield* until(end, connect(target), clock, unreached)
    return yield* options.open(connection, Duration.millis(Math.max(0, end - now()))).pipe(
      Effect.mapError((error) => {
        if (error.reason._tag === "TimeoutError") return late(error.operation)
        // Only a producer that the broker has queued waits longer. When it loses its place the time begins anew.
        if (now() > end) deadline = anew(after)
        return error
      })
    )
  })

  const session = (assigned: Target | undefined) =>
    Effect.scoped(Effect.gen(function*() {
      isOpen = false
      isOpen = yield* open(assigned)
      const since = now()
      if (isOpen) {
        wasOpen = true
        isArriving = false
        deadline = undefined
        if (!isTold) onState({ _tag: "Connected" })
        isTold = true
        outages.back(options)
        yield* Deferred.succeed(created, undefined)
      }
      const lost = yield* life.untilLost()
      // One that begins anew isn't away unless it can't, and when the client is closed nothing comes back.
      if (isOpen && lost.error?.reason._tag !== "AlreadyClosedError" && lost.onPurpose !== true) {
        isTold = false
        onState({ _tag: "Reconnecting", error: lost.error, failed: false })
      }
      // One that ended sooner doesn't count as a success.
      if (now() - since >= settledMillis) attempt = 0
      return lost
    }))

  const loop = Effect.gen(function*() {
    let assigned: Target | undefined
    while (true) {
      while (hasSwitched()) {
        yield* Deferred.await(route.left)
        route = options.clusters!.link
        assigned = cluster = failure = undefined
        attempt = 0
        isArriving = true
      }
      const result = yield* Effect.result(
        Effect.catchCauseIf(session(assigned), (cause) => !Cause.hasFails(cause), bug)
      )
      if (hasSwitched()) continue
      const lost: Lost = result._tag === "Success" ? result.success : { error: result.failure }
      failure = isOpen || lost.onPurpose === true ? undefined : lost.error ?? closedAtOnce(topic)
      if (failure !== undefined) {
        if (deadline === undefined) {
          if (isFinal(failure) && !(isArriving && isUnprepared(failure))) return options.fail(failure)
        } else if (now() >= deadline.at || failsAtOnce(failure, options.clusters)) {
          return yield* Deferred.fail(created, failure)
        }
      }
      assigned = lost.migrated === undefined ? lost.assigned : undefined
      cluster = lost.migrated ?? cluster
      if (lost.onPurpose === true) {
        attempt = 0
        if (deadline !== undefined) deadline = anew(deadline.after)
        continue
      }
      // The topic was handed over already: nothing to wait for, unless it is handed to and fro.
      if ((assigned ?? lost.migrated) !== undefined && attempt++ === 0) continue
      if (failure !== undefined && deadline === undefined) {
        isTold = false
        onState({ _tag: "Reconnecting", error: failure, failed: true })
      }
      outages.lost(options, topic, failure ?? lost.error)
      yield* Effect.logDebug(`${topic}: not connected, trying again`, (failure ?? lost.error)?.message ?? "")
      const delay = Backoff.delayMillis(options.backoff, attempt++, yield* Random.next)
      // The last attempt before the deadline is made at the deadline, not skipped.
      const wait = deadline === undefined ? delay : Math.min(delay, Math.max(0, deadline.at - now()))
      // Somebody else reached a broker: whoever waits because none could be reached need not wait any longer. A part of
      // the wait stays: brokers that take a connection and drop it would have two sessions wake each other for ever.
      const pause = deadline === undefined && failure !== undefined && ServerError.isOfHost(failure)
        ? Effect.raceFirst(
          Effect.sleep(wait),
          Effect.andThen(Effect.sleep(wait * leastWait), route.pool.nextConnection())
        )
        : Effect.sleep(wait)
      const wanted = (failure && options.untilWanted?.(failure)) ?? Effect.never
      yield* Effect.raceAllFirst([pause, wanted, Deferred.await(route.left)])
    }
  })

  // What has ended is not opened again, whatever the loop is at.
  const supervise = Effect.gen(function*() {
    yield* Effect.raceFirst(loop, Deferred.await(life.ended))
    if (!Deferred.isDoneUnsafe(life.ended)) return
    const error = yield* Deferred.await(life.ended)
    if (error !== undefined) {
      onState({ _tag: "Failed", error })
      // Nobody may use it for a while, and hear of it.
      if (Deferred.isDoneUnsafe(created)) {
        const who = options.subscription === undefined ? "the producer" : `the consumer of ${options.subscription}`
        yield* Effect.logError(`${topic}: ${who} has failed for good: ${whyOf(error)}`)
      }
    }
    const reason = new AlreadyClosedError({ message: "it was closed while it was being made" })
    yield* Deferred.fail(created, error ?? make("session", reason, topic))
  })
  if (deadline === undefined) yield* Deferred.succeed(created, undefined)
  const supervisor = yield* Effect.forkScoped(
    Effect.ensuring(supervise, Effect.sync(() => outages.gone(options))),
    { startImmediately: true }
  )
  // Whoever made it and went away before it was there doesn't want it any more, however long the scope lives.
  yield* Effect.onInterrupt(Deferred.await(created), () => Fiber.interrupt(supervisor))
})

/** Asks something about a topic again while that can help, until the deadline. */
export const retryCreate = Effect.fnUntraced(function*<A>(
  topic: string,
  ask: Effect.Effect<A, PulsarError>,
  deadline: Deadline,
  { backoff, clusters, outages }: Pick<Options, "backoff" | "clusters" | "outages">
): Effect.fn.Return<A, PulsarError> {
  const clock = yield* Clock.Clock
  const asker = {}
  let failure: PulsarError | undefined
  const again = Effect.gen(function*() {
    let route = clusters?.link
    for (let attempt = 0;; attempt++) {
      if (route !== clusters?.link) {
        route = clusters?.link
        failure = undefined
        attempt = 0
      }
      const late = () => failure ?? tooLate("partitions", deadline.after)
      const result = yield* Effect.result(until(endOf(deadline, clock), ask, clock, late))
      if (result._tag === "Success") {
        outages.back(asker)
        return result.success
      }
      if (route !== clusters?.link) continue
      failure = result.failure
      const left = deadline.at - monotonicMillis(clock)
      if (left <= 0 || failsAtOnce(failure, clusters)) return yield* failure
      outages.lost(asker, topic, failure)
      const pause = Effect.sleep(Math.min(left, Backoff.delayMillis(backoff, attempt, yield* Random.next)))
      yield* route === undefined ? pause : Effect.raceFirst(pause, Deferred.await(route.left))
    }
  })
  return yield* Effect.ensuring(again, Effect.sync(() => outages.gone(asker)))
})

/**
 * Acquires all or nothing: when one part can't be had, those that were are released at once, however long the caller's
 * scope lives. A partitioned producer that failed would otherwise leave the partitions that worked behind.
 */
export const allOrNothing = <A, E, R>(acquire: Effect.Effect<A, E, R>): Effect.Effect<A, E, R | Scope.Scope> =>
  Effect.flatMap(Effect.scope, (parent) =>
    Effect.flatMap(Scope.fork(parent), (scope) =>
      Effect.onError(
        Effect.provideService(acquire, Scope.Scope, scope),
        (cause) => Scope.close(scope, Exit.failCause(cause))
      )))
