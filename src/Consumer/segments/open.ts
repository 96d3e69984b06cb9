/**
 * Begins to consume a scalable topic: protects the subscription, joins it, and starts the topic's `Segments`. For a pattern it does that
 * with each topic that comes, and closes those that go.
 */
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import { changes } from "../../Client/parts.ts"
import { type LayoutWatch, watchLayout } from "../../Client/segments/layoutWatch.ts"
import { Membership, uniqueName } from "../../Client/segments/membership.ts"
import { watchScalableTopics } from "../../Client/segments/scalableTopicList.ts"
import { allOrNothing, type Deadline, deadlineIn } from "../../Client/sessions/supervisor.ts"
import * as ConnectionState from "../../ConnectionState.ts"
import type { Internals } from "../../PulsarClient.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { logError, logWarning } from "../../Warnings/log.ts"
import type { Once } from "../../Warnings/once.ts"
import type { CheckedOptions } from "../optionRules.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Omission } from "../session/position/readerHooks.ts"
import type { Sessions } from "../sessions.ts"
import type { Selection } from "../topics.ts"
import { claimName } from "./nameClaim.ts"
import type { From } from "./plan.ts"
import { joinPassively, keep, placeCursors } from "./protection.ts"
import { Segments } from "./segments.ts"

type DeleteOn = (session: ConsumerSession) => Effect.Effect<void, PulsarError>

interface Deps {
  readonly options: CheckedOptions
  readonly selection: Selection<unknown>
  readonly consumerName: string
  readonly internals: Internals
  readonly sessions: Sessions
  readonly queue: MessageQueue
  readonly board: ConnectionState.Board
  readonly once: Once
  /** A reader starts its topics itself. */
  readonly onRead: (() => void) | undefined
  readonly onOmitted: ((omission: Omission) => void) | undefined
}

export interface ScalableTopic {
  readonly segments: Segments
  /** Deletes the subscription on the segments that have no session. */
  readonly unsubscribeRest: (deleteOn: DeleteOn) => Effect.Effect<void, PulsarError>
  /** Makes the controller forget the subscription, after all segments have. */
  readonly leave: Effect.Effect<void, PulsarError>
}

const consume = Effect.fnUntraced(function*(
  layout: LayoutWatch,
  from: From,
  deadline: Deadline,
  deps: Deps
): Effect.fn.Return<ScalableTopic, PulsarError, Scope.Scope> {
  const { board, internals, onRead, once, options, options: { durable, subscription, type }, queue, selection } = deps
  const { topic } = layout
  const watch = { kind: "consumer", clock: yield* Clock.Clock, emit: undefined } as const
  const onState = yield* ConnectionState.entry([board, internals.board], topic, watch)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const member = { subscription, name: deps.consumerName }
  const unnamed = () => ({ subscription, name: uniqueName(member.name), type: "STREAM" }) as const
  const fromNow = deadlineIn(internals.operationTimeout)
  const segments: Segments = new Segments(
    type === "shared" ? "any" : type === "keyShared" ? new Set() : "parentsFirst",
    {
      ...deps,
      layout,
      subscription,
      scope: yield* Effect.scope,
      operationTimeout: internals.operationTimeout,
      onChange: onRead,
      // A new member makes the controller begin again with its shortest interval.
      remindController: Effect.ignore(
        Effect.scoped(Effect.flatMap(fromNow, (soon) => new Membership(layout, unnamed(), internals).join(soon)))
      )
    }
  )
  let isUnsubscribed = false
  let forget: Effect.Effect<void, PulsarError> = Effect.void
  const membership = yield* Scope.fork(yield* Effect.scope)
  const joinForShare = Effect.gen(function*() {
    const own = new Membership(layout, {
      ...unnamed(),
      onAssigned: (ids) => segments.assign(ids),
      onState,
      onFailed: (error) => layout.end(error)
    }, internals)
    const isNamed = Boolean(options.consumerName ?? options.name)
    if (isNamed) yield* claimName(layout, member, internals, (name) => own.rename(name), segments.full)
    yield* own.join(deadline)
  })
  if (durable) {
    const isProtected = yield* placeCursors(layout, from === "earliest", segments.visitor(deadline))
    if (isProtected) once.dismiss("subscription_unprotected")
    const kept = yield* keep(topic, subscription, type === "keyShared", once, internals.operationTimeout)
    forget = kept.forget
    if (type === "keyShared") yield* Scope.provide(joinForShare, membership)
    else if (!kept.isKept) {
      yield* Scope.provide(joinPassively(layout, member, () => isUnsubscribed, isProtected, internals), membership)
    }
  }
  if (type !== "keyShared") onState({ _tag: "Connected" })
  // The sessions close before the member leaves. Those of a pattern's topic also close while the consumer goes on.
  yield* Effect.addFinalizer(() => segments.close)
  if (onRead === undefined) yield* segments.startAt(durable ? undefined : from, deadline)
  yield* layout.poll(options.partitionUpdateInterval)
  const fail = () => {
    if (isUnsubscribed) return
    const error = layout.error!
    segments.fail(error)
    onState({ _tag: "Failed", error })
    runFork(
      logError(
        "failed_for_good",
        topic,
        `${topic}: the consumer of ${subscription} has failed for good: ${error.reason.message}`
      )
    )
    // A consumer of several topics goes on with the others. A reader would end as if it had read them all.
    if (!selection.hasSeveral || onRead !== undefined) queue.fail(error)
  }
  if (selection.pattern === undefined) yield* Effect.forkScoped(Effect.map(layout.ended.await, fail))
  yield* Effect.forkScoped(segments.follow)
  const unsubscribeRest = Effect.fnUntraced(function*(deleteOn: DeleteOn) {
    if (!durable) return
    const visit = segments.visitor(yield* fromNow)
    // The newest first, because those are the ones on which another consumer would make the broker refuse.
    for (const segment of [...layout.current.segments.values()].reverse()) {
      if (segments.sessionOf(segment.id) !== undefined) continue
      yield* Effect.scoped(
        Effect.flatMap(visit(segment, false), (session) => session === undefined ? Effect.void : deleteOn(session))
      )
    }
  })
  const leave = Effect.suspend(() => {
    isUnsubscribed = true
    return Effect.andThen(Scope.close(membership, Exit.void), forget)
  })
  return { segments, unsubscribeRest, leave }
}, allOrNothing)

