/**
 * Keeps one producer or consumer session connected. It looks up the topic's broker, borrows a connection, opens the
 * session, waits until the session is lost, and repeats with backoff. The session itself defines how it opens and when
 * it is lost.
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
import { Completion } from "../internal/completion.ts"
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
import { logError } from "../Warnings/log.ts"
import * as Backoff from "./backoff.ts"
import type { Connection } from "./connection.ts"
import type { ConnectionPool, Owner, Target } from "./connectionPool.ts"
import type { Cluster, Lookup } from "./lookup.ts"
import { type Outages, settledMillis, whyOf } from "./outages.ts"
import * as ServerError from "./serverError.ts"
import type { Lost, SessionState } from "./sessionState.ts"

/** The lookup service and the connection pool of one cluster. */
export interface Route {
  readonly lookup: Lookup
  readonly pool: ConnectionPool
  /**
   * Completes when the client has switched to another cluster, and all sessions have dropped their state of this one.
   */
  readonly left: Completion
}

/** The client's current cluster, as the supervisor sees it. */
interface Clusters {
  readonly link: Route
  /** Whether automatic failover has another cluster to go to. */
  readonly hasStandby: boolean
}

export interface Options {
  /** Set for a session that follows the client's cluster switches. Other sessions stay with `lookup` and `pool`. */
  readonly clusters?: Clusters | undefined
  readonly topic: string
  /** A consumer's subscription name, for the log. */
  readonly subscription?: string | undefined
  readonly lookup: Lookup
  readonly pool: ConnectionPool
  /** The owner id for a dedicated connection. If absent, the session shares the client's connections. */
  readonly owner?: Owner | undefined
  readonly outages: Outages
  readonly backoff: Backoff.Backoff
  /**
   * The deadline for opening the session the first time. If absent, failures of that first attempt are retried like
   * those of a reconnect, without a time limit.
   */
  readonly deadline: Deadline | undefined
  /** Whether an error ends the session permanently, when no deadline applies. Default: the error's retry policy. */
  readonly isFinal?: ((error: PulsarError) => boolean) | undefined
  /** How long the broker may take to reopen the session. */
  readonly operationTimeout: Duration.Duration
  readonly sessionState: Pick<SessionState, "untilLost" | "ended">
  /**
   * Creates the producer or subscribes the consumer on a connection, and takes at most `within`. The result is false if the
   * session was closed or lost its connection meanwhile.
   */
  readonly open: (connection: Connection, within: Duration.Duration) => Effect.Effect<boolean, PulsarError>
  /**
   * Checks that the topic still exists before a lost session is reopened, because reopening would recreate a deleted
   * topic.
   */
  readonly verify?: Effect.Effect<void, PulsarError> | undefined
  /**
   * Lets the session end the backoff after a failure early: the next attempt starts when the returned effect completes.
   */
  readonly untilWanted?: ((failure: PulsarError) => Effect.Effect<void>) | undefined
  /** Called when the session connects, is lost, fails to reconnect, or fails permanently. */
  readonly onState?: ((change: Change) => void) | undefined
  /** Ends the session with a permanent error from a reconnect. */
  readonly fail: (error: PulsarError) => void
}

/** The deadline for creating a producer, consumer or reader. All steps of the creation share it. */
export interface Deadline {
  /** The time of the deadline, in monotonic milliseconds. */
  readonly at: number
  readonly after: Duration.Duration
}

/** Creates a deadline that is the given duration from now. */
export const deadlineIn = (after: Duration.Duration): Effect.Effect<Deadline> =>
  Effect.clockWith((clock) => Effect.sync(() => ({ at: monotonicMillis(clock) + Duration.toMillis(after), after })))

/**
 * Converts a defect or an inner interruption into a retryable error. If it ended the reconnect loop, the session would
 * stall silently forever.
 */
const retryDefect = (cause: Cause.Cause<PulsarError>): Effect.Effect<never, PulsarError> => {
  const defect = Cause.squash(cause)
  return Effect.fail(
    make("session", new ConnectionError({ message: `opening the session died: ${defect}`, cause: defect }))
  )
}

/** The minimum time for an attempt, even when the deadline is closer than that. */
const lastAttemptMillis = 1000

/**
 * The time by which a connection attempt that starts now must end: the creation's deadline, or slightly later. Without
 * this limit, each unresponsive host would add a whole request timeout.
 */
const endOf = (deadline: Deadline, clock: Clock.Clock): number =>
  Math.max(deadline.at, monotonicMillis(clock) + lastAttemptMillis)

/**
 * Runs one step of creating a producer or consumer, such as the lookup. At the time `end` it fails with the error from
 * `late`.
 */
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

