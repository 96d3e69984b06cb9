/**
 * The table of policies: for each one its paths, and its form on the wire. Namespaces and topics share the table.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Equal from "effect/Equal"
import * as Schema from "effect/Schema"
import { withTimeLimit } from "../internal/withTimeLimit.ts"
import type { Call, NamespaceChanges, NamespacePolicies, TopicChanges, TopicPolicies } from "./admin.ts"
import { countOf, requireUnit, sizeOf, timeOf } from "./amounts.ts"
import * as Answers from "./answers.ts"
import { isConflict } from "./errors.ts"
import { concurrency, decode, invalid, type Rest } from "./rest.ts"

/**
 * The input type of each policy. `number` stands in for all forms of times and sizes, whose full unions are too large for
 * the compiler.
 */
type Inputs = Required<NamespacePolicies<number> & TopicPolicies<number>>
type Retention = NonNullable<TopicPolicies["retention"]>
type Level = "namespace" | "topic"

interface Policy<Input> {
  /** Where a namespace has this policy: the REST path below the namespace, and the field in the JSON of its policies. */
  readonly namespace?: readonly [path: string, field: string]
  /** Where a topic has this policy: the REST paths below the topic for writing and, if it differs, for reading. */
  readonly topic?: readonly [write: string, read?: string]
  readonly encode: (input: Input, name: string) => Call<unknown>
  readonly decode: (content: unknown) => Call<unknown>
  /** Maps a written value to what the broker returns for it, where the two differ. */
  readonly shownAs?: (body: unknown) => unknown
}

const mebibyte = 1024 * 1024
const reading =
  <A>(schema: Schema.Decoder<A>, convert: (answer: A) => unknown = (answer) => answer) => (content: unknown) =>
    Effect.map(decode(schema, content), convert)
const asCount = { encode: (count: number, name: string) => countOf(name, count, 0), decode: reading(Schema.Number) }

const quota = (type: string) =>
  ({
    namespace: [`backlogQuota?backlogQuotaType=${type}`, "backlog_quota_map"],
    topic: [`backlogQuota?backlogQuotaType=${type}`, "backlogQuotaMap"],
    shownAs: (body: unknown) => ({ [type]: body })
  }) as const

