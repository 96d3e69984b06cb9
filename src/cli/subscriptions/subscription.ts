/**
 * `effect-pulsar reset`, `skip` and `unsubscribe`: the commands that change a subscription. Each one asks first.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Schedule from "effect/Schedule"
import { isMessageId } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { compactionSubscription } from "../../PulsarAdmin/verdict.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { isScalable } from "../../TopicName.ts"
import { isFuture } from "../../Warnings/timeUnit.ts"
import { changeFlags, type Outcome, printDone, runChange, unless } from "../change.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import { counted, fullName } from "../output/table.ts"
import { hasOpenTransaction, protectSystem, requireClassic, statsWith } from "./backlog.ts"
import { countLeft, describeAmount, entries, type Move, type MovePlan, planMove } from "./cursorPlan.ts"
import { withEntries } from "./entries.ts"
import { skipIds } from "./skipIds.ts"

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

/** `to` is the target of the plan, which keeps chunked messages whole. */
interface Intent<To extends Move["to"] = Move["to"]> {
  readonly move: Move & { readonly to: To }
  /** The text that follows "this will" in the prompt. */
  readonly summary: (subject: string, to: To) => string
  /** What happens to the subscription's consumers, as the text that follows the word "consumers" in the printed plan. */
  readonly onConsumers: string
  readonly apply: (
    subscriptions: PulsarAdmin.Subscriptions,
    to: To
  ) => Effect.Effect<void, PulsarError | Errors.Failure>
}

const cutNote =
  "the move cuts a chunked message, whose other chunks can stall a Shared subscription; skip --id drops a " +
  "message with all its chunks"

const detailsOf = (
  subscription: string,
  stats: PulsarAdmin.TopicStats,
  { move, onConsumers }: Pick<Intent, "move" | "onConsumers">,
  plan: MovePlan
) => {
  const { consumers } = stats.subscriptions[subscription]
  const clients = new Set(consumers.map(({ address, consumerName }) => `${consumerName} ${address}`)).size
  return [
    subscription === compactionSubscription && "the topic loses compacted messages permanently",
    plan.loss,
    plan.to !== move.to && "the given position is inside a chunked message, so the move takes that message whole",
    plan.cutsMessage && cutNote,
    !plan.seesChunks && stats.msgChunkPublished && typeof move.to !== "string" &&
    "the entries could not be read, so the move may cut a chunked message; check --url",
    plan.dropped.entries !== 0 && hasOpenTransaction(stats) &&
    "a transaction is open, so the loss may include messages that read does not show",
    move.rewinds && `${subscription} gets ${describeAmount({ entries: plan.repeated, messages: null })} again`,
    isMessageId(move.to) && move.to.batchIndex > 0 &&
    "the earlier messages of the id's batch are lost too, if the broker has batch index acknowledgement",
    clients > 0 && `${counted(clients, "consumer is", "consumers are")} connected; consumers ${onConsumers}`
  ].filter((line) => line !== false)
}

/** How long to poll for the result of a move, because the broker expires messages in the background. */
const patience = { schedule: Schedule.spaced("200 millis"), times: 25 }

const checkMove = (plan: MovePlan, subscription: string) =>
  Effect.map(
    Effect.repeat(countLeft(plan, subscription), { ...patience, until: (left) => left === 0 }),
    (left) =>
      [
        left > 0 && `${entries(left)} that the plan drops are still in the backlog; look with stats`,
        plan.cutsMessage && cutNote
      ].filter((line) => line !== false)
  )

const checkGone = ({ subscription, topic }: Input) =>
  unless(
    PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.list(topic)).pipe(
      Effect.map((names) => !names.includes(subscription)),
      Effect.catchIf(PulsarAdmin.isNotFound, () => Effect.succeed(true))
    ),
    `${subscription} exists again; a consumer has recreated it`
  )

const withoutBacklog: Outcome = { facts: { backlog: null }, text: "done" }

const outcomeOf = ({ subscription, topic }: Input) =>
  Effect.match(PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.backlog(topic, subscription)), {
    onSuccess: (backlog): Outcome => ({ facts: { backlog }, text: `done; the backlog is ${entries(backlog)}` }),
    onFailure: () => withoutBacklog
  })

