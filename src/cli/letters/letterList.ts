/**
 * Lists the unacknowledged messages of a dead letter topic, and selects among them by the flags. A reader also sees dead
 * letters that were already resent, so the cursor of the topic's subscription decides which are unacknowledged.
 */
import type * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as Consumer from "../../Consumer.ts"
import { incompleteProperty } from "../../Consumer/deadLetter/policy.ts"
import type { Envelope } from "../../Message.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { compactionSubscription } from "../../PulsarAdmin/verdict.ts"
import * as PulsarClient from "../../PulsarClient.ts"
import * as TopicName from "../../TopicName.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { formatId, isMeant } from "../input/values.ts"
import { timeOf } from "../messages/jsonLine.ts"
import type { Entry } from "../messages/omissions.ts"
import { byTime, matcher } from "../messages/reading.ts"
import * as Errors from "../output/errors.ts"
import { fullName, letterBaseOf, shortName } from "../output/table.ts"
import { countOf, entryOf } from "../subscriptions/ackByIds.ts"
import {
  type Backlog,
  durableSubscriptions,
  findBacklog,
  hasOpenTransaction,
  openBehindMarks,
  requireClassic,
  transactionWarning
} from "../subscriptions/backlog.ts"

export const choice = {
  topic: Flags.topic,
  subscription: Flag.optional(
    Flags.subscription("The subscription that keeps the dead letters. Default: the topic's only one")
  ),
  id: Flags.ids("Only the dead letter with this id. Repeatable"),
  error: Flags.text("error", "TEXT", "Only dead letters with this text in their reason or error"),
  since: Flag.optional(Flags.age("since", "Only dead letters below this age")),
  ...Flags.filters,
  count: Flags.count("Only the first N dead letters"),
  subscriptionPrefix: Flags.subscriptionPrefix
}

export type Choice = Command.Command.Config.Infer<typeof choice> & { readonly timeout: number }

/** Finds the subscription whose backlog holds the dead letters (the keeper). Undefined if the topic has none. */
export const findKeeper = Effect.fnUntraced(function*({ subscription: given, topic }: Choice) {
  const { topics } = yield* PulsarAdmin.PulsarAdmin
  if (Option.contains(given, compactionSubscription)) {
    return yield* Errors.usage(`${compactionSubscription} is a system subscription, and keeps no dead letters`)
  }
  if (TopicName.isScalable(topic)) {
    const others = (yield* deadLetterTopicsOf(topic)).join(", ") || "the classic topic NAME-SUBSCRIPTION-DLQ"
    yield* requireClassic(topic, "finding unacknowledged letters", `its dead letters are in ${others}`)
  }
  const names = durableSubscriptions(yield* topics.stats(topic))
  if (names.length === 0) return undefined
  if (Option.isNone(given) && names.length > 1) {
    return yield* Errors.usage(`${topic} has the subscriptions ${names.join(", ")}; choose one with --subscription`)
  }
  return yield* findBacklog(topic, Option.getOrElse(given, () => names[0]))
})

export type Letter = ReturnType<typeof letterOf>

const marks: ReadonlyArray<string> = Object.values(incompleteProperty)

/** The sender's properties. The field `obstacle` stands for the marks of an incomplete message. */
const ownProperties = (message: Envelope) =>
  Object.fromEntries(Object.entries(Consumer.sentWith(message).properties).filter(([name]) => !marks.includes(name)))

/** The details of a dead letter that the commands show and select by. The payload is left out. */
const letterOf = (message: Envelope) => {
  const { error, isIncomplete, messageId, reason, retries, subscription, topic } = Consumer.letterInfo(message)
  return {
    messageId: message.messageId,
    publishTime: timeOf(message.publishTime),
    originTopic: topic || null,
    originSubscription: subscription || null,
    originMessageId: messageId ?? null,
    reason: reason ?? null,
    errorTag: error?.tag ?? null,
    errorMessage: error?.message ?? null,
    retries,
    key: message.key ?? null,
    properties: ownProperties(message),
    size: message.payload?.length ?? 0,
    /** The number of messages in this dead letter: more than 1 for an encrypted batch. */
    messages: countOf(message),
    /** Why the dead letter cannot be resent. Null if it can. */
    obstacle: isIncomplete
      ? "it holds only a part of a chunked message"
      : message._tag === "Message"
      ? null
      : "it is encrypted or damaged"
  }
}

const endsWith = (topic: string, suffix: string): boolean => TopicName.baseOf(fullName(topic)).endsWith(suffix)

/** Whether nothing shows a message to be a dead letter. It may then belong to a backlog that is in use. */
export const isStranger = (topic: string) => ({ originTopic }: Letter): boolean =>
  originTopic === null && !endsWith(topic, "-DLQ")

/** Finds a topic's dead letter topics by their default names. Empty if the role may not list topics. */
export const deadLetterTopicsOf = Effect.fnUntraced(function*(topic: string) {
  const name = letterBaseOf(fullName(topic))
  const all = yield* Effect.orElseSucceed(
    (yield* PulsarAdmin.PulsarAdmin).topics.list(TopicName.namespaceIn(name)),
    () => []
  )
  return all.filter((one) => one.startsWith(`${name}-`) && one.slice(name.length + 1).endsWith("-DLQ")).map(shortName)
})

