/**
 * The parts of a topic: its partitions, the segments of a scalable topic, or else the topic itself. This file finds them, and follows
 * the ones that come and go. A producer, consumer or reader has one session for each part that it uses.
 *
 * Fewer partitions mean that the topic was deleted. The sessions must not reconnect then: that would recreate each
 * partition as a standalone topic, which no other client finds.
 *
 * A non-partitioned topic is not polled. It can gain partitions only by being deleted and recreated, which its session
 * detects when it reconnects.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as O from "../options/rules.ts"
import { paddingIn } from "../options/topicNames.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "../Warnings/log.ts"
import { isTopicNotFound } from "./connection/serverError.ts"
import type { Lookup } from "./lookup/lookup.ts"
import * as TopicList from "./lookup/topicList.ts"
import type { Client } from "./segments/brokerWatch.ts"
import type { Layout, Segment } from "./segments/layout.ts"
import { askLayout, type LayoutWatch, watchLayout } from "./segments/layoutWatch.ts"
import type { SharedRequests } from "./sessions/sharedRequests.ts"
import type { StartThrottle } from "./sessions/startThrottle.ts"
import * as Supervisor from "./sessions/supervisor.ts"

/** A topic, or one partition or segment of it. */
export interface Part {
  /** The full name, which the broker knows. `shownNameOf` gives the one that messages show. */
  readonly topic: string
  /** The name of the whole topic. */
  readonly baseTopic: string
  /** The partition index, or -1 on a topic without partitions. */
  readonly partition: number
  /** The segment's id, or -1 on a classic topic. */
  readonly segment: number
  /** Whether the topic stores messages. A non-persistent topic can't redeliver. */
  readonly isPersistent: boolean
  /**
   * How many partitions the topic had at least when this part was found. Absent for a partition that the user named directly, or that
   * matched a pattern.
   */
  readonly partitions?: number
  /** Whether the part ends with a seal, after which other parts take its keys. Otherwise it ends when the topic is terminated. */
  readonly endsWithSeal?: boolean
  /** Whether the last message id that the broker names can be outdated. */
  readonly lastIdLags?: boolean
  /** Whether a session of its own searches for a start time, and passes only the position on. */
  readonly findsTimeApart?: boolean
  /** Whether the keys of a batch always belong to one Key_Shared consumer. */
  readonly groupsKeys?: boolean
  /** Whether the client always learns that the topic was deleted and made again. */
  readonly showsRecreation?: boolean
  /** Why no transaction can acknowledge a message of this part. */
  readonly transactionRefusal?: string | undefined
}

/** The part with this full name. */
export const partOf = (topic: string): Part => ({
  topic,
  baseTopic: TopicName.baseOf(topic),
  partition: TopicName.partitionIn(topic),
  segment: -1,
  isPersistent: TopicName.isPersistent(topic)
})

export const partOfSegment = ({ topic: baseTopic }: Layout, { id, topic }: Segment): Part => ({
  topic,
  baseTopic,
  partition: -1,
  segment: id,
  isPersistent: true,
  endsWithSeal: true,
  lastIdLags: true,
  findsTimeApart: true,
  groupsKeys: true,
  showsRecreation: true,
  // A scalable transaction commits an acknowledgement on a former partition, and the broker never applies it.
  transactionRefusal: TopicName.isScalable(topic)
    ? undefined
    : "a transaction can't acknowledge a message from before the topic's migration; consume those without one, as with run"
})

/** The topic name that a part's messages show. Segments come and go, so theirs show the whole topic. */
export const shownNameOf = ({ baseTopic, segment, topic }: Part): string => segment < 0 ? topic : baseTopic

const partitionOf = ({ baseTopic }: Part, index: number): Part => partOf(TopicName.partitionOf(baseTopic, index))

/** The parts of a topic for which the broker reports this many partitions. */
export const partsOf = (whole: Part, partitions: number): ReadonlyArray<Part> =>
  Array.from(
    { length: partitions || 1 },
    (_, i) => ({ ...partitions === 0 ? whole : partitionOf(whole, i), partitions })
  )

/** Opens and closes the sessions of the parts that come and go. */
export interface Listener {
  /** Opens a new part. A failure must leave nothing open, and is retried at the next check. */
  add(part: Part): Effect.Effect<void, PulsarError.PulsarError>
  /** Closes a part that a pattern no longer finds. */
  remove?(topic: string): Effect.Effect<void>
  /**
   * Called when a partitioned topic was deleted. A session that reconnected during the deletion may have recreated its
   * partition as a standalone topic.
   */
  onDeleted(error: PulsarError.PulsarError, baseTopic: string): void
}

