/**
 * A topic of a zod schema on a real Pulsar, with the Java client's `Schema.JSON` at the other end.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { randomUUID } from "node:crypto"
import { z } from "zod"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { missing, serviceUrl, withClient } from "./interop.ts"
import { javaSchemas } from "./peers.ts"

/** Java writes a double that is not finite as text. */
const double = z.union([z.number(), z.enum(["NaN", "Infinity", "-Infinity"]).transform(Number)])

const Order = z.object({
  id: z.string().transform((id) => `order ${id}`),
  total: double,
  count: z.coerce.bigint(),
  small: z.int(),
  paid: z.boolean().default(true),
  maybe: z.int().optional(),
  tags: z.array(z.string()),
  prices: z.record(z.string(), double),
  at: z.object({ x: z.int(), y: z.int() })
})

const optional = (name: string, type: unknown) => ({ name, type: ["null", type], default: null })
const point = { type: "record", name: "Point", fields: [{ name: "x", type: "int" }, { name: "y", type: "int" }] }
const definition = {
  type: "record",
  name: "Order",
  namespace: "Schemas",
  fields: [
    optional("id", "string"),
    { name: "total", type: "double" },
    { name: "count", type: "long" },
    { name: "small", type: "int" },
    { name: "paid", type: "boolean" },
    optional("maybe", "int"),
    optional("tags", { type: "array", items: "string" }),
    optional("prices", { type: "map", values: "double" }),
    optional("at", point)
  ]
}

const order = {
  id: "a",
  total: 9.5,
  count: 2n ** 63n - 1n,
  small: 1,
  tags: ["ü"],
  prices: { eur: 2 },
  at: { x: 3, y: 4 }
}

describe.skipIf(missing)("Codec.standard with a definition", () => {
  it.live("Java reads the topic that it began, and it reads what Java adds", () =>
    withClient(Effect.gen(function*() {
      const prefix = `persistent://public/default/standard-${randomUUID()}`
      const topic = Topic.make(`${prefix}-JSON`, { codec: Codec.standard(Order, { definition }) })
      yield* (yield* Producer.make({ topic })).send(order)
      const [[, , text]] = yield* Effect.promise(() => javaSchemas("consume", serviceUrl, prefix, "1", "JSON"))
      assert.strictEqual(text, "a|9.5|9223372036854775807|1|true|null|[ü]|{eur=2.0}|3,4")

      const consumer = yield* Consumer.make({ topic, subscription: "ours" })
      yield* Effect.promise(() => javaSchemas("produce", serviceUrl, prefix, "JSON"))
      const messages = yield* Effect.replicateEffect(Effect.tap(consumer.receive, (it) => consumer.ack(it)), 2)
      assert.deepStrictEqual(messages.map(({ value: { count, id, maybe, total } }) => [id, total, count, maybe]), [
        ["order first", 12.5, 2n ** 40n, 9],
        ["order second", Infinity, 2n ** 40n, undefined]
      ])
    })), 60_000)
})
