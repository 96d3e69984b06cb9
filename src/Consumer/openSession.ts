/**
 * Opens one session of a consumer: its settings for a topic or partition, its supervisor, its metrics.
 *
 * `sessions.ts` decides which sessions there are.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Result from "effect/Result"
import { randomUUID } from "node:crypto"
import * as ChunkAssembler from "../Chunking/chunkAssembler.ts"
import { findAdminService, unloaderProperty } from "../Client/adminServices.ts"
import { retryWhileFull } from "../Client/inquiry/topicLimits.ts"
import * as Parts from "../Client/parts.ts"
import { autoConsume } from "../Client/schemas/schemas.ts"
import * as Supervisor from "../Client/sessions/supervisor.ts"
import * as SchemaInfo from "../Codec/schemaInfo.ts"
import * as ConnectionState from "../ConnectionState.ts"
import { makeRunFork } from "../internal/runFork.ts"
import { type MessageMetadata, pulsar } from "../Protocol/PulsarApiGenerated.js"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Emit } from "../Telemetry.ts"
import type { Activity } from "./activeState.ts"
import { Budget } from "./budget.ts"
import { LetterWriter } from "./deadLetter/writer.ts"
import { ChunkMemory } from "./messages/chunkMemory.ts"
import type { Returning } from "./messages/deliveredEntry.ts"
import { type DeliveryLog, oldestOf } from "./messages/deliveryLog.ts"
import { SchemaCache } from "./messages/schemaCache.ts"
import * as Metrics from "./metrics.ts"
import type { CheckedOptions } from "./optionRules.ts"
import type { Holds } from "./order/holds.ts"
import * as TopicPosition from "./position.ts"
import { MessageQueue } from "./queue/messageQueue.ts"
import type { Runs } from "./run/activeRuns.ts"
import type { ConsumerSession } from "./session/interfaces.ts"
import type { Omission, ReaderHooks } from "./session/position/readerHooks.ts"
import { makeSession } from "./session/session.ts"
import type { Opening } from "./sessions.ts"
import { type Checked, retrySettings } from "./settings.ts"
import { makeParking } from "./spool/parking.ts"
import * as Topics from "./topics.ts"
import type { ReceiveTraps } from "./warnings/traps.ts"

const earliest = pulsar.proto.CommandSubscribe.InitialPosition.Earliest

/** The settings that a reader has in addition to the options of a consumer. */
export interface ReaderSettings {
  /** The subscription name that metrics show. It is stable, whereas the name on the broker may differ for each reader. */
  readonly name: string
  /** Makes the reader's part of the position, on a topic that stores messages. */
  readonly positionOf: (session: ConsumerSession, isLate: boolean) => ReaderHooks
  /** The start position of each partition. A publish time needs a seek after subscribing. */
  readonly startOf: (
    partitions: ReadonlyArray<{ readonly topic: string; readonly partition: number }>
  ) => Result.Result<ReadonlyArray<TopicPosition.TopicPosition | TopicPosition.PublishTime>, string>
  /** The start position of a partition that is added later. */
  readonly startOfNew: (
    partition: { readonly topic: string; readonly partition: number }
  ) => TopicPosition.TopicPosition
  /** Called when arrived entries have been processed, even if none became a message, and when the open segments have changed. */
  readonly onRead: () => void
  /** Called in place of a warning, for what concerns no single session. */
  readonly onOmitted: (omission: Omission) => void
}

/** The parts of a consumer that its sessions share. */
interface Shared {
  readonly settings: Checked
  readonly selection: Topics.Selection<unknown>
  /** The partitions that the consumer starts with, without those of the retry topic. */
  readonly main: ReadonlyArray<Parts.Part>
  readonly isOfRetry: (part: Parts.Part) => boolean
  readonly deadline: Supervisor.Deadline
  readonly assembler: ChunkAssembler.ChunkAssembler<MessageMetadata>
  readonly activity: Activity
  readonly board: ConnectionState.Board
  readonly emit: Emit | undefined
  readonly queue: MessageQueue
  readonly holds: Holds
  readonly returns: Returning
  readonly letters: LetterWriter | undefined
  readonly runs: Pick<Runs<unknown>, "countHandlers" | "hasRunTransactions" | "oldestHandled">
  readonly closing: { readonly hasBegun: boolean }
  readonly log: DeliveryLog
  readonly traps: ReceiveTraps
}

