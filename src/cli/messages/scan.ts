/** The messages that `read` selects, as one Stream of rows. Each row is made while its reader is open. */
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import type { Delivery } from "../../Message.ts"
import { isMessageId, type MessageId } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import * as PulsarClient from "../../PulsarClient.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { isScalable } from "../../TopicName.ts"
import * as Client from "../client.ts"
import { isMeant } from "../input/values.ts"
import {
  type Backlog,
  findBacklog,
  hasOpenTransaction,
  isWaiting,
  openBehindMarks,
  requireClassic,
  transactionWarning
} from "../subscriptions/backlog.ts"
import { type Entry, type ExcludeEntries, precedes } from "./omissions.ts"
import {
  hasCompactedOnly,
  isEmpty,
  lastMessages,
  lastOfSegments,
  type Look,
  matcher,
  type OpenReader,
  openReader,
  topicOf
} from "./reading.ts"
import { type Row, rowOf } from "./rows.ts"

export type Selection = Look & Parameters<typeof matcher>[0] & Parameters<typeof Client.runAdmin>[1] & {
  readonly from: Option.Option<"earliest" | "latest" | MessageId | Date>
  readonly subscription: Option.Option<string>
  readonly last: Option.Option<number>
  readonly until: Option.Option<Date>
  readonly follow: boolean
  /** Whether the rows have their schemas and all fields. */
  readonly isDescribed: boolean
}

const warnOfCompacted = (input: Selection, width?: number) =>
  input.compacted ?
    Effect.void :
    Effect.matchEffect(hasCompactedOnly(input, width), {
      onFailure: ({ message }) => Effect.logWarning(`cannot tell whether compacted messages are left out: ${message}`),
      onSuccess: (isFound) =>
        isFound
          ? Effect.logWarning("older messages exist only in the compacted topic, and are left out; pass --compacted")
          : Effect.void
    })

/**
 * Warns if the topic has an open transaction, which hides later messages. Only the admin API shows that, so the check runs
 * only if an admin URL was given, and for 2 seconds at most.
 */
const warnOfTransaction = Effect.fnUntraced(function*(input: Selection) {
  if ((yield* Client.namedAdminUrlOf(input)) === undefined) return
  const ask = Client.runAdmin("read", input, PulsarAdmin.PulsarAdmin.use(({ topics }) => topics.stats(input.topic)))
  const stats = yield* Effect.timeoutOrElse(Effect.orElseSucceed(ask, () => undefined), {
    duration: "2 seconds",
    orElse: () =>
      Effect.as(
        Effect.logWarning("cannot tell whether an open transaction hides later messages: the admin API is slow"),
        undefined
      )
  })
  if (stats !== undefined && hasOpenTransaction(stats)) yield* transactionWarning
})

/** Warns if the read doesn't start at the requested id. A broker that lacks that message starts at the next one. */
const warnIfMissed = <E>(deliveries: Stream.Stream<Row, E>, from: MessageId) => {
  let isFirst = true
  const onFirst = (id: MessageId | undefined) =>
    Effect.suspend(() => {
      const isMissed = isFirst && (id === undefined || !isMeant(from, id))
      isFirst = false
      const instead = id === undefined ? "" : `; the first message is ${id}`
      return isMissed ? Effect.logWarning(`no message of this topic begins at ${from}${instead}`) : Effect.void
    })
  return deliveries.pipe(Stream.tap(({ messageId }) => onFirst(messageId)), Stream.onEnd(onFirst(undefined)))
}

/** Reads on with `--follow`. Otherwise it ends by naming the messages that lack chunks. They are no failure: an upload may still run. */
const readOn = (input: Selection, reader: OpenReader, backlog?: Backlog) => {
  if (input.follow) return reader.deliveries
  const warn = Effect.gen(function*() {
    for (const one of reader.incomplete().filter(matcher(input))) {
      if (backlog !== undefined && !isWaiting(backlog, one)) continue
      const why = one.hasFirstChunk ? "it is unfinished" : "it lacks its first chunk"
      yield* Effect.logWarning(`message ${one.messageId} is left out: ${why}, with ${one.amount}`)
    }
  })
  return Stream.onEnd(reader.deliveriesToEnd, warn)
}

export const partOf = ({ messageId, topic }: Entry): string => `${topic} ${messageId.segment}`

/** Whether an entry is older than the messages that `--last` has found in its partition. */
const isBeforeLast = (found: ReadonlyArray<Entry>, count: number) => (entry: Entry): boolean =>
  found.length >= count && found.some((one) => precedes(entry, one)) && !found.some((one) => precedes(one, entry))

