/**
 * `effect-pulsar read`: the messages of a topic to standard output, without a subscription.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import type { Envelope } from "../../Message.ts"
import { isMessageId, type MessageId } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import * as PulsarClient from "../../PulsarClient.ts"
import { isScalable } from "../../TopicName.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { isMeant, parsePosition } from "../input/values.ts"
import * as Errors from "../output/errors.ts"
import { payloadNote, withNotes } from "../output/help.ts"
import { counted } from "../output/table.ts"
import {
  type Backlog,
  findBacklog,
  hasOpenTransaction,
  isWaiting,
  openBehindMarks,
  requireClassic,
  transactionWarning
} from "../subscriptions/backlog.ts"
import { type Entry, type ExcludeEntries, failIfDamaged, precedes } from "./omissions.ts"
import { makePrinter } from "./printer.ts"
import {
  hasCompactedOnly,
  isEmpty,
  lastMessages,
  lastOfSegments,
  matcher,
  type OpenReader,
  openReader,
  topicOf
} from "./reading.ts"

const flags = {
  topic: Flags.topic,
  from: Flag.optional(Flags.position("from", "The first message, by default the earliest")),
  subscription: Flag.optional(
    Flags.subscription("Only the messages that this subscription has not acknowledged. Needs the admin API")
  ),
  until: Flag.optional(Flags.parsed(
    "until",
    "TIME",
    "End at the first message of each partition that was published later: an age like 2h, or a time like 2026-01-31T09:00Z",
    (text) => [parsePosition(text, Date.now())].find((position) => position instanceof Date),
    "an age like 2h, or a time like 2026-01-31T09:00Z"
  )),
  last: Flags.wholeNumber("last", 1, 1_000_000, "expected a whole number from 1 to 1000000").pipe(
    Flag.withDescription("Begin with the last N messages that match the filters"),
    Flag.optional
  ),
  follow: Flags.toggle("follow", "Wait for new messages at the end, until interrupted", "f"),
  count: Flags.count("End after this many messages"),
  compacted: Flags.toggle(
    "compacted",
    "Read the compacted topic: the last message of each key, also after the broker has deleted the original"
  ),
  ...Flags.filters,
  subscriptionPrefix: Flags.subscriptionPrefix,
  details: Flags.toggle("details", "Begin each line with the message's id, publish time, key and producer, and tabs"),
  json: Flags.toggle("json", "Write one JSON object a line, which produce --json can send again"),
  ...Flags.adminConnection
}

type Input = Command.Command.Config.Infer<typeof flags>

const warnOfCompacted = (input: Input, width?: number) =>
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
const warnOfTransaction = Effect.fnUntraced(function*(input: Input) {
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
const warnIfMissed = <A extends Envelope, E>(deliveries: Stream.Stream<A, E>, from: MessageId) => {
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
const readOn = (input: Input, reader: OpenReader, backlog?: Backlog) => {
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

const partOf = ({ messageId, topic }: Entry): string => `${topic} ${messageId.segment}`

/** Whether an entry is older than the messages that `--last` has found in its partition. */
const isBeforeLast = (found: ReadonlyArray<Entry>, count: number) => (entry: Entry): boolean =>
  found.length >= count && found.some((one) => precedes(entry, one)) && !found.some((one) => precedes(one, entry))

const deliveriesOf = Effect.fnUntraced(function*(input: Input, exclude: ExcludeEntries) {
  if (Option.exists(input.from, isMessageId)) yield* requireClassic(input.topic, "--from with an id", "give a time")
  if (input.follow && Option.isSome(input.until)) yield* requireClassic(input.topic, "--until with --follow")
  if (Option.isSome(input.subscription)) {
    yield* requireClassic(input.topic, "--subscription", "stats shows the backlog's size")
    const backlog = yield* Client.runAdmin("read", input, findBacklog(input.topic, input.subscription.value))
    if (!input.follow && hasOpenTransaction(backlog.stats)) yield* transactionWarning
    const reader = yield* openBehindMarks(input, backlog)
    exclude((entry) => !isWaiting(backlog, entry))
    return Stream.filter(readOn(input, reader, backlog), (one) => isWaiting(backlog, one))
  }
  if (Option.isNone(input.last)) {
    const from = Option.getOrElse(input.from, () => "earliest" as const)
    const topic = isMessageId(from) ? topicOf(input.topic, from) : input.topic
    const reader = yield* openReader({ ...input, topic }, from, isMessageId(from))
    if (from === "earliest") yield* warnOfCompacted(input)
    const deliveries = readOn(input, reader)
    return isMessageId(from) ? warnIfMissed(deliveries, from) : deliveries
  }
  if (isScalable(input.topic)) {
    const reader = yield* openReader(input, "earliest")
    const found = yield* lastOfSegments(Stream.filter(reader.deliveriesToEnd, matcher(input)), input.last.value)
    exclude(isBeforeLast(found, input.last.value))
    return Stream.concat(Stream.fromArray(found), input.follow ? reader.deliveries : Stream.empty)
  }
  const ends = yield* Effect.scoped(Effect.flatMap(openReader(input, "latest"), (reader) => reader.lastMessageIds))
  const { found, width } = yield* lastMessages(input, ends, input.last.value, matcher(input))
  exclude(isBeforeLast(found, input.last.value))
  if (found.length < input.last.value) yield* warnOfCompacted(input, width)
  const last = Stream.fromArray(found)
  if (!input.follow) return yield* Effect.as(warnOfTransaction(input), last)
  const reader = yield* openReader(
    input,
    ({ topic }) => ends.find((end) => end.topic === topic && !isEmpty(end.messageId))?.messageId ?? "earliest"
  )
  return Stream.concat(last, reader.deliveries)
})