/** Runs the last step of creating a producer, consumer or reader, within the time that remains until the deadline. */
export const lastStep = <A, R>(
  step: Effect.Effect<A, PulsarError, R>,
  deadline: Deadline,
  operation: string,
  topic: string
): Effect.Effect<A, PulsarError, R> =>
  Effect.clockWith((clock) =>
    until(endOf(deadline, clock), step, clock, () => tooLate(operation, deadline.after, topic))
  )

/** Whether an error makes the creation of a producer or consumer fail at once, without retrying until the deadline. */
const failsAtOnce = (error: PulsarError, clusters: Clusters | undefined): boolean =>
  ServerError.retryPolicyOf(error).create === "fails" &&
  !(clusters?.hasStandby === true && ServerError.isAccessFailure(error))

/** A reconnect backoff ends early when another session connects, but only after this fraction of it has elapsed. */
const leastWait = 0.25

/** The error for a broker that closes a session while it is being opened, without giving a reason. */
const closedAtOnce = (topic: string): PulsarError =>
  make("lookup", new ServiceNotReadyError({ message: "the broker closed it while it was being made" }), topic)

/** Whether the cluster lacks the topic or its schema, which an operator can add while the session retries. */
const isUnprepared = ({ reason }: PulsarError): boolean =>
  reason._tag === "TopicNotFoundError" || reason._tag === "IncompatibleSchemaError"

/**
 * Checks the topic's partitions before a session first opens on another cluster. It starts with a partition lookup,
 * which lets that cluster auto-create the topic.
 */
const verifyOnArrival = (lookup: Lookup, topic: string, verify: Effect.Effect<void, PulsarError>) =>
  Effect.flatMap(lookup.partitions(TopicName.baseOf(topic)), (count) =>
    Effect.catchIf(verify, isUnprepared, () => {
      const message = `the topic has ${count} partitions on this cluster; give it as many as on the cluster before`
      return Effect.fail(make("partitions", new TopicNotFoundError({ message }), topic))
    }))

