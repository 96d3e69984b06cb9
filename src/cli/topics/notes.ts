/**
 * The notes of `stats` and `letters`: policies that lose messages or void an option, which no client sees at run time. They may be
 * intended, so they are no findings. `notesOf` decides, and is pure; `findNotes` asks the broker.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { Names } from "../../PulsarAdmin/answers.ts"
import { keepsMessages } from "../../PulsarAdmin/keeping.ts"
import { onTopic } from "../../PulsarAdmin/names.ts"
import { concurrency, decode } from "../../PulsarAdmin/rest.ts"
import { systemTopic } from "../../PulsarAdmin/topics.ts"
import * as TopicName from "../../TopicName.ts"
import { policyCommand, quoted, subscribeCommand } from "../../Warnings/commandText.ts"
import { letterExpiryText, letterTtlText } from "../../Warnings/letterExpiry.ts"
import { fullName, shortName } from "../output/table.ts"

export interface Note {
  readonly code:
    | "letters_expire"
    | "messages_not_kept"
    | "delayed_may_expire"
    | "subscription_not_replicated"
    | "segments_not_subscribed"
  /** The full name of the topic whose policy it is. */
  readonly topic: string
  readonly subscription: string | null
  readonly message: string
}

interface Facts {
  readonly topic: string
  readonly stats: PulsarAdmin.TopicStats
  readonly holdsLetters: boolean
  readonly ttl: Duration.Duration | undefined
  readonly hasRetention: boolean
  readonly compactionThreshold: number
  readonly clusters: ReadonlyArray<string>
  /** The dead letter and retry topics of the subscriptions. */
  readonly letterTopics: ReadonlyArray<{ readonly topic: string; readonly ttl: Duration.Duration | undefined }>
  /** The dead letter topics whose subscriptions expire. */
  readonly expiring: ReadonlyArray<{ readonly topic: string; readonly expiry: Duration.Duration }>
}

const notesOf = (facts: Facts): ReadonlyArray<Note> => {
  const { clusters, holdsLetters, stats, topic, ttl } = facts
  const name = shortName(topic)
  const durable = Object.entries(stats.subscriptions).filter(([, own]) => own.durable)
  // The messages of a replicated topic may be meant for the subscriptions of another cluster.
  const isLocal = clusters.length === 1 && Object.keys(stats.replication).length === 0
  const notes: Array<Note> = []
  const add = (code: Note["code"], message: string, about?: Partial<Note>) =>
    notes.push({ code, topic, subscription: null, message, ...about })

  for (const one of holdsLetters ? [{ topic, ttl }] : facts.letterTopics) {
    if (one.ttl !== undefined) add("letters_expire", letterTtlText(shortName(one.topic), one.ttl), { topic: one.topic })
  }
  for (const one of facts.expiring) {
    add("letters_expire", letterExpiryText(shortName(one.topic), one.expiry), { topic: one.topic })
  }
  // A topic that was compacted by hand has the durable subscription __compaction.
  if (durable.length === 0 && !facts.hasRetention && facts.compactionThreshold <= 0 && isLocal) {
    add(
      "messages_not_kept",
      `${name} has no durable subscription and no retention, so the broker deletes its messages, often within a minute; ` +
        `run ${subscribeCommand(name, "NAME")} --at earliest, or ${policyCommand(name, "retention=7d")}`
    )
  }
  for (const [subscription, { msgDelayed, replicated }] of durable) {
    // The delayed messages of a retry topic have their note already.
    if (msgDelayed > 0 && ttl !== undefined && !holdsLetters) {
      add(
        "delayed_may_expire",
        `${subscription} has delayed messages and ${name} has a TTL of ${
          Duration.format(ttl)
        }, which counts from the send, so the broker ` +
          `can drop a message whose delay is longer; keep delays shorter, or run ${policyCommand(name, "ttl=0")}`,
        { subscription }
      )
    }
    if (replicated && isLocal) {
      add(
        "subscription_not_replicated",
        `${subscription} is marked as replicated, but ${name} is only on the cluster ${
          clusters[0]
        }, so no other cluster ` +
          `gets its position; run pulsar-admin namespaces set-clusters ${
            quoted(TopicName.namespaceIn(topic))
          } --clusters ${quoted(clusters[0])},OTHER`,
        { subscription }
      )
    }
  }
  return notes
}

