/**
 * `effect-pulsar reset`, `skip` and `unsubscribe`: the commands that change a subscription. Each one asks first.
 */
import * as CliError from "effect/cli/CliError"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Schedule from "effect/Schedule"
import { isMessageId } from "../MessageId.ts"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import { compactionSubscription } from "../PulsarAdmin/verdict.ts"
import type { PulsarError } from "../PulsarError.ts"
import { carryOut, changeFlags } from "./change.ts"
import * as Client from "./client.ts"
import { countLeft, describeAmount, entries, type Move, type MovePlan, planMove } from "./cursorPlan.ts"
import * as Errors from "./errors.ts"
import * as Flags from "./flags.ts"
import * as Output from "./output.ts"
import { counted, fullName } from "./table.ts"

const subject = { topic: Flags.topic, subscription: Flags.subscription("The subscription") }
const common = {
  ...changeFlags,
  allowSystem: Flags.allowSystem,
  json: Flags.toggle(
    "json",
    "Write one JSON object: cluster, topic, subscription, backlogBefore, dropped, repeated, backlog"
  ),
  ...Flags.adminConnection
}

type Input = Command.Command.Config.Infer<typeof subject & typeof common>

export const noSubscription = (topic: string, name: string, known: ReadonlyArray<string>): Errors.Failure =>
  Errors.failure(`${topic} has no subscription ${name}; it has ${known.join(", ") || "none"}`)

export const protectSystem = (subscription: string, isAllowed: boolean) =>
  subscription !== compactionSubscription || isAllowed ? Effect.void : Effect.fail(Errors.usage(
    `${subscription} is the broker's own subscription, and a change of it destroys compacted messages for good; ` +
      "pass --allow-system if you want that"
  ))

/** A plan that can't see every partition would count too little. */
export const requireAllPartitions = ({ missingPartitions }: PulsarAdmin.TopicStats) =>
  missingPartitions.length === 0
    ? Effect.void
    : Effect.fail(Errors.failure(`no broker serves ${missingPartitions.join(", ")}; nothing was changed`))

interface Intent {
  readonly move: Move
  /** Continues the words "this will". */
  readonly summary: (subject: string) => string
  readonly apply: (subscriptions: PulsarAdmin.Subscriptions) => PulsarAdmin.Call
}

const detailsOf = (command: string, input: Input, stats: PulsarAdmin.TopicStats, move: Move, plan: MovePlan) => {
  const { subscription } = input
  const { consumers } = stats.subscriptions[subscription]
  const clients = new Set(consumers.map(({ address, consumerName }) => `${consumerName} ${address}`)).size
  const onConsumers = command === "skip"
    ? "may still handle messages that they have received"
    : command === "reset"
    ? "connect again"
    : "must stop first, or be disconnected by --force"
  return [
    subscription === compactionSubscription && "the topic loses compacted messages for good",
    `${subscription} loses ${describeAmount(plan.dropped)}`,
    move.rewinds && `${subscription} gets ${describeAmount({ entries: plan.repeated, messages: null })} again`,
    plan.parts.some(({ place }) => place === "before") &&
    "the id is older than all stored messages: its message is deleted, or it is of another topic",
    isMessageId(move.to) && move.to.batchIndex > 0 &&
    "the earlier messages of the id's batch are lost too, if the broker has batch index acknowledgement",
    clients > 0 && `${counted(clients, "consumer is", "consumers are")} connected; consumers ${onConsumers}`
  ].filter((line) => line !== false)
}

/** An expiry runs in the background. */
const patience = { schedule: Schedule.spaced("200 millis"), times: 25 }

/** Looks at the subscription, and gives the change with its plan. */
const prepare = Effect.fnUntraced(function*(command: string, input: Input, { apply, move, summary }: Intent) {
  const { subscription, topic } = input
  yield* protectSystem(subscription, input.allowSystem)
  const { adminUrl: cluster, subscriptions, topics } = yield* PulsarAdmin.PulsarAdmin
  const stats = yield* topics.stats(topic)
  yield* requireAllPartitions(stats)
  if (!Object.hasOwn(stats.subscriptions, subscription)) {
    return yield* noSubscription(topic, subscription, Object.keys(stats.subscriptions))
  }
  const backlogBefore = stats.subscriptions[subscription].msgBacklog
  const planned = yield* planMove(fullName(topic), subscription, stats, move)
  const { dropped, repeated } = planned
  const facts = { cluster, topic, subscription, backlogBefore, dropped, repeated: { entries: repeated } }
  const check = command === "unsubscribe"
    ? Effect.map(
      Effect.catchIf(
        subscriptions.list(topic),
        PulsarAdmin.isNotFound,
        () => Effect.succeed<ReadonlyArray<string>>([])
      ),
      (names) => names.includes(subscription) ? [`${subscription} exists again; a consumer has made it anew`] : []
    )
    : Effect.map(
      Effect.repeat(countLeft(planned, subscription), { ...patience, until: (left) => left === 0 }),
      (left) => left === 0 ? [] : [`${entries(left)} that the plan drops are still in the backlog; look with stats`]
    )
  return {
    facts,
    plan: {
      summary: summary(`subscription ${subscription} of ${topic} on ${cluster} (backlog: ${entries(backlogBefore)})`),
      details: detailsOf(command, input, stats, move, planned),
      json: [facts]
    },
    act: Effect.catch(apply(subscriptions), (error) => Effect.fail(explain(command, error))),
    check
  }
})

