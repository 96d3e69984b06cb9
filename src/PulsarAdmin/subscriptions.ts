/**
 * The admin calls on subscriptions.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import type { Position } from "../Consumer/position.ts"
import * as MessageId from "../MessageId.ts"
import { isEnd } from "../MessageId/entryOrder.ts"
import { choiceOf, dateTimeAdvice, durationOf, refusalOf } from "../options/rules.ts"
import * as PulsarError from "../PulsarError.ts"
import { futureText, isFuture, positionTimeText } from "../Warnings/timeUnit.ts"
import type { Call, PeekedMessage, Subscriptions, TopicStats } from "./admin.ts"
import { countOf, requireUnit, timeOf } from "./amounts.ts"
import * as Answers from "./answers.ts"
import { isAlreadyThere, isConflict, isNotAllowed, isNotFound } from "./errors.ts"
import { onTopic, partsOf, requireUnpadded, type ScalableTarget, segmentOf, type Target } from "./names.ts"
import { checkCounting, checkDelete, checkNewSubscription } from "./optionRules.ts"
import { fail, invalid, noSubscription, type Rest } from "./rest.ts"
import { scalableStatsOf } from "./scalableStats.ts"
import { makeScalableSubscriptions } from "./scalableSubscriptions.ts"
import { locate } from "./storage.ts"
import { countPartitions, eachPartition, eachStoredPartition, peekAt, statsOf } from "./topics.ts"

/** A position as a message id, or as milliseconds since 1970. */
const resolve = Effect.fnUntraced(function*(position: Position) {
  const end = choiceOf(["earliest", "latest"], position)
  if (end !== undefined) return MessageId[end]
  if (MessageId.isMessageId(position)) return position
  yield* requireUnit("ago", Object(position).ago, "seconds", "millis")
  const now = yield* Clock.currentTimeMillis
  const millis = typeof position === "number" || position instanceof Date
    ? Math.ceil(Number(position))
    : Option.match(Option.fromUndefinedOr(durationOf(typeof position === "object" && position?.ago)), {
      onNone: () => NaN,
      onSome: (ago) => Math.max(0, Math.ceil(now - Duration.toMillis(ago)))
    })
  const slip = positionTimeText(position, millis, now)
  if (slip !== undefined) return yield* invalid(slip)
  if (isFuture(millis, now)) return yield* invalid(futureText(millis))
  return Number.isSafeInteger(millis) && millis >= 0
    ? millis
    : yield* invalid(
      refusalOf("the position", position, `"earliest", "latest", a message id, a Date, or { ago: "2 hours" }`) +
        dateTimeAdvice(position)
    )
})

const bodyOf = (id: MessageId.MessageId) => {
  const { entryId, ledgerId } = id.firstChunk ?? id
  return {
    ledgerId: BigInt.asIntN(64, ledgerId),
    entryId: BigInt.asIntN(64, entryId),
    ...(id.batchIndex > 0 && { batchIndex: id.batchIndex })
  }
}

/** The largest backlog whose messages a broker is asked to count. The entry limit is the broker's own default. */
export const countable = { entries: 10_000, bytes: 64 * 1024 * 1024 }

const backlogIn = (name: string) => ({ missingPartitions, subscriptions }: TopicStats): Call<number> =>
  missingPartitions.length > 0
    ? fail(new PulsarError.ServiceNotReadyError({ message: `no broker answers for ${missingPartitions.join(", ")}` }))
    : Object.hasOwn(subscriptions, name)
    ? Effect.succeed(subscriptions[name].msgBacklog)
    : noSubscription(name)

/** The path of the subscription on a topic or partition. */
type PathOn = (target: Target) => string

const onSubscription =
  <Args extends ReadonlyArray<unknown>, A>(
    verb: string,
    call: (subject: { readonly topic: Target; readonly name: string; readonly on: PathOn }, ...args: Args) => Call<A>,
    scalable?: (topic: ScalableTarget, name: string, ...args: Args) => Call<A>
  ) =>
  (topic: string, name: string, ...args: Args): Call<A> =>
    onTopic(`subscriptions.${verb}`, topic, (topic) =>
      Effect.flatMap(
        segmentOf("subscription", name),
        // Encode the subscription's name a second time, because a broker URL-decodes it twice.
        (segment) =>
          call({ topic, name, on: ({ path }) => `${path}/subscription/${encodeURIComponent(segment)}` }, ...args)
      ), scalable && ((topic) => scalable(topic, name, ...args)))

