/**
 * `effect-pulsar skip --id`: drops single messages of a backlog, or makes dead letters of them. A message is acknowledged
 * after the receipt of its dead letter, so a failure in between can duplicate it but never lose it.
 */
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import { hash } from "node:crypto"
import * as Policy from "../../Consumer/deadLetter/policy.ts"
import type { Envelope } from "../../Message.ts"
import { compareEntries, type MessageId } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import * as TopicName from "../../TopicName.ts"
import { unloadCommand } from "../../Warnings/commandText.ts"
import { carryOut, type Choices } from "../change.ts"
import * as Client from "../client.ts"
import type { AdminConnection } from "../input/flags.ts"
import { formatId, isMeant } from "../input/values.ts"
import { lookAtTarget } from "../letters/resendPlan.ts"
import { type Copy, copyOf, makeLetterCopier } from "../messages/copies.ts"
import { atTypedId } from "../messages/omissions.ts"
import { openReader, topicOf } from "../messages/reading.ts"
import * as Errors from "../output/errors.ts"
import { counted, fullName, shortName } from "../output/table.ts"
import { countOf, entryOf, planDrop } from "./ackByIds.ts"
import { type Backlog, findBacklog, isWaiting, openBehindMarks, protectSystem, requireClassic } from "./backlog.ts"
import { describeBroken, findChunked, findHidden, type Named } from "./brokenMessages.ts"

interface Input extends AdminConnection, Choices {
  readonly topic: string
  readonly subscription: string
  readonly subscriptionPrefix: string
  readonly allowSystem: boolean
  readonly id: ReadonlyArray<MessageId>
  readonly unfinished: boolean
  readonly deadLetter: boolean
  readonly to: Option.Option<string>
}

interface Found {
  readonly message: Envelope
  /** The copy for a dead letter. It is made early, because the schema is available only while the reader is open. */
  readonly copy: Copy | undefined
}

/** Finds the messages that a typed id refers to: one message, or a whole batch. */
const findMessages = Effect.fnUntraced(function*(input: Input, backlog: Backlog, id: MessageId) {
  const topic = topicOf(fullName(input.topic), id)
  const { isLacking, opened: reader } = yield* atTypedId(openReader(
    { ...input, topic, receiverQueueSize: 10 },
    id.batchIndex < 0 ? id : entryOf(id),
    true
  ))
  const found = yield* reader.deliveriesToEnd.pipe(
    Stream.takeWhile(({ messageId }) => !isLacking() && compareEntries(messageId.firstChunk ?? messageId, id) <= 0),
    Stream.filter((message) => message.isComplete && isMeant(id, message.messageId) && isWaiting(backlog, message)),
    Stream.mapEffect((message) =>
      Effect.map(
        input.deadLetter && message._tag === "Message" ? copyOf(message) : Effect.undefined,
        (copy): Found => ({ message, copy })
      )
    ),
    Stream.runCollect
  )
  return found.length > 0 ? found : yield* Errors.failure(
    `no message ${
      formatId(id)
    } waits in subscription ${input.subscription}; read --subscription --details shows the ids`
  )
}, Effect.scoped)

