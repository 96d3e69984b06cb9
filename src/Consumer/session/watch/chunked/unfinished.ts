/**
 * Pulsar 3.0 to 5.0.0 can strand a message's later chunks on Shared, and that restart can go with them. The rest stays while brokers move
 * keys in the middle of a message and keep broken uploads, as 5.0.1 still does.
 *
 * This check finds out why a message that this consumer holds gets no further chunk, by reading the topic after its latest one.
 *
 * - The next chunk is stored. On Shared the broker has stranded it, and on Key_Shared its key has moved. The message is restarted.
 * - An earlier chunk is in the backlog. On Key_Shared without order, a busy consumer may hold that. The message waits for it.
 * - Its producer has gone on without it. It leaves the backlog.
 * - Neither. It stays, because its producer may only be slow.
 */
import * as Effect from "effect/Effect"
import * as Random from "effect/Random"
import type { Held } from "../../../../Chunking/progress.ts"
import { isChunk } from "../../../../Chunking/reducer.ts"
import type { Answer } from "../../../../Client/inquiry/answer.ts"
import type { StoredEntry } from "../../../../Client/inquiry/readEntries.ts"
import { BoundedMap } from "../../../../internal/boundedMap.ts"
import { compareEntries, type EntryId, firstOf, further, keyOf } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../../Protocol/PulsarApiGenerated.js"
import { slotsFor } from "../../../keyShared.ts"
import * as Expiry from "../../chunks/expiry.ts"
import * as Limits from "../../chunks/limits.ts"
import type { Tie } from "../../chunks/ties.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { Check, CheckDeps, Sight } from "../check.ts"
import { endOf, HeldCase, isHead, quietOf } from "./heldCase.ts"
import { KeySlots } from "./keySlots.ts"
import type { Trace } from "./trace.ts"
import * as Verdicts from "./verdicts.ts"

interface Deps extends CheckDeps {
  /** Called while the consumer holds chunks without their first one. */
  readonly onTail: () => void
}

/** Changes with each further entry of the message. */
const versionOf = (held: Held<unknown>): string => `${keyOf(endOf(held))} ${held.entries.length}`

export class Unfinished extends SessionComponent<Deps> implements Check {
  private readonly type = this.settings.singleActive ? "singleActive" : this.deps.shared ? "shared" : "keyShared"
  private readonly stallTimeout = this.deps.consumer.assembler.options.stallTimeout
  private readonly known = new BoundedMap<string, HeldCase>(Limits.maxWatched)
  /** When each unfinished message was first seen with the chunks that it has now. */
  private readonly firstSeen = new BoundedMap<string, { readonly at: number; readonly epoch: number }>(
    Limits.maxWatched
  )
  /** The cases of the last look, and those of them that only a new hint brings further. */
  private cases: ReadonlyArray<HeldCase> = []
  private cold: ReadonlyArray<Trace> = []
  private readonly slots = this.type === "keyShared"
    ? new KeySlots(slotsFor(this.settings.subscribe.keySharedMeta))
    : undefined
  private isWatching = false
  private examinedAt = -Infinity
  /** When the latest entry arrived that was neither redelivered nor delayed. */
  private freshAt = 0
  /** The topic's last entry at the look before. */
  private earlierLast: EntryId | undefined
  /** One stranded message silences all consumers. At different times, its restart spares the others theirs. */
  private spread: number | undefined

  get withheld(): ReadonlyArray<string> {
    const isSpared = (one: HeldCase) =>
      one.isSkipped || this.isWithheld(one) || (this.needsProof && (one.nextChunk !== undefined || one.isSplit))
    // A restarted message keeps its clock, so it can be overdue while its chunks are coming back.
    const isReturning = (held: Held<unknown>) =>
      held.chunks.some(({ now }) => now > held.lastProgress) && this.quietOf(held) < this.lookMillis
    const returning = this.needsProof ? this.deps.chunks.held.filter(isReturning) : []
    return [...this.cases.filter(isSpared).map(({ held }) => held), ...returning].map(({ uuid }) => uuid)
  }

  /** Whether an expiry would settle chunks of which the broker may only withhold the rest. */
  private get needsProof(): boolean {
    return this.type !== "singleActive" && this.deps.chunks.onExpiry === "settle"
  }

