/**
 * Keeps a producer's sessions in step with the layout of a scalable topic.
 *
 * Each hash has one owner, whose session takes its sends. A sealed segment stays the owner, and holds new sends back, until it knows
 * which of its messages are stored. Then it hands over the others and its range in one step, so no send overtakes an earlier one.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Queue from "effect/Queue"
import * as Scope from "effect/Scope"
import { v4 as uuidV4 } from "uuid"
import { partOfSegment } from "../../Client/parts.ts"
import { indexAt, type Segment } from "../../Client/segments/layout.ts"
import type { LayoutWatch } from "../../Client/segments/layoutWatch.ts"
import type * as Supervisor from "../../Client/sessions/supervisor.ts"
import { Completion } from "../../internal/completion.ts"
import type { RunFork } from "../../internal/runFork.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import type { Internals } from "../../PulsarClient.ts"
import type { PulsarError } from "../../PulsarError.ts"
import * as Metrics from "../metrics.ts"
import { type Checked, longestClose, type Settings } from "../options.ts"
import type { Fields } from "../pipeline/pendingSend.ts"
import type { ProducerSession } from "../session.ts"
import { dueSuccessions, type Succession } from "./handover.ts"
import { segmentHashOf } from "./keyHash.ts"
import { findLostReceipts } from "./lostReceipts.ts"
import { SegmentSession } from "./segmentSession.ts"

export interface Deps {
  readonly layout: LayoutWatch
  readonly settings: Pick<Checked, "accessMode" | "lazyPartitions" | "sendTimeout">
  readonly client: Internals
  /** Outlasts the producer's closing, during which segments may be sealed too. */
  readonly scope: Scope.Scope
  readonly runFork: RunFork
  readonly makeSession: (
    kind: typeof SegmentSession,
    own: Partial<Settings>
  ) => Effect.Effect<SegmentSession, never, Scope.Scope>
  readonly connect: (
    session: ProducerSession,
    how: Pick<Supervisor.Options, "deadline" | "fail">
  ) => Effect.Effect<void, PulsarError, Scope.Scope>
}

interface Member {
  readonly session: SegmentSession
  readonly scope: Scope.Closeable
  /** `settled` is a sealed segment that knows which of its messages are stored. */
  state: "lazy" | "opening" | "open" | "sealed" | "settled"
}

const { Exclusive, Shared } = pulsar.proto.ProducerAccessMode

export class Segments {
  /** The sessions of the owners, by range. The array changes in place. */
  readonly sessions: Array<ProducerSession> = []
  private owners: ReadonlyArray<Segment> = []
  private readonly members = new Map<number, Member>()
  private readonly deps: Deps
  private readonly changes: Queue.Queue<void>
  private readonly opened = new Completion<void, PulsarError>()
  /** The deadline of `Producer.make`, until that has succeeded. */
  private deadline: Supervisor.Deadline | undefined
  private isOver = false

  constructor(deps: Deps, changes: Queue.Queue<void>, deadline: Supervisor.Deadline) {
    this.deps = deps
    this.changes = changes
    this.deadline = deadline
  }

  /** The session of a message's key, or undefined without a key. */
  sessionOf(fields: Fields | undefined): ProducerSession | undefined {
    const hash = segmentHashOf(fields)
    return hash === undefined ? undefined : this.sessions[indexAt(this.owners, hash)]
  }

  /** Succeeds when the active segments are open. */
  start(): Effect.Effect<void, PulsarError> {
    const { layout, scope } = this.deps
    layout.listen(() => this.wake())
    layout.ended.listen(() => this.fail(layout.error!))
    if (layout.error !== undefined) return Effect.fail(layout.error)
    const step = Effect.gen(() => this.step())
    const loop = Effect.forever(Effect.andThen(step, Queue.take(this.changes)))
    return Effect.andThen(Effect.forkIn(loop, scope), this.opened.await)
  }

  /** Waits for the sends under way before any session closes, because a seal may yet move them to an idle one. */
  readonly finish: Effect.Effect<void> = Effect.suspend(() =>
    Effect.forEach([...this.sessions], ({ pipeline }) => Effect.ignore(pipeline.flush), { concurrency: "unbounded" })
      .pipe(
        Effect.raceFirst(Effect.sleep(longestClose(this.deps.settings))),
        Effect.map(() => void (this.isOver = true))
      )
  )

  /** One segment's failure ends all: a later hand-over would otherwise revive its range. */
  private fail(error: PulsarError): void {
    if (this.isOver) return
    this.isOver = true
    for (const { session } of this.members.values()) session.fail(error)
    this.opened.resolve(Effect.fail(error))
  }

  private wake(): void {
    Queue.offerUnsafe(this.changes, undefined)
  }

