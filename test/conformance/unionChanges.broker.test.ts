/**
 * Drawn changes of an Avro union. Pulsar judges each, and TestBroker and `TopicSchema.check` have to agree with it.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Schedule, Schema } from "effect"
import { inject } from "vitest"
import { toWire } from "../../src/Codec/schemaInfo.ts"
import { Codec, PulsarClient, Topic, TopicSchema } from "../../src/index.ts"
import * as NodeTransport from "../../src/NodeTransport.ts"
import { SchemaRegistry } from "../../src/testing/internal/schemaRegistry.ts"
import { run } from "../cli/runCli.ts"
import { pick, type Random, seeded, shuffled } from "../Codec/randomDefinitions.ts"
import { produce, pulsarSchemaAdmin, topicUnder } from "../Codec/topics.ts"

const fieldTypes = [
  "int",
  "long",
  "string",
  "boolean",
  ["null", "string"],
  { type: "array", items: "int" },
  { type: "array", items: "string" }
]

const fieldOf = (random: Random, name: string) =>
  random(3) === 0 ? { name, type: ["null", "string"], default: null } : { name, type: pick(random, fieldTypes) }

/** Few names and types, so that a new record often fits an old one by its fields. */
const recordOf = (random: Random, name: string) => ({
  type: "record",
  name,
  fields: [
    ...random(4) === 0 ? [] : [{ name: "id", type: "string" }],
    ...["a", "b"].filter(() => random(3) === 0).map((it) => fieldOf(random, it))
  ]
})

const othersOf = (random: Random): Array<any> => [
  "null",
  pick(random, ["int", "long", "double"]),
  pick(random, ["string", "bytes"]),
  { type: "array", items: pick(random, ["int", "long"]) },
  { type: "enum", name: "Color", symbols: ["RED", "GREEN"] },
  { type: "fixed", name: "Hash", size: 4 }
]

const kindOf = (member: any) => member.name ?? member.type ?? member

const changed = (random: Random, members: ReadonlyArray<any>, step: number): ReadonlyArray<any> => {
  const at = random(members.length)
  const edit = (change: (member: any) => unknown) => members.map((it, i) => i === at && it.name ? change(it) : it)
  const add = (member: unknown) =>
    members.some((it) => kindOf(it) === kindOf(member))
      ? members
      : members.toSpliced(random(members.length + 1), 0, member)
  return pick(random, [
    () => add(recordOf(random, `New${step}`)),
    () => add(recordOf(random, `New${step}`)),
    () => add(recordOf(random, `New${step}`)),
    () => add(pick(random, othersOf(random))),
    () => members.length > 1 ? members.toSpliced(at, 1) : members,
    () => shuffled(random, members),
    () => edit((it) => ({ ...it, name: `Renamed${step}` })),
    () => edit((it) => ({ ...it, name: `Renamed${step}`, aliases: [it.name] })),
    () => edit((it) => ({ ...it, namespace: "moved" })),
    () => edit((it) => it.type === "record" ? recordOf(random, it.name) : it.symbols ? { ...it, symbols: ["RED"] } : it)
  ])()
}

const changeOf = (seed: number) => {
  const random = seeded(seed)
  const before = [
    ...othersOf(random).filter(() => random(5) === 0),
    ...["Placed", "Paid", "Sent"].slice(0, 1 + random(3)).map((it) => recordOf(random, it))
  ]
  let after = before
  for (let step = 0, least = 1 + random(2); step < least || JSON.stringify(after) === JSON.stringify(before); step++) {
    after = [...changed(random, after, step)]
  }
  return { before, after, compatibility: pick(random, ["FULL", "FULL", "BACKWARD", "FORWARD"] as const) }
}

const codecOf = (type: unknown) => Codec.avro({ type: "record", name: "Event", fields: [{ name: "event", type }] })