/** @internal */
export interface Found {
  /** Of a scalable topic: its active segments. */
  readonly parts: ReadonlyArray<Part>
  /** Only of a scalable topic. Its user chooses which segments to open and close, so `follow` tells only of a deletion. */
  readonly layout?: LayoutWatch
  /** Looks for changes at each interval, until the scope closes. */
  readonly follow: (listener: Listener, interval: Duration.Duration) => Effect.Effect<void, never, Scope.Scope>
}

/** The validation rule for the option `partitionUpdateInterval`. An infinite interval turns updates off. */
export const updateIntervalRule = O.withDefault(O.positiveDuration, "1 minute")

/** @internal Asks the broker for the parts of a topic. Without `mayCreate` it fails for a missing topic or partition. A scalable topic has no partitions. */
export const lookUp = (whole: Part, mayCreate: boolean, deadline: Supervisor.Deadline, client: Client) => {
  const { lookup } = client
  const asked = Effect.suspend(() =>
    TopicName.isScalable(whole.topic)
      ? Effect.as(askLayout(whole.topic, false, client), 0)
      : mayCreate
      ? lookup.partitions(whole.topic)
      : lookup.existingPartitions(whole.topic)
  )
  return Effect.map(Supervisor.retryCreate(whole.topic, asked, deadline, client), (count) => partsOf(whole, count))
}

/** @internal Finds the parts behind a name. A partition that is named directly needs no lookup. */
export const find = Effect.fnUntraced(function*(
  named: Part,
  mayCreate: boolean,
  deadline: Supervisor.Deadline,
  client: Client
): Effect.fn.Return<Found, PulsarError.PulsarError, Scope.Scope> {
  const padding = paddingIn(named.topic)
  if (padding !== undefined) return yield* PulsarError.invalidConfig("lookup", padding)
  if (TopicName.isScalable(named.topic)) return ofLayout(yield* watchLayout(named.topic, mayCreate, deadline, client))
  const parts = named.partition >= 0 ? [named] : yield* lookUp(named, mayCreate, deadline, client)
  return { parts, follow: followPartitions(named, parts[0].partitions ?? 0, client) }
})

const ofLayout = (layout: LayoutWatch): Found => ({
  layout,
  parts: layout.current.active.map((segment) => partOfSegment(layout.current, segment)),
  follow: (listener, interval) =>
    Effect.andThen(
      Effect.sync(() => layout.ended.listen(() => listener.onDeleted(layout.error!, layout.topic))),
      layout.poll(interval)
    )
})

const followPartitions =
  (whole: Part, known: number, { lookup, outages }: Client): Found["follow"] => (listener, interval) => {
    if (known === 0 || !Duration.isFinite(interval)) return Effect.void
    const { topic } = whole
    // The cluster on which the topic was last seen. After a switch, a missing topic may just not be created yet.
    let seenOn = lookup.clusterKey?.()
    const log = outages.looking(topic, "could not look for new partitions, or open one")
    const look = Effect.gen(function*() {
      const count = yield* Effect.catchIf(
        countUnlessDeleted(lookup, topic, known, true),
        (error) => isTopicNotFound(error) && seenOn === lookup.clusterKey?.(),
        (error) => Effect.as(Effect.sync(() => listener.onDeleted(error, topic)), 0)
      )
      seenOn = lookup.clusterKey?.()
      for (; known < count; known++) {
        yield* listener.add({ ...partitionOf(whole, known), partitions: known + 1 })
        yield* Effect.logInfo(`${topic}: partition ${known} is new, and open`)
      }
      yield* log.worked
    }).pipe(
      // Only log a failure: the partitions that are already open keep working.
      Effect.catchCause(log.failed)
    )
    return Effect.asVoid(Effect.forkScoped(Effect.forever(Effect.andThen(Effect.sleep(interval), look))))
  }

/** @internal Finds the parts that match a pattern. The broker lists a partitioned topic as its partitions. */
export const findMatching = Effect.fnUntraced(function*(
  name: string,
  query: TopicList.Options["query"],
  deadline: Supervisor.Deadline,
  client: Client
): Effect.fn.Return<Found, PulsarError.PulsarError> {
  const { lookup, outages } = client
  const list = yield* Supervisor.retryCreate(name, lookup.topics(query), deadline, client)
  const known = new Set(list.topics.filter(query.matches))
  if (known.size === 0) yield* logWarning("pattern_matches_nothing", name, `${name}: no topic matches yet`)
  const update = Effect.fnUntraced(function*(listener: Listener, topics: ReadonlyArray<string>) {
    const { added, removed } = changes(known, new Set(topics.filter(query.matches)))
    for (const topic of added) {
      yield* listener.add(partOf(topic))
      known.add(topic)
    }
    for (const topic of removed) known.delete(topic)
    yield* Effect.forEach(removed, (topic) => listener.remove?.(topic) ?? Effect.void, { concurrency: "unbounded" })
    if (added.length > 0) yield* Effect.logInfo(`${name}: consumed from now on: ${added.join(", ")}`)
    if (removed.length > 0) yield* Effect.logInfo(`${name}: gone: ${removed.join(", ")}`)
  })
  return {
    parts: Array.from(known, partOf),
    follow: (listener, interval) =>
      TopicList.watch({ name, query, list, interval, lookup, outages, onList: (topics) => update(listener, topics) })
  }
})