/** Succeeds when the session is first open. It then keeps the session connected until it ends or the scope closes. */
export const run = Effect.fnUntraced(function*(
  options: Options
): Effect.fn.Return<void, PulsarError, Scope.Scope> {
  const clock = yield* Clock.Clock
  const now = () => monotonicMillis(clock)
  const {
    isFinal = (error: PulsarError) => ServerError.retryPolicyOf(error).reconnect === "ends",
    sessionState,
    onState = () => {},
    outages,
    topic
  } = options
  const created = yield* Deferred.make<void, PulsarError>()
  /** The deadline for creating the producer or consumer. Undefined once the session has opened for the first time. */
  let deadline = options.deadline
  /** Whether the latest attempt opened the session. */
  let isOpen = false
  let wasOpen = false
  let attempt = 0
  /** Whether the last state reported to `onState` was Connected. */
  let isReportedConnected = false
  let cluster: Cluster | undefined
  let route: Route = options.clusters?.link ?? { ...options, left: new Completion() }
  const hasSwitched = () => options.clusters !== undefined && options.clusters.link !== route
  /** True from a cluster switch until the session is open on the new cluster. */
  let isArriving = false
  let failure: PulsarError | undefined

  const deadlineFromNow = (after: Duration.Duration): Deadline => ({ at: now() + Duration.toMillis(after), after })

  const locate = (assigned: Target | undefined) =>
    assigned === undefined ? route.lookup.broker(topic, cluster) : Effect.succeed(assigned)
  const connect = (target: Target) => route.pool.get(target, options.owner)

  const open = Effect.fnUntraced(function*(assigned: Target | undefined) {
    if (deadline === undefined) {
      const connection = yield* connect(yield* locate(assigned))
      // Check that the topic still exists before reopening. Skip that if the broker named a new owner (so the topic
      // exists), or if the topic migrated to another cluster (where it may have to be created).
      if (options.verify !== undefined && wasOpen && (assigned ?? cluster) === undefined) {
        yield* isArriving ? verifyOnArrival(route.lookup, topic, options.verify) : options.verify
      }
      return yield* options.open(connection, options.operationTimeout)
    }
    // The lookup, the connect and the open share the time that remains until the deadline.
    const { after } = deadline
    const end = endOf(deadline, clock)
    const late = (operation: string) => failure ?? tooLate(operation, after, topic)
    const target = yield* until(end, locate(assigned), clock, () => late("lookup"))
    const unreached = () => failure ?? route.pool.explain(target, tooLate("lookup", after, topic))
    const connection = yield* until(end, connect(target), clock, unreached)
    return yield* options.open(connection, Duration.millis(Math.max(0, end - now()))).pipe(
      Effect.mapError((error) => {
        if (error.reason._tag === "TimeoutError") return late(error.operation)
        // A producer that waits for exclusive access may legitimately wait past the deadline. If that wait fails, give
        // its retries a new deadline.
        if (now() > end) deadline = deadlineFromNow(after)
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
        if (!isReportedConnected) onState({ _tag: "Connected" })
        isReportedConnected = true
        outages.back(options)
        yield* Deferred.succeed(created, undefined)
      }
      const lost = yield* sessionState.untilLost()
      // Don't report Reconnecting for a deliberate reopen, or when the client is closing.
      if (isOpen && lost.error?.reason._tag !== "AlreadyClosedError" && lost.onPurpose !== true) {
        isReportedConnected = false
        onState({ _tag: "Reconnecting", error: lost.error, failed: false })
      }
      // Reset the backoff only if the session stayed open for a while.
      if (now() - since >= settledMillis) attempt = 0
      return lost
    }))

  const loop = Effect.gen(function*() {
    let assigned: Target | undefined
    while (true) {
      while (hasSwitched()) {
        yield* route.left.await
        route = options.clusters!.link
        assigned = cluster = failure = undefined
        attempt = 0
        isArriving = true
      }
      const result = yield* Effect.result(
        Effect.catchCauseIf(session(assigned), (cause) => !Cause.hasFails(cause), retryDefect)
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
        if (deadline !== undefined) deadline = deadlineFromNow(deadline.after)
        continue
      }
      // The broker named the topic's new owner, so skip the backoff. Do that only once, in case the topic bounces
      // between brokers.
      if ((assigned ?? lost.migrated) !== undefined && attempt++ === 0) continue
      if (failure !== undefined && deadline === undefined) {
        isReportedConnected = false
        onState({ _tag: "Reconnecting", error: failure, failed: true })
      }
      outages.lost(options, topic, failure ?? lost.error)
      yield* Effect.logDebug(`${topic}: not connected, trying again`, (failure ?? lost.error)?.message ?? "")
      const delay = Backoff.delayMillis(options.backoff, attempt++, yield* Random.next)
      // Shorten the backoff so that it ends at the deadline, which leaves one last attempt.
      const wait = deadline === undefined ? delay : Math.min(delay, Math.max(0, deadline.at - now()))
      // If the broker was unreachable, end the backoff early when another session connects. Keep a minimum wait: with a
      // broker that accepts and drops connections, two sessions would otherwise wake each other forever.
      const pause = deadline === undefined && failure !== undefined && ServerError.isHostFailure(failure)
        ? Effect.raceFirst(
          Effect.sleep(wait),
          Effect.andThen(Effect.sleep(wait * leastWait), route.pool.nextConnection())
        )
        : Effect.sleep(wait)
      const wanted = (failure && options.untilWanted?.(failure)) ?? Effect.never
      yield* Effect.raceAllFirst([pause, wanted, route.left.await])
    }
  })

  // Stop the reconnect loop as soon as the session ends, whichever step the loop is in.
  const supervise = Effect.gen(function*() {
    yield* Effect.raceFirst(loop, sessionState.ended.await)
    if (!sessionState.ended.isDone) return
    const error = yield* sessionState.ended.await
    if (error !== undefined) {
      onState({ _tag: "Failed", error })
      // Log the failure, because the application may not use the session for a while and so not see the error.
      if (Deferred.isDoneUnsafe(created)) {
        const who = options.subscription === undefined ? "the producer" : `the consumer of ${options.subscription}`
        yield* logError("failed_for_good", topic, `${topic}: ${who} has failed for good: ${whyOf(error)}`)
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
  // If the fiber that creates the producer or consumer is interrupted before the session opens, stop trying, even
  // though the scope stays open.
  yield* Effect.onInterrupt(Deferred.await(created), () => Fiber.interrupt(supervisor))
})

/** Retries a request about a topic until the deadline, as long as its errors are retryable. */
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
      yield* route === undefined ? pause : Effect.raceFirst(pause, route.left.await)
    }
  })
  return yield* Effect.ensuring(again, Effect.sync(() => outages.gone(asker)))
})

/**
 * Acquires all resources or none. If one fails, those already acquired are released at once, without waiting for the
 * caller's scope. Otherwise a failed partitioned producer would leave its working partitions open.
 */
export const allOrNothing = <A, E, R>(acquire: Effect.Effect<A, E, R>): Effect.Effect<A, E, R | Scope.Scope> =>
  Effect.flatMap(Effect.scope, (parent) =>
    Effect.flatMap(Scope.fork(parent), (scope) =>
      Effect.onError(
        Effect.provideService(acquire, Scope.Scope, scope),
        (cause) => Scope.close(scope, Exit.failCause(cause))
      )))
