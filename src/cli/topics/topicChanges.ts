/**
 * `effect-pulsar create`, `subscribe`, `partitions`, `unload` and `delete`: the commands that change a topic. Those that can harm ask first.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { countConnected } from "../../PulsarAdmin/clients.ts"
import { requireUnpadded } from "../../PulsarAdmin/names.ts"
import { systemTopic } from "../../PulsarAdmin/topics.ts"
import * as TopicName from "../../TopicName.ts"
import { changeFlags, changeJson, dryRun, runChange, unless } from "../change.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import { counted, fullName } from "../output/table.ts"
import { durableSubscriptions, protectSystem, requireAllPartitions, requireClassic } from "../subscriptions/backlog.ts"
import { planMove } from "../subscriptions/cursorPlan.ts"
import { withEntries } from "../subscriptions/entries.ts"

const common = { topic: Flags.topic, json: changeJson, ...Flags.adminConnection }

const partitionCount = (name: string, description: string) =>
  Flag.withDescription(Flags.wholeNumber(name, 1, 100_000, "expected a whole number from 1 to 100000"), description)

/** What each subscription loses when the topic's messages before a position go. Fails when it can't see all partitions. */
export const lossesOf = Effect.fnUntraced(
  function*(input: Flags.AdminConnection, topic: string, stats: PulsarAdmin.TopicStats, to: Date | "latest") {
    yield* requireAllPartitions(stats)
    const names = durableSubscriptions(stats)
    const plans = yield* withEntries(
      input,
      topic,
      (read) =>
        Effect.forEach(names.sort(), (name) => planMove(fullName(topic), name, stats, { to, rewinds: false }, read))
    )
    return plans.map(({ loss }) => loss)
  }
)

export const create = Command.make(
  "create",
  {
    ...common,
    partitions: Flag.optional(partitionCount("partitions", "The partitions. Default: none")),
    segments: Flag.optional(partitionCount("segments", "The first segments of a topic:// name. Default: 1")),
    dryRun
  },
  (input) =>
    runChange("create", { ...input, yes: true }, function*({ topics }) {
      const { topic } = input
      yield* requireUnpadded(topic)
      const partitions = Option.getOrElse(input.partitions, () => 0)
      const isScalable = TopicName.isScalable(topic)
      if (Option.isSome(isScalable ? input.partitions : input.segments)) {
        return yield* Errors.usage("--segments is for a topic:// name, and --partitions for any other")
      }
      const segments = isScalable ? Option.getOrElse(input.segments, () => 1) : undefined
      const parts = segments === undefined
        ? partitions > 0 && counted(partitions, "partition")
        : counted(segments, "segment")
      return {
        summary: `create ${topic}${parts ? ` with ${parts}` : ""}`,
        facts: { topic, partitions, segments },
        act: topics.create(topic, { partitions, segments }),
        check: unless(topics.exists(topic), `${topic} does not exist`)
      }
    })
).pipe(
  Command.withShortDescription("Create a topic"),
  Command.withDescription("Create a topic. It fails for a topic that exists."),
  Command.withExamples([{ command: "effect-pulsar create orders --partitions 4", description: "With four partitions" }])
)

export const subscribe = Command.make(
  "subscribe",
  {
    ...common,
    subscription: Flags.subscription("The new subscription"),
    at: Flag.optional(Flags.position("at", "Its first message, by default the next one that is sent")),
    allowSystem: Flags.allowSystem,
    dryRun
  },
  (input) =>
    runChange("subscribe", { ...input, yes: true }, function*({ subscriptions, topics }) {
      const { subscription, topic } = input
      const at = Option.getOrElse(input.at, () => TopicName.isScalable(topic) ? undefined : "latest" as const)
      if (typeof at === "object") {
        yield* requireClassic(topic, "--at with a time or an id", "subscribe, and then reset")
      }
      yield* protectSystem(subscription, input.allowSystem)
      yield* requireUnpadded(topic, subscription)
      // Check that the topic exists, or the broker would create a mistyped one.
      const stats = yield* topics.stats(topic)
      const place = typeof at === "object" ? at.toJSON() : at ?? "the start of the active segments"
      return {
        summary: TopicName.isScalable(topic) && Object.hasOwn(stats.subscriptions, subscription)
          ? `keep subscription ${subscription} of ${topic} where it is, also without a consumer,`
          : `create subscription ${subscription} of ${topic} at ${place}`,
        details: ["the broker keeps its messages until a consumer acknowledges them"],
        facts: { topic, subscription },
        act: subscriptions.create(topic, subscription, { at }),
        check: unless(
          Effect.map(subscriptions.list(topic), (names) => names.includes(subscription)),
          `${subscription} does not exist`
        )
      }
    })
).pipe(
  Command.withShortDescription("Create a subscription"),
  Command.withDescription(
    "Create a subscription without a consumer, so that the broker keeps messages for it. On a scalable topic it begins by " +
      "default at the start of the active segments, and an existing one is protected from losing its backlog."
  ),
  Command.withExamples([{
    command: "effect-pulsar subscribe orders -s audit --at earliest",
    description: "Keep everything"
  }])
)