  private isWithheld(one: HeldCase): boolean {
    return this.type !== "singleActive" && one.isWithheld(this.deps.watch.furthest)
  }

  onEntry(entry: EntryId, metadata: MessageMetadata, isFresh: boolean): void {
    const isOfChunk = isChunk(metadata)
    if (!this.isWatching && !isOfChunk) return
    if (!this.isWatching || (isOfChunk && this.cases.length > 0)) this.deps.watch.lookIn(this, this.lookMillis)
    if (isFresh || !this.isWatching) this.freshAt = this.deps.buffer.time.now()
    this.isWatching = true
    for (const trace of this.cold) trace.onReceived(entry, metadata)
    this.slots?.onEntry(entry, metadata)
  }

  onSuspect(): void {
    this.deps.watch.lookIn(this, Limits.strandedMillis)
  }

  private get lookMillis(): number {
    return Math.min(this.stallTimeout, this.restMillis)
  }

  /** The time between looks once all messages have expired. */
  private get restMillis(): number {
    return Math.min(this.deps.chunks.config.expireIncompleteAfter, Limits.restMillis[this.type])
  }

  look(sight: Sight): Effect.Effect<number | undefined> {
    return Effect.gen({ self: this }, function*() {
      const { chunks, shared, timers, timers: { now: began } } = this.deps
      const { due: suspects, millis } = shared?.suspects(this.spread ??= yield* Random.next) ?? { due: [] }
      if (this.type === "singleActive") this.expireRedelivered()
      const { held } = chunks
      if (held.some((one) => one.chunks[0]?.chunkId > 0)) this.deps.onTail()
      this.renewCases(held, suspects)
      if (held.length === 0 && millis === undefined) {
        this.isWatching = false
        this.slots?.clear()
        return undefined
      }
      const isResting = held.every(({ state }) => state === "expired")
      const next = Math.min(millis ?? Infinity, isResting ? this.restMillis : this.lookMillis)
      // The wait for a suspect brings many looks, and without permits it doesn't end.
      const isEarly = millis !== undefined && suspects.length === 0 && began - this.examinedAt < this.lookMillis
      if (isEarly) return next
      const readsOn = this.cases.length + suspects.length > 0 && (yield* this.examine(sight, suspects))
      if (!readsOn && this.cases.length > 0) this.examinedAt = began
      return readsOn ? 1 : Math.max(1, next - (timers.now - began))
    }).pipe(Effect.orElseSucceed(() => this.lookMillis))
  }

  /** Brings `withheld` up to the topic's end, because an expiry must not settle a message whose next chunk came after the last look. */
  readToEnd(sight: Sight): Answer<void> {
    const { chunks, stored, watch } = this.deps
    if (this.type === "singleActive" || chunks.onExpiry === "keep" || !stored.isAvailable) return Effect.void
    return Effect.gen({ self: this }, function*() {
      const { last, mark } = yield* sight.last
      const isUnread = (one: HeldCase) =>
        one.isHead && (this.needsProof || !one.trace!.isCold) &&
        one.finding({ due: last, furthest: watch.furthest, last }, true) === "unread"
      this.renewCases(chunks.held, [])
      while (this.cases.some(isUnread)) yield* this.read(this.cases.filter(isUnread), last)
      if (this.needsProof && mark !== undefined) yield* this.findEarlierChunks(mark)
    })
  }

  /** Searches the backlog for the first missing chunk of each message that has later ones. */
  private findEarlierChunks(mark: EntryId): Answer<unknown> {
    const { chunks, stored } = this.deps
    const wanted = new Map<string, HeldCase>()
    let until = mark
    for (const one of this.cases) {
      const { end, held } = one
      const missing = held.chunks.findIndex(({ chunkId }, i) => chunkId !== i)
      if (missing < 0 || one.isSplit || held.state === "late") continue
      // A peer's stream has read these chunks ahead, and has acknowledged them.
      if (!isBefore(mark, end)) chunks.cut(held)
      else wanted.set(`${missing} ${held.uuid}`, one)
      if (isBefore(until, end)) until = end
    }
    return stored.scan(mark, until, ({ content, id }) => {
      const key = `${content?.metadata.chunkId} ${content?.metadata.uuid}`
      const one = wanted.get(key)
      if (one !== undefined) one.earlierChunk = id
      return wanted.delete(key) && wanted.size === 0
    })
  }