export const makeSubscriptions = (rest: Rest): Subscriptions => {
  const scalable = makeScalableSubscriptions(rest)
  const list = ({ path }: Target) => rest.get(Answers.Names, `${path}/subscriptions`)

  const requireOnePartition = (topic: Target, what: string) =>
    Effect.flatMap(
      countPartitions(rest, topic),
      (count) =>
        count === 0 ? Effect.void : invalid(`${what} needs one partition; name one, like ${partsOf(topic, 1)[0].topic}`)
    )

  /** Fails for an id of another topic. A broker accepts any id, and moves the subscription to its next ledger or to the end. */
  const requireOnTopic = Effect.fnUntraced(function*(part: Target, id: MessageId.MessageId) {
    const storage = yield* Effect.catchIf(
      rest.get(Answers.InternalStats, `${part.path}/internalStats`),
      isNotAllowed,
      () => invalid(`this role may not check that message id ${id} is on this topic; give its publish time instead`)
    )
    const place = locate(storage, id)
    if (place === "elsewhere") return yield* invalid(`message id ${id} is not on this topic`)
    if (place === "before") {
      return yield* invalid(`message ${id} is deleted or on another topic; for the oldest message give "earliest"`)
    }
  })

  const move = (part: Target, on: PathOn, to: MessageId.MessageId | number) =>
    typeof to === "number"
      ? rest.send("POST", `${on(part)}/resetcursor/${to}`)
      : rest.send("POST", `${on(part)}/resetcursor`, bodyOf(to))

  const reset = Effect.fnUntraced(function*(topic: Target, on: PathOn, to: MessageId.MessageId | number) {
    // Reset each partition separately, because the broker's own reset of a partitioned topic succeeds even when some
    // partitions refuse.
    if (typeof to === "number" || isEnd(to)) return yield* eachPartition(rest, topic, (part) => move(part, on, to))
    const count = yield* countPartitions(rest, topic)
    const fits = count === 0 ? [-1, topic.partition].includes(to.partition) : to.partition >= 0 && to.partition < count
    if (!fits) return yield* invalid(`message id ${to} names no partition of this topic`)
    const part = partsOf(topic, count)[count === 0 ? 0 : to.partition]
    yield* requireOnTopic(part, to)
    return yield* move(part, on, to)
  }, Effect.asVoid)

  /** Creates the subscription at the earliest position and then resets it, so that no message is deleted in between. */
  const createAt = (part: Target, on: PathOn, at: MessageId.MessageId | number) =>
    Effect.andThen(
      rest.send("PUT", on(part), bodyOf(MessageId.earliest)),
      Effect.onError(reset(part, on, at), () => Effect.ignore(rest.send("DELETE", on(part))))
    )

  /**
   * Whether the broker is 3.3 or newer. On older ones, counting a backlog's messages moves the subscription's read
   * position, and its consumers receive nothing more.
   */
  const countsSafely = Effect.map(
    rest.exchange("GET", "brokers/version"),
    ({ body }) => /^"?(3\.[3-9]|[4-9]\.|\d\d+\.)/.test(body.toString())
  )

  const peek = Effect.fnUntraced(function*(part: Target, name: string, on: PathOn, count: number) {
    // Check first that the subscription exists, because a peek at a missing subscription would create it.
    if (!(yield* list(part)).includes(name)) return undefined
    const messages: Array<PeekedMessage> = []
    for (let position = 1; messages.length < count; position++) {
      const entry = peekAt(rest, part, `${on(part)}/position/${position}`)
      const found = yield* Effect.catchIf(entry, isNotFound, () => Effect.undefined)
      if (found === undefined) break
      for (const message of found) messages.push(message)
    }
    return messages
  })

  return {
    list: (topic) => Effect.map(onTopic("subscriptions.list", topic, list, scalable.list), (names) => names.toSorted()),
    create: onSubscription(
      "create",
      Effect.fnUntraced(function*({ name, on, topic }, options) {
        yield* requireUnpadded(topic.topic, name)
        // Refuse a name with a slash here, because a broker never answers a request to create such a subscription.
        if (name.includes("/")) {
          return yield* invalid("the admin API cannot create a subscription with a slash in its name")
        }
        const at = yield* resolve((yield* checkNewSubscription(options)).at ?? "latest")
        if (typeof at !== "number") {
          if (isEnd(at)) return yield* rest.send("PUT", on(topic), bodyOf(at))
          yield* requireOnePartition(topic, "a message id")
          return yield* createAt(topic, on, at)
        }
        // Treat a missing topic as not partitioned: creating the subscription may create the topic.
        const count = yield* Effect.catchIf(countPartitions(rest, topic), isNotFound, () => Effect.succeed(0))
        if (count === 0) return yield* createAt(topic, on, at)
        // Ask each partition. The request for the whole topic succeeds if any partition lacked the subscription, without
        // naming it.
        const refusals = Object.values(
          yield* eachPartition(
            rest,
            topic,
            (part) => Effect.catchIf(Effect.as(createAt(part, on, at), undefined), isAlreadyThere, Effect.succeed)
          )
        )
        if (refusals.every((refusal) => refusal !== undefined)) return yield* refusals[0]
      }),
      Effect.fnUntraced(function*(topic, name, options) {
        yield* requireUnpadded(name)
        const { at } = yield* checkNewSubscription(options)
        const end = choiceOf(["earliest", "latest"], at)
        if (at !== undefined && end === undefined) {
          return yield* invalid(`on a scalable topic a subscription begins at "earliest" or "latest"; then reset it`)
        }
        yield* scalable.create(topic, name, end)
      })
    ),
    delete: onSubscription(
      "delete",
      ({ on, topic }, options) =>
        Effect.flatMap(checkDelete(options), ({ force }) => rest.send("DELETE", `${on(topic)}?force=${force}`)),
      (topic, name, options) => Effect.andThen(checkDelete(options), scalable.delete(topic, name))
    ),
    backlog: onSubscription(
      "backlog",
      ({ name, topic }) => Effect.flatMap(statsOf(rest, topic), backlogIn(name)),
      (topic, name) => Effect.flatMap(scalableStatsOf(rest, topic), backlogIn(name))
    ),
    countMessages: onSubscription(
      "countMessages",
      Effect.fnUntraced(function*({ name, on, topic }, given) {
        const options = yield* checkCounting(given)
        const { missingPartitions, partitions, subscriptions } = yield* statsOf(rest, topic)
        if (!Object.hasOwn(subscriptions, name)) return yield* noSubscription(name)
        const { backlogSize, msgBacklog } = subscriptions[name]
        if (missingPartitions.length > 0 || msgBacklog > countable.entries || backlogSize > countable.bytes) {
          return undefined
        }
        if (msgBacklog === 0) return 0
        if (options.from !== undefined) yield* requireOnePartition(topic, "counting from an entry")
        if (!(yield* countsSafely)) return undefined
        const from = options.from && { ledgerId: options.from.ledgerId, entryId: options.from.entryId }
        const counts = Object.values(
          yield* eachPartition(
            rest,
            topic,
            (part) =>
              part === topic || partitions[part.topic]?.subscriptions[name]?.msgBacklog > 0
                ? rest.post(Answers.BacklogAnalysis, `${on(part)}/analyzeBacklog`, from)
                : Effect.succeed({ messages: 0, aborted: false })
          )
        )
        return counts.some(({ aborted }) => aborted) ? undefined : counts.reduce((sum, one) => sum + one.messages, 0)
      })
    ),
    skip: onSubscription(
      "skip",
      Effect.fnUntraced(function*({ on, topic }, entries) {
        yield* countOf("entries", entries, 1)
        yield* requireOnePartition(topic, "skipping a number of entries")
        yield* rest.send("POST", `${on(topic)}/skip/${entries}`, undefined, { kind: "once" })
      })
    ),
    skipAll: onSubscription("skipAll", ({ on, topic }) => rest.send("POST", `${on(topic)}/skip_all`), scalable.skipAll),
    expire: onSubscription(
      "expire",
      Effect.fnUntraced(function*({ name, on, topic }, olderThan) {
        const seconds = yield* countOf("olderThan in seconds", yield* timeOf("olderThan", olderThan, 1000, -1), 1)
        const limit = (yield* Clock.currentTimeMillis) - seconds * 1000
        const hasNothingOld = ({ subscriptions: { [name]: own } }: Answers.PartitionStats) =>
          own?.msgBacklog === 0 || own?.earliestMsgPublishTimeInBacklog >= limit
        yield* eachPartition(rest, topic, (part) =>
          // Ignore a conflict only if nothing is old enough. A broker also reports one while an earlier expiry is still running.
          Effect.catchIf(
            rest.send("POST", `${on(part)}/expireMessages/${seconds}`),
            isConflict,
            (error) => Effect.filterOrFail(statsOf(rest, part, true), hasNothingOld, () => error).pipe(Effect.asVoid)
          ))
      })
    ),
    reset: onSubscription(
      "reset",
      Effect.fnUntraced(function*({ on, topic }, position) {
        const to = yield* resolve(position)
        yield* reset(topic, on, to)
      }),
      Effect.fnUntraced(function*(topic, name, position) {
        const to = yield* resolve(position)
        if (typeof to === "number") return yield* scalable.seek(topic, name, to)
        if (!isEnd(to)) {
          return yield* invalid("a subscription of a scalable topic moves to a time or an end, not to an id")
        }
        yield* MessageId.compareEntries(to, MessageId.latest) === 0
          ? scalable.skipAll(topic, name)
          : scalable.seek(topic, name, 0)
      })
    ),
    peek: onSubscription(
      "peek",
      Effect.fnUntraced(function*({ name, on, topic }, wanted) {
        const count = yield* countOf("count", wanted ?? 1, 1)
        const all = yield* eachStoredPartition(rest, topic, (part) => peek(part, name, on, count))
        const parts = Object.values(all).filter((messages) => messages !== undefined)
        if (parts.length === 0) return yield* noSubscription(name)
        return (parts.length === 1 ? parts[0] : parts.flat().sort((a, b) => a.publishTime - b.publishTime)).slice(
          0,
          count
        )
      })
    )
  }
}