const change = <To extends Move["to"]>(command: "reset" | "skip" | "unsubscribe", input: Input, intent: Intent<To>) =>
  runChange(command, input, function*({ subscriptions }) {
    const { subscription, topic } = input
    yield* protectSystem(subscription, input.allowSystem)
    if (isMessageId(intent.move.to)) yield* requireClassic(topic, "--to with an id", "give a time")
    if (intent.move.to instanceof Date && isFuture(intent.move.to.getTime(), Date.now())) {
      return yield* Errors.usage(
        "--to is in the future; check the time and its zone, or pass --to latest to drop the backlog"
      )
    }
    const stats = yield* statsWith(topic, subscription)
    const backlogBefore = stats.subscriptions[subscription].msgBacklog
    const plan = yield* withEntries(
      input,
      topic,
      (read) => planMove(fullName(topic), subscription, stats, intent.move, read)
    )
    // A plan shifts an id to an id, and a count to a count.
    const to = plan.to as To
    return {
      summary: intent.summary(`subscription ${subscription} of ${topic} (backlog: ${entries(backlogBefore)})`, to),
      details: detailsOf(subscription, stats, intent, plan),
      facts: { topic, subscription, backlogBefore, dropped: plan.dropped, repeated: { entries: plan.repeated } },
      act: intent.apply(subscriptions, to),
      ...command === "unsubscribe"
        ? { check: checkGone(input), outcome: Effect.succeed(withoutBacklog) }
        : { check: checkMove(plan, subscription), outcome: outcomeOf(input) }
    }
  })

export const reset = Command.make("reset", {
  ...subject,
  to: Flags.position("to", "The next message of the subscription"),
  ...common
}, (input) =>
  change("reset", input, {
    move: { to: input.to, rewinds: true },
    summary: (subject, to) => `move ${subject} to ${typeof to === "string" ? to : to.toJSON()}`,
    onConsumers: "connect again",
    apply: ({ reset }, to) => reset(input.topic, input.subscription, to)
  })).pipe(
    Command.withShortDescription("Move a subscription to a time, an id or an end"),
    Command.withDescription(withNotes(
      "Move a subscription. Its consumers connect again and go on from there. An id moves its own partition only. " +
        "Acknowledged messages come back only where retention has kept them.",
      [
        "A move to an id ends at the boundary of a chunked message instead of between its chunks. If other messages " +
        "lie between the chunks, the command warns instead. A move by time also warns if it separates a message's " +
        "chunks.",
        "The command refuses a time more than a minute in the future, the id of a deleted message or of another " +
        "topic, and an id that your role may not check.",
        "On a compacted topic, the plan may be unable to say which messages a reset to a time affects."
      ]
    )),
    Command.withExamples([{
      command: "effect-pulsar reset orders -s billing --to 2h",
      description: "Repeat two hours"
    }])
  )