/** Checks and makes what all sessions of a consumer need. */
const prepare = Effect.fnUntraced(
  function*(options: CheckedOptions, reading: ReaderSettings | undefined, shared: Shared) {
    const { main, selection, selection: { name: topic }, settings } = shared
    const { internals } = yield* PulsarClient
    const clock = yield* Clock.Clock
    const runFork = yield* makeRunFork()
    const cache = new SchemaCache(clock)
    const parking = yield* makeParking(shared.assembler.options, options.encryption !== undefined, topic, runFork)
    const memory = new ChunkMemory(settings.maxReceiveBytes, parking, (session) => shared.queue.isPassedOver(session))
    const earlyBudget = new Budget(settings.maxReceiveBytes)
    const starts = reading?.startOf(main)
    if (starts?._tag === "Failure") return yield* PulsarError.invalidConfig("createReader", starts.failure, topic)
    const mayUnload = options.chunks?.unloadOnStall === true && options.type === "shared"
    const stallCure = mayUnload ? yield* findAdminService("stallCure") : undefined
    if (mayUnload && stallCure === undefined) {
      const message = "chunks.unloadOnStall needs the admin client; provide PulsarAdmin.layer, " +
        "or with promises give the Client the option admin"
      return yield* PulsarError.invalidConfig("subscribe", message, topic)
    }
    const owner = options.dedicatedConnection ? yield* internals.clusters.newOwner : undefined
    // Whether subscribing may create the topic. A broker deletes the idle partitions of a topic that still exists, so a
    // partition of a named topic may always be created again.
    const mayCreate = (part: Parts.Part) =>
      options.createTopic || !selection.named.some(({ topic }) => topic === part.topic)
    const startOf = (part: Parts.Part, isLate: boolean): TopicPosition.TopicPosition | undefined => {
      if (reading === undefined) return settings.start
      if (isLate) return reading.startOfNew(part)
      const start = starts!.success[main.indexOf(part)]
      // A subscribe can't start at a publish time. So the session starts at the earliest message, and the reader then seeks.
      return start._tag === "Place" ? start : TopicPosition.everything
    }
    return {
      cache,
      clock,
      earlyBudget,
      internals,
      mayCreate,
      memory,
      options,
      owner,
      reading,
      runFork,
      shared,
      stallCure,
      startOf
    }
  }
)

type Prepared = Effect.Success<ReturnType<typeof prepare>>

