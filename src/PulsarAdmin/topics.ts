/**
 * The admin calls on topics. Many paths of the API take one partition only, so these calls ask each partition.
 */
import * as Effect from "effect/Effect"
import * as Record from "effect/Record"
import { MessageId } from "../MessageId.ts"
import { refusalOf } from "../options/rules.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { ByPartition, Call, PeekedMessage, Topics, TopicStats } from "./admin.ts"
import { countOf } from "./amounts.ts"
import * as Answers from "./answers.ts"
import { isNotAllowed, isNotFound } from "./errors.ts"
import { layoutOf } from "./layouts.ts"
import { onNamespace, onTopic, partsOf, requireUnpadded, type Target } from "./names.ts"
import { checkDelete, checkNewTopic, checkStats } from "./optionRules.ts"
import { explainPeek, messagesOf } from "./peek.ts"
import * as Policies from "./policies.ts"
import { concurrency, conflict, decode, fail, invalid, type Rest } from "./rest.ts"
import { scalableStatsOf } from "./scalableStats.ts"
import { createScalable, deleteScalable, isFound, makeLayoutCalls } from "./scalableTopics.ts"

export const countPartitions = (rest: Rest, { partition, path }: Target): Call<number> =>
  partition >= 0
    ? Effect.succeed(0)
    : Effect.map(rest.get(Answers.Partitions, `${path}/partitions`), ({ partitions }) => partitions)

/** Makes a call on each partition, or on the topic itself when it has no partitions. */
export const eachPartition = <A>(rest: Rest, topic: Target, call: (part: Target) => Call<A>): Call<ByPartition<A>> =>
  Effect.flatMap(
    countPartitions(rest, topic),
    (count) =>
      Effect.all(Object.fromEntries(partsOf(topic, count).map((part) => [part.topic, call(part)])), { concurrency })
  )

/** As `eachPartition`, without the partitions that the broker has deleted for being idle. Their next use creates them again. */
export const eachStoredPartition = <A>(
  rest: Rest,
  topic: Target,
  call: (part: Target) => Call<A>
): Call<ByPartition<A>> =>
  Effect.map(
    eachPartition(
      rest,
      topic,
      (part) =>
        Effect.catchIf(
          Effect.asSome(call(part)),
          (error) => part !== topic && isNotFound(error),
          () => Effect.succeedNone
        )
    ),
    Record.getSomes
  )

/** Empty statistics for an idle partition that was deleted. Undefined for a partition that no broker answers for. */
const statsOfAbsent = (rest: Rest, { path }: Target): Call<Answers.PartitionStats | undefined> =>
  Effect.matchEffect(rest.exchange("GET", `${path}/stats`, undefined, { maxRetries: 0 }), {
    onSuccess: () => Effect.undefined,
    onFailure: (error) => isNotFound(error) ? decode(Answers.PartitionStats, {}) : Effect.undefined
  })

/** The partition count. Fails for a missing topic, for which old brokers answer "0 partitions". */
const countOfExisting = (rest: Rest, topic: Target): Call<number> =>
  Effect.tap(
    countPartitions(rest, topic),
    (count) =>
      count > 0 ? Effect.void : Effect.catchIf(
        Effect.asVoid(rest.get(Answers.Names, `${topic.path}/subscriptions`)),
        // Fall back to the statistics, which cost the broker more but are open to a role that may only produce.
        isNotAllowed,
        () => Effect.asVoid(rest.get(Answers.PartitionStats, `${topic.path}/stats`))
      )
  )

export const statsOf = Effect.fnUntraced(function*(
  rest: Rest,
  topic: Target,
  oldestInBacklog = false
): Effect.fn.Return<TopicStats, PulsarError.PulsarError> {
  const query = `getPreciseBacklog=true&subscriptionBacklogSize=true&getEarliestTimeInBacklog=${oldestInBacklog}`
  const length = yield* countPartitions(rest, topic)
  if (length === 0) {
    const stats = yield* rest.get(Answers.PartitionStats, `${topic.path}/stats?${query}`)
    return { ...stats, partitions: {}, missingPartitions: [] }
  }
  const sums = yield* rest.get(Answers.PartitionedStats, `${topic.path}/partitioned-stats?perPartition=true&${query}`)
  const targets = partsOf(topic, length)
  const all = yield* Effect.forEach(
    targets,
    (part) => part.topic in sums.partitions ? Effect.succeed(sums.partitions[part.topic]) : statsOfAbsent(rest, part),
    { concurrency }
  )
  const names = targets.map(({ topic }) => topic)
  const present = names.filter((_, index) => all[index] !== undefined)
  const parts = all.filter((part) => part !== undefined)
  // List the clients of all partitions. The broker's own totals merge them by list index, which mixes different clients.
  return {
    ...sums,
    publishers: parts.flatMap(({ publishers }) => publishers),
    subscriptions: Record.map(sums.subscriptions, (sum, name) => ({ ...sum, ...Answers.acrossParts(parts, name) })),
    partitions: Object.fromEntries(present.map((name, index) => [name, parts[index]])),
    missingPartitions: names.filter((_, index) => all[index] === undefined)
  }
})

