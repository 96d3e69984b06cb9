import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { watchLayout } from "../../src/Client/segments/layoutWatch.ts"
import { deadlineIn } from "../../src/Client/sessions/supervisor.ts"
import { Codec, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { scalableName, scalableTopic, type Suite, testsOn } from "./support.ts"

const watch = Effect.fnUntraced(function*(topic: string, mayCreate: boolean) {
  const { internals } = yield* PulsarClient.PulsarClient
  return yield* watchLayout(topic, mayCreate, yield* deadlineIn(internals.operationTimeout), internals)
})

export const layouts: Suite = (title, getBroker) =>
  describe(title, () => {
    const { test } = testsOn(getBroker)

    test("a layout follows a split and a merge, also after a lost connection", (broker) =>
      Effect.gen(function*() {
        const { name } = yield* scalableTopic(broker, 2)
        const layout = yield* watch(name, false)
        const active = async () => layout.current.active.map(({ id, parents }) => `${id}<${parents}`).join(" ")
        yield* Effect.promise(() => broker.split(name, 0))
        yield* eventually("split", active, (it) => it === "2<0 3<0 1<")
        const { lookup, pool } = (yield* PulsarClient.PulsarClient).internals
        const connection = yield* pool.get(yield* lookup.broker(name))
        connection.lookupRejected(1, Infinity)
        yield* Effect.promise(() => broker.merge(name, 3, 1))
        yield* eventually("merged", active, (it) => it === "2<0 4<3,1")
      }))

    test("a missing topic is created only if that is allowed", (broker) =>
      Effect.gen(function*() {
        const name = scalableName()
        assert.strictEqual((yield* Effect.flip(watch(name, false))).reason._tag, "TopicNotFoundError")
        assert.strictEqual((yield* Effect.flip(PulsarClient.partitions(name))).reason._tag, "TopicNotFoundError")
        yield* watch(name, true)
        assert.isNotEmpty(yield* Effect.promise(() => broker.segments(name)))
        assert.deepStrictEqual(yield* PulsarClient.partitions(name), [name])
        const homeless = yield* Effect.flip(watch(scalableName("public/missing"), true))
        assert.strictEqual(homeless.reason._tag, "TopicNotFoundError")
      }))

    test("no topic is created beside a classic one of its name", () =>
      Effect.gen(function*() {
        const name = scalableName()
        yield* Producer.make({ topic: Topic.make(name.replace("topic:", "persistent:"), { codec: Codec.string }) })
        assert.include((yield* Effect.flip(watch(name, true))).message, "use that name, or migrate the topic")
        assert.strictEqual((yield* Effect.flip(watch(name, false))).reason._tag, "TopicNotFoundError")
      }))

    test("the partitions of a migrated topic come before each new segment", (broker) =>
      Effect.gen(function*() {
        const name = scalableName()
        const classic = name.replace("topic:", "persistent:")
        yield* Effect.promise(() => broker.createPartitionedTopic(classic, 2))
        yield* Effect.promise(() => broker.migrate(classic))
        const { active, segments } = (yield* watch(name, false)).current
        const partitions = [0, 1].map((i) => `${classic}-partition-${i}`)
        assert.deepStrictEqual(active.map(({ parents }) => parents.map((id) => segments.get(id)!.topic)), [
          partitions,
          partitions
        ])
      }))

    for (const isMadeAgain of [false, true]) {
      test(`a watch ends when it finds its topic deleted${isMadeAgain ? " and made again" : ""}`, (broker) =>
        Effect.gen(function*() {
          const { name } = yield* scalableTopic(broker)
          const layout = yield* watch(name, false)
          yield* Effect.promise(() => broker.deleteScalable(name, true))
          if (isMadeAgain) yield* Effect.promise(() => broker.createScalable(name, 1))
          assert.include((yield* Effect.flip(layout.refresh)).message, "the topic was deleted")
        }))
    }
  })