const openSession = Effect.fnUntraced(function*(prepared: Prepared, part: Parts.Part, opening: Opening) {
  const { cache, clock, internals, mayCreate, memory, options, owner, reading, runFork, shared, stallCure, startOf } =
    prepared
  const { assembler, board, deadline, emit, isOfRetry, letters, queue, runs, selection, settings } = shared
  const { hasSeveral, name: topic, pattern } = selection
  const { isLate, ofSegment, onEnded, ...share } = opening
  const onState = yield* ConnectionState.entry([board, internals.board], part.topic, {
    kind: "consumer",
    clock,
    emit: internals.activity.recording(emit)
  })
  const own = {
    ...settings,
    ...(isOfRetry(part)
      ? retrySettings(settings)
      : { start: ofSegment ? ofSegment.start : startOf(part, isLate) })
  }
  const unfit = TopicPosition.unfitFor(part.topic, own.start)
  if (unfit !== undefined) return yield* PulsarError.invalidConfig("subscribe", unfit, topic)
  const { isPersistent } = part
  const isNeeded = Topics.needsSchema(selection, part.baseTopic)
  const schema = SchemaInfo.toWire(Topics.schemaOf(selection, part.baseTopic))
  const session = yield* makeSession({
    ...own,
    ...part,
    ...share,
    positionKind: !isPersistent ? "none" : options.durable ? "durable" : "nonDurable",
    generation: ofSegment?.generation,
    isLate,
    mayStartInEmptyLedger: part.segment >= 0,
    startPaused: true,
    ignoresDelays: settings.ignoresDelays || reading !== undefined,
    reuseBuffers: settings.streaming && options.reuseBuffers,
    // Subscribe with AUTO_CONSUME, which skips the broker's schema compatibility check, if the codec has no single
    // schema or this is the retry topic. The retry topic registers schemas as messages fail, so its latest version may
    // be an old schema.
    schema: isNeeded && (schema === undefined || isOfRetry(part)) ? autoConsume : schema,
    subscribe: {
      ...own.subscribe,
      ...(stallCure !== undefined
        ? { metadata: [...own.subscribe.metadata ?? [], { key: unloaderProperty, value: randomUUID() }] }
        : undefined),
      // Brokers refuse `readCompacted` on a non-persistent topic, and a table view always sets it.
      ...(isPersistent ? undefined : { readCompacted: false }),
      // Read a partition or topic that was added later from its first message.
      ...(isLate ? { initialPosition: earliest } : undefined),
      ...ofSegment?.subscribe,
      // Subscribing must not recreate a deleted topic, or the pruned partition of a migrated one.
      ...((pattern === undefined && ofSegment === undefined && mayCreate(part)) || isOfRetry(part)
        ? undefined
        : { forceTopicCreation: false })
    },
    receiptMillis: Duration.toMillis(internals.operationTimeout),
    awaitReceipts: options.ackReceipt,
    consumerId: internals.nextConsumerId()
  }, {
    clock,
    lookup: internals.lookup,
    assembler,
    runFork,
    schemas: {
      cache,
      isNeeded,
      anyConnection: Effect.suspend(() =>
        Effect.flatMap(internals.lookup.anyBroker, (broker) => internals.pool.get(broker))
      ),
      backoff: internals.backoff,
      operationTimeout: internals.operationTimeout
    },
    queue,
    holds: shared.holds,
    returns: shared.returns,
    earlyBudget: prepared.earlyBudget,
    memory,
    log: shared.log,
    traps: shared.traps,
    runs: shared.runs,
    closing: shared.closing,
    letters,
    stallCure,
    idleChecks: internals.idleChecks,
    emit,
    nextConsumerId: internals.nextConsumerId,
    pause: internals.pause,
    onSilence: (cause) => onState({ _tag: "Silent", cause }),
    onActive: isOfRetry(part) ? undefined : (isActive) => shared.activity.setActive(part, isActive),
    onRead: reading?.onRead,
    readerOf: (session) => isPersistent ? reading?.positionOf(session, isLate && ofSegment === undefined) : undefined,
    onEnded,
    onReset: ofSegment?.onReset
  })
  yield* internals.clusters.onSwitch((change) => session.seeking.onSwitch(change))
  const supervise = (isLate: boolean) =>
    Parts.supervise(part, internals, {
      subscription: options.subscription,
      owner,
      deadline: isLate ? undefined : ofSegment?.deadline ?? deadline,
      // Keep retrying while the other topics continue. The consumer's `connection` reports the failure.
      isFinal: hasSeveral || isLate || ofSegment
        ? ({ reason }) => reason._tag === "AlreadyClosedError"
        : undefined,
      sessionState: session.state,
      open: session.attach,
      onState: ofSegment === undefined ? onState : (change) => {
        if ("error" in change && change.error !== undefined) ofSegment.onError(change.error)
        onState(change)
      },
      fail: (error) => session.fail(error)
    })
  yield* Effect.catchIf(
    retryWhileFull(supervise(isLate)),
    // The topic was deleted between the listing and the subscribe. The next listing removes its session.
    ({ reason }) => pattern?.isScalable === false && reason._tag === "TopicNotFoundError",
    () => supervise(true)
  )
  yield* Effect.addFinalizer(() => session.close)
  const name = reading?.name ?? options.subscription
  const work: Metrics.Work = {
    countHandlers: () => runs.countHandlers(session),
    heldKeys: () => shared.holds.heldKeys(session),
    countPaused: (...reasons) => shared.holds.pauses.count(session, ...reasons),
    oldestUnsettled: () => {
      const oldest = oldestOf([runs.oldestHandled(session), session.delivered.oldest])
      return oldest === undefined
        ? null
        : { messageId: String(oldest.messageId), ageMillis: 1000 * (internals.pulse.seconds - oldest.since) }
    }
  }
  // One socket read can confirm hundreds of sessions.
  yield* internals.throttle.step
  yield* Metrics.register(session, name, work, internals.metrics)
  yield* Metrics.inspect(session, name, work, internals.activity, internals.activity.idOf(shared))
  return session
})

/** Returns the function that opens a paused session for the lifetime of its scope. */
export const sessionOpener = (options: CheckedOptions, reading: ReaderSettings | undefined, shared: Shared) =>
  Effect.map(
    prepare(options, reading, shared),
    (prepared) => (part: Parts.Part, opening: Opening) => openSession(prepared, part, opening)
  )
