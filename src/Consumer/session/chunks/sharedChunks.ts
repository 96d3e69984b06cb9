/**
 * Pulsar 3 and 4 stall a Shared subscription if a consumer leaves or runs out of permits inside a chunked message
 * (apache/pulsar#26395). All that depends on `faulty` can go with those versions.
 *
 * This class keeps such messages flowing: it gets permits for the messages that are tied to this consumer, names
 * those that the broker may have stranded, and finds a moment between messages to leave. `ties.ts` has the broker's rule.
 */
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as ChunkAssembly from "../../../Chunking/reducer.ts"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import { sleepOnEitherClock } from "../../../internal/sleepOnEitherClock.ts"
import { type EntryId } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { Begins } from "../flow/permits.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { ChunkReceiver } from "./chunkReceiver.ts"
import { GrantSize } from "./grantSize.ts"
import * as Limits from "./limits.ts"
import { type Tie, Ties } from "./ties.ts"

interface Deps {
  /** Called when a grant has run out while a message is open. */
  readonly onSuspect: () => void
  readonly buffer: SessionBuffer
  readonly redelivery: Pick<Redelivery, "restart">
  readonly chunks: ChunkReceiver
}

const silenceFor = ({ chunkBytes }: Tie): number => Limits.strandedMillis + chunkBytes / Limits.slowBytesPerMilli

export class SharedChunks extends SessionComponent<Deps> {
  /** Whether the consumer is closing, and drops all entries unread. */
  isLeaving = false
  private readonly ties = new Ties()
  private readonly grantSize = new GrantSize()
  private readonly changed = Latch.makeUnsafe()
  /** The number of chunks that expired messages had when the consumer began to leave. */
  private expiredEntries = 0
  private hasFaults = false
  private hasSeenChunk = false

  /** The connection, if its broker has the faults that this class works around. */
  private get faulty(): Connection | undefined {
    return this.hasFaults ? this.deps.subscription.connection : undefined
  }

  /** Called for each entry, after its permits are counted. Returns false if the entry must be dropped, because it is redelivered. */
  admit(
    entry: EntryId,
    metadata: MessageMetadata,
    bytes: number,
    redeliveryCount: number,
    endsGrant: boolean
  ): boolean {
    const { deps: { buffer }, ties } = this
    if (ChunkAssembly.isChunk(metadata)) {
      if (!this.hasSeenChunk) this.onFirstChunk()
      if (ties.hasCrossedRestart(metadata) && this.faulty !== undefined) {
        this.deps.redelivery.restart([entry])
        return false
      }
      ties.onChunk(entry, metadata, bytes, redeliveryCount, buffer.time.now())
    } else if (!this.hasSeenChunk) return true
    const now = buffer.time.now()
    this.grantSize.onEntry(metadata, bytes, now)
    ties.lastEntryAt = now
    if (ties.isEmpty && !endsGrant && !ChunkAssembly.isChunk(metadata)) return !this.isLeaving
    if (endsGrant) ties.onGrantUsedUp(now)
    this.reportNeeds(
      metadata.chunkId > 0 ? { mayProbe: true } : { begins: ChunkAssembly.isChunk(metadata) ? "chunked" : "plain" }
    )
    if (endsGrant && !ties.isEmpty && this.hasFaults && this.settings.restartsEarly) this.deps.onSuspect()
    this.changed.openUnsafe()
    return !this.isLeaving
  }

  private onFirstChunk(): void {
    this.hasSeenChunk = true
    const version = this.deps.subscription.connection?.serverVersion ?? ""
    if (BrokerVersion.keepsChunksTogether(version)) {
      return this.deps.consumer.traps.onFirstChunk(this.settings.topic, version)
    }
    this.warn(
      "chunks_spread",
      `the broker (${version}) spreads the chunks of a message over the consumers of a Shared ` +
        "subscription; use one consumer, the type failover, or Pulsar 3.0"
    )
  }

  /** A new subscribe is a new consumer to the broker. */
  onSubscribing(): void {
    this.ties.clear()
  }

  onSubscribed({ serverVersion }: Connection): void {
    this.hasFaults = this.settings.isPersistent && BrokerVersion.strandsChunks(serverVersion)
  }

  get hasTies(): boolean {
    return !this.ties.isEmpty
  }

  /** Called when the broker has been without permits for a further time. */
  onWaited(millis: number): void {
    this.reportNeeds({ mayProbe: this.ties.onWaited(millis) })
  }

  private reportNeeds({ begins, mayProbe = false }: { begins?: Begins; mayProbe?: boolean } = {}): void {
    const { settings, ties } = this
    const isFaulty = this.faulty !== undefined
    const { areSlow, chunks: lacking, heldBytes } = ties.needs
    // Only a faulty broker needs them in one grant, because it can strand a message where a grant ends.
    const chunks = areSlow && !isFaulty ? Math.min(lacking, settings.receiverQueueSize) : lacking
    const { streamed } = this.deps.chunks
    const needs = {
      // A stream's bytes are queued, parked or read.
      heldBytes: streamed === undefined ? heldBytes : 0,
      // Only with permits does a leaving consumer learn whether a restarted message is still tied to it.
      chunks: chunks || (this.awaitedRestarts[0]?.lacking ?? 0),
      // Without a queue nothing may be fetched ahead.
      mayExceedQueue: settings.receiverQueueSize > 0 &&
        (streamed === undefined ? isFaulty || areSlow : areSlow && streamed.mayOutrunReaders),
      mayProbe: mayProbe && areSlow,
      maxGrantedBytes: isFaulty ? this.grantSize.bytesFor(settings.receiverQueueSize) : Infinity,
      chunksEach: isFaulty ? ties.chunksEach : 1
    }
    this.deps.buffer.permits.tie({ _tag: "Tied", needs, begins })
  }

