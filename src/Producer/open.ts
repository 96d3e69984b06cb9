/**
 * Opens a producer with checked settings, and builds its public interface.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Sink from "effect/Sink"
import type { Codec } from "../Codec.ts"
import type { Board } from "../ConnectionState.ts"
import { directSync } from "../internal/directForms.ts"
import { withInspection } from "../internal/withInspection.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import { CurrentTransaction } from "../Transaction/openTransaction.ts"
import { countProducer } from "../Warnings/leftOpen.ts"
import { meantOptions, takingMessages } from "./forwarding/receivedMessage.ts"
import { type Checked, longestClose } from "./options.ts"
import { checkingIds, isMarked } from "./passedOnIds.ts"
import { awaitedCleanups } from "./pipeline/outerWaits.ts"
import { directSends, makeSender } from "./prepareMessage.ts"
import type { Producer } from "./producer.ts"
import { openSessions } from "./sessions.ts"
import * as SendSink from "./sink.ts"
import { fittedOpenCodec } from "./topicDefinition.ts"
import { traceSends } from "./tracing.ts"
import { SendTraps } from "./traps.ts"

/** How many messages of a `sink` may be in flight when `maxPendingMessages` sets no limit. */
const sinkMessages = 1000

/**
 * Waits for the caller's transactional sends that are still held back while their partition is registered with the
 * transaction. A flush of the pipelines alone would miss them.
 */
const waitingSends = Effect.flatMap(CurrentTransaction, (transaction) => transaction?.gate.passed ?? Effect.void)

/** Waits for all the effects, also when one fails, and then fails as the first of them that did. */
export const firstFailure = <E>(effects: ReadonlyArray<Effect.Effect<void, E>>): Effect.Effect<void, E> =>
  Effect.flatMap(
    Effect.forEach(effects, Effect.exit, { concurrency: "unbounded" }),
    (exits) => exits.find(Exit.isFailure) ?? Effect.void
  )

/** `combined` gets the states of the producer's sessions, together with those of other producers. */
export const openProducer = Effect.fnUntraced(function*<A>(
  settings: Checked,
  codec: Codec<any, A>,
  combined: Board
) {
  const { internals } = yield* PulsarClient
  const { loaded = Effect.void } = codec
  yield* Effect.mapError(loaded, (reason) => PulsarError.make("createProducer", reason, settings.topic))
  const traps = new SendTraps(settings, internals, yield* Clock.Clock, yield* Effect.context<never>())
  // Before the sessions, so that it closes after them: their close fails the last sends.
  const cleanups = yield* awaitedCleanups(longestClose(settings), internals)
  const { board, segments, sessions } = yield* openSessions(settings, traps, combined)
  const fitted = yield* fittedOpenCodec(settings.topic, codec, sessions[0])
  yield* settings.spool.checkFolder(settings.topic)
  const { direct, ...sender } = yield* makeSender(fitted, settings, sessions, traps, cleanups, segments)
  const plain = checkingIds(settings.baseTopic, sender)
  const isTraced = settings.tracing ?? internals.tracing
  const calls = takingMessages(
    isTraced ? traceSends(settings.baseTopic, () => internals.clusters.link.cluster.serviceUrl, plain) : plain
  )
  if (direct !== undefined && !isTraced) {
    directSends.set(calls.send, (value, given, resume, sends) => {
      const options = meantOptions(given)
      return isMarked(options) ? resume(calls.send(value, options)) : direct(value, options, resume, sends)
    })
  }

  // A producer with a name has a purpose of its own, as that of each consumer on a common dead letter topic has.
  if (settings.name === undefined) yield* countProducer(internals.traps.openProducers, settings.baseTopic)

  const { name } = sessions[0]
  const producer = withInspection<Producer<A>>({
    topic: settings.topic,
    connection: board,
    name,
    ...calls,
    // With `onQueueFull: "fail"` the sink sends one array at a time, so that it doesn't fill the queue by itself.
    sink: settings.onQueueFull === "fail"
      ? Sink.forEachArray((values) => calls.sendAll(values))
      : SendSink.make(calls.sendAll, settings.maxPendingMessages || sinkMessages, internals.budget),
    flush: Effect.flatMap(waitingSends, () => firstFailure(sessions.map(({ pipeline }) => pipeline.flush))),
    lastSequenceId: directSync(() => {
      traps.onLastSequenceId(sessions)
      return Math.max(...sessions.map((session) => session.pipeline.sequenceIds.last))
    }),
    pendingMessages: directSync(() => sessions.reduce((sum, session) => sum + session.pendingMessages, 0))
  }, () => ({ _id: "Producer", topic: settings.topic, name, connection: board }))
  return { producer, board }
})