const opens = (topic: string, codec: Codec.Codec<any>) =>
  Effect.scoped(produce(topic, codec)).pipe(
    Effect.as(true),
    Effect.catchReason("PulsarError", "IncompatibleSchemaError", () => Effect.succeed(false))
  )

const given = inject("broker")

describe.skipIf("missing" in given)("a change of an Avro union on Pulsar", () => {
  if ("missing" in given) return
  const admin = pulsarSchemaAdmin(given.adminUrl)
  const client = PulsarClient.layer({ serviceUrl: given.serviceUrl }).pipe(Layer.provide(NodeTransport.layer))

  it.live("property: is judged alike by TestBroker and the check", () =>
    Effect.gen(function*() {
      const prefixes = yield* Effect.all({
        FULL: topicUnder(admin, { compatibility: "FULL" }),
        BACKWARD: topicUnder(admin, { compatibility: "BACKWARD" }),
        FORWARD: topicUnder(admin, { compatibility: "FORWARD" })
      })
      const seeds = Array.from({ length: Number(process.env.GENERATED_SCHEMAS ?? 200) }, (_, i) => i + 1)
      const verdicts = yield* Effect.forEach(
        seeds,
        Effect.fnUntraced(function*(seed) {
          const { after, before, compatibility } = changeOf(seed)
          const [name, old, codec] = [`${prefixes[compatibility]}${seed}`, codecOf(before), codecOf(after)]
          const canWrite = Effect.map(
            TopicSchema.check(Topic.make(name, { codec }), { compatibility }),
            (it) => it.canWrite
          )
          assert.isTrue(yield* opens(name, old))
          const registry = new SchemaRegistry(new Map())
          registry.setPolicy(name.split("/").slice(2, 4).join("/"), { compatibility })
          registry.admitProducer(name, toWire(old.schemaInfo!))
          const testBroker = registry.admitProducer(name, toWire(codec.schemaInfo!)) instanceof Uint8Array
          const check = yield* canWrite
          const pulsar = yield* opens(name, codec)
          return { seed, pulsar, testBroker, check, laterCheck: yield* canWrite }
        }),
        { concurrency: 8 }
      )
      const wrong = verdicts.filter((it) => [it.testBroker, it.check, it.laterCheck].includes(!it.pulsar))
      assert.deepStrictEqual(wrong.map((it) => JSON.stringify({ ...it, ...changeOf(it.seed) })), [])
      for (const verdict of [true, false]) {
        assert.isAbove(verdicts.filter((it) => it.pulsar === verdict).length, seeds.length / 5)
      }
    }).pipe(Effect.provide(client)), 300_000)

  const Placed = Schema.TaggedStruct("Placed", { total: Schema.Int })
  const Paid = Schema.TaggedStruct("Paid", { cents: Schema.Int, at: Schema.Date })
  const eventsOf = (...members: Array<Schema.Codec<any>>) => Codec.avro(Schema.Struct({ event: Schema.Union(members) }))

  it.live("that adds a member is accepted after the command that its refusal gives", () =>
    Effect.gen(function*() {
      const name = yield* topicUnder(admin, {})
      const codec = eventsOf(Placed, Paid, Schema.TaggedStruct("Sent", { parcel: Schema.Int }))
      yield* produce(name, eventsOf(Placed, Paid))
      const { message } = yield* Effect.flip(produce(name, codec))
      assert.match(message, /Sent.*compatibility strategy.*FULL/)
      const [, command] = /effect-pulsar (policies .*BACKWARD)/.exec(message)!
      const ended = yield* run([
        ...command.split(" "),
        "--yes",
        "--url",
        given.serviceUrl,
        "--admin-url",
        given.adminUrl
      ])
      assert.strictEqual(ended.code, 0, ended.stderr)
      yield* Effect.retry(produce(name, codec), { schedule: Schedule.spaced(200), times: 50 })
      assert.isTrue((yield* TopicSchema.check(Topic.make(name, { codec }))).canWrite)
    }).pipe(Effect.scoped, Effect.provide(client)), 60_000)
})
