/**
 * One step of the reducer in the making: the decisions, on the messages of one topic. A `Turn` lives for a single call of
 * `step`; only its own variables change, no state and no assembly does.
 */
import * as HashMap from "effect/HashMap"
import * as Option from "effect/Option"
import type { EntryId } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import * as ChunkTelemetry from "../chunkTelemetry.ts"
import type { ConsumerSource, DiscardReason } from "../chunkTelemetry.ts"
import type { AskAgain, Chunk, Config, FlowLost, IncompleteReason, Output, State } from "../reducer.ts"
import * as Memory from "./lruMap.ts"
import {
  ageOf,
  allEntriesOf,
  type Assembly,
  byProgress,
  collect,
  isRead,
  isSound,
  isUntaken,
  keyOf,
  ofTopic,
  open,
  partsOf,
  type Past,
  redeliveriesOf,
  withChunk,
  withoutBytes
} from "./partialMessage.ts"
import * as Slots from "./slots.ts"

/** How many runs of neighbouring entries a remembered message may have on average. One is what to expect. */
const runsPerMessage = 16

/** What the broker charged for an entry. */
export const permitsOf = (chunk: Chunk<unknown>): number => Math.max(1, chunk.batchSize)

/**
 * Whether a chunk belongs to a message that is finished. A producer without a random part in its uuid (they are common)
 * uses a uuid again after a restart: then it is *another* message, published later. That one may be finished first, when
 * the application has asked for the earlier one again.
 */
const isOf = (
  { known, published: [first, last], totalSize, twinHeads }: NonNullable<Past["finished"]>,
  chunk: Chunk<unknown>
): boolean =>
  twinHeads !== undefined
    ? EntrySet.has(known, chunk.entry)
    : chunk.totalSize === totalSize && chunk.publishTime >= first && chunk.publishTime <= last

/** Whether a chunk looks like one of a finished message, and has other bytes. */
const isOfTwin = (finished: NonNullable<Past["finished"]>, chunk: Chunk<unknown>): boolean =>
  isOf(finished, chunk) && chunk.checksum !== undefined && finished.checksums.length === chunk.numChunks &&
  finished.checksums[chunk.chunkId] !== chunk.checksum

/**
 * Whether a chunk of a finished message is a copy that nobody needs: the message left without it, and was acknowledged
 * since, or was put together from entries that all lie before it. While the application may still want the message
 * again, copies further in front may be needed: then it is put together in the order of the topic, perhaps from them.
 */
const isNeedless = (finished: NonNullable<Past["finished"]>, chunk: Chunk<unknown>): boolean =>
  isOf(finished, chunk) &&
  (finished.acknowledged
    ? !EntrySet.has(finished.known, chunk.entry)
    : EntrySet.isBehind(finished.known, chunk.entry))

/** The first chunks of twins that are remembered of one uuid. */
const maxTwinHeads = 64

/** Whether a chunk lies on the topic as one of this message does: in order, and with no other message's head between. */
const liesWith = (assembly: Assembly<unknown>, chunk: Chunk<unknown>, heads: EntrySet.EntrySet): boolean => {
  const part = (chunk.chunkId > 0 ? Slots.get(assembly.slots, chunk.chunkId - 1) : undefined) ??
    collect(assembly, (part) => part)[0]
  return Math.sign(part.chunkId - chunk.chunkId) === Math.sign(EntrySet.compare(part.entry, chunk.entry)) &&
    EntrySet.upTo(heads, part.entry).size === EntrySet.upTo(heads, chunk.entry).size
}

/** Where the copies of a finished message are gathered: the message itself may be under assembly again. */
const copiesOf = (key: string): string => `${key}\n`

/** Sixteen checksums weigh as much as a run. */
const weightOf = ({ asked, finished }: Past): number =>
  (finished === undefined ? 0 : finished.known.runs.length + (finished.checksums.length >> 4)) +
  (asked?.seen.runs.length ?? 0)

export class AssemblyStep<M> {
  private readonly config: Config
  private readonly state: State<M>
  private readonly topic: string
  private readonly outputs: Array<Output<M>>
  private pending: HashMap.HashMap<string, Assembly<M>>
  private past: Memory.Memory<Past>
  private bytes: number
  private turn: number

  constructor(config: Config, state: State<M>, topic: string, outputs: Array<Output<M>>) {
    const { past, pending } = ofTopic(state, topic)
    this.config = config
    this.state = state
    this.topic = topic
    this.outputs = outputs
    this.pending = pending
    this.past = past
    this.bytes = state.bytes
    this.turn = state.turn
  }