  private fork({ scope }: Member, work: Effect.Effect<unknown, never, Scope.Scope>): void {
    this.deps.runFork(Effect.forkIn(Scope.provide(work, scope), scope, { startImmediately: true }))
  }

  private *step(): Effect.fn.Return<void> {
    const { active } = this.deps.layout.current
    for (const segment of active) if (!this.members.has(segment.id) && !this.isOver) yield* this.add(segment)
    if (this.isOver) return
    if (this.owners.length === 0) this.own(active)
    const activeIds = new Set(active.map(({ id }) => id))
    for (const [id, member] of this.members) if (!activeIds.has(id)) this.seal(member)
    const stateOf = ({ id }: Segment) => this.members.get(id)!.state
    for (const due of dueSuccessions(this.owners, active, (owner) => stateOf(owner) === "settled")) this.handOver(due)
    for (const [id, { scope, state }] of this.members) {
      if (state !== "settled" || this.owners.some((owner) => owner.id === id)) continue
      this.members.delete(id)
      yield* Scope.close(scope, Exit.void)
    }
    if (this.opened.isDone || this.owners.some((it) => stateOf(it) !== "open" && stateOf(it) !== "lazy")) return
    for (const { session, state } of this.members.values()) if (state === "lazy") session.takeAfter(this.sessions[0])
    this.deadline = undefined
    this.opened.resolve(Effect.void)
  }

  private own(owners: ReadonlyArray<Segment>): void {
    this.owners = owners
    this.sessions.splice(0, Infinity, ...owners.map(({ id }) => this.members.get(id)!.session))
  }

  private *add(segment: Segment): Effect.fn.Return<void> {
    const { layout, makeSession, settings } = this.deps
    const scope = Scope.forkUnsafe(this.deps.scope)
    // A producer that finds a child taken has lost the topic. It must neither wait for the child, nor take it from the new owner.
    const accessMode = this.opened.isDone && settings.accessMode !== Shared ? Exclusive : settings.accessMode
    const own = { ...partOfSegment(layout.current, segment), bucketSplits: segment.bucketSplits, accessMode }
    // Each segment counts its sequence ids anew, so a chunked message that moves needs another part of its uuid to change.
    const session = yield* Scope.provide(makeSession(SegmentSession, { ...own, instance: uuidV4() }), scope)
    const member: Member = { session, scope, state: "lazy" }
    this.members.set(segment.id, member)
    this.fork(member, Effect.map(session.sessionState.ended.await, (error) => error && this.fail(error)))
    session.onStale = () => this.fork(member, Effect.ignore(layout.refresh))
    if (this.sessions.length > 0) session.takeAfter(this.sessions[indexAt(this.owners, segment.start)])
    session.openLazily(() => this.open(member))
    if (!settings.lazyPartitions || segment.start === 0) this.open(member)
  }

  private open(member: Member): void {
    if (member.state !== "lazy") return
    member.state = "opening"
    const { client, connect, layout } = this.deps
    const { session } = member
    const isActive = () => layout.current.segments.get(session.settings.segment)?.isSealed === false
    // A segment that a lookup doesn't find may just be pruned.
    const fail = (error: PulsarError) =>
      this.fork(
        member,
        Effect.map(error.reason._tag === "TopicNotFoundError" ? Effect.ignore(layout.refresh) : Effect.void, () => {
          if (isActive() || error.reason._tag === "ProducerFencedError") this.fail(error)
        })
      )
    const onSuccess = () => {
      if (member.state !== "opening") return
      member.state = "open"
      session.stopHolding()
      this.wake()
    }
    // The metrics come first, because the topic's series would restart if the parent left before its children came.
    this.fork(
      member,
      Metrics.register(session, client.metrics).pipe(
        Effect.andThen(client.throttle.step),
        Effect.andThen(connect(session, { deadline: this.deadline, fail })),
        Effect.match({ onSuccess, onFailure: fail })
      )
    )
  }

  private seal(member: Member): void {
    if (member.state === "sealed" || member.state === "settled") return
    member.state = "sealed"
    this.fork(
      member,
      member.session.seal().pipe(
        Effect.andThen(findLostReceipts(member.session, this.deps.client)),
        Effect.map(() => {
          member.state = "settled"
          this.wake()
        })
      )
    )
  }

  private handOver({ children, parents }: Succession<Segment>): void {
    this.own(this.owners.toSpliced(this.owners.indexOf(parents[0]), parents.length, ...children))
    const starts = parents.map(({ id, start }) =>
      this.members.get(id)!.session.handOver((fields) =>
        this.sessionOf(fields) ?? this.sessions[indexAt(this.owners, start)]
      )
    )
    for (const start of starts) start()
  }
}

export const makeSegments = (deps: Deps, deadline: Supervisor.Deadline): Effect.Effect<Segments> =>
  Effect.map(Queue.dropping<void>(1), (changes) => new Segments(deps, changes, deadline))
