/**
 * Diagnoses why a topic's messages are not being consumed. This file fetches the statistics, and `verdict.ts` interprets
 * them.
 *
 * Each partition is judged alone, because the sums of a topic hide one partition that hangs.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as O from "../options/rules.ts"
import { make, type PulsarError, TopicNotFoundError } from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { Service, TopicStats } from "./admin.ts"
import type { PartitionStats } from "./answers.ts"
import { judgeChunks, needsAll } from "./backlog/chunkVerdict.ts"
import { SurveyMillis, surveyorOf } from "./backlog/survey.ts"
import {
  type ChunkedMessage,
  connectedAt,
  judge,
  type Judgement,
  needsCursor,
  needsSurvey,
  onSegment
} from "./verdict.ts"

/**
 * Why a topic's messages are not being consumed.
 *
 * - `noBroker`: no broker serves the topic or partition.
 * - `noConsumer`: the subscription has a backlog and no consumer.
 * - `blocked`: the limit on unacknowledged messages is reached. In a finding about the whole topic, a backlog quota is full.
 * - `notAcknowledging`: a consumer receives messages and doesn't acknowledge them.
 * - `redelivering`: the same messages are delivered again and again.
 * - `openTransaction`: a transaction holds back all later messages.
 * - `noPermits`: the consumers grant no flow permits, because they are paused or nothing receives from them.
 * - `notDelivering`: consumers have permits and get nothing, as behind keys that have moved on Key_Shared, or a chunked message can't be
 *   delivered. In a finding about the whole topic, it has become a scalable topic.
 * - `delayed`: all messages of the backlog wait for their delivery time.
 */
export type StallCause =
  | "noBroker"
  | "noConsumer"
  | "blocked"
  | "notAcknowledging"
  | "redelivering"
  | "openTransaction"
  | "noPermits"
  | "notDelivering"
  | "delayed"

/** One cause of a stall, with all the partitions that it affects. */
export interface Finding {
  /** Why the messages are not being consumed. */
  readonly cause: StallCause
  /** The affected subscription. Undefined when the cause is about the whole topic. */
  readonly subscription: string | undefined
  /** The full names of the affected partitions or segments, or the name of a topic without partitions. */
  readonly partitions: ReadonlyArray<string>
  /** A sentence for people that describes the cause and what to do about it. */
  readonly message: string
  /** Present if a chunked message holds the subscription up. */
  readonly chunkedMessage?: ChunkedMessage
}

/** The state of one subscription on one partition. */
export interface Verdict extends Judgement {
  /** The subscription's name. */
  readonly subscription: string
  /** The full name of the partition, or of a topic without partitions. */
  readonly partition: string
  /** The time since which the subscription is known to have had consumers, in milliseconds since 1970. */
  readonly consumedSince: number | undefined
}

/** The result of `diagnose`: which subscriptions of a topic are stalled, and why. */
export interface Diagnosis {
  /** The topic's full name. */
  readonly topic: string
  /** The topic's statistics. Undefined when no broker serves the topic. */
  readonly stats: TopicStats | undefined
  /**
   * The problems that were found for certain. A subscription whose state is `unknown` has no finding.
   *
   * On Pulsar 2.10, a full backlog quota gives no finding.
   */
  readonly findings: ReadonlyArray<Finding>
  /** The state of every subscription on every partition. */
  readonly verdicts: ReadonlyArray<Verdict>
}

/** The options of `diagnose`. */
export interface DiagnoseOptions {
  /**
   * How long consumers may go without an acknowledgement, while there is a backlog, before they count as stalled. Default
   * 10 seconds. A consumer that holds a batch gets this time for each of the batch's messages, but at most 20 times.
   *
   * A stall is measured from the last acknowledgement, even an empty one. An idle consumer of this client sends one of
   * those after each subscribe, to learn whether its topic is terminated.
   */
  readonly stalledAfter?: Duration.Input | undefined
  /** The previous diagnosis of the same topic. A single diagnosis can't tell a new consumer from one that keeps restarting. */
  readonly previous?: Diagnosis | undefined
}

const rules = O.struct<DiagnoseOptions>()({
  stalledAfter: O.withDefault(O.duration, "10 seconds"),
  previous: O.shaped<Diagnosis>("a result of diagnose", ({ verdicts }) => Array.isArray(verdicts))
})