/** Sorts the typed ids into whole messages, broken ones and hidden entries, each without repeats. */
const findAll = Effect.fnUntraced(function*(input: Input, backlog: Backlog) {
  const partitionOf = (id: MessageId) => topicOf(fullName(input.topic), id)
  const chunked = new Map<MessageId, Named>()
  for (const [topic, ids] of Map.groupBy(input.id, partitionOf)) {
    if (!Object.hasOwn(backlog.cursors, topic)) {
      return yield* Errors.usage(`message id ${formatId(ids[0])} names no partition of this topic`)
    }
    for (const [id, named] of yield* findChunked(backlog, topic, ids)) chunked.set(id, named)
  }
  const broken = new Map([...chunked.values()].filter(({ isBroken }) => isBroken).map((one) => [one.chunks, one]))
  const hidden = new Map<MessageId, ReadonlyArray<MessageId>>()
  for (const id of input.unfinished ? input.id.filter((id) => !chunked.has(id)) : []) {
    const entries = yield* findHidden(backlog, partitionOf(id), id)
    if (entries.length > 0) hidden.set(id, entries)
  }
  const found = new Map<string, Found>()
  for (const id of input.id) {
    const named = chunked.get(id)
    if (named?.isBroken === true || hidden.has(id)) continue
    if (input.unfinished) {
      const why = named === undefined
        ? `no unfinished message waits at ${formatId(id)} in subscription ${input.subscription}`
        : `message ${formatId(id)} is whole by now, so it stays`
      yield* broken.size + hidden.size === 0 ? Errors.failure(why) : Effect.logWarning(why)
    } else {
      const messages = yield* findMessages(input, backlog, named?.chunks.kind === "whole" ? named.messageId : id)
      for (const one of messages) found.set(String(one.message.messageId), one)
    }
  }
  if (input.deadLetter && broken.size > 0) {
    return yield* Errors.failure(
      "only a consumer with chunks.onIncomplete makes a dead letter of a message that lacks chunks; leave out --dead-letter"
    )
  }
  const entries = new Map([...hidden.values()].flat().map((id) => [String(id), id]))
  return { found: [...found.values()], broken: [...broken.values()], hidden: [...entries.values()] }
})

/** Identifies a dead letter by the message and the subscription that it comes from. */
const identityOf = (payload: Uint8Array | null, properties: Readonly<Record<string, string>> = {}): string => {
  const { originMessageId, realSubscription, realTopic } = Policy.property
  const origin = [realTopic, realSubscription, originMessageId].map((name) => properties[name])
  return JSON.stringify([...origin, payload && hash("sha256", payload)])
}

/**
 * Leaves out the dead letters that already wait in a subscription of their topic. A cursor doesn't show which messages of a
 * batch are acknowledged, so a message that was skipped before still seems to wait.
 */
const withoutWaiting = Effect.fnUntraced(
  function*(input: Input, subscriptions: ReadonlyArray<string>, letters: ReadonlyArray<Copy>) {
    const identities = letters.map(({ fields, payload }) => identityOf(payload, fields.properties))
    const missing = new Set(identities)
    for (const subscription of subscriptions) {
      const backlog = yield* Client.runAdmin("skip", input, findBacklog(input.topic, subscription))
      yield* Stream.runForEach(
        Stream.filter((yield* openBehindMarks(input, backlog)).deliveriesToEnd, (one) => isWaiting(backlog, one)),
        ({ payload, properties }) => Effect.sync(() => missing.delete(identityOf(payload, properties)))
      )
    }
    return letters.filter((_, i) => missing.has(identities[i]))
  },
  Effect.scoped,
  (find, { topic }, _, letters) =>
    Effect.catch(
      find,
      ({ message }) =>
        Effect.as(Effect.logWarning(`cannot tell whether ${topic} has these dead letters already: ${message}`), letters)
    )
)

