/**
 * Opens and closes a consumer's sessions on one scalable topic, as its layout, the member's assignment and the ends of segments change.
 * `plan.ts` decides. One fiber carries that out, so a segment never has two sessions.
 *
 * A segment is finished when the broker announces its end: it is sealed, and the subscription has no backlog on it.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import { isTopicFull, isTopicNotFound } from "../../Client/connection/serverError.ts"
import { lastEntryBefore } from "../../Client/inquiry/storedEntries.ts"
import { temporaryName } from "../../Client/inquiry/temporarySubscription.ts"
import { partOfSegment } from "../../Client/parts.ts"
import type { Layout, Segment } from "../../Client/segments/layout.ts"
import type { LayoutWatch } from "../../Client/segments/layoutWatch.ts"
import { type Deadline, StartDeadline } from "../../Client/sessions/supervisor.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import * as MessageId from "../../MessageId.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../PulsarError.ts"
import { logWarning } from "../../Warnings/log.ts"
import * as TopicPosition from "../position.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Omission } from "../session/position/readerHooks.ts"
import type { SegmentOpening, Sessions } from "../sessions.ts"
import * as Plan from "./plan.ts"
import type { Visit } from "./protection.ts"

export interface Deps {
  readonly layout: LayoutWatch
  readonly sessions: Sessions
  readonly queue: MessageQueue
  readonly scope: Scope.Scope
  readonly subscription: string
  readonly operationTimeout: Duration.Duration
  /** Called after a segment was finished, or has got its session. */
  readonly onChange: (() => void) | undefined
  /** A reader reports its losses itself. */
  readonly onOmitted: ((omission: Omission) => void) | undefined
  /** Asks the controller to look at the backlogs again soon. */
  readonly remindController: Effect.Effect<void>
}

interface Open {
  readonly session: ConsumerSession
  isLeaving?: boolean
}

const { Earliest, Latest } = pulsar.proto.CommandSubscribe.InitialPosition

export class Segments {
  readonly layout: LayoutWatch
  /** The sealed segments of the layout that are read to their end. */
  readonly finished = new Set<number>()
  /** Opens when a segment refuses a subscribe, because it has as many consumers as it may have. */
  readonly full = Latch.makeUnsafe()
  /** How often `startAt` was called. */
  starts = 0
  private order: Plan.Order
  /** Undefined for a durable subscription, whose cursors the broker has. */
  private from: { readonly position: Plan.From; readonly layout: Layout } | undefined
  private known: Layout
  private readonly deps: Deps
  private readonly open = new Map<number, Open>()
  private readonly changed = Latch.makeUnsafe()
  private readonly turns = Semaphore.makeUnsafe(1)
  /** Classic topics that were deleted after their migration. The layout keeps them, and the controller counts them as drained. */
  private readonly deleted = new Set<number>()
  private isDoubted = false

  constructor(order: Plan.Order, deps: Deps) {
    this.order = order
    this.deps = deps
    this.layout = deps.layout
    this.known = deps.layout.current
    deps.layout.listen(this.wake)
  }

  private readonly wake = (): void => void this.changed.openUnsafe()

  assign(segments: ReadonlySet<number>): void {
    this.order = segments
    this.wake()
  }

  sessionOf(id: number): ConsumerSession | undefined {
    return this.open.get(id)?.session
  }

  startOf(segment: Segment): Plan.Start | undefined {
    return this.from && Plan.startOf(this.from.position, this.from.layout, segment)
  }

  /** Subscribes to the segments that can be read now. With a position, it first drops all sessions and their messages. */
  startAt(position: Plan.From | undefined, deadline: Deadline | undefined): Effect.Effect<void, PulsarError> {
    const start = Effect.gen({ self: this }, function*() {
      const before = [...this.open.values()]
      this.starts++
      this.open.clear()
      this.finished.clear()
      for (const { session } of before) session.seeking.voidMessages()
      yield* Effect.forEach(before, ({ session }) => this.deps.sessions.drop(session), { concurrency: "unbounded" })
      const layout = this.known = this.layout.current
      this.from = position && { position, layout }
      for (const segment of layout.segments.values()) {
        if (this.startOf(segment) === "finished") this.finished.add(segment.id)
      }
      yield* this.update(deadline)
    })
    // After a failure, `follow` opens the rest.
    return Effect.ensuring(this.turns.withPermit(start), Effect.sync(this.wake))
  }

  /** Follows the changes, until it is interrupted. */
  readonly follow: Effect.Effect<never> = Effect.forever(Effect.gen({ self: this }, function*() {
    yield* this.changed.await
    this.changed.closeUnsafe()
    if (this.isDoubted) yield* this.fork(Effect.ignore(this.layout.refresh))
    this.isDoubted = false
    // A session that opens in the background has no error to return.
    yield* Effect.orDie(this.deps.sessions.additions.run(this.turns.withPermit(this.update(undefined))))
  }))