const table: { readonly [Name in keyof Inputs]: Policy<Inputs[Name]> } = {
  retention: {
    namespace: ["retention", "retention_policies"],
    topic: ["retention"],
    encode: Effect.fnUntraced(function*(retention) {
      if (typeof retention !== "object" || Object.keys(retention).some((key) => key !== "time" && key !== "size")) {
        return yield* invalid("retention has a time, a size, or both, like { time: \"7 days\" }")
      }
      const minutes = yield* timeOf("retention.time", retention.time ?? Infinity, 60_000, -1)
      yield* requireUnit("retention.size", retention.size, "MiB", "B")
      const size = yield* sizeOf("retention.size", retention.size ?? Infinity, mebibyte)
      // A broker accepts zero retention only if time and size are both zero. So if either is zero, send zero for both.
      return { retentionTimeInMinutes: size && minutes, retentionSizeInMB: minutes && size }
    }),
    decode: reading(Answers.Retention, ({ retentionSizeInMB: size, retentionTimeInMinutes: time }) => ({
      ...(time >= 0 && { time: Duration.minutes(time) }),
      ...(size >= 0 && { size: `${size} MiB` })
    }))
  },
  ttl: {
    namespace: ["messageTTL", "message_ttl_in_seconds"],
    topic: ["messageTTL"],
    encode: (ttl, name) => timeOf(name, ttl, 1000, 0),
    decode: reading(Schema.Number, Duration.seconds)
  },
  backlogQuota: {
    ...quota("destination_storage"),
    encode: ({ policy, size }) =>
      Effect.map(sizeOf("backlogQuota.size", size), (limitSize) => ({ limitSize, limitTime: -1, policy })),
    decode: reading(
      Answers.Quotas,
      ({ destination_storage: set }) =>
        set && { size: set.limitSize < 0 ? Infinity : set.limitSize, policy: set.policy }
    )
  },
  backlogAgeQuota: {
    ...quota("message_age"),
    encode: ({ age, policy }) =>
      Effect.map(timeOf("backlogAgeQuota.age", age, 1000, -1), (limitTime) => ({ limitSize: -1, limitTime, policy })),
    decode: reading(
      Answers.Quotas,
      ({ message_age: set }) =>
        set && { age: set.limitTime < 0 ? Duration.infinity : Duration.seconds(set.limitTime), policy: set.policy }
    )
  },
  deduplication: {
    namespace: ["deduplication", "deduplicationEnabled"],
    topic: ["deduplicationEnabled"],
    encode: Effect.succeed,
    decode: reading(Schema.Boolean)
  },
  schemaCompatibility: {
    namespace: ["schemaCompatibilityStrategy", "schema_compatibility_strategy"],
    topic: ["schemaCompatibilityStrategy"],
    encode: Effect.succeed,
    decode: reading(Schema.String, (rule) => rule === "UNDEFINED" ? undefined : rule)
  },
  maxUnackedPerConsumer: {
    namespace: ["maxUnackedMessagesPerConsumer", "max_unacked_messages_per_consumer"],
    topic: ["maxUnackedMessagesOnConsumer"],
    ...asCount
  },
  maxUnackedPerSubscription: {
    namespace: ["maxUnackedMessagesPerSubscription", "max_unacked_messages_per_subscription"],
    topic: ["maxUnackedMessagesOnSubscription"],
    ...asCount
  },
  autoCreateTopics: {
    namespace: ["autoTopicCreation", "autoTopicCreationOverride"],
    encode: (choice) =>
      typeof choice === "boolean"
        ? Effect.succeed({ allowAutoTopicCreation: choice, ...(choice && { topicType: "non-partitioned" }) })
        : Effect.map(
          countOf("autoCreateTopics.partitions", choice.partitions, 1),
          (defaultNumPartitions) => ({ allowAutoTopicCreation: true, topicType: "partitioned", defaultNumPartitions })
        ),
    decode: reading(
      Answers.TopicCreation,
      (set) =>
        set.allowAutoTopicCreation && (set.topicType !== "partitioned" || { partitions: set.defaultNumPartitions })
    )
  },
  autoCreateSubscriptions: {
    namespace: ["autoSubscriptionCreation", "autoSubscriptionCreationOverride"],
    encode: (allowAutoSubscriptionCreation) => Effect.succeed({ allowAutoSubscriptionCreation }),
    decode: reading(Answers.SubscriptionCreation, (set) => set.allowAutoSubscriptionCreation)
  },
  maxMessageSize: {
    topic: ["maxMessageSize"],
    encode: (size, name) => sizeOf(name, size),
    decode: reading(Schema.Number)
  }
}

/** The policies that exist at this level (namespace or topic), by name. */
export const policiesOf = (level: Level): ReadonlyMap<string, Policy<never>> =>
  new Map(Object.entries(table).filter(([, policy]) => policy[level] !== undefined))

/** A checked change. A change without a body removes the policy. */
interface Change {
  readonly name: string
  readonly policy: Policy<never>
  readonly body: unknown
}

export const checkChanges = (level: Level, changes: NamespaceChanges | TopicChanges): Call<ReadonlyArray<Change>> =>
  Effect.forEach(Object.entries(changes).filter(([, input]) => input !== undefined), ([name, input]) => {
    const known = policiesOf(level)
    const policy = known.get(name)
    if (policy === undefined) return invalid(`a ${level} has no policy ${name}; it has ${[...known.keys()].join(", ")}`)
    return Effect.map(
      input === null ? Effect.void : policy.encode(input as never, name),
      (body) => ({ name, policy, body })
    )
  })

const valueOf = (policy: Policy<never>, content: unknown): Call<unknown> =>
  content === undefined ? Effect.void : policy.decode(content)

const readAll = (level: Level, read: (policy: Policy<never>) => Call<unknown>) =>
  Effect.map(
    Effect.forEach(policiesOf(level), ([name, policy]) => Effect.map(read(policy), (value) => [name, value]), {
      concurrency
    }),
    (entries) => Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  )