  // ---- stalls --------------------------------------------------------------------------------------------------

  /**
   * The messages that have stopped just where a grant ran out. They are `due` once the broker has new permits and sends nothing, and
   * `millis` says when to ask again. `spread`, from 0 to 1, lengthens the wait.
   */
  suspects(spread: number): { readonly due: ReadonlyArray<Tie>; readonly millis?: number } {
    const { deps: { buffer, consumer: { assembler } }, ties } = this
    const suspects = ties.all.filter(({ isSuspect }) => isSuspect)
    const wait = Math.min(...suspects.map((tie) => silenceFor(tie) * 2 ** tie.redeliveryCount))
    const silence = buffer.time.now() - ties.lastEntryAt
    const isOver = suspects.length === 0 || Math.max(wait, silence) > assembler.options.stallTimeout
    if (this.faulty === undefined || !this.settings.restartsEarly || isOver) return { due: [] }
    const left = wait + spread * Math.min(wait, Limits.maxSpreadMillis) - silence
    return buffer.permits.isExhausted || left > 0
      ? { due: [], millis: Math.max(50, left) }
      : { due: suspects, millis: wait }
  }

  /** Requests redelivery of the received chunks of these messages. */
  restart(uuids: ReadonlySet<string>): void {
    const { deps: { buffer, chunks, redelivery }, settings: { topic }, ties } = this
    const pending = () => new Set(ChunkAssembly.pendingOf(chunks.assembly, topic).map(({ uuid }) => uuid))
    const earlier = this.isLeaving ? uuids : pending()
    // A leaving consumer assembles nothing. It must still restart, or its other messages would wait behind the stranded one.
    if (this.isLeaving) redelivery.restart(ties.all.flatMap(({ entries, uuid }) => uuids.has(uuid) ? entries : []))
    else chunks.restart(uuids)
    const left = pending()
    for (const uuid of earlier) if (!left.has(uuid)) ties.onRestarted(uuid, buffer.time.now())
    this.reportNeeds()
  }

  // ---- leaving -------------------------------------------------------------------------------------------------

  private get awaitedRestarts(): ReadonlyArray<Tie> {
    return this.isLeaving ? this.ties.inDoubtSince(this.deps.buffer.time.now() - Limits.leaving.abandoned) : []
  }

  /** Whether leaving now could stall the subscription. */
  get mustWait(): boolean {
    return this.faulty !== undefined && this.ties.lastChunkAt > -Infinity
  }

  /** Whether a resubscribe or a seek should wait for {@link betweenMessages}. */
  get isInMessage(): boolean {
    return this.mustWait && this.millisToWait(0) > 0
  }

  /** Grants no more permits than the tied messages lack. The broker redelivers what arrives from now on after the close. */
  beginLeaving(): void {
    this.expiredEntries = this.deps.chunks.held.reduce(
      (sum, { entries, state }) => state === "expired" ? sum + entries.length : sum,
      0
    )
    this.isLeaving = true
    this.deps.buffer.permits.raise({ _tag: "Leaving" })
    this.reportNeeds()
    this.deps.buffer.permits.refill()
  }

  /**
   * Called just before the close. The broker keeps the messages that are still tied to this consumer, such as an orphan. With permits
   * it passes over their chunks, and without it delivers nothing more.
   */
  leavePermitsBehind(): void {
    const permits = this.ties.all.reduce(
      (sum, { entries, lacking }) => sum + entries.length + lacking,
      this.expiredEntries
    )
    if (permits > 0) {
      this.deps.subscription.grant(Math.min(Limits.rewindsToOutlast * permits, this.deps.chunks.config.maxChunks))
    }
  }

  /** Waits, for a limited time, until no message is tied to this consumer, and none is likely to be on its way. */
  readonly betweenMessages: Effect.Effect<void> = Effect.suspend(() => {
    const { deps: { subscription, timers, timers: { now: began } }, faulty } = this
    if (faulty === undefined || !this.mustWait) return Effect.void
    const { closeRequests } = faulty.options
    const spent = this.isLeaving ? closeRequests.spentLeaving(began) : 0
    const choosy = this.isLeaving ? Math.min(Limits.leaving.choosy, Limits.leaving.choosyForAll - spent) : 0
    const millisToWait = () => this.millisToWait(began + choosy - timers.now)
    const wait = Effect.gen({ self: this }, function*() {
      do {
        for (let millis; (millis = millisToWait()) > 0;) {
          this.changed.closeUnsafe()
          yield* Effect.timeoutOption(this.changed.await, millis)
        }
        // A first chunk may be in the socket already.
        yield* faulty.ping()
      } while (millisToWait() > 0)
    })
    return Effect.raceFirst(wait, subscription.sessionState.untilLost()).pipe(
      Effect.raceFirst(
        sleepOnEitherClock(Math.max(0, Math.min(Limits.leaving.limit, Limits.leaving.limitForAll - spent)))
      ),
      Effect.ignore,
      Effect.map(() => closeRequests.onLeft(began, timers.now))
    )
  })

  private millisToWait(choosyMillis: number): number {
    const { deps: { buffer }, ties } = this
    const now = buffer.time.now()
    // Without permits the broker can begin no new message.
    const untilQuiet = buffer.permits.isExhausted
      ? 0
      : Math.min(choosyMillis, ties.lastChunkAt + Limits.leaving.quiet - now)
    return Math.max(
      untilQuiet,
      ...[...ties.all, ...this.awaitedRestarts].map(({ at }) => at + Limits.leaving.abandoned - now)
    )
  }
}
