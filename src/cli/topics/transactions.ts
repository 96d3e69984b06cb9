/**
 * `effect-pulsar transactions`: lists the open transactions, and aborts one.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Schema from "effect/Schema"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import * as TopicName from "../../TopicName.ts"
import { changeFlags, planned, unless } from "../change.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import { fullName, shortName, table } from "../output/table.ts"
import { requireClassic } from "../subscriptions/backlog.ts"

/** Parses a transaction id as this client or Java writes it, and returns it as `COORDINATOR:NUMBER`. */
const parseId = (text: string) => /^\(?(\d{1,19})[:,](\d{1,19})\)?$/.exec(text)?.slice(1).join(":")

const flags = {
  only: Flags.text("topic", "TOPIC", "Only the transactions that send to this topic or acknowledge its messages"),
  abort: Flag.optional(Flags.parsed("abort", "ID", "Abort this transaction", parseId, "a transaction's id, like 0:17")),
  ...changeFlags,
  json: Flags.toggle("json", "Write one JSON object a transaction: id, status, opened, expires, sends, acknowledges"),
  ...Flags.adminConnection
}

type Input = Command.Command.Config.Infer<typeof flags>

const ByTopic = Schema.optional(Schema.NullOr(Schema.Record(Schema.String, Schema.Unknown)))
const decodeAnswer = Schema.decodeUnknownEffect(Schema.Record(
  Schema.String,
  Schema.Struct({
    status: Schema.String,
    openTimestamp: Schema.Number,
    /**
     * In spite of its name, this field of the broker is the transaction's time to live in milliseconds, not a point in
     * time.
     */
    timeoutAt: Schema.Number,
    producedPartitions: ByTopic,
    ackedPartitions: ByTopic
  })
))

/** Lists the open transactions, oldest first. */
const list = Effect.fnUntraced(function*({ request }: PulsarAdmin.Service) {
  const content = yield* Effect.mapError(
    request("GET", "/admin/v3/transactions/slowTransactions/0"),
    (error) =>
      error.message.includes("transactionCoordinatorEnabled")
        ? Errors.failure("this cluster has no transactions: transactionCoordinatorEnabled is off", error)
        : error.message.includes("Transaction coordinator not found")
        ? Errors.failure(
          "can't tell: a coordinator is not loaded; the next client that opens a transaction loads it",
          error
        )
        : error
  )
  const answer = yield* Effect.mapError(
    decodeAnswer(content),
    (error) => Errors.failure("the answer is not a list of transactions; check --admin-url", error)
  )
  return Object.entries(answer).sort(([, a], [, b]) => a.openTimestamp - b.openTimestamp).map(([id, one]) => ({
    id: parseId(id) ?? id,
    status: one.status.toLowerCase(),
    opened: new Date(one.openTimestamp).toJSON(),
    expires: new Date(one.openTimestamp + one.timeoutAt).toJSON(),
    sends: Object.keys(one.producedPartitions ?? {}),
    acknowledges: Object.keys(one.ackedPartitions ?? {})
  }))
})

const names = (topics: ReadonlyArray<string>): string =>
  [...new Set(topics.map(TopicName.baseOf))].map(shortName).join(", ")

const show = Effect.fnUntraced(function*({ json, only }: Input) {
  if (Option.isSome(only)) yield* requireClassic(only.value, "transactions", "its coordinators are not listed")
  const isWanted = (topic: string) =>
    Option.exists(only, (name) => [topic, TopicName.baseOf(topic)].includes(fullName(name)))
  const all = (yield* list(yield* PulsarAdmin.PulsarAdmin))
    .filter(({ acknowledges, sends }) => Option.isNone(only) || [...sends, ...acknowledges].some(isWanted))
  if (json) return yield* Output.printJson(all)
  const rows = all.map((
    one
  ) => [one.id, one.status, one.opened, one.expires, names(one.sends), names(one.acknowledges)])
  yield* Output.print(
    rows.length === 0
      ? ["no open transactions"]
      : table(["ID", "STATUS", "OPENED", "EXPIRES", "SENDS", "ACKNOWLEDGES"], rows)
  )
})

const abort = (input: Input, id: string) =>
  planned(input, function*(admin) {
    const find = Effect.map(list(admin), (all) => all.find((one) => one.id === id && one.status === "open"))
    const open = yield* find
    if (open === undefined) return yield* Errors.failure(`transaction ${id} is not open; nothing was changed`)
    return {
      summary: `abort transaction ${id}, open since ${open.opened},`,
      details: [
        `no consumer gets what it has sent to ${names(open.sends) || "any topic"}`,
        `what it has acknowledged on ${names(open.acknowledges) || "any topic"} is redelivered`,
        "the commit of its owner fails"
      ],
      facts: open,
      act: admin.request("POST", `/admin/v3/transactions/abortTransaction/${id.replace(":", "/")}`),
      check: unless(Effect.map(find, (one) => one === undefined), `transaction ${id} is still open`)
    }
  })

export const transactions = Command.make(
  "transactions",
  flags,
  (input) =>
    Client.runAdmin("transactions", input, Option.isSome(input.abort) ? abort(input, input.abort.value) : show(input))
).pipe(
  Command.withShortDescription("List the open transactions, or abort one"),
  Command.withDescription(withNotes(
    "List the open transactions. An open transaction holds back all later messages of the topics that it sends to.",
    [
      "The command fails until a client has opened a transaction since the broker's start, because only that loads " +
      "the coordinator."
    ]
  )),
  Command.withExamples([
    { command: "effect-pulsar transactions --topic orders", description: "Find what holds back a topic" },
    { command: "effect-pulsar transactions --abort 0:17", description: "End it" }
  ])
)