/**
 * Warns if the chosen messages may be a live backlog, or may not be all. Strangers are not refused, because a dead letter topic
 * may have any name, and an application may write its own dead letters.
 */
export const warnOfDoubts = Effect.fnUntraced(
  function*(input: Choice & Flags.AdminConnection, keeper: Backlog | undefined, hasStranger: boolean) {
    if (keeper !== undefined && hasOpenTransaction(keeper.stats)) yield* transactionWarning
    if (!hasStranger && !endsWith(input.topic, "-RETRY")) return
    const others = keeper === undefined ? [] : yield* Client.runAdmin("letters", input, deadLetterTopicsOf(input.topic))
    yield* Effect.logWarning(
      `${input.topic} may not be a dead letter topic, and its messages may be a live backlog; ` +
        (others.length > 0
          ? `its dead letters are in ${others.join(", ")}`
          : "dead letters are in TOPIC-SUBSCRIPTION-DLQ")
    )
  }
)

export const whyOf = ({ errorMessage, errorTag, reason }: Letter): string =>
  [reason, errorTag, errorMessage].filter(Boolean).join(": ")

const firstOf = ({ count }: Choice) => Option.getOrElse(count, () => Number.MAX_SAFE_INTEGER)

/** Whether a damaged entry is no failure: it is acknowledged, or `--id` or `--count` asks for only some dead letters. */
export const isUnchosen =
  ({ count, id }: Choice, keeper: Backlog | undefined) => ({ messageId, topic }: Entry): boolean =>
    id.length > 0 || Option.isSome(count) || keeper?.cursors[topic]?.has(messageId) === true

const chosenOfPartition = Effect.fnUntraced(function*(input: Choice, keeper: Backlog | undefined) {
  const reader = yield* openBehindMarks(input, keeper)
  const oldest = (yield* Clock.currentTimeMillis) - Option.getOrElse(input.since, () => Infinity)
  const text = Option.getOrElse(input.error, () => "").toLowerCase()
  return reader.deliveriesToEnd.pipe(
    Stream.filter(matcher(input)),
    Stream.filter(({ isComplete, messageId, publishTime, topic }) =>
      isComplete && publishTime >= oldest && keeper?.cursors[topic]?.has(messageId) !== true &&
      (input.id.length === 0 || input.id.some((id) => isMeant(id, messageId)))
    ),
    Stream.map(letterOf),
    Stream.filter((letter) => whyOf(letter).toLowerCase().includes(text)),
    Stream.take(firstOf(input))
  )
}, Stream.unwrap)

/**
 * The dead letters that the flags select, oldest first. Without a subscription, all stored ones count as unacknowledged.
 * The order does not depend on which partition answers first, so `--count` selects the same dead letters for listing as
 * for resending or dropping.
 */
export const chosenLetters = Effect.fnUntraced(function*(input: Choice, keeper: Backlog | undefined) {
  const partitions = yield* PulsarClient.partitions(input.topic)
  if (partitions.length === 1) return chosenOfPartition(input, keeper)
  const parts = yield* Effect.forEach(
    partitions,
    (topic) =>
      // Treat a missing partition as empty, because a broker may delete an idle partition and keep the topic.
      Effect.catchIf(
        Stream.runCollect(chosenOfPartition({ ...input, topic }, keeper)),
        PulsarAdmin.isNotFound,
        () => Effect.succeed([])
      ),
    { concurrency: 8 }
  )
  const all = byTime(parts, ({ publishTime }) => Date.parse(publishTime ?? "") || 0)
  return Stream.fromArray(all.slice(0, firstOf(input)))
}, Stream.unwrap)

/** Selects the dead letters for a resend or drop once, so that a copy that is dead-lettered again isn't resent in a loop. */
export const chooseLetters = Effect.fnUntraced(
  function*(input: Choice & { readonly wholeBatches: boolean }, keeper: Backlog | undefined) {
    const chosen = yield* Stream.runCollect(chosenLetters(input, keeper))
    if (chosen.length === 0 && input.id.length > 0) {
      return yield* Errors.failure(`no unacknowledged dead letter has this --id in ${input.topic}`)
    }
    const missing = input.id.filter((id) => !chosen.some(({ messageId }) => isMeant(id, messageId)))
    if (missing.length > 0) {
      yield* Effect.logWarning(
        `no unacknowledged dead letter that matches the flags has the id ${missing.map(formatId).join(" or ")}`
      )
    }
    if (!input.wholeBatches || chosen.length === 0) return chosen
    const entries = new Set(chosen.map(({ messageId }) => String(entryOf(messageId))))
    const none = Option.none()
    const all = chosenLetters(
      { ...input, id: [], property: [], key: none, error: none, since: none, count: none },
      keeper
    )
    return yield* Stream.runCollect(Stream.filter(all, ({ messageId }) => entries.has(String(entryOf(messageId)))))
  }
)
