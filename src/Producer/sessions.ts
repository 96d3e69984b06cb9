/**
 * The sessions of a producer, one per partition. They are opened and closed together, and new partitions add sessions.
 * `segments/` decides which sessions a scalable topic has.
 *
 * No message passes through here; `prepareMessage.ts` chooses a session for each.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Scope from "effect/Scope"
import { v4 as uuidV4 } from "uuid"
import type { LinkShare } from "../Client/connection/linkWatch.ts"
import * as Parts from "../Client/parts.ts"
import { SharedTimer } from "../Client/sessions/sharedTimer.ts"
import * as Supervisor from "../Client/sessions/supervisor.ts"
import * as ConnectionState from "../ConnectionState.ts"
import { makeRunFork } from "../internal/runFork.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import { emitter } from "../Telemetry.ts"
import { logWarning } from "../Warnings/log.ts"
import { Once } from "../Warnings/once.ts"
import { makePayloadEncryption } from "./encryption.ts"
import * as Metrics from "./metrics.ts"
import { type Checked, type Settings, sweepMillisOf } from "./options.ts"
import { BatchDelay } from "./pipeline/batchDelay.ts"
import { GatheredWrites } from "./pipeline/gatheredWrites.ts"
import { makeSegments, type Segments } from "./segments/segments.ts"
import { ProducerSession } from "./session.ts"
import type { SendTraps } from "./traps.ts"

/**
 * Whether a partition's final error ends the whole producer. A fenced producer has lost its right to write, and a deleted topic
 * must not be recreated. After any other error the healthy partitions go on.
 */
const endsProducer = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ProducerFencedError" || reason._tag === "TopicNotFoundError"