const explain = (command: string, error: PulsarError): PulsarError | Errors.Failure => {
  const { reason } = error
  if (command === "unsubscribe" && PulsarAdmin.isConflict(error)) {
    return Errors.failure(`${reason.message}; stop the consumers, or pass --force`, reason)
  }
  if (!reason.isRetryable && reason._tag !== "ServerError") return error
  const doubt = "the change may have been made, so look before you repeat it"
  return Errors.failure(reason.message.includes(doubt) ? error.message : `${error.message}; ${doubt}`, reason)
}

const change = (command: "reset" | "skip" | "unsubscribe", input: Input, intent: Intent) =>
  Client.runAdmin(
    command,
    input,
    Effect.gen(function*() {
      const prepared = yield* prepare(command, input, intent)
      if (!(yield* carryOut(prepared, input))) return
      const { subscriptions } = yield* PulsarAdmin.PulsarAdmin
      const backlog = command === "unsubscribe"
        ? null
        : yield* Effect.orElseSucceed(subscriptions.backlog(input.topic, input.subscription), () => null)
      yield* input.json
        ? Output.printJson([{ ...prepared.facts, backlog }])
        : Output.print([backlog === null ? "done" : `done; the backlog is ${entries(backlog)}`])
    })
  )

export const reset = Command.make("reset", {
  ...subject,
  to: Flags.position("to", "The next message of the subscription"),
  ...common
}, (input) =>
  change("reset", input, {
    move: { to: input.to, rewinds: true },
    summary: (subject) => `move ${subject} to ${typeof input.to === "string" ? input.to : input.to.toJSON()}`,
    apply: ({ reset }) => reset(input.topic, input.subscription, input.to)
  })).pipe(
    Command.withShortDescription("Move a subscription to a time, an id or an end"),
    Command.withDescription(
      "Move a subscription. Its consumers connect again and go on from there. An id moves its own partition only. " +
        "Acknowledged messages come back only where retention has kept them."
    ),
    Command.withExamples([{
      command: "effect-pulsar reset orders -s billing --to 2h",
      description: "Repeat two hours"
    }])
  )

export const skip = Command.make("skip", {
  ...subject,
  count: Flags.count("Skip the oldest entries of one partition. A batch is one entry, and so is each chunk"),
  olderThan: Flag.optional(
    Flags.age("older-than", "Skip the messages above this age. The broker finishes in the background")
  ),
  all: Flags.toggle("all", "Skip the whole backlog"),
  ...common
}, (input) => {
  const { count, olderThan, subscription, topic } = input
  const drop = (what: string, to: Move["to"], apply: Intent["apply"]) =>
    change("skip", input, { move: { to, rewinds: false }, summary: (subject) => `skip ${what} of ${subject}`, apply })
  if (Option.isSome(count)) {
    const to = { entries: count.value }
    return drop(`the oldest ${entries(to.entries)}`, to, ({ skip }) => skip(topic, subscription, to.entries))
  }
  if (Option.isSome(olderThan)) {
    // The broker counts whole seconds.
    const age = Duration.seconds(Math.ceil(olderThan.value / 1000))
    const to = new Date(Math.max(0, Date.now() - Duration.toMillis(age)))
    return drop(`the messages older than ${Duration.format(age)}`, to, ({ expire }) => expire(topic, subscription, age))
  }
  return drop("all messages", "latest", ({ skipAll }) => skipAll(topic, subscription))
}).pipe(
  Command.validate(({ all, count, olderThan }) =>
    [all, Option.isSome(count), Option.isSome(olderThan)].filter(Boolean).length === 1
      ? Effect.void
      : Effect.fail(new CliError.ValidationError({ message: "pass exactly one of --count, --older-than and --all" }))
  ),
  Command.withShortDescription("Acknowledge messages of a backlog without handling them"),
  Command.withDescription("Acknowledge messages of a subscription's backlog. Other subscriptions keep their messages."),
  Command.withExamples([{
    command: "effect-pulsar skip orders -s audit --older-than 7d",
    description: "Drop old messages"
  }])
)

export const unsubscribe = Command.make(
  "unsubscribe",
  {
    ...subject,
    force: Flags.toggle("force", "Disconnect the consumers. A consumer that connects again makes a new subscription"),
    ...common
  },
  (input) =>
    change("unsubscribe", input, {
      move: { to: "latest", rewinds: false },
      summary: (subject) => `delete ${subject}`,
      apply: (subscriptions) => subscriptions.delete(input.topic, input.subscription, { force: input.force })
    })
).pipe(
  Command.withShortDescription("Delete a subscription"),
  Command.withDescription("Delete a subscription. The broker stops keeping messages for the subscription."),
  Command.withExamples([{
    command: "effect-pulsar unsubscribe orders -s me --yes",
    description: "Delete without a question"
  }])
)