export const skip = Command.make(
  "skip",
  {
    ...subject,
    count: Flags.count(
      "Skip the oldest entries of one partition. A batch is one entry. A chunked message is skipped whole"
    ),
    olderThan: Flag.optional(
      Flags.age("older-than", "Skip the messages above this age. The broker finishes in the background")
    ),
    all: Flags.toggle("all", "Skip the whole backlog"),
    id: Flags.ids("Skip the message with this id. Repeatable. Needs --url too"),
    unfinished: Flags.toggle(
      "unfinished",
      "With --id: skip only chunked messages that lack chunks, and leave whole ones"
    ),
    deadLetter: Flags.toggle("dead-letter", "With --id: write the message to the dead letter topic first"),
    to: Flags.text("to", "TOPIC", "The dead letter topic. Default: TOPIC-SUBSCRIPTION-DLQ"),
    subscriptionPrefix: Flags.subscriptionPrefix,
    ...common
  },
  Effect.fnUntraced(function*(input) {
    const { count, olderThan, subscription, topic } = input
    if (!input.all) yield* requireClassic(topic, "skipping a part of a backlog", "pass --all, or reset to a time")
    if (input.id.length > 0) {
      const facts = yield* Client.run("skip", input, skipIds(input))
      if (facts !== undefined) yield* printDone(input, facts, yield* Client.runAdmin("skip", input, outcomeOf(input)))
      return
    }
    const drop = <To extends Move["to"]>(to: To, what: (to: To) => string, apply: Intent<To>["apply"]) =>
      change("skip", input, {
        move: { to, rewinds: false },
        summary: (subject, to) => `skip ${what(to)} of ${subject}`,
        onConsumers: "may still handle messages that they have received",
        apply
      })
    if (Option.isSome(count)) {
      return yield* drop(
        { entries: count.value },
        (to) => `the oldest ${entries(to.entries)}`,
        ({ skip }, to) => skip(topic, subscription, to.entries)
      )
    }
    if (Option.isSome(olderThan)) {
      // Round the age up, because the broker takes whole seconds.
      const age = Duration.seconds(Math.ceil(olderThan.value / 1000))
      const to = new Date(Math.max(0, Date.now() - Duration.toMillis(age)))
      return yield* drop(
        to,
        () => `the messages older than ${Duration.format(age)}`,
        ({ expire }) => expire(topic, subscription, age)
      )
    }
    return yield* drop("latest", () => "all messages", ({ skipAll }) => skipAll(topic, subscription))
  })
).pipe(
  Command.validate(Flags.refuse(({ all, count, deadLetter, id, olderThan, to, unfinished }) => {
    const ways = [all, Option.isSome(count), Option.isSome(olderThan), id.length > 0].filter(Boolean)
    if (ways.length !== 1) return "pass exactly one of --count, --older-than, --id and --all"
    if (unfinished && (id.length === 0 || deadLetter)) return "--unfinished needs --id, and excludes --dead-letter"
    if (deadLetter && id.length === 0) return "--dead-letter needs --id"
    return Option.isSome(to) && !deadLetter ? "--to needs --dead-letter" : undefined
  })),
  Command.withShortDescription("Acknowledge messages of a backlog without handling them"),
  Command.withDescription(withNotes(
    "Acknowledge messages of a subscription's backlog. Other subscriptions keep their messages.",
    [
      "--count ends at the boundary of a chunked message instead of between its chunks. If other messages lie " +
      "between the chunks, it warns instead. --older-than also warns if it separates a message's chunks.",
      "--id also takes the id of a chunk whose message lacks other chunks. It reads the rest of the backlog to find " +
      "that message's entries, and removes them. With --unfinished it leaves a whole message alone, so a command " +
      "from an old warning is safe. --dead-letter doesn't work for an unfinished message.",
      "For --id, stop the consumer of an Exclusive subscription, unless you skip only incomplete messages whose " +
      "chunks are the oldest entries.",
      "A connected consumer keeps a message that it retries, and its key stays held, until you run effect-pulsar " +
      "unload TOPIC or restart the consumer. Only if the message is the oldest of its partition's backlog does a loop " +
      "with an ordering notice the skip, within a minute.",
      "--dead-letter creates a subscription of the same name if the dead letter topic has none. If you skip the " +
      "same message of a batch again, it gets no second dead letter while the first is unacknowledged. That check needs " +
      "the permission consume on the dead letter topic, and the command warns if it lacks it."
    ]
  )),
  Command.withExamples([{
    command: "effect-pulsar skip orders -s audit --older-than 7d",
    description: "Drop old messages"
  }, {
    command: "effect-pulsar skip orders -s billing --id 12:3:-1 --dead-letter",
    description: "Move a blocking message to the dead letter topic"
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
      onConsumers: isScalable(input.topic) ? "must stop first" : "must stop first, or be disconnected by --force",
      apply: (subscriptions) =>
        Effect.catchIf(
          subscriptions.delete(input.topic, input.subscription, { force: input.force }),
          (error) => PulsarAdmin.isConflict(error) && !isScalable(input.topic),
          ({ reason }) => Errors.failure(`${reason.message}; stop the consumers, or pass --force`, reason)
        )
    })
).pipe(
  Command.withShortDescription("Delete a subscription"),
  Command.withDescription("Delete a subscription. The broker stops keeping messages for the subscription."),
  Command.withExamples([{
    command: "effect-pulsar unsubscribe orders -s me --yes",
    description: "Delete without confirmation"
  }])
)