  private renewCases(held: ReadonlyArray<Held<MessageMetadata>>, suspects: ReadonlyArray<Tie>): void {
    for (const one of this.cases) one.shelve()
    this.cases = held.flatMap((one) => this.caseOf(one, suspects) ?? [])
  }

  /** On Exclusive and Failover each nack redelivers an orphan too, which begins its expiry anew. So frequent nacks would keep it for ever. */
  private expireRedelivered(): void {
    const { buffer, chunks, position, position: { epoch, moves }, stored } = this.deps
    if (chunks.onExpiry !== "keep" || !stored.isAvailable) return
    const now = buffer.time.now()
    for (const held of chunks.held) {
      if (!isHead(held) || held.state === "expired" || chunks.streamed?.busy.includes(held.uuid) === true) continue
      const key = `${moves} ${versionOf(held)}`
      const seen = this.firstSeen.use(key) ?? { at: now, epoch }
      this.firstSeen.set(key, seen)
      const facts = { age: now - seen.at, isRedelivered: !position.isCurrent(seen.epoch) }
      if (Expiry.hasExpiredOverEpochs(facts, chunks.expiryMillis)) chunks.judge(held, "expired")
    }
  }

  /** Reads, judges and applies the remedies. Succeeds with whether more is to be read. */
  private examine(sight: Sight, suspects: ReadonlyArray<Tie>): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { chunks, position, position: { epoch }, watch, watch: { arrivals } } = this.deps
      const { last, mark } = yield* sight.last
      // Any entry that arrives meanwhile clears the suspects.
      const isSilent = () => watch.arrivals === arrivals
      if (!position.isCurrent(epoch) || (isSilent() && this.restartUnread(suspects, last))) return false
      const isSuspect = ({ held }: HeldCase) => isSilent() && suspects.some(({ uuid }) => uuid === held.uuid)
      const judge = (one: HeldCase) => Verdicts.judgeHeld(this.factsOf(one, last, isSuspect(one)))
      yield* Effect.ignore(this.read(this.cases.filter((one) => judge(one) === "read"), last))
      if (!position.isCurrent(epoch)) return false

