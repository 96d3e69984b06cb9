/**
 * Many tenants through a tenth as many open producers, on a real broker that unloads them. `TENANTS` sets their number.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Codec, Producer, Reader, Topic } from "../../src/index.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { testOn } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"

const given = inject("broker")
const tenants = Number(process.env["TENANTS"] ?? 40)
const codec = Codec.string
const range = (count: number) => Array.from({ length: count }, (_, i) => i)

describe.skipIf("missing" in given)("a topic for each tenant", () => {
  if ("missing" in given) return
  const api = admin(given.adminUrl)
  // A broker can hold the load of a topic whose namespace it is unloading for a minute, until its own timeout.
  const test = testOn(() => ofPulsar(given.serviceUrl, given.adminUrl), 120_000 + 300 * tenants)

  test(`${tenants} tenants: every confirmed send is stored, in its key's order`, () =>
    Effect.gen(function*() {
      const namespace = `public/tenants-${randomUUID()}`
      yield* Effect.promise(() => api.createNamespace(namespace))
      const maxOpen = tenants / 10
      const multi = yield* Producer.makeMulti({ codec, namespace, maxOpen, initialSubscription: "s", sendTimeout: 0 })
      const unloads: Array<Fiber.Fiber<void>> = []
      let most = 0
      // Each tenant comes in two bursts, between which its producer has closed.
      for (const burst of range(2)) {
        yield* Effect.forEach(
          range(tenants),
          Effect.fnUntraced(function*(tenant) {
            const send = (i: number) => multi.send(`t-${tenant}`, `${burst * 6 + i}`, { key: `k${i % 2}` })
            const sends = yield* Effect.forEach(range(6), (i) => Effect.forkChild(send(i), { startImmediately: true }))
            yield* Fiber.join(sends[0])
            most = Math.max(most, yield* multi.openTopics)
            if (tenant % (tenants / 10) === 0) {
              unloads.push(
                yield* Effect.forkScoped(
                  Effect.promise(() => api.unload(`persistent://${namespace}/t-${tenant}`).catch(() => {}))
                )
              )
            }
            yield* Fiber.joinAll(sends)
          }),
          { concurrency: 2 * maxOpen }
        )
        if (burst === 0) {
          unloads.push(
            yield* Effect.forkScoped(Effect.promise(() => api.request("PUT", `namespaces/${namespace}/unload`)))
          )
        }
      }
      yield* Fiber.joinAll(unloads)
      assert.strictEqual(most, maxOpen)
      yield* Effect.forEach(
        range(tenants),
        (tenant) =>
          Reader.make({ topic: Topic.make(`${namespace}/t-${tenant}`, { codec }), start: "earliest" }).pipe(
            Effect.flatMap((reader) => Stream.runCollect(reader.messagesToEnd)),
            // Without deduplication, a send whose receipt an unload has lost is stored twice.
            Effect.map((stored) =>
              assert.deepStrictEqual([...new Set(stored.map(({ value }) => Number(value)))], range(12))
            ),
            Effect.scoped
          ),
        { concurrency: 50 }
      )
    }), { metrics: "namespace", operationTimeout: "2 minutes" })
})
