/**
 * `effect-pulsar topic layout`, `split`, `merge` and `migrate`: the commands on the segments of a scalable topic.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { countConnected } from "../../PulsarAdmin/clients.ts"
import { obstacleOf } from "../../PulsarAdmin/layouts.ts"
import { isUnfitName } from "../../PulsarAdmin/scalableSubscriptions.ts"
import { systemTopic } from "../../PulsarAdmin/topics.ts"
import * as TopicName from "../../TopicName.ts"
import { subscribeCommand } from "../../Warnings/commandText.ts"
import { changeFlags, changeJson, runChange, unless } from "../change.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { timeOf } from "../messages/jsonLine.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { counted, fullName, table } from "../output/table.ts"
import { durableSubscriptions, requireAllPartitions } from "../subscriptions/backlog.ts"
import { entries } from "../subscriptions/cursorPlan.ts"

const scalable = Argument.withDescription(Argument.String("topic"), "The topic: topic://tenant/namespace/name")
const common = { json: changeJson, ...changeFlags, ...Flags.adminConnection }

const segmentId = (name: string) =>
  Argument.String(name).pipe(
    Argument.withDescription("The id of an active segment, as topic layout shows it"),
    Argument.filterMap(
      (text) => /^\d{1,9}$/.test(text) ? Option.some(Number(text)) : Option.none(),
      () => "expected a segment's id, like 3"
    )
  )

const rangeOf = ({ end, start }: PulsarAdmin.SegmentInfo): string =>
  [start, end].map((hash) => hash.toString(16).padStart(4, "0")).join("-")

const layout = Command.make("layout", {
  topic: scalable,
  json: Flags.toggle("json", "Write one JSON object: topic, epoch, segments"),
  ...Flags.adminConnection
}, (input) =>
  Client.useAdmin("layout", input, function*(admin) {
    const { epoch, segments } = yield* admin.topics.layout(input.topic)
    const shown = segments.map((one) => ({
      ...one,
      createdAt: timeOf(one.createdAt),
      classicTopic: one.classicTopic ?? null
    }))
    yield* input.json ? Output.printJson([{ topic: input.topic, epoch, segments: shown }]) : Output.print(table(
      ["SEGMENT", "HASHES", "STATE", "PARENTS", "BUCKETS", "CREATED"],
      segments.map((one) => [
        one.id,
        one.classicTopic ?? rangeOf(one),
        one.isSealed ? "sealed" : "active",
        one.parents.join(", "),
        one.buckets,
        timeOf(one.createdAt)?.replace(/\.\d+/, "") ?? ""
      ])
    ))
  })).pipe(
    Command.withDescription("Show the segments of a scalable topic, and the key hashes that each takes")
  )

/** Warns of each subscription without a consumer, because the statistics don't show which of them the broker protects. */
const risksOf = (topic: string, { subscriptions }: PulsarAdmin.TopicStats): ReadonlyArray<string> =>
  Object.entries(subscriptions).filter(([, { consumers, durable }]) => durable && consumers.length === 0).map((
    [name, { msgBacklog }]
  ) =>
    `${name} has no consumer, and may lose its backlog (${
      entries(msgBacklog)
    }) and later messages, unless the admin API ` +
    `has created it; to be sure, first run ${subscribeCommand(topic, name)}`
  )

const change = (
  verb: "split" | "merge",
  input: Command.Command.Config.Infer<typeof common> & { readonly topic: string },
  ids: ReadonlyArray<number>
) =>
  runChange(verb, input, function*({ topics }) {
    const { topic } = input
    const before = yield* topics.layout(topic)
    const obstacle = obstacleOf(before, ids)
    if (obstacle !== undefined) return yield* Errors.failure(`${topic}: ${obstacle}`)
    const named = before.segments.filter(({ id }) => ids.includes(id)).map((one) => `${one.id} (${rangeOf(one)})`)
    const children = Effect.map(
      topics.layout(topic),
      ({ segments }) => segments.filter(({ parents }) => parents.includes(ids[0])).map(({ id }) => id)
    )
    return {
      summary: `${verb} ${verb === "split" ? "segment" : "segments"} ${named.join(" and ")} of ${topic}`,
      details: [
        verb === "split"
          ? "it is sealed, and two new segments take its keys"
          : "both are sealed, and a new segment takes their keys",
        "ordered consumers get the new messages of these keys only when the old ones are acknowledged",
        ...risksOf(topic, yield* topics.stats(topic))
      ],
      facts: { topic, sealed: ids },
      act: verb === "split" ? topics.split(topic, ids[0]) : topics.merge(topic, ids[0], ids[1]),
      check: unless(
        Effect.map(children, ({ length }) => length > 0),
        `the layout shows no child of segment ${ids[0]}`
      ),
      outcome: Effect.match(children, {
        onSuccess: (opened) => ({ facts: { opened }, text: `done; new: segment ${opened.join(" and ")}` }),
        onFailure: () => ({ facts: { opened: null }, text: "done" })
      })
    }
  })

