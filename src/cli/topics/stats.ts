/**
 * `effect-pulsar namespaces`, `topics`, `subscriptions` and `stats`: the commands that ask the admin API and change nothing.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Effect from "effect/Effect"
import * as TopicName from "../../TopicName.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import { size } from "../output/progress.ts"
import { counted, table } from "../output/table.ts"
import { findNotes, type Note } from "./notes.ts"
import { countMessages, type Report, reportOf, sample, segmentIn, stateNameOf } from "./report.ts"

export const namespaces = Command.make("namespaces", {
  tenant: Argument.String("tenant").pipe(Argument.withDescription("Default: public"), Argument.withDefault("public")),
  json: Flags.toggle("json", "Write one JSON object a line: namespace"),
  ...Flags.adminConnection
}, (input) =>
  Client.useAdmin("namespaces", input, function*(admin) {
    const names = yield* admin.namespaces.list(input.tenant)
    yield* input.json ? Output.printJson(names.map((namespace) => ({ namespace }))) : Output.print(names)
  })).pipe(
    Command.withDescription("List the namespaces of a tenant"),
    Command.withExamples([{ command: "effect-pulsar namespaces shop", description: "List those of the tenant shop" }])
  )

export const topics = Command.make("topics", {
  namespace: Argument.String("namespace").pipe(
    Argument.withDescription("tenant/namespace. Default: public/default"),
    Argument.withDefault("public/default")
  ),
  json: Flags.toggle("json", "Write one JSON object a line: topic"),
  ...Flags.adminConnection
}, (input) =>
  Client.useAdmin("topics", input, function*(admin) {
    const names = yield* admin.topics.list(TopicName.withoutDomain(input.namespace).replace(/\/$/, ""))
    yield* input.json ? Output.printJson(names.map((topic) => ({ topic }))) : Output.print(names)
  })).pipe(
    Command.withShortDescription("List the topics of a namespace"),
    Command.withDescription("List the topics of a namespace, one a line. A partitioned topic appears once."),
    Command.withExamples([{
      command: "effect-pulsar topics shop/prod | grep DLQ",
      description: "Find dead letter topics"
    }])
  )

const age = (seconds: number): string => {
  const [unit, length] = ([["d", 86_400], ["h", 3600], ["m", 60]] as const).find(([, one]) => seconds >= 2 * one) ??
    ["s", 1]
  return `${Math.floor(seconds / length)}${unit}`
}

const subscriptionTable = ({ subscriptions }: Report) =>
  table(
    [
      "SUBSCRIPTION",
      "TYPE",
      "BACKLOG",
      "UNACKED",
      "OUT/S",
      "REDELIVERED/S",
      "CONSUMERS",
      "MESSAGES",
      "SIZE",
      "OLDEST",
      "STATE"
    ],
    subscriptions.map((one) => [
      one.name,
      one.durable ? one.type : "Reader",
      one.backlog,
      one.unacknowledged ?? "",
      one.rateOut,
      one.rateRedelivered,
      one.consumerCount,
      one.backlogMessages ?? "?",
      size(Math.max(0, one.backlogBytes)),
      one.backlogAgeSeconds === null ? "" : age(one.backlogAgeSeconds),
      stateNameOf(one)
    ])
  )

const consumerTable = ({ segments, subscriptions, time }: Report) => {
  const rows = subscriptions.flatMap(({ consumers, name }) =>
    consumers.map((one) => [
      name,
      one.name,
      one.address,
      one.segment ?? one.partition ?? "",
      one.permits,
      one.unacknowledged ?? "",
      one.lastAcknowledged === null
        ? "never"
        : `${Math.max(0, Math.round((Date.parse(time) - Date.parse(one.lastAcknowledged)) / 1000))} s ago`
    ])
  )
  const head = [
    "SUBSCRIPTION",
    "CONSUMER",
    "ADDRESS",
    segments === undefined ? "PARTITION" : "SEGMENT",
    "PERMITS",
    "UNACKED",
    "LAST ACK"
  ]
  return rows.length === 0 ? [] : table(head, rows)
}

const findingLines = (report: Report) =>
  report.findings.map(({ cause, chunkedMessage, message, partitions, subscription }) => {
    const where = partitions.length < report.partitions
      ? ` (partition ${partitions.map(TopicName.partitionIn).join(", ")})`
      : partitions.length < (report.segments ?? 0)
      ? ` (segment ${partitions.map(segmentIn).join(", ")})`
      : ""
    const isFull = subscription === undefined && cause === "blocked"
    const isPinned = cause === "notDelivering" && chunkedMessage?.problem === "unfinished"
    return `${subscription ?? "the topic"} ${
      isFull ? "is full" : isPinned ? "keeps a backlog" : "is stalled"
    }${where}: ${message}`
  })

const doubtLines = ({ subscriptions }: Report) =>
  subscriptions.filter(({ state }) => state === "unknown").map(({ name, reason }) =>
    `the state of ${name} is unknown: ${reason}`
  )

const statsLines = (report: Report, notes: ReadonlyArray<Note>): ReadonlyArray<string> =>
  [
    [
      report.topic,
      [
        ...report.partitions > 0 ? [counted(report.partitions, "partition")] : [],
        ...report.segments === undefined ? [] : [counted(report.segments, "segment")],
        counted(report.producers, "producer"),
        `${size(report.storageSize)} stored`
      ].join(", "),
      `in ${report.rateIn} messages/s (${size(report.bytesRateIn)}/s), ` +
      `out ${report.rateOut} messages/s (${size(report.bytesRateOut)}/s)`
    ],
    report.subscriptions.length === 0 ? ["no subscriptions"] : subscriptionTable(report),
    consumerTable(report),
    [...findingLines(report), ...doubtLines(report)],
    notes.map(({ message }) => `note: ${message}`)
  ].filter((section) => section.length > 0).flatMap((section, index) => index === 0 ? section : ["", ...section])

/** Fails if a partition has no broker, so that a script doesn't trust incomplete numbers. */
const requireBroker = ({ findings, topic }: Report) => {
  const found = findings.find(({ cause }) => cause === "noBroker")
  return found === undefined ? Effect.void : Effect.fail(Errors.failure(`${topic}: ${found.message}`))
}