const planLetters = Effect.fnUntraced(function*(input: Input, found: ReadonlyArray<Found>) {
  const { subscription } = input
  const source = TopicName.baseOf(fullName(input.topic))
  const retryTopic = source.endsWith("-RETRY") ? source : undefined
  const usual = retryTopic?.replace(/RETRY$/, "DLQ") ?? `${source}-${subscription}-DLQ`
  const topic = fullName(Option.getOrElse(input.to, () => usual))
  if (TopicName.baseOf(topic) === source || !TopicName.isPersistent(topic)) {
    return yield* Errors.usage("--to must be another topic, and a persistent one")
  }
  yield* requireClassic(topic, "--to", "the broker may delete letters there")
  const policy: Policy.Policy = {
    topic,
    retryTopic,
    subscription,
    maxRedeliverCount: Infinity,
    initialSubscription: undefined,
    encryption: undefined
  }
  const all: Array<Copy> = []
  for (const { copy, message } of found) {
    if (copy === undefined) {
      return yield* Errors.failure(
        `message ${message.messageId} is encrypted or damaged, and can't become a dead letter`
      )
    }
    const why = Policy.failureProperties(policy, message, "requested", undefined)
    all.push({ ...copy, fields: Policy.deadLetter(policy, message, why) })
  }
  const target = yield* Client.runAdmin("skip", { ...input, topic }, lookAtTarget(topic))
  const isKept = typeof target !== "string" && target.everywhere.length > 0
  const letters = isKept && found.some(({ message }) => message.messageId.batchSize > 1)
    ? yield* withoutWaiting({ ...input, topic }, target.everywhere, all)
    : all
  const known = all.length - letters.length
  // A consumer creates this name too. Another one would leave a second backlog of the same letters.
  const keep = PulsarAdmin.PulsarAdmin.use(({ subscriptions }) =>
    subscriptions.create(topic, subscription, { at: "earliest" })
  )
  return {
    topic,
    detail: `${shortName(topic)} gets ${counted(letters.length, "letter")}, for ` +
      (isKept ? target.subscriptions.join(", ") : `the new subscription ${subscription}`) +
      (known === 0 ? "" : `; ${counted(known, "message has", "messages have")} a dead letter there already`),
    send: Effect.gen(function*() {
      if (letters.length === 0) return
      if (!isKept) yield* Client.runAdmin("skip", { ...input, topic }, keep)
      yield* (yield* makeLetterCopier(Client.sendTimeoutOf(input)))(topic, letters)
    })
  }
})

/** A consumer can ask the broker only for the mark-delete position, and a skip moves that only if no older entry waits. */
const keptNote = (partitions: ReadonlyArray<string>): string =>
  "a connected consumer keeps a message that it retries until an unload or a restart, unless the message is the " +
  `oldest of the backlog; to free its key, run ${partitions.map(unloadCommand).join(" and ")}`

/** Runs `skip --id`. Returns the data for the JSON output, or undefined after a dry run. */
export const skipIds = Effect.fnUntraced(function*(input: Input) {
  const { subscription, topic } = input
  yield* protectSystem(subscription, input.allowSystem)
  const backlog = yield* Client.runAdmin("skip", input, findBacklog(topic, subscription))
  const { broken, found, hidden } = yield* findAll(input, backlog)
  const messages = found.map(({ message }) => message)
  const messageIds = [...messages, ...broken].map(({ messageId }) => messageId).concat(hidden)
  const drop = yield* planDrop("skip", input, backlog, messageIds, found.length === 0)
  const { check, consumed, details, entries, join } = drop
  const letters = input.deadLetter ? yield* planLetters(input, found) : undefined

  const cluster = yield* Client.urlOf(input)
  const dropped = { entries, messages: messages.reduce((sum, message) => sum + countOf(message), broken.length) }
  const amount = counted(dropped.messages, "message")
  const backlogBefore = backlog.stats.subscriptions[subscription].msgBacklog
  const facts = {
    ...{ cluster, topic, subscription, backlogBefore, dropped, repeated: { entries: 0 } },
    ...{ messageIds, deadLetterTopic: letters?.topic ?? null }
  }
  const plan = {
    summary: `skip ${amount} of subscription ${subscription} of ${topic} on ${cluster}`,
    details: [
      `${subscription} loses ${amount}`,
      ...broken.map(describeBroken),
      ...hidden.length === 0 ? [] : [
        `it also loses ${
          counted(hidden.length, "entry", "entries")
        } that the broker hides, as it does aborted chunks and markers; ` +
        "if the broker has an entry filter, they may be healthy messages"
      ],
      ...letters === undefined ? [] : [letters.detail],
      ...details,
      ...consumed.length === 0 ? [] : [keptNote(consumed)]
    ],
    json: [facts]
  }
  const act = Effect.scoped(Effect.flatMap(join, (ack) => Effect.andThen(letters?.send ?? Effect.void, ack)))
  return (yield* carryOut({ plan, act, check }, input)) ? facts : undefined
})