  fail(error: PulsarError): void {
    for (const { session } of this.open.values()) session.state.fail(error)
  }

  readonly close: Effect.Effect<void> = Effect.suspend(() =>
    Effect.forEach([...this.open.values()], ({ session }) => this.deps.sessions.drop(session), {
      concurrency: "unbounded",
      discard: true
    })
  )

  visitor(deadline: Deadline): Visit {
    return (segment, isFromEarliest) =>
      this.deps.sessions.visit(partOfSegment(this.known, segment), this.openingOf(segment, deadline, isFromEarliest))
        .pipe(
          // Java's members have a segment of their own as Exclusive consumers.
          Effect.catchIf(
            (error) => isTopicNotFound(error) || (this.isAssigned && error.reason._tag === "BusyError"),
            () => Effect.undefined
          )
        )
  }

  /** Where the messages from a time on begin, on each segment that there is now. Later segments have only later messages. */
  positionsAt(time: TopicPosition.PublishTime, deadline: Deadline): Effect.Effect<Plan.From, PulsarError> {
    const { current } = this.layout
    const subscription = temporaryName(this.deps.subscription, { purpose: "time" })
    const find = Effect.fnUntraced({ self: this }, function*(segment: Segment) {
      const opening = {
        ...this.openingOf(segment, deadline, true),
        start: TopicPosition.everything,
        subscribe: { subscription }
      }
      const session = yield* this.deps.sessions.visit(partOfSegment(current, segment), opening)
      const { entryId, ledgerId } = yield* findTime(session, segment.isSealed, time, this.deps.operationTimeout).pipe(
        Effect.provideService(StartDeadline, deadline.at)
      )
      return [[segment.id, new MessageId.MessageId(ledgerId, entryId)] as const]
    })
    const findUnlessPruned = (segment: Segment) =>
      Effect.catchIf(Effect.scoped(find(segment)), isTopicNotFound, () => Effect.succeed([]))
    return Effect.map(
      Effect.forEach(current.segments.values(), findUnlessPruned, { concurrency: 50 }),
      (all) => new Map(all.flat())
    )
  }

  /** Whether the segment is read to its end, or pruned. */
  isPast(id: number): boolean {
    const { active, segments } = this.known
    return this.finished.has(id) || Plan.precedesAssigned(this.known, this.order, id) ||
      (!segments.has(id) && active.some((later) => later.id > id))
  }

  private get isAssigned(): boolean {
    return typeof this.order !== "string"
  }

