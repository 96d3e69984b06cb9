/**
 * The admin side of `chunks.unloadOnStall`: the evidence that a Shared subscription is stalled, and which consumer may unload it.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Predicate from "effect/Predicate"
import { type StallCure, unloaderProperty } from "../Client/adminServices.ts"
import * as TopicName from "../TopicName.ts"
import type { Topics } from "./admin.ts"
import { PartitionStats, type SubscriptionStats } from "./answers.ts"
import { canAllReceive, hasLostWhole, isHeldByNobody, needsAll, sentToNobody } from "./backlog/chunkVerdict.ts"
import { type Survey, SurveyMillis, surveyorOf } from "./backlog/survey.ts"
import { onTopic } from "./names.ts"
import { contentOf, type Rest } from "./rest.ts"
import { hasUnread } from "./storage.ts"
import { connectedAt } from "./verdict.ts"

/** Subscriptions take turns by the clock, so that two that have stalled together don't both unload. Each acts only in its turn's first half. */
const turnMillis = 5000

/** The consumer that unloads for a subscription: the oldest that has the option. */
const unloaderOf = ({ consumers }: SubscriptionStats): string | undefined =>
  consumers.filter(({ metadata }) => unloaderProperty in metadata)
    .sort((a, b) => connectedAt(a) - connectedAt(b))[0]?.metadata[unloaderProperty]

/** Whether the broker has entries to deliver, and delivers none between two looks. The consumers' counts can't show that. */
const isBlocked = (first: SubscriptionStats, second: SubscriptionStats, hasUnread: boolean): boolean =>
  first.msgOutCounter === second.msgOutCounter && (hasUnread || (first.msgInReplay > 0 && second.msgInReplay > 0))

/** Whether a message that may be whole is with no consumer. An unload would only deliver an unfinished one's chunks again. */
const isWithheld = (first: SubscriptionStats, second: SubscriptionStats, survey: Survey | undefined): boolean => {
  if (survey?.end === "late" && !survey.isWhole) return false
  const looks = [first, second]
  // A whole message can be withheld after an unfinished one.
  if (survey?.end === "all" && !survey.isWhole) {
    return looks.every((it) => sentToNobody(it) > survey.tally.brokenEntries && hasLostWhole(it, survey))
  }
  return looks.every(isHeldByNobody) ||
    (sentToNobody(first) === sentToNobody(second) && looks.every((it) => hasLostWhole(it, survey)))
}

const isLimit = (rate: unknown): boolean =>
  Predicate.isObject(rate) &&
  [rate["dispatchThrottlingRateInMsg"], rate["dispatchThrottlingRateInByte"]].some((it) => Number(it) > 0)

/** A broker without topic-level policies refuses the topic's own paths. */
const hasRateLimit = (rest: Rest, topicPath: string, subscription: string) => {
  const anyOf = (...paths: ReadonlyArray<string>) =>
    Effect.map(Effect.forEach(paths, (path) => rest.exchange("GET", path)), (all) => all.map(contentOf).some(isLimit))
  const namespace = `namespaces/${topicPath.split("/").slice(1, 3).join("/")}`
  return anyOf(
    `${topicPath}/dispatchRate?applied=true`,
    `${topicPath}/${encodeURIComponent(subscription)}/dispatchRate?applied=true`
  ).pipe(
    Effect.catchReason(
      "PulsarError",
      "NotAllowedError",
      () => anyOf(`${namespace}/dispatchRate`, `${namespace}/subscriptionDispatchRate`)
    )
  )
}

export const makeStallCure = (rest: Rest, topics: Topics): StallCure => ({
  examine: (topic, subscription, unloader) =>
    onTopic(
      "topics.stats",
      topic,
      Effect.fnUntraced(function*({ path }) {
        const look = rest.get(PartitionStats, `${path}/stats`)
        const { subscriptions, subscriptions: { [subscription]: first } } = yield* look
        if (first === undefined || unloaderOf(first) !== unloader || !canAllReceive(first)) return "wait"
        if (yield* hasRateLimit(rest, TopicName.baseOf(path), subscription)) return "rateLimited"
        const { [topic]: storage } = yield* topics.internalStats(topic)
        const deadline = (yield* Clock.currentTimeMillis) + (yield* SurveyMillis)
        const survey = isHeldByNobody(first) || needsAll(first)
          ? yield* surveyorOf(topics).survey(topic, subscription, storage, { deadline, wantsAll: needsAll(first) })
          : undefined
        const names = Object.keys(subscriptions).filter((name) => unloaderOf(subscriptions[name]) !== undefined).sort()
        const [now, round] = [yield* Clock.currentTimeMillis, names.length * turnMillis]
        const turn = Math.ceil((now + turnMillis) / round) * round + names.indexOf(subscription) * turnMillis
        const { ongoingTxnCount, subscriptions: { [subscription]: second } } = yield* Effect.delay(look, turn - now)
        if (second === undefined || !canAllReceive(second)) return "wait"
        // A broker also stops reading at an open transaction, and after many delayed messages.
        const isBehind = ongoingTxnCount === 0 && second.msgDelayed === 0 &&
          hasUnread(storage, storage.cursors[subscription])
        const isStalled = isBlocked(first, second, isBehind) || isWithheld(first, second, survey)
        return isStalled && (yield* Clock.currentTimeMillis) < turn + turnMillis / 2 ? "unload" : "wait"
      })
    ),
  // A repeated request could meet the topic while it is loading.
  unload: (topic) =>
    onTopic("topics.unload", topic, ({ path }) => rest.send("PUT", `${path}/unload`, undefined, { maxRetries: 0 }))
})