export const readOfNamespace = (rest: Rest, path: string): Call<NamespacePolicies> =>
  Effect.flatMap(
    rest.get(Schema.Record(Schema.String, Schema.Unknown), path),
    (document) => readAll("namespace", (policy) => valueOf(policy, document[policy.namespace![1]]))
  )

const readOne = (rest: Rest, path: string, policy: Policy<never>) =>
  Effect.flatMap(rest.get(Schema.Unknown, `${path}/${policy.topic!.at(-1)}`), (content) => valueOf(policy, content))

export const readOfTopic = (rest: Rest, path: string): Call<TopicPolicies> =>
  readAll("topic", (policy) => readOne(rest, path, policy))

/** The retention that applies to a topic. A broker without topic-level policies refuses the topic's own path. */
export const appliedRetention = (rest: Rest, topicPath: string): Call<Retention> => {
  const namespace = topicPath.split("/").slice(1, 3).join("/")
  return rest.get(Schema.Unknown, `${topicPath}/retention?applied=true`).pipe(
    Effect.catchReason(
      "PulsarError",
      "NotAllowedError",
      () => rest.get(Schema.Unknown, `namespaces/${namespace}/retention`)
    ),
    Effect.flatMap((content) => table.retention.decode(content ?? {}) as Call<Retention>)
  )
}

/**
 * A broker keeps the retention above both quotas after each single change, so the right order depends on the old values. The
 * quotas are tried first, because a broker compares the retention with its own default where a quota is not set yet.
 */
const linked: ReadonlyArray<string> = ["backlogQuota", "backlogAgeQuota", "retention"] satisfies Array<keyof Inputs>

/** Applies changes one by one, up to the first failure. They keep their order, except that linked ones go as the broker accepts them. */
export const applyInOrder = Effect.fnUntraced(
  function*<A extends { readonly name: string }>(changes: ReadonlyArray<A>, apply: (change: A) => Call) {
    const pending = new Set(changes)
    const applyAny = ([first, ...others]: ReadonlyArray<A>): Call<A> =>
      Effect.catch(Effect.as(apply(first), first), (error) =>
        isConflict(error) && others.length > 0
          ? Effect.mapError(applyAny(others), (other) => isConflict(other) ? error : other)
          : Effect.fail(error))
    for (const change of changes) {
      while (pending.has(change)) {
        const candidates = linked.includes(change.name)
          ? linked.flatMap((one) => [...pending].filter(({ name }) => name === one))
          : [change]
        pending.delete(yield* applyAny(candidates))
      }
    }
  }
)

export const changeNamespace = (rest: Rest, path: string, changes: ReadonlyArray<Change>): Call =>
  applyInOrder(changes, ({ body, policy }) => {
    const to = `${path}/${policy.namespace![0]}`
    return policy === table.schemaCompatibility
      ? rest.send("PUT", to, body ?? "UNDEFINED")
      : rest.send(body === undefined ? "DELETE" : "POST", to, body)
  })

export const changeTopic = (rest: Rest, path: string, changes: ReadonlyArray<Change>): Call =>
  applyInOrder(
    changes,
    Effect.fnUntraced(function*({ body, policy }) {
      const to = `${path}/${policy.topic![0]}`
      if (body === undefined) yield* rest.send("DELETE", to)
      else if (policy === table.ttl) yield* rest.send("POST", `${to}?messageTTL=${body}`)
      else yield* rest.send(policy === table.schemaCompatibility ? "PUT" : "POST", to, body)
      // Wait until the broker reports the new value. The broker rewrites all policies of a topic from its cache, so the next
      // change would undo this one if the cache still lacked it.
      const wanted = yield* valueOf(policy, policy.shownAs?.(body) ?? body)
      const shown = Effect.gen(function*() {
        while (!Equal.equals(yield* readOne(rest, path, policy), wanted)) yield* Effect.sleep("50 millis")
      })
      yield* withTimeLimit(shown, rest.timeout, "admin")
    })
  )
