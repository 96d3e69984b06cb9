/**
 * Decides where `letters resend` sends each dead letter, and which ones it leaves alone. `lookAtTarget` asks the broker;
 * the rest is pure. A dead letter is acknowledged once its copy is sent, so it is resent only if a subscription or
 * retention will keep the copy.
 */
import * as Effect from "effect/Effect"
import { keyOf } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { keepsMessages } from "../../PulsarAdmin/keeping.ts"
import { compactionSubscription } from "../../PulsarAdmin/verdict.ts"
import * as TopicName from "../../TopicName.ts"
import { counted, fullName, letterBaseOf, shortName } from "../output/table.ts"
import { durableSubscriptions } from "../subscriptions/backlog.ts"
import type { Letter } from "./letterList.ts"

export interface Route {
  /** The dead letter topic. */
  readonly topic: string
  readonly to: string | undefined
  readonly toRetry: boolean
  readonly allSubscriptions: boolean
  readonly force: boolean
}

export interface Target {
  /**
   * The subscriptions of the destination topic that would get a resent message, without the broker's own and without
   * readers.
   */
  readonly subscriptions: ReadonlyArray<string>
  /** The subscriptions that exist on every partition of the destination topic. */
  readonly everywhere: ReadonlyArray<string>
  readonly hasRetention: boolean
  readonly isCompacted: boolean
}

/** For each topic, its `Target`, or the reason why no copy can be sent there. */
export type Targets = ReadonlyMap<string, Target | string>

export type Waiting = Pick<Letter, "messageId" | "originTopic" | "originSubscription" | "key" | "obstacle">

export const lookAtTarget = Effect.fnUntraced(
  function*(topic: string) {
    const { topics } = yield* PulsarAdmin.PulsarAdmin
    const stats = yield* topics.stats(topic)
    if (stats.missingPartitions.length > 0) return `no broker serves ${shortName(stats.missingPartitions[0])}`
    const parts = Object.keys(stats.partitions).length > 0 ? Object.values(stats.partitions) : [stats]
    const isEverywhere = (name: string) =>
      stats.uncoveredSegments === undefined
        ? parts.every(({ subscriptions }) => Object.hasOwn(subscriptions, name))
        : stats.uncoveredSegments[name]?.length === 0
    const subscriptions = durableSubscriptions(stats).sort()
    const everywhere = subscriptions.filter(isEverywhere)
    // Assume no retention if the request fails, because only an admin of the tenant may read policies.
    const hasRetention = everywhere.length === 0 && (yield* Effect.match(topics.retention(topic), {
      onFailure: () => false,
      onSuccess: keepsMessages
    }))
    return {
      subscriptions,
      everywhere,
      hasRetention,
      isCompacted: isEverywhere(compactionSubscription)
    } satisfies Target
  },
  (look, topic) =>
    Effect.catchIf(look, PulsarAdmin.isNotFound, () => Effect.succeed(`${shortName(topic)} does not exist`))
)

/**
 * The topics to which a dead letter may be resent, the likeliest first. The retry topic's name is also guessed from the
 * dead letter topic's, because the message doesn't always give it: the Go client records no subscription, and a consumer
 * of several topics names its retry topic after the first topic.
 */
export const candidatesOf = ({ originSubscription, originTopic }: Waiting, route: Route): ReadonlyArray<string> => {
  const origin = originTopic && letterBaseOf(TopicName.baseOf(originTopic))
  const names = route.to !== undefined ? [route.to] : !route.toRetry ? [originTopic] : [
    origin?.endsWith("-RETRY") ? origin : origin && originSubscription && `${origin}-${originSubscription}-RETRY`,
    /^.*(?=-DLQ$)/.exec(TopicName.baseOf(route.topic))?.[0].concat("-RETRY")
  ]
  return [...new Set(names.flatMap((name) => name && TopicName.parse(name)._tag === "Success" ? [fullName(name)] : []))]
}

/** The subscriptions of a topic that have had the original, and haven't failed on it. A letter may not name the one that has. */
const bystandersOf = (topic: string, { subscriptions }: Target, { originSubscription, originTopic }: Waiting) => {
  const isOrigin = originTopic !== null && TopicName.parse(originTopic)._tag === "Success" &&
    TopicName.baseOf(fullName(originTopic)) === TopicName.baseOf(topic)
  if (!isOrigin || (!originSubscription && subscriptions.length === 1)) return []
  return subscriptions.filter((name) => name !== originSubscription)
}

