/**
 * Java consumers on Key_Shared, and this client's producer with its default options.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { createInterface } from "node:readline"
import { Producer } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { adminUrl, missing, newTopic, serviceUrl, withClient } from "./interop.ts"
import { type ConsumedLine, spawnJava } from "./peers.ts"

const keys = 20
const bursts = 30

/** Gives a list that fills with the messages of one Java consumer. */
const javaConsumer = Effect.fnUntraced(function*(topic: string) {
  const where = ["--url", serviceUrl, "--topic", topic, "--subscription", "s", "--type", "Key_Shared"]
  const java = yield* Effect.acquireRelease(
    Effect.promise(() => spawnJava("Interop", "consume", ...where, "--count", "1000000", "--timeout-ms", "120000")),
    (java) => Effect.sync(() => java.kill("SIGKILL"))
  )
  const lines: Array<ConsumedLine> = []
  createInterface(java.stdout).on("line", (line) => lines.push(JSON.parse(line)))
  return lines
})

describe.skipIf(missing)("Java 5.0.2 on Key_Shared", () => {
  it.live("each key of a default producer reaches one consumer in order, which mixKeys breaks", () =>
    withClient(Effect.gen(function*() {
      const topic = newTopic("order")
      const api = admin(adminUrl)
      yield* Effect.promise(() => api.createTopic(topic.name))
      const consumers = yield* Effect.forEach([0, 1], () => javaConsumer(topic.name), { concurrency: 2 })
      const joined = async () => (await api.stats(topic.name)).subscriptions["s"]?.consumers.length
      yield* eventually("both consumers", joined, (count) => count === 2, 90)

      /** For each key, its numbers as each consumer that had some has got them. */
      const sharesWith = Effect.fnUntraced(function*(batching: Producer.BatchOptions | undefined) {
        const producer = yield* Producer.make({ topic, batching })
        for (let burst = 0; burst < bursts; burst++) {
          // Each burst begins with another key, and has each key twice in a row.
          const optionsOf = (_: unknown, i: number) => ({
            key: `key-${(burst + (i >> 1)) % keys}`,
            properties: { n: `${2 * burst + i % 2}` }
          })
          yield* producer.sendAll(Array.from({ length: 2 * keys }, () => Uint8Array.of(1)), optionsOf)
        }
        yield* eventually("all messages", () => consumers.flat().length, (count) => count >= 2 * keys * bursts, 60)
        const got = consumers.map((lines) => lines.splice(0))
        assert.isTrue(got.every(({ length }) => length > 0))
        return Array.from(
          { length: keys },
          (_, k) =>
            got.map((lines) => lines.filter(({ key }) => key === `key-${k}`).map((it) => Number(it.properties["n"])))
              .filter(({ length }) => length > 0)
        )
      })

      const inOrder = Array.from({ length: 2 * bursts }, (_, n) => n)
      assert.deepStrictEqual(yield* sharesWith(undefined), Array.from({ length: keys }, () => [inOrder]))
      assert.deepStrictEqual((yield* sharesWith({ mixKeys: true })).map(({ length }) => length), Array(keys).fill(2))
    })))
})