/** The names that were added and removed between two listings. */
export const changes = (before: ReadonlySet<string>, now: ReadonlySet<string>) => ({
  added: [...now].filter((topic) => !before.has(topic)),
  removed: [...before].filter((topic) => !now.has(topic))
})

/**
 * Fetches a topic's partition count, and compares it with the earlier count `known`. Fails with a `TopicNotFoundError`
 * if the topic must have been deleted: it has fewer partitions now, or was non-partitioned before.
 */
const countUnlessDeleted = (
  lookup: Pick<Lookup, "existingPartitions">,
  topic: string,
  known: number,
  inBackground = false
): Effect.Effect<number, PulsarError.PulsarError> =>
  lookup.existingPartitions(topic, inBackground).pipe(
    Effect.catchIf(isTopicNotFound, () => Effect.succeed(0)),
    Effect.filterOrFail((count) => known === 0 ? count === 0 : count >= known, (count) => {
      const message =
        `the topic was deleted: it had ${known} partitions and has ${count} now; recreate its producers and consumers`
      return PulsarError.make("partitions", new PulsarError.TopicNotFoundError({ message }), topic)
    })
  )

/** @internal Opens the session of a part, and keeps it open. See `Supervisor.run`. */
export const supervise = (
  part: Part,
  client: Client & { readonly throttle: StartThrottle; readonly requests: SharedRequests },
  own: Omit<Supervisor.Options, keyof Client | "topic" | "share" | "verify" | "verifyQuickly" | "verifyAgain">
) => {
  const { backoff, clusters, lookup, operationTimeout, outages, throttle, pool, requests } = client
  const { baseTopic, partitions, topic } = part
  const onCluster = (key: string) => `${lookup.clusterKey?.()} ${key}`
  const share: NonNullable<Supervisor.Options["share"]> = (key, request) => requests.ask(onCluster(key), request)
  const verifyTopic = (known: number, how: "ask" | "askAnew") =>
    Effect.suspend(() =>
      Effect.asVoid(
        requests[how](onCluster(`partitions ${known} ${baseTopic}`), countUnlessDeleted(lookup, baseTopic, known))
      )
    )
  const verifyQuickly = partitions === undefined ? undefined : verifyTopic(partitions, "ask")
  const verify = verifyQuickly && guardOf(lookup, part, verifyQuickly)
  return Supervisor.run({
    backoff,
    clusters,
    lookup,
    operationTimeout,
    outages,
    throttle,
    pool,
    topic,
    share,
    verify,
    verifyQuickly,
    // Reopening creates a deleted topic's partition as a topic of its own, which nobody reads.
    verifyAgain: partitions ? verifyTopic(partitions, "askAnew") : undefined,
    ...own
  })
}

/** How long a partition must stay missing, while its topic still exists, before the session may recreate it. */
const deletionMillis = 10_000
const lookMillis = 500

/**
 * @internal The check before a session reconnects, so that it doesn't recreate a deleted topic. `verifyTopic` fails if the
 * whole topic is gone.
 */
export const guardOf = (
  lookup: Pick<Lookup, "existingPartitions" | "reportsMissingTopics">,
  { baseTopic, isPersistent, partitions: known = 0, topic }: Part,
  verifyTopic: Effect.Effect<unknown, PulsarError.PulsarError> = countUnlessDeleted(lookup, baseTopic, known)
) =>
  Effect.gen(function*() {
    // If the partition is missing, poll to learn why. The whole topic may be being deleted, which removes its
    // partitions first. Or the broker has deleted just this idle partition, which may be recreated.
    for (let waited = 0; waited < deletionMillis; waited += lookMillis) {
      yield* verifyTopic
      if (known === 0 || !isPersistent) return
      const isThere = yield* lookup.existingPartitions(topic).pipe(
        Effect.as(true),
        Effect.catchIf(isTopicNotFound, () => Effect.succeed(false))
      )
      // An old broker reports a partition as existing while it is being deleted, and reconnecting would recreate it. So
      // ask such a broker a second time, after a pause.
      if (isThere && (waited > 0 || lookup.reportsMissingTopics())) return
      yield* Effect.sleep(lookMillis)
    }
  })