const split = Command.make(
  "split",
  { topic: scalable, segment: segmentId("segment"), ...common },
  (input) => change("split", input, [input.segment])
).pipe(Command.withDescription("Seal a segment, and open one for each half of its key hashes"))

const merge = Command.make(
  "merge",
  { topic: scalable, first: segmentId("first"), second: segmentId("second"), ...common },
  (input) => change("merge", input, [input.first, input.second])
).pipe(Command.withDescription("Seal two neighbouring segments, and open one for the key hashes of both"))

const migrate = Command.make("migrate", {
  topic: Flags.topic,
  force: Flags.toggle("force", "Migrate although producers or consumers are connected. They then fail"),
  ...common
}, (input) =>
  runChange("migrate", input, function*({ subscriptions, topics }) {
    const name = fullName(input.topic)
    const topic = TopicName.isScalable(name) ? TopicName.classicOf(name) : name
    if (!TopicName.isPersistent(topic) || TopicName.partitionIn(topic) >= 0 || systemTopic.test(topic)) {
      return yield* Errors.usage("only a whole persistent topic can be migrated, and no system topic")
    }
    const stats = yield* topics.stats(topic)
    const to = TopicName.scalableNameOf(topic)
    if (yield* topics.exists(to)) return yield* Errors.failure(`${to} exists already`)
    yield* requireAllPartitions(stats)
    const clients = countConnected(stats)
    const connected = `${counted(clients, "client is", "clients are")} connected`
    if (clients > 0 && !input.force) return yield* Errors.failure(`${connected}; stop them, or pass --force`)
    const kept = durableSubscriptions(stats)
    const unfit = kept.find(isUnfitName)
    if (unfit !== undefined) {
      return yield* Errors.failure(
        `subscription ${unfit} could lose messages, because a scalable topic can't keep a name with % or /; drain and unsubscribe it first`
      )
    }
    // A migration leaves the new segments without cursors, and the old backlogs without protection.
    const keep = (name: string) =>
      Effect.mapError(
        subscriptions.create(to, name),
        ({ message }) => `${name} may lose messages: ${message}; run ${subscribeCommand(to, name)}`
      )
    const keepAll = Effect.mapError(
      Effect.validate(kept, keep),
      (failures) => Errors.failure(`the topic is migrated, but ${failures.join("; ")}`)
    )
    return {
      summary: `migrate ${topic} to ${to}`,
      details: [
        "it can't be undone, and clients that use the old name fail",
        "stop transactions a minute before, or the broker may deliver aborted messages",
        ...clients > 0 ? [connected] : [],
        ...kept.map((name) =>
          `${name} (backlog: ${entries(stats.subscriptions[name].msgBacklog)}) is subscribed to the new name`
        )
      ],
      facts: { topic, scalableTopic: to, clients, subscriptions: kept },
      act: Effect.andThen(topics.migrate(topic, { force: input.force }), keepAll),
      check: unless(topics.exists(to), `${to} does not exist`)
    }
  })).pipe(Command.withDescription("Turn a classic topic into the scalable topic of the same name"))

export const topic = Command.make("topic").pipe(
  Command.withDescription("Show, split and merge the segments of a scalable topic, or migrate a classic one"),
  Command.withSubcommands([layout, split, merge, migrate]),
  Command.withExamples([
    { command: "effect-pulsar topic layout topic://public/default/orders", description: "Show the segments" },
    { command: "effect-pulsar topic split topic://public/default/orders 0", description: "Split the segment 0" },
    { command: "effect-pulsar topic migrate orders --dry-run", description: "Show what a migration does" }
  ])
)