/** Applies `--until`: each partition stops at its first message after that time, and the stream ends when all have stopped. */
const endAt = Effect.fnUntraced(
  function*<A extends Envelope, E>(deliveries: Stream.Stream<A, E>, input: Input, exclude: ExcludeEntries) {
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

const printAll = Effect.fnUntraced(function*(input: Input, exclude: ExcludeEntries) {
  const print = yield* makePrinter(input.json, input.details)
  let unreadable = 0
  let printed = 0
  const lastPrinted = new Map<string, Entry>()
  exclude((entry) =>
    Option.contains(input.count, printed) && ![...lastPrinted.values()].some((last) => precedes(entry, last))
  )
  yield* (yield* endAt(yield* deliveriesOf(input, exclude), input, exclude)).pipe(
    Stream.filter(matcher(input)),
    Stream.filterEffect((message) => {
      if (message._tag === "Message") return Effect.succeed(true)
      // Don't count a message that lacks its first chunk: it began before the start position.
      if (message._tag === "Undecodable" || message.raw[0].chunkId === 0) unreadable++
      const why = message._tag === "Incomplete" ? `it is incomplete (${message.reason})` : message.error.message
      return Effect.as(Effect.logWarning(`message ${message.messageId} is left out: ${why}`), false)
    }),
    Stream.take(Option.getOrElse(input.count, () => Number.MAX_SAFE_INTEGER)),
    // A reader emits one message at a time. Buffer those that arrive during a write to standard output, to print them
    // together.
    Stream.buffer({ capacity: 16 }),
    Stream.runForEachArray((messages) => {
      printed += messages.length
      if (Option.isSome(input.count)) { for (const message of messages) lastPrinted.set(partOf(message), message) }
      return print(messages)
    })
  )
  if (unreadable > 0) return yield* Errors.failure(`${counted(unreadable, "message")} could not be read`)
})

export const read = Command.make(
  "read",
  flags,
  (input) => Client.run("read", input, failIfDamaged((exclude) => printAll(input, exclude)))
).pipe(
  Command.validate(Flags.refuse(({ from, last, subscription, until }) => {
    const given = (flags: Record<string, Option.Option<unknown>>) =>
      Object.keys(flags).filter((name) => Option.isSome(flags[name]))
    const clash = [given({ from, last, subscription }), given({ until, last })].find(({ length }) => length > 1)
    return clash && `--${clash[0]} and --${clash[1]} exclude each other`
  })),
  Command.withShortDescription("Look at the messages of a topic, and leave no subscription"),
  Command.withDescription(withNotes(
    "Write the stored messages of a topic to standard output, and end at the last one. Nothing is acknowledged, and " +
      "nothing stays on the broker. An id in --from reads its own partition only.",
    [
      payloadNote,
      "The command doesn't wait for a chunked message that lacks chunks. At the topic's end it warns with the id " +
      "that skip --id takes, except with --last. That is no failure, because the upload may still run.",
      "The publish times that --until compares come from the producers' clocks.",
      "Without --compacted, the command warns if it leaves out messages that only the compacted topic has, except " +
      "with --from or --subscription.",
      "An open transaction hides all later messages. --subscription warns of it, and so does --last if you give the " +
      "admin API's URL.",
      "--subscription shows a whole batch as long as one of its messages is unacknowledged.",
      "On a scalable topic, --last has to read the whole topic."
    ]
  )),
  Command.withExamples([
    {
      command: "effect-pulsar read orders --last 10 --follow",
      description: "Show the last ten messages, then new ones"
    },
    { command: "effect-pulsar read orders --from 2h --key customer-7", description: "Show two hours of one key" },
    {
      command: "effect-pulsar read orders -s billing -n1 --details",
      description: "Show the oldest message of a backlog"
    },
    { command: "effect-pulsar read orders --json > orders.jsonl", description: "Copy a topic to a file" }
  ])
)