  /** The state after it. */
  end(): State<M> {
    const { bytes, past, pending, state, topic, turn } = this
    return { topics: HashMap.set(state.topics, topic, { pending, past }), bytes, turn }
  }

  /** Takes a chunk, and gives its permit back unless it goes with the message. */
  chunk(chunk: Chunk<M>): void {
    if (this.accept(chunk)) return
    this.outputs.push({ _tag: "Permits", source: chunk.source, permits: permitsOf(chunk) })
  }

  /** True when the chunk made its message whole: its permit is then with the message. */
  private accept(chunk: Chunk<M>): boolean {
    const key = keyOf(chunk.producerName, chunk.uuid)
    this.noticeTwin(key, chunk)
    const assembly = this.held(key)
    const past = assembly === undefined ? Memory.get(this.past, key) : undefined
    const isCopy = past?.finished !== undefined && isNeedless(past.finished, chunk)
    if (!isCopy) this.reclaim(copiesOf(key), chunk.entry)
    if (assembly !== undefined) return this.next(assembly, chunk)
    if (isCopy) {
      this.remember(key, past)
      this.gather(copiesOf(key), chunk, EntrySet.fromEntries([chunk.entry]), chunk.chunkId === chunk.numChunks - 1)
      this.late(chunk)
    } else if (past?.givenUp !== undefined && chunk.chunkId !== 0) {
      // A chunk 0 begins a new attempt; without it nothing can come of this one, and it would take another's place.
      this.remember(key, past)
      if (!this.settle(chunk.source, [chunk.entry], chunk.redeliveryCount)) {
        // Who settles entries himself gets all that comes late in one piece, as he got what came before.
        return this.begin({ ...this.open(key, chunk), isTail: true }, chunk)
      }
      this.late(chunk)
    } else {
      return this.begin(this.open(key, chunk, past?.asked), chunk)
    }
    return false
  }

  /** Chunks that were taken for copies may be the equal beginning of a twin. Their bytes are gone, so they will be redelivered. */
  private noticeTwin(key: string, chunk: Chunk<M>): void {
    const past = Memory.get(this.past, key)
    if (past?.finished === undefined) return
    const { finished } = past
    if (finished.twinHeads === undefined && !isOfTwin(finished, chunk)) return
    const copies = EntrySet.toArray(this.held(copiesOf(key))?.stale ?? EntrySet.empty)
    const heads = EntrySet.addAll(finished.twinHeads ?? EntrySet.empty, [
      ...copies.slice(0, 1),
      ...(chunk.chunkId === 0 ? [chunk.entry] : [])
    ])
    this.remember(key, { ...past, finished: { ...finished, twinHeads: EntrySet.atMost(heads, maxTwinHeads) } })
    this.drop(copiesOf(key))
    if (copies.length > 0) this.askAgain(chunk.source, copies, "now", 0)
  }

  private twinHeadsOf(key: string): EntrySet.EntrySet | undefined {
    return Memory.get(this.past, key)?.finished?.twinHeads
  }

  /**
   * Copies of a message that is finished are acknowledged together, with its last chunk or when no more come: behind a part
   * that is acknowledged the broker of a Shared subscription may not find its way. There are as many as messages at most.
   */
  private gather(key: string, chunk: Chunk<M>, entries: EntrySet.EntrySet, isEnd: boolean): void {
    const mayBeTwin = chunk.checksum !== undefined && (chunk.chunkId === 0 || this.held(key) !== undefined)
    const held = this.held(key) ?? { ...this.open(key, chunk), isTail: true, isCopy: true, flow: undefined }
    const isProgress = EntrySet.without(entries, held.seen).size > 0
    const copies = {
      ...held,
      stale: EntrySet.union(held.stale, entries),
      lastProgress: isProgress ? chunk.now : held.lastProgress,
      turn: ++this.turn
    }
    this.put(copies)
    if (isEnd || !(this.config.gathersCopies || mayBeTwin)) return this.acknowledge(copies)
    const { maxPendingChunkedMessages } = this.config
    const all = this.byProgress().filter(({ isCopy }) => isCopy)
    if (maxPendingChunkedMessages > 0 && all.length > maxPendingChunkedMessages) this.acknowledge(all[0])
  }

