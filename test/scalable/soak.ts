/**
 * Long runs on a topic that keeps changing. SCALABLE_MINUTES and SCALABLE_SEED change the first.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Layer, Metric, Random, Scope, Stream } from "effect"
import { getHeapCodeStatistics } from "node:v8"
import { Consumer, NodeTransport, Producer, PulsarAdmin, PulsarClient, Reader } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { heldMemory } from "../support/memory.ts"
import { logged } from "../Warnings/support.ts"
import type { ScalableBroker } from "./broker.ts"
import { assertWhole, byKey, cutConnection, keyed, scalableTopic, type Suite, testsOn } from "./support.ts"

export const minutes = Number(process.env["SCALABLE_MINUTES"] ?? 10)
export const seed = process.env["SCALABLE_SEED"] ?? "1"

/** V8 goes on compiling for hundreds of changes, which takes about 3 MB. */
const compiledBytes = () => {
  const { bytecode_and_metadata_size, code_and_metadata_size } = getHeapCodeStatistics()
  return bytecode_and_metadata_size + code_and_metadata_size
}

/** Splits or merges, so that the topic has up to six active segments. */
export const changeAtRandom = Effect.fnUntraced(function*(broker: ScalableBroker, topic: string) {
  const all = yield* Effect.promise(() => broker.segments(topic))
  const active = all.filter(({ isSealed }) => !isSealed).sort((a, b) => a.start - b.start)
  const at = yield* Random.nextIntBetween(0, active.length - 1)
  const merges = active.length > 1 &&
    (active.length >= 6 || active[at].end - active[at].start < 1024 || (yield* Random.nextBoolean))
  const first = Math.min(at, active.length - 2)
  yield* Effect.promise(() =>
    merges ? broker.merge(topic, active[first].id, active[first + 1].id) : broker.split(topic, active[at].id)
  )
})

export const soak: Suite = (title, getBroker) =>
  describe(title, () => {
    const { slow } = testsOn(getBroker)

    slow(
      "every confirmed send arrives in its key's order, with changes, cut connections and consumers that come and go",
      (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          // The broker prunes here, so a subscription that it doesn't know would lose messages.
          const topic = yield* scalableTopic(broker, 2, "public/default")
          const scope = yield* Effect.scope
          const got = { keyShared: new Set<string>(), exclusive: new Set<string>(), shared: new Set<string>() }
          const counts = { changes: 0, cuts: 0, restarts: 0, deliveries: 0 }
          const start = Effect.fnUntraced(function*(type: keyof typeof got) {
            const own = yield* Scope.fork(scope)
            const client = yield* Layer.buildWithScope(
              Layer.provide(PulsarClient.layer({ serviceUrl: broker.clientUrl }), NodeTransport.layer),
              own
            )
            const consumer = yield* Consumer.make({ topic, subscription: type, type }).pipe(
              Effect.provide(client),
              Scope.provide(own)
            )
            const handle = ({ value }: { value: string }) =>
              Effect.sync(() => counts.deliveries += Number(!!got[type].add(value)))
            yield* Effect.forkIn(consumer.run(handle, { concurrency: 4, ordering: "key" }), own)
            return { type, close: Scope.close(own, Exit.void), cut: Effect.provide(cutConnection(topic.name), client) }
          })
          const members = yield* Effect.forEach(
            ["keyShared", "keyShared", "exclusive", "shared", "shared"] as const,
            start
          )
          const producer = yield* Producer.make({ topic, name: "soak", sendTimeout: "2 minutes" })
          const sent: Array<string> = []
          const end = Date.now() + minutes * 60_000
          const repeat = <E, R>(step: Effect.Effect<unknown, E, R>) =>
            Effect.repeat(step, { while: () => Date.now() < end })
          const traffic = yield* Effect.forkChild(repeat(Effect.suspend(() => {
            const more = keyed(50, 200, sent.length)
            sent.push(...more)
            return Effect.andThen(producer.sendAll(more, byKey), Effect.sleep("50 millis"))
          })))
          const away: Array<keyof typeof got> = []
          yield* repeat(Effect.gen(function*() {
            yield* Effect.sleep(yield* Random.nextIntBetween(500, 4000))
            const choice = yield* Random.nextIntBetween(0, 9)
            const at = yield* Random.nextIntBetween(0, members.length - 1)
            if (choice < 2) {
              counts.changes++
              yield* changeAtRandom(broker, topic.name)
            } else if (choice < 5) {
              counts.cuts++
              yield* choice === 2 ? cutConnection(topic.name) : members[at].cut
            } else if (away.length < 3 && choice < 7) {
              const [member] = members.splice(at, 1)
              away.push(member.type)
              yield* member.close
            } else if (away.length > 0) {
              counts.restarts++
              members.push(yield* start(away.shift()!))
            }
          })).pipe(Random.withSeed(seed))
          yield* Fiber.join(traffic)
          yield* Effect.forEach(away, start)
          const sizes = async () => Object.values(got).map(({ size }) => size)
          yield* eventually(`of ${sent.length}`, sizes, (all) => all.every((size) => size >= sent.length), 300)
          console.log({ sent: sent.length, ...counts, warnings: [...new Set(log.codes())] })
          // A set keeps the order of the first copies.
          assertWhole([...got.keyShared], sent)
          assertWhole([...got.exclusive], sent)
          assert.isTrue(sent.every((value) => got.shared.has(value)))
        })).pipe(
          Effect.provide(Layer.provide(PulsarAdmin.layer({ adminUrl: broker.adminUrl }), PulsarAdmin.layerHttpClient()))
        )
    )

    slow(
      "the heap and the metric series are the same after 500 changes as after 50",
      (broker) =>
        logged(Effect.fnUntraced(function*() {
          const topic = yield* scalableTopic(broker, 1, "public/default")
          const producer = yield* Producer.make({ topic })
          let [sent, received] = [0, 0]
          const count = () => Effect.sync(() => received++)
          for (const type of ["shared", "exclusive"] as const) {
            const consumer = yield* Consumer.make({ topic, subscription: type, type, ackGrouping: { maxDelay: 1 } })
            yield* Effect.forkScoped(consumer.run(count))
          }
          const reader = yield* Reader.make({ topic, start: "earliest" })
          yield* Effect.forkScoped(Stream.runDrain(reader.messages))
          const measureAfter = Effect.fnUntraced(function*(changes: number) {
            for (let i = 0; i < changes; i++) {
              yield* changeAtRandom(broker, topic.name)
              yield* producer.sendAll(keyed(20), byKey)
              sent += 20
              yield* eventually("received", async () => received, (now) => now >= 2 * sent, 30)
            }
            assert.isFalse(yield* reader.hasNext)
            return {
              heap: heldMemory().heap - compiledBytes(),
              series: (yield* Metric.snapshot).filter(({ id }) => id !== "pulsar_warnings")
                .map(({ attributes, id }) => `${id} ${JSON.stringify(attributes)}`)
            }
          })
          // A histogram without values joins the registry only when a first snapshot reads it.
          yield* Metric.snapshot
          const [early, late] = [yield* measureAfter(50), yield* measureAfter(450)]
          console.log({ heap: [early.heap, late.heap], series: [early.series.length, late.series.length] })
          assert.sameMembers(late.series, early.series)
          // A session that stayed would take over 15 kB, and there were about 2,700. The four layouts rightly have the 700 segments
          // that the broker has not pruned yet.
          assert.isBelow(late.heap - early.heap, 3_000_000)
        }, Random.withSeed(seed)))
    )
  })