const gapsOf = (
  topic: string,
  { subscriptions, uncoveredSegments = {} }: PulsarAdmin.TopicStats
): ReadonlyArray<Note> =>
  Object.entries(uncoveredSegments).filter(([name, ids]) => ids.length > 0 && subscriptions[name].durable).map((
    [subscription, ids]
  ) => ({
    code: "segments_not_subscribed",
    topic,
    subscription,
    message:
      `${subscription} is missing on segment ${ids.join(", ")}, so its backlog lacks their messages, and it can lose ` +
      `them; run ${subscribeCommand(topic, subscription)}`
  }))

/** The value in effect: the topic's, or else the namespace's or the broker's. */
const applied = <A>({ request }: PulsarAdmin.Service, topic: string, policy: string, schema: Schema.Decoder<A>) =>
  onTopic(
    "topics.policies",
    topic,
    ({ path }) => Effect.flatMap(request("GET", `${path}/${policy}?applied=true`), (content) => decode(schema, content))
  )

/** Lists the namespace once, because most subscriptions have neither topic. */
const letterTopicsOf = Effect.fnUntraced(
  function*(admin: PulsarAdmin.Service, topic: string, { subscriptions }: PulsarAdmin.TopicStats) {
    const names = Object.keys(subscriptions).flatMap((one) => [`${topic}-${one}-DLQ`, `${topic}-${one}-RETRY`])
    if (names.length === 0) return []
    const existing = new Set(yield* admin.topics.list(TopicName.namespaceIn(topic)))
    return yield* Effect.forEach(
      names.filter((one) => existing.has(one)),
      (one) => Effect.map(admin.messageTtl!(one), (ttl) => ({ topic: one, ttl })),
      { concurrency }
    )
  },
  Effect.orElseSucceed(() => [])
)

/** A retry topic is left out, because its subscription has the same consumers as the main one. */
const expiringOf = ({ subscriptionExpiry }: PulsarAdmin.Service, topics: ReadonlyArray<string>) =>
  Effect.forEach(
    topics.filter((topic) => !topic.endsWith("-RETRY")),
    (topic) => Effect.map(subscriptionExpiry!(topic), (expiry) => expiry === undefined ? [] : [{ topic, expiry }]),
    { concurrency }
  ).pipe(Effect.map((all) => all.flat()), Effect.orElseSucceed(() => []))

/**
 * Gives no notes unless the broker tells all four policies, because a guess would be a false alarm. They are asked one by one, so a
 * role that may not read them causes one refusal.
 */
export const findNotes = Effect.fnUntraced(
  function*(given: string, stats: PulsarAdmin.TopicStats | undefined, options?: { readonly holdsLetters: boolean }) {
    const topic = TopicName.baseOf(fullName(given))
    if (stats === undefined || stats.missingPartitions.length > 0) return []
    if (TopicName.isScalable(topic)) return gapsOf(topic, stats)
    if (!TopicName.isPersistent(topic) || systemTopic.test(topic)) return []
    const admin = yield* PulsarAdmin.PulsarAdmin
    const holdsLetters = options?.holdsLetters ?? /-(DLQ|RETRY)$/.test(topic)
    const policies = yield* Effect.all({
      compactionThreshold: applied(admin, topic, "compactionThreshold", Schema.Number),
      ttl: admin.messageTtl!(topic),
      clusters: applied(admin, topic, "replication", Names),
      hasRetention: Effect.map(admin.topics.retention(topic), keepsMessages)
    })
    const letterTopics = holdsLetters ? [] : yield* letterTopicsOf(admin, topic, stats)
    const expiring = yield* expiringOf(admin, holdsLetters ? [topic] : letterTopics.map((one) => one.topic))
    return notesOf({ ...policies, topic, stats, holdsLetters, letterTopics, expiring })
  },
  Effect.orElseSucceed((): ReadonlyArray<Note> => [])
)