const rowsOf = Effect.fnUntraced(function*(input: Selection, exclude: ExcludeEntries) {
  const rowsIn = (deliveries: Stream.Stream<Delivery<unknown>, PulsarError>) =>
    Stream.mapEffect(deliveries, (delivery) => rowOf(delivery, input.isDescribed))
  if (Option.exists(input.from, isMessageId)) yield* requireClassic(input.topic, "--from with an id", "give a time")
  if (input.follow && Option.isSome(input.until)) yield* requireClassic(input.topic, "--until with --follow")
  if (Option.isSome(input.subscription)) {
    yield* requireClassic(input.topic, "--subscription", "stats shows the backlog's size")
    const backlog = yield* Client.runAdmin("read", input, findBacklog(input.topic, input.subscription.value))
    if (!input.follow && hasOpenTransaction(backlog.stats)) yield* transactionWarning
    const reader = yield* openBehindMarks(input, backlog)
    exclude((entry) => !isWaiting(backlog, entry))
    return rowsIn(Stream.filter(readOn(input, reader, backlog), (one) => isWaiting(backlog, one)))
  }
  if (Option.isNone(input.last)) {
    const from = Option.getOrElse(input.from, () => "earliest" as const)
    const topic = isMessageId(from) ? topicOf(input.topic, from) : input.topic
    const reader = yield* openReader({ ...input, topic }, from, isMessageId(from))
    if (from === "earliest") yield* warnOfCompacted(input)
    const rows = rowsIn(readOn(input, reader))
    return isMessageId(from) ? warnIfMissed(rows, from) : rows
  }
  const isWanted = (message: Delivery<unknown>) => message.isComplete && matcher(input)(message)
  if (isScalable(input.topic)) {
    const reader = yield* openReader(input, "earliest")
    const found = yield* lastOfSegments(rowsIn(Stream.filter(reader.deliveriesToEnd, isWanted)), input.last.value)
    exclude(isBeforeLast(found, input.last.value))
    return Stream.concat(Stream.fromArray(found), input.follow ? rowsIn(reader.deliveries) : Stream.empty)
  }
  const ends = yield* Effect.scoped(Effect.flatMap(openReader(input, "latest"), (reader) => reader.lastMessageIds))
  const { found, width } = yield* lastMessages(
    input,
    ends,
    input.last.value,
    (message) => isWanted(message) ? rowOf(message, input.isDescribed) : undefined
  )
  exclude(isBeforeLast(found, input.last.value))
  if (found.length < input.last.value) yield* warnOfCompacted(input, width)
  const last = Stream.fromArray(found)
  if (!input.follow) return yield* Effect.as(warnOfTransaction(input), last)
  const reader = yield* openReader(
    input,
    ({ topic }) => ends.find((end) => end.topic === topic && !isEmpty(end.messageId))?.messageId ?? "earliest"
  )
  return Stream.concat(last, rowsIn(reader.deliveries))
})

/** Applies `--until`: each partition stops at its first message after that time, and the stream ends when all have stopped. */
const endAt = Effect.fnUntraced(
  function*(deliveries: Stream.Stream<Row, PulsarError>, input: Selection, exclude: ExcludeEntries) {
    if (Option.isNone(input.until)) return deliveries
    const until = input.until.value.getTime()
    // Segments come and go, so a scalable topic is read to its end.
    const partitions = isScalable(input.topic)
      ? Infinity
      : Option.exists(input.from, isMessageId)
      ? 1
      : (yield* PulsarClient.partitions(input.topic)).length
    const passed = new Map<string, Entry>()
    exclude((entry) => [...passed.values()].some((end) => precedes(end, entry)))
    return deliveries.pipe(
      Stream.map((message) => {
        const part = partOf(message)
        if (message.publishTime > until && !passed.has(part)) passed.set(part, message)
        return { message, isLater: passed.has(part), isEnd: passed.size >= partitions }
      }),
      Stream.takeWhile(({ isEnd }) => !isEnd),
      Stream.filter(({ isLater }) => !isLater),
      Stream.map(({ message }) => message)
    )
  }
)

export const scan = (selection: Selection, exclude: ExcludeEntries) =>
  Stream.filter(
    Stream.unwrap(Effect.flatMap(rowsOf(selection, exclude), (rows) => endAt(rows, selection, exclude))),
    matcher(selection)
  )