/** Consumes the scalable topics of a selection until the scope closes. The set changes as those of a pattern come and go. */
export const consumeScalable = Effect.fnUntraced(function*(
  layouts: ReadonlyArray<LayoutWatch>,
  deadline: Deadline,
  deps: Deps
): Effect.fn.Return<ReadonlySet<ScalableTopic>, PulsarError, Scope.Scope> {
  const { internals, options: { initialPosition = "latest" }, selection: { name, pattern }, sessions } = deps
  const open = (layout: LayoutWatch) => consume(layout, initialPosition, deadline, deps)
  const topics = new Set(yield* Effect.forEach(layouts, open, { concurrency: 10 }))
  if (pattern?.isScalable !== true) return topics

  const scope = yield* Effect.scope
  const running = new Map<string, Fiber.Fiber<unknown>>()
  const add = Effect.fnUntraced(function*(topic: string, from: From) {
    const soon = yield* deadlineIn(internals.operationTimeout)
    const layout = yield* watchLayout(topic, false, soon, internals)
    const one = yield* consume(layout, from, soon, deps)
    yield* Effect.acquireRelease(Effect.sync(() => topics.add(one)), () => Effect.sync(() => topics.delete(one)))
    return layout
  })
  const untilDeleted = Effect.fnUntraced(
    function*(topic: string, from: From, onOpen: Effect.Effect<unknown>) {
      const layout = yield* sessions.additions.run(add(topic, from))
      yield* onOpen
      yield* layout.ended.await
      return yield* layout.error!
    },
    Effect.scoped,
    Effect.catchReason("PulsarError", "TopicNotFoundError", () => Effect.void)
  )
  /** A topic may be made again before the list tells of its deletion, so this goes on for as long as the list has its name. */
  const whileListed = (topic: string) => {
    const log = internals.outages.looking(topic, "could not be consumed")
    return Effect.forever(
      Effect.andThen(
        Effect.catchCause(untilDeleted(topic, "earliest", log.worked), log.failed),
        Effect.sleep("1 second")
      )
    )
  }
  const start = (topic: string, run: Effect.Effect<unknown>) =>
    Effect.map(Effect.forkIn(run, scope), (fiber) => void running.set(topic, fiber))

  const list = yield* watchScalableTopics(pattern, deadline, internals)
  if (list.current.size === 0) yield* logWarning("pattern_matches_nothing", name, `${name}: no topic matches yet`)
  yield* Effect.forEach([...list.current], (topic) => {
    const opened = Deferred.makeUnsafe<void, PulsarError>()
    const first = Deferred.into(untilDeleted(topic, initialPosition, Deferred.succeed(opened, undefined)), opened)
    return Effect.andThen(start(topic, Effect.andThen(first, whileListed(topic))), Deferred.await(opened))
  }, { concurrency: 10, discard: true })
  yield* Effect.forkScoped(Effect.forever(Effect.gen(function*() {
    yield* list.changed
    if (sessions.isClosed) return
    const { added, removed } = changes(new Set(running.keys()), list.current)
    for (const topic of added) yield* start(topic, whileListed(topic))
    yield* Fiber.interruptAll(removed.map((topic) => running.get(topic)!))
    for (const topic of removed) running.delete(topic)
    if (added.length > 0) yield* Effect.logInfo(`${name}: consumed from now on: ${added.join(", ")}`)
    if (removed.length > 0) yield* Effect.logInfo(`${name}: gone: ${removed.join(", ")}`)
  })))
  return topics
})