  /** An entry that was gathered comes again, and is needed after all: the message is put together anew. */
  private reclaim(key: string, entry: EntryId): void {
    const copies = this.held(key)
    if (copies === undefined || !EntrySet.has(copies.stale, entry)) return
    const stale = EntrySet.without(copies.stale, EntrySet.fromEntries([entry]))
    if (stale.size === 0) this.drop(key)
    else this.put({ ...copies, stale })
  }

  private acknowledge(assembly: Assembly<M>): void {
    this.drop(assembly.key)
    const entries = EntrySet.toArray(allEntriesOf(assembly))
    if (entries.length > 0) this.outputs.push({ _tag: "AckStale", source: assembly.source, entries })
  }

  /** Gives up what is overdue. */
  sweep(now: number): void {
    const { expireIncompleteAfter, maxIncompleteAge } = this.config
    for (const assembly of this.byProgress()) {
      const isOverdue = now - assembly.lastProgress >= expireIncompleteAfter && !isUntaken(assembly)
      if (isOverdue || now - assembly.firstArrival >= maxIncompleteAge) {
        this.giveUp(assembly, "expired", now)
      }
    }
  }

  /** Asks for what makes no progress again, at once, and lets go of it; not for what waits for the application. */
  stalled(before: number): void {
    for (const assembly of this.byProgress()) {
      const { firstArrival, key, lastProgress, seen, source } = assembly
      if (assembly.lastProgress > before || isUntaken(assembly)) continue
      this.drop(key)
      const entries = allEntriesOf(assembly)
      if (assembly.isCopy) {
        // How long they have waited stays known here.
        this.put({ ...assembly, stale: EntrySet.empty, seen: EntrySet.union(seen, entries) })
        if (entries.size > 0) this.askAgain(source, EntrySet.toArray(entries), "now", 0)
        continue
      }
      const past = Memory.get(this.past, key)
      this.remember(key, {
        finished: past?.finished,
        givenUp: past?.givenUp,
        asked: { seen: EntrySet.addAll(seen, EntrySet.toArray(entries)), firstArrival, lastProgress }
      })
      this.lost(assembly, "stalled")
      this.askAgain(source, EntrySet.toArray(entries), "now", redeliveriesOf(assembly))
      this.discarded(source, assembly.uuid, "stalled", assembly.slots.count, assembly.numChunks)
    }
  }

  /** The application has taken a chunk of a message that it reads as it comes. */
  taken(
    key: string,
    { chunkId, flow, now }: { readonly flow: number; readonly chunkId: number; readonly now: number }
  ): void {
    const assembly = this.held(key)
    const chunk = assembly === undefined ? undefined : Slots.get(assembly.slots, chunkId)
    if (assembly?.flow?.id !== flow || chunk === undefined || chunkId !== assembly.flow.taken) return
    this.put({
      ...withoutBytes(assembly, chunk),
      lastProgress: now,
      flow: { ...assembly.flow, taken: chunkId + 1 },
      turn: ++this.turn
    })
  }

  /** The application acknowledged a finished message. What is held of it, because it came again, is not needed. */
  acknowledged(key: string): void {
    const past = Memory.get(this.past, key)
    if (past?.finished === undefined) return
    const finished = { ...past.finished, acknowledged: true }
    this.remember(key, { ...past, finished })
    const assembly = this.held(key)
    if (assembly === undefined || !collect(assembly, (chunk) => isOf(finished, chunk)).every(Boolean)) return
    const entries = allEntriesOf(assembly)
    // What came again was acknowledged with the message, all of it. A copy that was written later is still coming.
    if (EntrySet.without(entries, finished.known).size === 0) {
      this.lost(assembly, "settled")
      this.acknowledge(assembly)
    } else if ((assembly.flow?.out ?? 0) > 0) {
      // The application has begun to read it: it is its own to settle.
      return
    } else {
      this.drop(key)
      const chunks = collect(assembly, (chunk) => chunk)
      const last = chunks[chunks.length - 1]
      this.gather(copiesOf(key), last, entries, last.chunkId === assembly.numChunks - 1)
    }
    this.discarded(assembly.source, assembly.uuid, "late", assembly.slots.count, assembly.numChunks)
  }

  /** Forgets what the broker will deliver again. */
  epoch(): void {
    for (const assembly of this.byProgress()) {
      this.drop(assembly.key)
      if (assembly.isCopy) continue
      this.lost(assembly, "epoch")
      this.discarded(assembly.source, assembly.uuid, "epoch", assembly.slots.count, assembly.numChunks)
    }
    for (const [key, past] of Memory.entries(this.past)) {
      if (past.givenUp === undefined && past.asked === undefined) continue
      const { finished } = past
      const left: Past = { finished, givenUp: undefined }
      this.past = finished === undefined
        ? Memory.remove(this.past, key)
        : Memory.replace(this.past, key, left, weightOf(left))
    }
  }