const noBroker = (partitions: ReadonlyArray<string>, why: string): Finding => ({
  cause: "noBroker",
  subscription: undefined,
  partitions,
  message: `no broker serves ${why}; look at the brokers' health and at isolation policies`
})

const overQuota = (partition: string, stats: PartitionStats, now: number): ReadonlyArray<Finding> => {
  const { backlogQuotaLimitSize: size, backlogQuotaLimitTime: seconds } = stats
  const over = (quota: string, isOver: (own: PartitionStats["subscriptions"][string]) => boolean) => {
    const names = Object.entries(stats.subscriptions).filter(([, own]) => own.durable && isOver(own))
      .map(([name]) => name).sort()
    const message = `the backlog of ${names.join(", ")} exceeds the backlog quota of ${quota}, so the broker stops ` +
      "producers or drops old messages; consume the backlog, or raise the quota"
    return names.length === 0
      ? []
      : [{ cause: "blocked", subscription: undefined, partitions: [partition], message } as const]
  }
  return [
    ...over(`${size} bytes`, ({ backlogSize }) => size > 0 && Math.min(backlogSize, stats.backlogSize) >= size),
    ...over(
      `${seconds} seconds`,
      ({ earliestMsgPublishTimeInBacklog: oldest }) => seconds > 0 && oldest > 0 && now - oldest > seconds * 1000
    )
  ]
}

const Layout = Schema.Struct({
  segments: Schema.Record(Schema.String, Schema.Struct({ legacyTopicName: Schema.optional(Schema.String) }))
})

/** The segments of the scalable topic of this name. None if there is no such topic or the broker refuses, and undefined without an answer. */
const segmentsOf = ({ request }: Service, topic: string) => {
  if (!TopicName.isPersistent(topic) || TopicName.isScalable(topic)) return Effect.succeed([])
  const path = TopicName.withoutDomain(TopicName.baseOf(topic)).split("/")
  return request("GET", `scalable/${path.map(encodeURIComponent).join("/")}`).pipe(
    Effect.flatMap(Schema.decodeUnknownEffect(Layout)),
    Effect.match({
      onSuccess: ({ segments }) => Object.values(segments),
      onFailure: (error) => "isRetryable" in error && error.isRetryable ? undefined : []
    })
  )
}

/** The statistics of the diagnoses that got no answer about a migration. */
const unanswered = new WeakSet<TopicStats>()

/**
 * Checks whether the topic was migrated to a scalable topic. That is possible only if it has no producers. To save
 * requests, the previous diagnosis is reused if it saw no producers either.
 */
const migrationOf = Effect.fnUntraced(
  function*(service: Service, topic: string, stats: TopicStats, previous: Diagnosis | undefined) {
    if (stats.publishers.length > 0) return []
    const message = TopicName.migratedText(topic)
    if (previous?.stats?.publishers.length === 0 && !unanswered.has(previous.stats)) {
      return previous.findings.filter((one) => one.message === message)
    }
    const segments = yield* segmentsOf(service, topic)
    if (segments === undefined) unanswered.add(stats)
    const isMigrated = segments?.some(({ legacyTopicName }) => legacyTopicName !== undefined)
    const finding: Finding = { cause: "notDelivering", subscription: undefined, partitions: [topic], message }
    return isMigrated ? [finding] : []
  }
)

const findingsOf = ({ chunkedMessage, message, partition, state, subscription }: Verdict): ReadonlyArray<Finding> => {
  if (state === "ok" || state === "unknown" || state === "system") return []
  return [{ cause: state, subscription, partitions: [partition], message, ...(chunkedMessage && { chunkedMessage }) }]
}

