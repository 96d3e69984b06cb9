/**
 * `effect-pulsar read`: the messages of a topic to standard output, without a subscription.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { parsePosition } from "../input/values.ts"
import * as Errors from "../output/errors.ts"
import { payloadNote, withNotes } from "../output/help.ts"
import { counted } from "../output/table.ts"
import { type Entry, type ExcludeEntries, failIfDamaged, precedes } from "./omissions.ts"
import { makePrinter } from "./printer.ts"
import { partOf, scan } from "./scan.ts"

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

const printAll = Effect.fnUntraced(function*(input: Input, exclude: ExcludeEntries) {
  const { isDescribed, print } = yield* makePrinter(input.json, input.details)
  let unreadable = 0
  let printed = 0
  const lastPrinted = new Map<string, Entry>()
  exclude((entry) =>
    Option.contains(input.count, printed) && ![...lastPrinted.values()].some((last) => precedes(entry, last))
  )
  yield* scan({ ...input, isDescribed }, exclude).pipe(
    Stream.tap((row) => {
      if (row._tag === "Message") return Effect.void
      if (!row.isFromBefore) unreadable++
      return Effect.logWarning(`message ${row.messageId} is left out: ${row.why}`)
    }),
    Stream.filter((row) => row._tag === "Message"),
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