  private update(deadline: Deadline | undefined): Effect.Effect<void, PulsarError> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { onChange, queue, sessions }, finished, open } = this
      if (sessions.isClosed || this.layout.error !== undefined) return
      for (const [id, { session }] of open) {
        if (!(session.end.isReached || this.deleted.has(id)) || finished.has(id)) continue
        // A reader's message is acknowledged when it is read, and an interrupted read puts it back.
        if (session.flow.isEmpty && !queue.has(session)) yield* this.finish(id)
        else yield* this.fork(Effect.map(Effect.sleep("100 millis"), this.wake))
      }
      yield* this.takeLayout()
      const wanted = Plan.wanted(this.known, this.order, finished)
      const missing = wanted.filter(({ id, topic }) => !open.has(id) && !sessions.unsubscribed.has(topic))
      // Open before closing, so that the topic's metrics go on counting.
      yield* Effect.forEach(missing, (segment) => this.add(segment, deadline), { concurrency: 50, discard: true })
      const kept = new Set(wanted.map(({ id }) => id))
      for (const [id, entry] of open) {
        const segment = this.known.segments.get(id)
        if (!kept.has(id) && entry.isLeaving !== true) yield* this.fork(this.leave(id, entry))
        if (segment?.isSealed === true) entry.session.end.onSealed?.(this.order !== "any")
      }
      onChange?.()
    })
  }

  /** The controller looks for drained segments at intervals that grow to 15 minutes. It assigns one until it has noticed. */
  private finish(id: number): Effect.Effect<void> {
    this.finished.add(id)
    if (this.deleted.has(id) && this.from !== undefined) return this.warnOfPruned([id])
    const isUnnoticed = () => typeof this.order !== "string" && this.order.has(id)
    const remind = Effect.suspend(() => isUnnoticed() ? this.deps.remindController : Effect.void)
    return isUnnoticed() ? this.fork(Effect.delay(this.deps.sessions.additions.run(remind), "5 seconds")) : Effect.void
  }

  /** Forgets the segments that the broker has pruned. It keeps those with a durable backlog, but waits for no reader. */
  private takeLayout(): Effect.Effect<void> {
    const { known, layout: { current } } = this
    this.known = current
    const lost = [...known.segments.keys()].filter((id) => !current.segments.has(id) && !this.finished.delete(id))
    return this.from === undefined ? Effect.void : this.warnOfPruned(lost)
  }

  warnOfPruned(ids: ReadonlyArray<number>): Effect.Effect<void> {
    if (ids.length === 0) return Effect.void
    const [{ deps: { onOmitted }, layout: { topic } }, code] = [this, "reader_missed_messages" as const]
    const text = `the broker has deleted the segments ${ids.join(", ")}, ` +
      "which may not have been read to their end; raise the retention"
    return onOmitted === undefined
      ? logWarning(code, topic, `${topic}: ${text}`)
      : Effect.sync(() => onOmitted({ topic, why: "missed", isCertain: false, code, text }))
  }

  private openingOf(segment: Segment, deadline: Deadline | undefined, isFromEarliest: boolean): SegmentOpening {
    const start = this.startOf(segment)
    return {
      deadline,
      generation: this.starts,
      start: start === "finished" ? undefined : start,
      subscribe: {
        initialPosition: isFromEarliest ? Earliest : Latest,
        ...(this.isAssigned && { keySharedMeta: Plan.bucketDispatchOf(segment) })
      },
      onEnded: this.wake,
      onError: (error) => {
        if (isTopicFull(error)) this.full.openUnsafe()
        // A missing segment was pruned or deleted.
        if (!isTopicNotFound(error)) return
        if (segment.isLegacy) this.deleted.add(segment.id)
        this.isDoubted = true
        this.wake()
      },
      // An operator's reset gives finished segments a backlog again.
      onReset: () => {
        this.finished.clear()
        this.wake()
      }
    }
  }

  private add(segment: Segment, deadline: Deadline | undefined): Effect.Effect<void, PulsarError> {
    const { sessions } = this.deps
    const add = (deadline: Deadline | undefined) =>
      sessions.addSegment(partOfSegment(this.known, segment), this.openingOf(segment, deadline, true))
    // The former owner of an assigned segment may still have it.
    const added = Effect.catchIf(add(this.isAssigned ? undefined : deadline), isTopicNotFound, () => add(undefined))
    return Effect.map(added, (session) => {
      this.open.set(segment.id, { session })
      if (session.end.isReached) this.wake()
    })
  }

  /**
   * Closes a session. If its segment goes to another member, the application first settles what it has of it, so that no key is with two
   * members at once.
   */
  private leave(id: number, entry: Open): Effect.Effect<void> {
    const { session, session: { flow, stats } } = entry
    const isBack = () => typeof this.order !== "string" && this.order.has(id)
    const isOver = () => this.isPast(id)
    entry.isLeaving = true
    return Effect.gen({ self: this }, function*() {
      const clock = yield* Clock.Clock
      const limit = monotonicMillis(clock) + Duration.toMillis(this.deps.operationTimeout)
      if (!isOver()) flow.withhold()
      while (!isOver() && !isBack() && stats.unsettled > flow.countWithheld) {
        if (monotonicMillis(clock) < limit) {
          yield* Effect.sleep("20 millis")
          continue
        }
        yield* warnOfUnsettled(session, stats.unsettled - flow.countWithheld)
        break
      }
      if (!isOver() && isBack()) flow.restoreSetAside()
      else {
        yield* this.deps.sessions.drop(session)
        if (this.open.get(id) === entry) this.open.delete(id)
      }
      entry.isLeaving = false
      this.wake()
    })
  }

  private fork(effect: Effect.Effect<void>): Effect.Effect<void> {
    return Effect.asVoid(Effect.forkIn(effect, this.deps.scope))
  }
}

/** The last entry of a segment before this time. The search may move the session. */
const findTime = Effect.fnUntraced(function*(
  { inquiry, seeking, settings, subscription }: ConsumerSession,
  isSealed: boolean,
  time: TopicPosition.PublishTime,
  limit: Duration.Duration
) {
  const search = inquiry.ask((asker) => lastEntryBefore(asker, time.millis))
  const found = isSealed ? yield* withTimeLimit(search, limit, "seek", settings.topic) : undefined
  if (found !== undefined) return found
  yield* seeking.seek(time, limit)
  return subscription.markAtStart ?? MessageId.earliest
})

const warnOfUnsettled = (
  { settings: { baseTopic, segment, subscribe } }: ConsumerSession,
  count: number
): Effect.Effect<void> =>
  logWarning(
    "segment_left_unsettled",
    baseTopic,
    `${baseTopic}: segment ${segment} goes to another consumer of subscription ${subscribe.subscription}, which also gets the ` +
      `${count} messages that this one has not settled within operationTimeout; settle them sooner, or raise that`
  )