export const diagnose = Effect.fnUntraced(function*(
  service: Service,
  name: string,
  given?: DiagnoseOptions
): Effect.fn.Return<Diagnosis, PulsarError> {
  const { topics } = service
  const options = yield* O.check(rules, given, { operation: "diagnose", topic: name })
  const parsed = TopicName.parse(name)
  const topic = parsed._tag === "Success" ? TopicName.format(parsed.success) : name
  const now = yield* Clock.currentTimeMillis
  const stalledAfterMillis = Duration.toMillis(options.stalledAfter)
  const answer = yield* topics.stats(topic, { oldestInBacklog: true }).pipe(
    // If the oldest entry can't be read, as when storage fails, ask again without it. The other numbers matter most then.
    Effect.filterOrElse((stats) => stats.missingPartitions.length === 0, () => topics.stats(topic)),
    Effect.catchReason("PulsarError", "ServerError", () => topics.stats(topic)),
    Effect.result
  )
  if (answer._tag === "Failure") {
    const { operation, reason } = answer.failure
    if (reason._tag === "TopicNotFoundError" && (yield* segmentsOf(service, topic))?.length) {
      return yield* make(operation, new TopicNotFoundError({ message: TopicName.scalableText(topic) }), topic)
    }
    if (reason._tag !== "ServiceNotReadyError" || reason.overloaded) return yield* answer.failure
    return { topic, stats: undefined, findings: [noBroker([topic], `the topic: ${reason.message}`)], verdicts: [] }
  }

  const stats = answer.success
  const { missingPartitions, partitions } = stats
  const parts = Object.entries(Object.keys(partitions).length > 0 ? partitions : { [topic]: stats })
  const earlier = new Map(options.previous?.verdicts.map((one) => [`${one.partition}\n${one.subscription}`, one]))
  const verdicts: Array<Verdict> = []
  const deadline = (yield* Clock.currentTimeMillis) + (yield* SurveyMillis)
  const withBacklog = new Set<string>()
  for (const [partition, part] of parts) {
    const askStorage = yield* Effect.cached(
      Effect.orElseSucceed(Effect.map(topics.internalStats(partition), (all) => all[partition]), () => undefined)
    )
    for (const [subscription, own] of Object.entries(part.subscriptions)) {
      const before = earlier.get(`${partition}\n${subscription}`)
      // A single diagnosis may fall between a consumer's crash and its restart. So a later consumer counts as new only after
      // two diagnoses in a row have seen no consumer.
      const isAbandoned = before?.state === "noConsumer" && own.consumers.length === 0
      const known = before?.state === "ok" || isAbandoned ? undefined : before?.consumedSince
      const since = Math.min(known ?? Infinity, ...own.consumers.map(connectedAt))
      const storage = needsCursor(own, now - stalledAfterMillis) ? yield* askStorage : undefined
      const evidence = {
        partition: part,
        subscription: own,
        cursor: storage?.cursors[subscription],
        now,
        stalledAfterMillis,
        consumedSince: since
      }
      let judgement = judge(subscription, evidence)
      const stored = needsSurvey(judgement, own, now - stalledAfterMillis) ? yield* askStorage : undefined
      const survey = stored &&
        (yield* surveyorOf(topics).survey(partition, subscription, stored, { deadline, wantsAll: needsAll(own) }))
      if (survey !== undefined) {
        const { first } = survey.tally
        const oldest = first && { ...first, isChunk: first.chunk !== undefined }
        judgement = judge(subscription, { ...evidence, oldest })
        if (own.durable) judgement = judgeChunks(judgement, { name: subscription, topic: partition }, evidence, survey)
      }
      if (TopicName.isScalable(topic)) {
        const hasConsumers = stats.subscriptions[subscription]?.consumers.length > 0
        judgement = onSegment(judgement, own, { hasConsumers, hasEarlierBacklog: withBacklog.has(subscription) })
        if (own.msgBacklog > 0) withBacklog.add(subscription)
      }
      verdicts.push({ ...judgement, subscription, partition, consumedSince: since === Infinity ? undefined : since })
    }
  }
  const findings = [...parts.flatMap(([name, part]) => overQuota(name, part, now)), ...verdicts.flatMap(findingsOf)]
  const alike = Map.groupBy(findings, ({ message, subscription }) => `${subscription}\n${message}`)
  return {
    topic,
    stats,
    verdicts,
    findings: [
      ...yield* migrationOf(service, topic, stats, options.previous),
      ...missingPartitions.length > 0
        ? [noBroker(missingPartitions, `${missingPartitions.length} of the partitions`)]
        : [],
      ...Array.from(alike.values(), (same) => ({ ...same[0], partitions: same.flatMap((one) => one.partitions) }))
    ]
  }
})