  /** A chunk of a message of which nothing is held. */
  private begin(empty: Assembly<M>, chunk: Chunk<M>): boolean {
    const assembly = withChunk(empty, chunk, this.turn)
    const isRemnant = chunk.isCompactedRead === true && chunk.chunkId === chunk.numChunks - 1 && !empty.isTail
    if (!isSound(this.config, chunk)) this.giveUp(assembly, "invalid", chunk.now)
    else if (isRemnant) this.giveUp(assembly, "expired", chunk.now)
    else return this.enter(assembly, chunk)
    return false
  }

  /** One more message, or one more tail: another one has to go where there are too many. */
  private enter(assembly: Assembly<M>, chunk: Chunk<M>): boolean {
    const { maxPendingChunkedMessages } = this.config
    const isFull = maxPendingChunkedMessages > 0 && HashMap.size(this.pending) >= maxPendingChunkedMessages
    if (isFull && !this.isTooLarge(assembly)) {
      const others = this.byProgress().filter(({ isCopy, isTail }) => !isCopy && isTail === assembly.isTail)
      if (others.length >= maxPendingChunkedMessages) {
        // What somebody reads is not taken out of his hands: then there is no place for a new one.
        const oldest = others.find((other) => !isRead(other))
        this.giveUp(oldest ?? assembly, "queue_full", chunk.now)
        if (oldest === undefined) return false
      }
    }
    return this.progress(assembly, chunk)
  }

  /** Of a message that is too large only a tail is gathered, for whoever settles it. */
  private isTooLarge({ isTail, numChunks, slots, totalSize }: Assembly<M>): boolean {
    return totalSize > this.config.maxTotalSize && (!isTail || slots.count === numChunks)
  }

  private open(key: string, chunk: Chunk<M>, asked?: Past["asked"]): Assembly<M> {
    return open(this.config, key, chunk, ++this.turn, asked)
  }

  /**
   * Puts a message among the pending ones and hands out what can be. True when the chunk that came just now is among it:
   * its permit goes with it.
   */
  private handOut(assembly: Assembly<M>, chunk: Chunk<M>): boolean {
    const { firstArrival, flow, numChunks, slots } = assembly
    if (flow === undefined) {
      this.put(assembly)
      return false
    }
    let { out } = flow
    for (; out < numChunks; out++) {
      const next = Slots.get(slots, out)
      if (next === undefined) break
      const permits = next.entry === chunk.entry ? permitsOf(chunk) : 0
      this.outputs.push({ _tag: "Flow", flow: flow.id, chunk: next, firstArrival, permits })
    }
    this.put({ ...assembly, flow: { ...flow, out } })
    return chunk.chunkId >= flow.out && chunk.chunkId < out
  }

  private lost({ flow, source }: Assembly<M>, reason: FlowLost["reason"]): void {
    // Of which nothing was handed out, nobody knows.
    if (flow !== undefined && flow.out > 0) this.outputs.push({ _tag: "FlowLost", source, flow: flow.id, reason })
  }

  private askAgain(
    source: ConsumerSource,
    entries: ReadonlyArray<EntryId>,
    when: AskAgain["when"],
    redeliveryCount: number
  ): void {
    this.outputs.push({ _tag: "AskAgain", source, entries, when, redeliveryCount })
  }