export const peekAt = (rest: Rest, part: Target, path: string): Call<ReadonlyArray<PeekedMessage>> =>
  Effect.flatMap(Effect.catch(rest.exchange("GET", path), ({ reason }) => fail(explainPeek(reason))), (answer) => {
    const found = messagesOf(part, answer)
    return found._tag === "Success"
      ? Effect.succeed(found.success)
      : fail(new PulsarError.ProtocolError({ message: found.failure }))
  })

const idOf = ({ partition }: Target) => ({ batchIndex, entryId, ledgerId }: typeof Answers.Entry.Type) =>
  new MessageId(BigInt.asUintN(64, BigInt(ledgerId)), BigInt.asUintN(64, BigInt(entryId)), partition, batchIndex)

export const systemTopic = /\/__(change_events|transaction_\w+)$|__transaction_pending_ack$/

/** The cursor of a durable subscription has the subscription's name in the encoding of an HTML form. */
const subscriptionOfCursor = (cursor: string): string =>
  /^[\w.*%+-]*$/.test(cursor) ? new URLSearchParams(`name=${cursor}`).get("name")! : cursor

export const makeTopics = (rest: Rest): Topics => {
  const onEach =
    <A>(operation: string, call: (part: Target) => Call<A>, each = eachStoredPartition) => (topic: string) =>
      onTopic(operation, topic, (target) => each(rest, target, call))

  const compact = Effect.fnUntraced(function*(part: Target) {
    const { path } = part
    yield* rest.send("PUT", `${path}/compaction`)
    while (true) {
      const { lastError, status } = yield* rest.get(Answers.Compaction, `${path}/compaction`)
      if (status === "SUCCESS") return
      // Pulsar 5 starts no compaction when nothing was published since the last one. Treat that as success.
      if (status === "NOT_RUN" && (yield* statsOf(rest, part)).subscriptions["__compaction"]?.msgBacklog === 0) return
      if (status !== "RUNNING") {
        const message = `the compaction failed: ${lastError || "the topic was unloaded"}`
        return yield* fail(new PulsarError.ServerError({ message, code: 500 }))
      }
      yield* Effect.sleep("250 millis")
    }
  })

  return {
    ...makeLayoutCalls(rest),
    list: (namespace) =>
      onNamespace(
        "topics.list",
        namespace,
        Effect.fnUntraced(function*(path) {
          const [all, ...partitioned] = yield* Effect.forEach(
            [
              `namespaces/${path}/topics?mode=ALL`,
              `persistent/${path}/partitioned`,
              `non-persistent/${path}/partitioned`
            ],
            (path) => rest.get(Answers.Names, path),
            { concurrency }
          )
          const bases = new Set(partitioned.flat())
          const plain = all.filter((name) => !bases.has(TopicName.baseOf(name)))
          // A broker before Pulsar 5 doesn't have this route.
          const scalable = yield* Effect.catchIf(
            rest.get(Answers.Names, `scalable/${path}`),
            (error) => isNotAllowed(error) || isNotFound(error),
            () => Effect.succeed([])
          )
          return [...new Set([...bases, ...plain, ...scalable])].filter((name) => !systemTopic.test(name)).sort()
        })
      ),
    exists: (topic) =>
      onTopic(
        "topics.exists",
        topic,
        (target) => isFound(countOfExisting(rest, target)),
        (target) => isFound(layoutOf(rest, target))
      ),
    create: (topic, options) =>
      onTopic(
        "topics.create",
        topic,
        ({ path }) =>
          Effect.flatMap(
            Effect.andThen(requireUnpadded(topic), checkNewTopic(options)),
            ({ partitions: count, segments }) =>
              segments !== undefined
                ? invalid("only a scalable topic has segments; name it topic://tenant/namespace/topic")
                : count === 0
                ? rest.send("PUT", path)
                : rest.send("PUT", `${path}/partitions`, count)
          ),
        (target) =>
          Effect.flatMap(checkNewTopic(options), ({ partitions, segments = 1 }) =>
            partitions > 0
              ? invalid("a scalable topic has segments, and no partitions")
              : createScalable(rest, target, segments, isFound(countOfExisting(rest, target.classic))))
      ),
    partitions: (topic) =>
      onTopic(
        "topics.partitions",
        topic,
        (target) => countOfExisting(rest, target),
        (target) => Effect.as(layoutOf(rest, target), 0)
      ),
    setPartitions: (topic, partitions) =>
      onTopic(
        "topics.setPartitions",
        topic,
        Effect.fnUntraced(function*(target) {
          const wanted = yield* countOf("partitions", partitions, 1)
          const count = yield* countOfExisting(rest, target)
          if (count === 0 || wanted < count) {
            const message = count === 0
              ? "a topic without partitions cannot get partitions; create a new topic"
              : `the topic has ${count} partitions, and Pulsar cannot remove a partition`
            return yield* conflict(message)
          }
          if (wanted > count) yield* rest.send("POST", `${target.path}/partitions`, wanted)
        })
      ),
    delete: (topic, options) =>
      onTopic(
        "topics.delete",
        topic,
        (target) =>
          Effect.flatMap(
            Effect.zip(checkDelete(options), countPartitions(rest, target)),
            ([{ force }, count]) =>
              rest.send(
                "DELETE",
                // All partitions share one schema, which Pulsar 2.10 would delete along with a single partition.
                `${target.path}${count > 0 ? "/partitions" : ""}?force=${force}&deleteSchema=${target.partition < 0}`
              )
          ),
        (target) => deleteScalable(rest, target, options)
      ),
    unload: (topic) => onTopic("topics.unload", topic, ({ path }) => rest.send("PUT", `${path}/unload`)),
    terminate: onEach(
      "topics.terminate",
      (part) => Effect.map(rest.post(Answers.Entry, `${part.path}/terminate`), idOf(part)),
      // Terminate every partition, even a deleted idle one. Otherwise it could be written to later.
      eachPartition
    ),
    compact: (topic) => Effect.asVoid(onEach("topics.compact", compact)(topic)),
    lookup: onEach("topics.lookup", ({ path }) => rest.get(Answers.Owner, `/lookup/v2/topic/${path}`)),
    lastMessageIds: onEach(
      "topics.lastMessageIds",
      (part) => Effect.map(rest.get(Answers.Entry, `${part.path}/lastMessageId`), idOf(part))
    ),
    messageIdsAt: (topic, time) =>
      onEach(
        "topics.messageIdsAt",
        (part) =>
          typeof time?.getTime !== "function"
            ? invalid(refusalOf("the time", time, "a Date, such as new Date(DateTime.toEpochMillis(dateTime))"))
            : Effect.map(rest.get(Answers.Entry, `${part.path}/messageid/${time.getTime()}`), idOf(part))
      )(topic),
    peek: (topic, { entryId, ledgerId }) =>
      onTopic("topics.peek", topic, (part) => peekAt(rest, part, `${part.path}/ledger/${ledgerId}/entry/${entryId}`)),
    stats: (topic, options) =>
      onTopic(
        "topics.stats",
        topic,
        (target) =>
          Effect.flatMap(checkStats(options), ({ oldestInBacklog }) => statsOf(rest, target, oldestInBacklog)),
        (target) => Effect.andThen(checkStats(options), scalableStatsOf(rest, target))
      ),
    internalStats: onEach("topics.internalStats", ({ path }) =>
      Effect.map(
        rest.get(Answers.InternalStats, `${path}/internalStats`),
        (stats) => ({ ...stats, cursors: Record.mapKeys(stats.cursors, subscriptionOfCursor) })
      )),
    policies: (topic) => onTopic("topics.policies", topic, ({ path }) => Policies.readOfTopic(rest, path)),
    retention: (topic) =>
      onTopic("topics.retention", topic, ({ path }) => Policies.appliedRetention(rest, TopicName.baseOf(path))),
    setPolicies: (topic, changes) =>
      onTopic(
        "topics.setPolicies",
        topic,
        ({ path }) =>
          Effect.flatMap(
            Policies.checkChanges("topic", changes),
            (checked) => Policies.changeTopic(rest, path, checked)
          )
      )
  }
}
