/**
 * The sessions of a producer, one per partition. They are opened and closed together, and new partitions add sessions.
 *
 * No message passes through here; `prepareMessage.ts` chooses a session for each.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Scope from "effect/Scope"
import { v4 as uuidV4 } from "uuid"
import * as Parts from "../Client/parts.ts"
import * as Supervisor from "../Client/supervisor.ts"
import * as ConnectionState from "../ConnectionState.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import { emitter } from "../Telemetry.ts"
import { logWarning } from "../Warnings/log.ts"
import { BatchTimer } from "./batchTimer.ts"
import { makePayloadEncryption } from "./encryption.ts"
import * as Metrics from "./metrics.ts"
import type { Checked } from "./options.ts"
import { ProducerSession } from "./session.ts"
import type { SendTraps } from "./traps.ts"

export const openSessions = Effect.fnUntraced(
  function*(
    { dedicatedConnection, partitionUpdateInterval: updateInterval, encryptionSettings, ...settings }: Checked,
    traps: SendTraps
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
    const { follow, parts } = yield* Parts.find(Parts.partOf(settings.topic), true, deadline, internals)

    const owner = dedicatedConnection ? yield* internals.clusters.newOwner : undefined
    // Close all partitions concurrently before their shared scope: each may wait for receipts, and none may accept
    // sends meanwhile. `begun` includes sessions that are still opening, because the broker may have created them
    // already.
    const scope = yield* Scope.make()
    const begun = new Set<ProducerSession>()
    const closing = Effect.forEach(begun, (session) => session.close, { concurrency: "unbounded", discard: true })
    const warnIfSlow = Effect.sleep("1 second").pipe(
      Effect.andThen(Effect.suspend(() => {
        const sending = [...begun].filter(({ pipeline }) => pipeline.hasSends)
        if (sending.length === 0) return Effect.void
        const pending = sending.reduce((sum, { pipeline }) => sum + pipeline.pendingMessages, 0)
        return logWarning(
          "close_waits",
          settings.topic,
          `${settings.topic}: closing waits for the receipts of messages under way: ${pending}`
        )
      })),
      Effect.andThen(Effect.never),
      Effect.interruptible
    )
    yield* Effect.addFinalizer((exit) =>
      Effect.andThen(
        internals.ending(Effect.raceFirst(closing, warnIfSlow)),
        Scope.close(scope, exit)
      )
    )

    const onDeleted = (error: PulsarError.PulsarError) => begun.forEach((session) => session.fail(error))

    const openSession = (part: Parts.Part, deadline: Supervisor.Deadline) =>
      Effect.gen(function*() {
        const { topic } = part
        const onState = yield* ConnectionState.entry([board, internals.board], topic, {
          kind: "producer",
          clock,
          emit: internals.activity.recording(emit)
        })
        const session = new ProducerSession(
          { ...settings, ...part, instance, producerId: internals.nextProducerId() },
          { batchTimer, budget: internals.budget, clock, lookup: internals.lookup, runFork, emit, encryption }
        )
        yield* Effect.acquireRelease(
          Effect.sync(() => begun.add(session)),
          () => Effect.andThen(session.close, Effect.sync(() => begun.delete(session)))
        )
        session.pipeline.stats.onNews = (news) => traps.onNews(session, news)
        yield* internals.clusters.onSwitch(() => session.onSwitch())
        yield* Parts.supervise(part, internals, {
          owner,
          deadline,
          sessionState: session.sessionState,
          open: (connection, time) => session.attach(connection, time),
          untilWanted: (failure) => session.untilWanted(failure),
          onState: (change) => {
            session.onState(change)
            onState(change)
          },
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
        yield* Metrics.register(session, internals.metrics)
        yield* Metrics.inspect(session, internals.activity, internals.activity.idOf(settings))
        yield* session.sweeper
        return session
      })
    const sessions = yield* Scope.provide(
      Effect.forEach(parts, (part) => openSession(part, deadline), { concurrency: "unbounded" }),
      scope
    )
    const add = (part: Parts.Part) =>
      Supervisor.deadlineIn(internals.operationTimeout).pipe(
        Effect.flatMap((deadline) => openSession(part, deadline)),
        Supervisor.allOrNothing,
        Effect.map((session) => {
          sessions.push(session)
          traps.onPartAdded()
        }),
        Scope.provide(scope)
      )
    yield* follow({ add, onDeleted }, updateInterval)
    return { board, sessions }
  }
)