  /** A chunk of a message of which some are held. */
  private next(assembly: Assembly<M>, chunk: Chunk<M>): boolean {
    const sound = isSound(this.config, chunk)
    const held = sound ? Slots.get(assembly.slots, chunk.chunkId) : undefined
    const order = held === undefined ? 1 : EntrySet.compare(chunk.entry, held.entry)
    if (order === 0 || EntrySet.has(assembly.stale, chunk.entry)) return false
    if (!sound) return this.contradiction(assembly, chunk)
    const head = Slots.get(assembly.slots, 0)
    const isBeforeHead = head !== undefined && EntrySet.compare(chunk.entry, head.entry) < 0
    const twinHeads = this.twinHeadsOf(assembly.key)
    if (twinHeads !== undefined && !liesWith(assembly, chunk, twinHeads)) return this.separateTwins(assembly, chunk)
    if (isBeforeHead && chunk.publishTime < head.publishTime) {
      // Another message, which had the uuid before this one. One at a time.
      this.askAgain(chunk.source, [chunk.entry], "incomplete", chunk.redeliveryCount)
      this.late(chunk)
      return false
    }
    if (chunk.chunkId === 0 && order > 0) {
      // It is older than the rest of its message. Where it isn't, the rest is of another one that had the uuid before.
      const isOther = collect(assembly, (part) => part.publishTime < chunk.publishTime).some(Boolean)
      if (held !== undefined || isOther) return this.restart(assembly, chunk, isOther)
    }
    if (chunk.numChunks !== assembly.numChunks || chunk.totalSize !== assembly.totalSize) {
      // A producer may cut a message anew for a smaller limit. What lies before our chunk 0 is of an older attempt.
      return isBeforeHead ? this.stale(assembly, chunk) : this.contradiction(assembly, chunk)
    }
    // What was handed out stands.
    if (order < 0 || chunk.chunkId < (assembly.flow?.out ?? 0)) return this.stale(assembly, chunk)
    const filled = withChunk(assembly, chunk, ++this.turn)
    if (filled.payloadBytes > filled.totalSize) return this.contradiction(assembly, chunk)
    // With its beginning a tail is a message again, and can become whole.
    return assembly.isTail && chunk.chunkId === 0
      ? this.enter({ ...filled, isTail: false }, chunk)
      : this.progress(filled, chunk)
  }

  /** Chunks of twins have met. Those that are held come again, since none of them is known to be a copy. */
  private separateTwins(assembly: Assembly<M>, chunk: Chunk<M>): boolean {
    this.drop(assembly.key)
    this.lost(assembly, "restarted")
    const held = EntrySet.toArray(allEntriesOf(assembly))
    this.askAgain(chunk.source, held, "incomplete", redeliveriesOf(assembly))
    return this.begin(this.open(assembly.key, chunk), chunk)
  }

  /** What is held becomes stale; but of another message that is wanted again, or of which a part was asked for, it comes again. */
  private restart(assembly: Assembly<M>, chunk: Chunk<M>, isOther: boolean): boolean {
    this.discarded(chunk.source, chunk.uuid, "restarted", assembly.slots.count, assembly.numChunks)
    this.lost(assembly, "restarted")
    const { begun, firstArrival, key } = assembly
    const held = allEntriesOf(assembly)
    const past = Memory.get(this.past, key)
    const isWanted = isOther && past !== undefined &&
      (past.finished?.acknowledged === false || past.givenUp !== undefined || past.asked !== undefined)
    if (isWanted) this.askAgain(chunk.source, EntrySet.toArray(held), "incomplete", redeliveriesOf(assembly))
    const empty = { ...this.open(key, chunk), begun, stale: isWanted ? EntrySet.empty : held, firstArrival }
    return this.progress(withChunk(empty, chunk, this.turn), chunk)
  }

  private stale(assembly: Assembly<M>, chunk: Chunk<M>): false {
    this.keep({ ...assembly, stale: EntrySet.add(assembly.stale, chunk.entry) }, chunk)
    return false
  }

  private contradiction(assembly: Assembly<M>, chunk: Chunk<M>): false {
    this.giveUp({ ...assembly, stale: EntrySet.add(assembly.stale, chunk.entry) }, "invalid", chunk.now)
    return false
  }

  private progress(assembly: Assembly<M>, chunk: Chunk<M>): boolean {
    if (this.isTooLarge(assembly)) {
      this.giveUp(assembly, "memory_limit", chunk.now)
      return false
    }
    this.received(chunk)
    if (assembly.slots.count < assembly.numChunks) return this.keep(assembly, chunk)
    // Chunks of two attempts that were cut differently can fill all slots; the sum gives them away.
    if (assembly.payloadBytes !== assembly.totalSize) {
      this.giveUp(assembly, "invalid", chunk.now)
      return false
    }
    const isOut = this.handOut(assembly, chunk)
    this.drop(assembly.key)
    const times = collect(assembly, (part) => part.publishTime)
    const finished = {
      known: allEntriesOf(assembly),
      totalSize: assembly.totalSize,
      published: [times.reduce((a, b) => Math.min(a, b)), times.reduce((a, b) => Math.max(a, b))] as const,
      checksums: collect(assembly, (part) => part.checksum).filter((checksum) => checksum !== undefined),
      twinHeads: this.twinHeadsOf(assembly.key),
      acknowledged: false
    }
    this.remember(assembly.key, { finished, givenUp: undefined })
    const parts = partsOf(assembly, chunk.now)
    if (assembly.flow !== undefined) {
      this.outputs.push({ _tag: "FlowEnd", ...parts, payloads: [], flow: assembly.flow.id })
      return isOut
    }
    this.outputs.push({ _tag: "Deliver", ...parts, permits: permitsOf(chunk) })
    return true
  }