export const stats = Command.make("stats", {
  topic: Flags.topic,
  interval: Flags.duration(
    "interval",
    "How long the rates are measured; 0 shows the broker's last minute. Default: 1s",
    1000
  ),
  stalledAfter: Flags.stalledAfter,
  json: Flags.toggle("json", "Write one JSON object: rates, subscriptions with their consumers, findings, and notes"),
  ...Flags.adminConnection
}, (input) =>
  Client.useAdmin("stats", input, function*() {
    // Begin the measurement anew after a reading of chunks, which counts as the topic's traffic.
    const first = yield* Effect.filterOrElse(
      sample(input.topic, input),
      ({ verdicts }) => verdicts.every(({ chunkedMessage }) => chunkedMessage === undefined),
      (before) => sample(input.topic, input, before)
    )
    const isMeasured = input.interval > 0 && first.stats !== undefined
    const last = isMeasured
      ? yield* Effect.delay(sample(input.topic, input, first), input.interval)
      : first
    const report = reportOf(last, isMeasured ? first : undefined, yield* countMessages(last))
    const notes = yield* findNotes(last.topic, last.stats)
    if (input.json) yield* Output.printJson([{ ...report, notes }])
    else if (
      last.stats !== undefined &&
      last.stats.missingPartitions.length < Math.max(1, report.segments ?? report.partitions)
    ) yield* Output.print(statsLines(report, notes))
    yield* requireBroker(report)
  })).pipe(
    Command.withShortDescription("Show rates, backlogs and consumers, and why a subscription is stalled"),
    Command.withDescription(withNotes(
      "Show the rates of a topic, the backlog of each subscription, and each consumer's permits and unacknowledged " +
        "messages. Names the cause when a subscription is stalled, and notes policies that lose messages. " +
        "BACKLOG counts entries: a batch counts once.",
      [
        "Counting messages, and naming a chunked message that blocks, need the permission consume.",
        "The state \"held or hanging\" has three causes that look the same to a broker: failed messages hold their " +
        "keys, the consumer waits for the end of an outage, or its handlers hang. The consumer's log tells which.",
        "--stalled-after is measured by this machine's clock. If a consumer holds messages that were sent as one " +
        "batch, the time is multiplied by the number of its messages, but by at most 20. A consumer that is receiving a " +
        "chunked message gets a minute after each chunk.",
        "At a chunked message that blocks, the state is notDelivering, or blocked if the chunks fill the broker's " +
        "limit of unacknowledged messages. While an upload's producer is connected, the state is unknown until a " +
        "minute is known to have passed without a chunk. If handlers hang on later messages too, the state reports " +
        "the handlers, and the text gives both causes.",
        "To find such a message, the command downloads a part of the backlog for up to 15 seconds. If that doesn't " +
        "settle the cause, it says that the message may be unfinished. top and the inspector continue the search.",
        "On a scalable topic, the rates are those that the broker measured in its last minute."
      ]
    )),
    Command.withExamples([
      { command: "effect-pulsar stats orders", description: "Look at a topic" },
      {
        command: "effect-pulsar stats orders --json | jq -e '.findings == []'",
        description: "Check a topic in a script"
      }
    ])
  )

export const subscriptions = Command.make("subscriptions", {
  topic: Flags.topic,
  stalledAfter: Flags.stalledAfter,
  json: Flags.toggle("json", "Write one JSON object for each subscription"),
  ...Flags.adminConnection
}, (input) =>
  Client.useAdmin("subscriptions", input, function*() {
    const now = yield* sample(input.topic, input)
    const report = reportOf(now, undefined, yield* countMessages(now))
    yield* input.json ? Output.printJson(report.subscriptions) : Output.print(subscriptionTable(report))
    yield* requireBroker(report)
  })).pipe(
    Command.withShortDescription("List the subscriptions of a topic"),
    Command.withDescription(
      "List the subscriptions of a topic with their backlogs. The rates are the broker's last minute."
    ),
    Command.withExamples([{
      command: "effect-pulsar subscriptions orders",
      description: "Find a forgotten subscription"
    }])
  )