      for (const one of this.cases) one.onMark(mark)
      const versions = new Set(chunks.held.map(versionOf))
      const unchanged = this.cases.filter((one) => versions.has(versionOf(one.held)) && !this.dropIfSkipped(one, mark))
      const { read = [], restart = [], remove = [] } = Object.groupBy(unchanged, judge)
      for (const { held } of remove) chunks.judge(held, "dead")
      this.restartStuck(restart, isSuspect)
      this.earlierLast = last
      this.cold = this.cases.flatMap(({ trace }) => trace?.isCold === true ? trace : [])
      return read.length > 0
    })
  }

  private quietOf(held: Held<unknown>): number {
    return quietOf(held, this.deps.buffer.time.now())
  }

  /** Undefined while the message gives no cause for a look. */
  private caseOf(held: Held<MessageMetadata>, suspects: ReadonlyArray<Tie>): HeldCase | undefined {
    if (held.uuid === this.deps.watch.rescuing) return undefined
    const key = `${this.deps.position.moves} ${keyOf(held.entries[0])}`
    const before = this.known.use(key)
    if (before !== undefined && compareEntries(endOf(held), before.end) === 0) return Object.assign(before, { held })
    const mayBeStuck = this.quietOf(held) >= this.lookMillis
    if (held.state !== "expired" && !mayBeStuck && !suspects.some(({ uuid }) => uuid === held.uuid)) return undefined
    const opened = new HeldCase(held, this.slots)
    opened.waits = before?.waits ?? 0
    this.known.set(key, opened)
    return opened
  }

  private factsOf(one: HeldCase, last: EntryId, isSuspect: boolean): Verdicts.Held {
    const { deps: { buffer, stored, watch: { furthest } }, stallTimeout } = this
    return {
      type: this.type,
      isTraced: one.trace !== undefined,
      hasExpired: one.held.state === "expired",
      isSuspect,
      quiet: this.quietOf(one.held),
      silence: buffer.time.now() - this.freshAt,
      // Without stall detection, a message is restarted when it would expire.
      patience: stallTimeout === Infinity ? this.deps.chunks.config.expireIncompleteAfter : 2 * stallTimeout,
      restarts: one.backoff,
      topic: one.finding({ due: isSuspect ? last : this.earlierLast, furthest, last }, stored.isAvailable)
    }
  }

  /** Reads on for all these messages at once, each up to its next chunk. */
  private read(cases: ReadonlyArray<HeldCase>, last: EntryId): Answer<void> {
    if (cases.length === 0) return Effect.void
    const open = new Map(cases.map((one) => [one.trace!, one.beginReading()]))
    let bytes = 0
    const visitAll = (stored: StoredEntry) => {
      const slot = stored.content && this.slots?.slotOf(stored.content.metadata)
      for (const [trace, visit] of open) {
        visit(stored, slot)
        if (trace.found.length > 0) open.delete(trace)
      }
      return open.size === 0 || (bytes += stored.bytes) >= Limits.bytesOfLook
    }
    const after = firstOf(Array.from(open.keys(), ({ reached }) => reached))
    return Effect.map(this.deps.stored.scan(after, last, visitAll), (reached) => {
      for (const trace of open.keys()) trace.reached = further(trace.reached, reached)
    })
  }

  /**
   * Forgets a message whose first chunk an operator or a TTL has removed, and returns whether it has. Until its expiry the message can
   * still be finished. The expiry itself would warn of chunks in the backlog, so it happens only if a stream or an option needs it.
   */
  private dropIfSkipped(one: HeldCase, mark: EntryId | undefined): boolean {
    const { deps: { chunks, position }, settings: { positionKind, streaming } } = this
    const { held, held: { chunks: [head], state } } = one
    const hasHead = one.isHead || state === "expired"
    const isRemoved = hasHead && mark !== undefined && !isBefore(mark, head.entry) && !position.readsCompacted
    one.isSkipped = isRemoved && chunks.onExpiry === "keep" && !streaming && positionKind === "durable"
    const isDue = one.isSkipped &&
      Expiry.hasExpiredAfterSkip({ quiet: this.quietOf(held), isWithheld: this.isWithheld(one) }, chunks.expiryMillis)
    if (!isRemoved || (state !== "expired" && !isDue)) return false
    chunks.cut(held)
    return true
  }

  /**
   * The first restart of a suspect needs no reading, unless it would break a stream. Nor does any while the consumer closes, because it
   * assembles nothing. Returns whether a message is restarted.
   */
  private restartUnread(suspects: ReadonlyArray<Tie>, last: EntryId): boolean {
    const due = suspects.filter(({ entries, redeliveryCount }) =>
      isBefore(entries.at(-1)!, last) &&
      (this.deps.shared!.isLeaving || (redeliveryCount === 0 && !this.settings.streaming))
    )
    if (due.length > 0) this.restart(due.map(({ uuid }) => uuid))
    return due.length > 0
  }

  private restartStuck(stuck: ReadonlyArray<HeldCase>, isSuspect: (one: HeldCase) => boolean): void {
    const { buffer, chunks, shared } = this.deps
    // A restart would break a stream that is being read. On Key_Shared it must, because the key has another consumer now.
    const cases = stuck.filter(({ held }) =>
      shared === undefined || chunks.streamed?.starving.bypassBroker(held.uuid) !== true
    )
    if (cases.length === 0 || buffer.permits.isExhausted) return
    const slow = cases.find((one) => !isSuspect(one))
    // On Key_Shared the first restarts are the normal way of a moved key.
    const isStall = this.type !== "keyShared" ||
      (slow?.nextChunk !== undefined && slow.backoff === Limits.maxHopefulRestarts)
    if (slow !== undefined && isStall && !this.deps.watch.isBlocked) this.warnOfStall(slow)
    for (const one of cases) one.onRestarted(isSuspect(one))
    this.restart(cases.map(({ held }) => held.uuid))
  }

  private restart(uuids: ReadonlyArray<string>): void {
    const holder = this.deps.shared ?? this.deps.chunks
    this.spread = undefined
    holder.restart(new Set(uuids))
  }

  private warnOfStall({ held: { entries, uuid }, nextChunk: next }: HeldCase): void {
    const where = `in the middle of a chunked message (${uuid} at ${keyOf(entries[0])})`
    const cause = next === undefined
      ? `may have stalled ${where}`
      : `has stalled ${where}, whose next chunk is stored at ${keyOf(next)}`
    this.warn("chunks_stalled", `the broker ${cause}; its chunks will be redelivered`)
  }
}