export const openSessions = Effect.fnUntraced(
  function*(
    { dedicatedConnection, partitionUpdateInterval: updateInterval, encryptionSettings, ...settings }: Checked,
    traps: SendTraps,
    combined: ConnectionState.Board
  ) {
    const { internals } = yield* PulsarClient
    const clock = yield* Clock.Clock
    const runFork = yield* makeRunFork()
    const { budget, lookup, throttle, timers } = internals
    const delay = Duration.toMillis(settings.batching?.maxDelay ?? 0)
    // A shared timer ends a delay early, which would make the batches of a long one smaller.
    const batchTimer = delay <= 1 ? timers.of(clock, delay) : new SharedTimer(Effect.sleep(delay), runFork)
    const sweepMillis = sweepMillisOf(settings)
    const sweepTimer = sweepMillis === undefined ? undefined : timers.of(clock, sweepMillis)
    const emit = yield* emitter
    const instance = uuidV4()
    const board = yield* ConnectionState.board({ canIdle: false })
    const encryption = encryptionSettings && (yield* makePayloadEncryption(encryptionSettings, settings.topic, emit))

    const deadline = yield* Supervisor.deadlineIn(internals.operationTimeout)
    const { follow, layout, parts } = yield* Parts.find(Parts.partOf(settings.topic), true, deadline, internals)

    const owner = dedicatedConnection ? yield* internals.clusters.newOwner : undefined
    // Close all partitions concurrently before their shared scope: each may wait for receipts, and none may accept
    // sends meanwhile. `begun` includes sessions that are still opening, because the broker may have created them
    // already.
    const scope = yield* Scope.make()
    const begun = new Set<ProducerSession>()
    let segments: Segments | undefined
    let isClosing = false
    const closeEach = (close: (session: ProducerSession) => Effect.Effect<void>) =>
      Effect.forEach(begun, (session) => Effect.flatMap(throttle.step, () => close(session)), {
        concurrency: "unbounded",
        discard: true
      })
    const closing = Effect.suspend(() =>
      segments === undefined
        ? closeEach((session) => session.close)
        : Effect.andThen(segments.finish, closeEach((session) => session.closeNow()))
    )
    const warnIfSlow = Effect.sleep("1 second").pipe(
      Effect.andThen(Effect.suspend(() => {
        const sending = [...begun].filter(({ pipeline }) => pipeline.hasSends)
        if (sending.length === 0) return Effect.void
        const pending = sending.reduce((sum, { pipeline }) => sum + pipeline.pendingMessages, 0)
        const awaited = pending > 0
          ? `closing waits for the receipts of messages under way: ${pending}`
          : "closing waits for sends that are not queued yet, as in a slow codec"
        return logWarning("close_waits", settings.topic, `${settings.topic}: ${awaited}`)
      })),
      Effect.andThen(Effect.never),
      Effect.interruptible
    )
    // Thousands of idle producers may close at once. The fibers and the timer of each warning would lengthen the collector's pauses.
    const closingWithWarning = Effect.suspend(() =>
      segments === undefined && begun.values().every(({ pipeline }) => pipeline.isIdle)
        ? closing
        : Effect.raceFirst(closing, warnIfSlow)
    )
    yield* Effect.addFinalizer((exit) =>
      throttle.step.pipe(
        Effect.map(() => {
          isClosing = true
          begun.forEach((session) => session.refuse())
        }),
        Effect.andThen(internals.ending(closingWithWarning)),
        Effect.andThen(throttle.step),
        Effect.andThen(Scope.close(scope, exit))
      )
    )

    let ended: PulsarError.PulsarError | undefined
    const onFailure = (error: PulsarError.PulsarError) => {
      if (ended !== undefined || !endsProducer(error)) return
      ended = error
      // Refuse on all partitions first, because the caller of a failed send may send again at once.
      begun.forEach(({ pipeline }) => pipeline.refuse(error))
      begun.forEach((session) => session.fail(error))
    }

    // One warning is enough for all producers of the client.
    const once = new Once(internals.traps, "", yield* Effect.context<never>())
    const linkShare: LinkShare = {
      ownLarge: 0,
      onDelayed: (millis, bytes) =>
        once.warn(
          "receipts_delayed",
          settings.topic,
          `a receipt took ${Math.round(millis)} ms, behind ${bytes} bytes of large messages on the same connection; ` +
            "give dedicatedConnection: true to the producers and consumers of those messages, or to this producer"
        )
    }

    const isDefaultDelay = settings.batching?.isDefaultDelay === true
    const shared = {
      linkShare,
      batchDelay: new BatchDelay(batchTimer, isDefaultDelay ? begun : undefined),
      gatheredWrites: isDefaultDelay ? new GatheredWrites(begun) : undefined,
      sweepTimer,
      budget,
      clock,
      lookup,
      throttle,
      runFork,
      emit,
      encryption,
      onFailure
    }

    /** Makes a session that accepts sends, and isn't connected yet. */
    const makeSession = Effect.fnUntraced(function*<S extends ProducerSession>(
      Kind: new(...args: ConstructorParameters<typeof ProducerSession>) => S,
      part: Partial<Settings>
    ) {
      const session = new Kind({ ...settings, instance, ...part, producerId: internals.nextProducerId() }, shared)
      yield* Effect.acquireRelease(
        Effect.sync(() => begun.add(session)),
        () => Effect.andThen(session.close, Effect.sync(() => begun.delete(session)))
      )
      if (isClosing) session.refuse()
      if (ended !== undefined) session.fail(ended)
      session.pipeline.stats.onNews = (news) => traps.onNews(session, news)
      yield* internals.clusters.onSwitch(() => session.onSwitch())
      return session
    })

    /** Opens a session on its broker. Without a deadline that is retried like a reconnect, until it works or fails for good. */
    const connect = Effect.fnUntraced(
      function*(
        session: ProducerSession,
        when: Pick<Supervisor.Options, "deadline" | "foundOn"> & Partial<Pick<Supervisor.Options, "fail">>
      ) {
        const { sessionState, settings: part, settings: { topic } } = session
        const onState = yield* ConnectionState.entry([board, combined], Parts.shownNameOf(part), {
          kind: "producer",
          clock,
          emit: internals.activity.recording(emit)
        })
        yield* Parts.supervise(part, internals, {
          owner,
          sessionState,
          open: (connection, time) => session.attach(connection, time),
          untilWanted: (failure) => session.untilWanted(failure),
          onState: (change) => {
            session.onState(change)
            onState(change)
          },
          fail: (error) => session.fail(error),
          ...when
        })
        if (when.deadline === undefined) yield* sessionState.ready
        const lastSequenceId = session.pipeline.sequenceIds.last
        if (lastSequenceId >= Number.MAX_SAFE_INTEGER) {
          // Above the largest safe integer, adding 1 no longer changes the id, so the broker would drop every message as a
          // duplicate.
          const message =
            `the last sequence id of producer ${session.name} is ${lastSequenceId}, and this client counts to ` +
            `${Number.MAX_SAFE_INTEGER} only; choose another name`
          return yield* PulsarError.invalidConfig("createProducer", message, topic)
        }
        yield* Metrics.inspect(session, internals.activity, internals.activity.idOf(settings))
      }
    )

    if (layout !== undefined) {
      const deps = { layout, settings, client: internals, scope, runFork, makeSession, connect }
      segments = yield* makeSegments(deps, deadline)
      yield* segments.start()
      yield* layout.poll(updateInterval)
      return { board, segments, sessions: segments.sessions }
    }

    const connectAndMeter: typeof connect = (session, when) =>
      Effect.tap(connect(session, when), () => Metrics.register(session, internals.metrics))
    const openSession = (part: Parts.Part, deadline: Supervisor.Deadline) =>
      throttle.step.pipe(
        Effect.andThen(makeSession(ProducerSession, part)),
        Effect.tap((session) => connectAndMeter(session, { deadline }))
      )

    /** A session that connects at its first send. Until then it takes the size limit and the schema of the first partition. */
    const lazySession = (part: Parts.Part, first: ProducerSession) =>
      Effect.map(makeSession(ProducerSession, part), (session) => {
        const foundOn = internals.clusters.link
        session.takeAfter(first)
        session.openLazily(() =>
          throttle.step.pipe(
            Effect.andThen(connectAndMeter(session, { deadline: undefined, foundOn })),
            Effect.match({ onSuccess: () => session.stopHolding(), onFailure: (error) => session.fail(error) }),
            Effect.forkIn(scope),
            Scope.provide(scope),
            runFork
          )
        )
        return session
      })

    const eager = settings.lazyPartitions ? parts.slice(0, 1) : parts
    const sessions = yield* Scope.provide(
      Effect.forEach(eager, (part) => openSession(part, deadline), { concurrency: "unbounded" }),
      scope
    )
    for (const part of parts.slice(eager.length)) {
      sessions.push(yield* Scope.provide(lazySession(part, sessions[0]), scope))
    }
    // A new partition has no topic epoch yet, so it would accept a producer that was fenced on the others.
    const confirmAccess = Effect.suspend(() =>
      ended ?? sessions.find(({ sessionState }) => !sessionState.isClosed)?.confirmAccess() ?? Effect.void
    )
    const add = (part: Parts.Part) =>
      confirmAccess.pipe(
        Effect.andThen(Supervisor.deadlineIn(internals.operationTimeout)),
        Effect.flatMap((deadline) =>
          settings.lazyPartitions ? lazySession(part, sessions[0]) : openSession(part, deadline)
        ),
        Supervisor.allOrNothing,
        Effect.map((session) => {
          sessions.push(session)
          traps.onPartAdded()
        }),
        Scope.provide(scope),
        // An ended producer has logged its error, and stops looking for partitions.
        Effect.catchIf(() => ended !== undefined, () => Effect.never)
      )
    yield* follow({ add, onDeleted: onFailure }, updateInterval)
    return { board, segments, sessions }
  }
)
