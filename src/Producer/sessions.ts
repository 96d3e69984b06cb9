/**
 * The sessions of a producer, one per partition. They are opened and closed together, and new partitions add sessions.
 *
 * No message passes through here; `prepareMessage.ts` chooses a session for each.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Scope from "effect/Scope"
import { v4 as uuidV4 } from "uuid"
import * as Partitions from "../Client/partitions.ts"
import * as Supervisor from "../Client/supervisor.ts"
import * as ConnectionState from "../ConnectionState.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import { emitter } from "../Telemetry.ts"
import * as TopicName from "../TopicName.ts"
import { BatchTimer } from "./batchTimer.ts"
import { makePayloadEncryption } from "./encryption.ts"
import * as Metrics from "./metrics.ts"
import type { Checked } from "./options.ts"
import { ProducerSession } from "./session.ts"

export const openSessions = Effect.fnUntraced(
  function*(
    { dedicatedConnection, partitionUpdateInterval: updateInterval, encryptionSettings, ...settings }: Checked
  ) {
    const { internals } = yield* PulsarClient
    const clock = yield* Clock.Clock
    const runFork = Effect.runForkWith(yield* Effect.context<never>())
    const batchTimer = new BatchTimer(settings.batching?.maxDelay ?? 0, runFork)
    const emit = yield* emitter
    const instance = uuidV4()
    const board = yield* ConnectionState.board({ canIdle: false })
    const encryption = encryptionSettings && (yield* makePayloadEncryption(encryptionSettings, settings.topic, emit))

    const deadline = yield* Supervisor.deadlineIn(internals.operationTimeout)
    const partitions = settings.partition >= 0 ? 0 : yield* Supervisor.retryCreate(
      settings.topic,
      internals.lookup.partitions(settings.topic),
      deadline,
      internals
    )
    const names = partitions === 0
      ? [{ topic: settings.topic, partition: settings.partition }]
      : Array.from(
        { length: partitions },
        (_, i) => ({ topic: TopicName.partitionOf(settings.topic, i), partition: i })
      )

    const owner = dedicatedConnection ? yield* internals.clusters.newOwner : undefined
    // Close all partitions concurrently before their shared scope: each may wait for receipts, and none may accept
    // sends meanwhile. `begun` includes sessions that are still opening, because the broker may have created them
    // already.
    const parts = yield* Scope.make()
    const begun = new Set<ProducerSession>()
    const closing = Effect.forEach(begun, (session) => session.close, { concurrency: "unbounded", discard: true })
    const warnIfSlow = Effect.sleep("1 second").pipe(
      Effect.andThen(Effect.suspend(() => {
        const sending = [...begun].filter(({ pipeline }) => pipeline.hasSends)
        if (sending.length === 0) return Effect.void
        const pending = sending.reduce((sum, { pipeline }) => sum + pipeline.pendingMessages, 0)
        return Effect.logWarning(`${settings.topic}: closing waits for the receipts of messages under way: ${pending}`)
      })),
      Effect.andThen(Effect.never),
      Effect.interruptible
    )
    yield* Effect.addFinalizer((exit) =>
      Effect.andThen(
        internals.ending(Effect.raceFirst(closing, warnIfSlow)),
        Scope.close(parts, exit)
      )
    )

    const onDeleted = (error: PulsarError.PulsarError) => begun.forEach((session) => session.fail(error))

    const openSession = ({ partition, topic }: (typeof names)[number], deadline: Supervisor.Deadline) =>
      Effect.gen(function*() {
        const onState = yield* ConnectionState.entry([board, internals.board], topic, {
          kind: "producer",
          clock,
          emit: internals.activity.recording(emit)
        })
        const session = new ProducerSession(
          { ...settings, topic, partition, instance, producerId: internals.nextProducerId() },
          { batchTimer, budget: internals.budget, clock, lookup: internals.lookup, runFork, emit, encryption }
        )
        yield* Effect.acquireRelease(
          Effect.sync(() => begun.add(session)),
          () => Effect.andThen(session.close, Effect.sync(() => begun.delete(session)))
        )
        yield* internals.clusters.onSwitch(() => session.onSwitch())
        yield* Supervisor.run({
          clusters: internals.clusters,
          topic,
          lookup: internals.lookup,
          outages: internals.outages,
          pool: internals.pool,
          owner,
          backoff: internals.backoff,
          deadline,
          operationTimeout: internals.operationTimeout,
          sessionState: session.sessionState,
          open: (connection, time) => session.attach(connection, time),
          untilWanted: (failure) => session.untilWanted(failure),
          onState: (change) => {
            session.onState(change)
            onState(change)
          },
          verify: settings.partition >= 0
            ? undefined
            : Partitions.guardOf(internals.lookup, session.settings, Math.max(partitions, partition + 1)),
          fail: (error) => error.reason._tag === "TopicNotFoundError" ? onDeleted(error) : session.fail(error)
        })
        const lastSequenceId = session.pipeline.sequenceIds.last
        if (lastSequenceId >= Number.MAX_SAFE_INTEGER) {
          // Above the largest safe integer, adding 1 no longer changes the id, so the broker would drop every message as a
          // duplicate.
          const message =
            `the last sequence id of producer ${session.name} is ${lastSequenceId}, and this client counts to ` +
            `${Number.MAX_SAFE_INTEGER} only; choose another name`
          return yield* PulsarError.invalidConfig("createProducer", message, topic)
        }
        yield* Metrics.register(session)
        yield* Metrics.inspect(session, internals.activity, internals.activity.idOf(settings))
        yield* session.sweeper
        return session
      })
    const sessions = yield* Scope.provide(
      Effect.forEach(names, (part) => openSession(part, deadline), { concurrency: "unbounded" }),
      parts
    )
    yield* Partitions.watch({
      topic: settings.topic,
      known: partitions,
      interval: updateInterval,
      lookup: internals.lookup,
      outages: internals.outages,
      onDeleted,
      add: (partition) =>
        Effect.map(
          Supervisor.allOrNothing(Effect.flatMap(
            Supervisor.deadlineIn(internals.operationTimeout),
            (deadline) => openSession({ topic: TopicName.partitionOf(settings.topic, partition), partition }, deadline)
          )),
          (session) => void sessions.push(session)
        ).pipe(Scope.provide(parts))
    })
    return { board, sessions }
  }
)