  /** Keeps a message on, unless it has gathered more stale copies than an honest one can: they are not free. */
  private keep(assembly: Assembly<M>, chunk: Chunk<M>): boolean {
    if (assembly.stale.size <= this.config.maxChunks) return this.handOut(assembly, chunk)
    this.giveUp(assembly, "invalid", chunk.now)
    return false
  }

  private byProgress(): Array<Assembly<M>> {
    return byProgress(HashMap.values(this.pending))
  }

  giveUp(assembly: Assembly<M>, reason: IncompleteReason, now: number): void {
    if (assembly.isCopy) return this.acknowledge(assembly)
    this.drop(assembly.key)
    // A finished message that was given up on its way back stays finished: its copies must still be known.
    const finished = Memory.get(this.past, assembly.key)?.finished
    this.remember(assembly.key, { finished, givenUp: reason })
    this.lost(assembly, reason)
    this.incomplete(assembly, reason, now)
    this.settle(assembly.source, EntrySet.toArray(allEntriesOf(assembly)), redeliveriesOf(assembly))
    if (reason === "expired") this.expired(assembly, now)
    else this.discarded(assembly.source, assembly.uuid, reason, assembly.slots.count, assembly.numChunks)
  }

  private incomplete(assembly: Assembly<M>, reason: IncompleteReason, now: number): void {
    const { onIncomplete } = this.config
    this.outputs.push({
      _tag: "Incomplete",
      ...partsOf(assembly, now),
      reason,
      chunkIds: collect(assembly, (chunk) => chunk.chunkId),
      settledBy: onIncomplete === "redeliver" || onIncomplete === "ack" ? "policy" : "shell"
    })
  }

  /** Settles entries of a message that was given up, unless the shell does. */
  private settle(source: ConsumerSource, entries: ReadonlyArray<EntryId>, redeliveryCount: number): boolean {
    switch (this.config.onIncomplete) {
      case "redeliver": {
        this.askAgain(source, entries, "incomplete", redeliveryCount)
        return true
      }
      case "ack": {
        this.outputs.push({ _tag: "AckStale", source, entries })
        return true
      }
      default: {
        return false
      }
    }
  }

  /** Puts a message among the pending ones, in place of its earlier self. */
  private put(assembly: Assembly<M>): void {
    this.bytes += assembly.heldBytes - (this.held(assembly.key)?.heldBytes ?? 0)
    this.pending = HashMap.set(this.pending, assembly.key, assembly)
  }

  private drop(key: string): void {
    this.bytes -= this.held(key)?.heldBytes ?? 0
    this.pending = HashMap.remove(this.pending, key)
  }

  private held(key: string): Assembly<M> | undefined {
    return Option.getOrUndefined(HashMap.get(this.pending, key))
  }

  private remember(key: string, past: Past): void {
    const size = this.config.rememberedMessages
    this.past = Memory.put(this.past, { size, weight: size * runsPerMessage }, key, past, weightOf(past))
  }

  private received(chunk: Chunk<M>): void {
    if (!this.config.telemetry) return
    this.outputs.push({
      _tag: "Emit",
      event: ChunkTelemetry.consumerChunkReceived(chunk.source, chunk.uuid, {
        chunk_id: chunk.chunkId,
        num_chunks: chunk.numChunks
      })
    })
  }

  private late(chunk: Chunk<M>): void {
    this.discarded(chunk.source, chunk.uuid, "late", 1, chunk.numChunks)
  }

  private expired(assembly: Assembly<M>, now: number): void {
    if (!this.config.telemetry) return
    this.outputs.push({
      _tag: "Emit",
      event: ChunkTelemetry.consumerChunkExpired(assembly.source, assembly.uuid, {
        age_ms: ageOf(assembly, now),
        received_chunks: assembly.slots.count,
        num_chunks: assembly.numChunks
      })
    })
  }

  private discarded(source: ConsumerSource, uuid: string, reason: DiscardReason, received: number, num: number): void {
    if (!this.config.telemetry) return
    this.outputs.push({
      _tag: "Emit",
      event: ChunkTelemetry.consumerChunkDiscarded(source, uuid, reason, { received_chunks: received, num_chunks: num })
    })
  }
}