export const partitions = Command.make(
  "partitions",
  { ...common, to: partitionCount("to", "The new number of partitions"), ...changeFlags },
  (input) =>
    runChange("partitions", input, function*({ topics }) {
      const { to, topic } = input
      yield* requireClassic(topic, "partitions", "use topic split")
      const before = yield* topics.partitions(topic)
      if (before === 0) {
        return yield* Errors.failure(`${topic} has no partitions, and can't get any; create a new topic`)
      }
      if (to <= before) {
        return yield* Errors.failure(`${topic} has ${before} partitions, and the number can only grow`)
      }
      return {
        summary: `raise the partitions of ${topic} from ${before} to ${to}`,
        details: [
          "keys move to other partitions, so a key's new messages can overtake its backlog",
          "it can't be undone"
        ],
        facts: { topic, partitionsBefore: before, partitions: to },
        act: topics.setPartitions(topic, to),
        check: unless(
          Effect.map(topics.partitions(topic), (now) => now === to),
          `${topic} does not have ${to} partitions`
        )
      }
    })
).pipe(
  Command.withShortDescription("Raise the number of a topic's partitions"),
  Command.withDescription("Raise the number of partitions. Producers and consumers find the new ones within a minute."),
  Command.withExamples([{ command: "effect-pulsar partitions orders --to 8", description: "Grow to eight partitions" }])
)

export const unload = Command.make(
  "unload",
  { ...common, ...changeFlags },
  (input) =>
    runChange("unload", input, function*({ topics }) {
      const { topic } = input
      yield* requireClassic(topic, "unload")
      const clients = countConnected(yield* topics.stats(topic))
      return {
        summary: `unload ${topic}`,
        details: [
          `${counted(clients, "client connects", "clients connect")} again`,
          !TopicName.isPersistent(topic)
            ? "messages are lost meanwhile"
            : "unacknowledged messages are redelivered"
        ],
        facts: { topic, clients },
        act: topics.unload(topic),
        check: Effect.map(
          topics.stats(topic),
          ({ missingPartitions }) => missingPartitions.map((name) => `no broker serves ${name}`)
        )
      }
    })
).pipe(
  Command.withShortDescription("Close a topic on its broker, which loads it again"),
  Command.withDescription("Close a topic on its broker. This restarts a delivery that the broker has stopped."),
  Command.withExamples([{ command: "effect-pulsar unload orders", description: "Restart the topic" }])
)

export const deleteTopic = Command.make(
  "delete",
  {
    ...common,
    force: Flags.toggle("force", "Disconnect producers and consumers. They may create the topic again"),
    ...changeFlags
  },
  (input) =>
    runChange("delete", input, function*({ topics }) {
      const { force, topic } = input
      if (systemTopic.test(TopicName.baseOf(fullName(topic)))) {
        return yield* Errors.usage(`${topic} is a system topic`)
      }
      const stats = yield* topics.stats(topic)
      const clients = countConnected(stats)
      if (clients > 0 && !force) {
        return yield* Errors.failure(
          `${counted(clients, "client is", "clients are")} connected; stop them, or pass --force`
        )
      }
      return {
        summary: TopicName.partitionIn(fullName(topic)) < 0
          ? `delete ${topic} with its messages, subscriptions and schemas`
          : `delete only the partition ${topic}, with its messages and subscriptions,`,
        details: yield* lossesOf(input, topic, stats, "latest"),
        facts: { topic, clients },
        act: topics.delete(topic, { force }),
        check: unless(
          Effect.map(topics.exists(topic), (is) => !is),
          `${topic} exists again; a client has recreated it`
        )
      }
    })
).pipe(
  Command.withShortDescription("Delete a topic"),
  Command.withDescription(withNotes(
    "Delete a topic with all its messages, subscriptions and schemas.",
    [
      "The plan shows how much backlog each subscription would lose.",
      "The command refuses system topics, and needs --force while clients are connected."
    ]
  )),
  Command.withExamples([{
    command: "effect-pulsar delete orders-copy --dry-run",
    description: "Show what would be lost"
  }])
)