const obstacleAt = (topic: string, target: Target | string, letter: Waiting, route: Route): string | undefined => {
  if (typeof target === "string") return target
  const { everywhere, hasRetention, isCompacted, subscriptions } = target
  if (route.toRetry) {
    const failed = letter.originSubscription || subscriptions[0]
    if (!everywhere.includes(failed)) return `${shortName(topic)} has no subscription ${failed ?? "at all"}`
    return subscriptions.length > 1
      ? `${shortName(topic)} has the subscriptions ${subscriptions.join(", ")}`
      : undefined
  }
  const bystanders = route.allSubscriptions ? [] : bystandersOf(topic, target, letter)
  if (bystanders.length > 0) {
    return `${bystanders.join(", ")} on ${shortName(topic)} would handle it again; give the consumer that failed ` +
      "deadLetter: { retryTopic: true } and pass --to-retry, or pass --all-subscriptions"
  }
  return route.force || everywhere.length > 0 || hasRetention || (isCompacted && letter.key !== null)
    ? undefined
    : `${shortName(topic)} has no subscription and no retention that this role can see, so the copy would be lost; ` +
      "create the subscription, or pass --force"
}

type Decision = { readonly letter: Waiting } & ({ readonly topic: string } | { readonly obstacle: string })

const decide = (letter: Waiting, route: Route, targets: Targets): Decision => {
  if (letter.obstacle !== null) return { letter, obstacle: letter.obstacle }
  const candidates = candidatesOf(letter, route)
  if (candidates.length === 0) return { letter, obstacle: "it names no topic; pass --to" }
  const obstacles = candidates.map((topic) => obstacleAt(topic, targets.get(topic)!, letter, route))
  if (obstacles.includes(undefined)) return { letter, topic: candidates[obstacles.indexOf(undefined)] }
  const hint = route.toRetry
    ? "; name the failed subscription's own retry topic with --to, or replace --to-retry with --all-subscriptions"
    : ""
  return { letter, obstacle: obstacles[0] + hint }
}

/**
 * Resends no dead letter of a batch unless all of the batch can be resent. A broker without batch index acknowledgement
 * ignores the acknowledgement of a part of a batch, and other brokers forget it at an unload.
 */
const keepBatchesWhole = (decisions: ReadonlyArray<Decision>): ReadonlyArray<Decision> => {
  const entryOf = ({ letter: { messageId } }: Decision) => `${keyOf(messageId)}:${messageId.partition}`
  const byEntry = Map.groupBy(decisions, entryOf)
  const obstacles = new Map(Array.from(byEntry, ([entry, same]) => {
    const { batchSize } = same[0].letter.messageId
    return [
      entry,
      same.length < batchSize
        ? `it shares a batch with ${
          counted(batchSize - same.length, "letter")
        } that you did not choose, and a part of ` +
          "a batch would be resent again; pass --whole-batches"
        : same.some((one) => "obstacle" in one)
        ? "it shares a batch with a letter that stays"
        : undefined
    ]
  }))
  return decisions.map((one) => {
    const obstacle = obstacles.get(entryOf(one))
    return "topic" in one && obstacle !== undefined ? { letter: one.letter, obstacle } : one
  })
}

export const planResend = (letters: ReadonlyArray<Waiting>, route: Route, targets: Targets) => {
  const decisions = keepBatchesWhole(letters.map((letter) => decide(letter, route, targets)))
  const going = decisions.filter((one) => "topic" in one)
  const staying = decisions.filter((one) => "obstacle" in one)
  const receiversOf = (topic: string) => (targets.get(topic) as Target).subscriptions
  return {
    going,
    staying,
    receiversOf,
    /** The lines of the plan that name the subscriptions that get the resent messages, one line per topic. */
    deliveries: Array.from(Map.groupBy(going, ({ topic }) => topic), ([topic, same]) => {
      const receivers = receiversOf(topic)
      return `${shortName(topic)} gets ${counted(same.length, "copy", "copies")}, for ` +
        (receivers.length === 0 ? "no subscription" : receivers.join(", "))
    }),
    /** Why some dead letters are not resent, one line per reason. */
    refusals: Array.from(
      Map.groupBy(staying, ({ obstacle }) => obstacle),
      ([obstacle, [{ letter }, ...more]]) =>
        `letter ${letter.messageId} stays${more.length > 0 ? `, like ${more.length} more` : ""}: ${obstacle}`
    )
  }
}
