/**
 * What the drivers of the typed service share: their arguments `URL TOPIC MODE FORMAT COUNT [FILE]`, and this client's options for them.
 * A consumer's `TOPIC` can be a list with commas. `FILE` is the authority's certificate for TLS, or the folder of the keys for encryption.
 */
import * as Codec from "effect-pulsar/Codec"
import * as Topic from "effect-pulsar/Topic"
import { readFileSync } from "node:fs"
import type { ZodType } from "zod"
import { Order, orders } from "./orders.js"

const [serviceUrl, name, mode, format, countText, file] = process.argv.slice(2)
export { mode, serviceUrl }
export const count = Number(countText)

/** Only the rows with zod load it, so that it doesn't count in the memory of the others. */
const zodCodec = async () => {
  const { z } = await import("zod")
  const schema: ZodType<Order, Order> = z.object({
    customer: z.string(),
    id: z.string(),
    lines: z.array(z.object({ price: z.number(), quantity: z.int(), sku: z.string() })),
    paid: z.boolean(),
    time: z.int(),
    total: z.number()
  })
  return Codec.standard(schema)
}

const codec = format === "zod" ? await zodCodec() : format === "avro" ? Codec.avro(Order) : Codec.json(Order)
const topics = name.split(",").map((one) => Topic.make(one, { codec }))
export const [topic] = topics

/** A program with zod has plain objects. */
const values = (format === "zod" ? structuredClone(orders) : orders).slice(0, mode.includes("few") ? 16 : undefined)
export const orderAt = (index: number): Order => values[index % values.length]

const keyOf: (order: Order, index: number) => string | undefined = mode.endsWith("no-keys")
  ? () => undefined
  : mode.endsWith("unique-keys")
  ? (_, index) => `key-${index}`
  : (order) => order.customer

export const sendOptions = (order: Order, index: number) => ({
  key: keyOf(order, index),
  properties: { tenant: "north", source: "shop" }
})

export const tls = mode.endsWith("tls") ? { ca: readFileSync(file, "utf8") } : undefined

export const pems = mode.includes("encrypted")
  ? { public: readFileSync(`${file}/public.pem`, "utf8"), private: readFileSync(`${file}/private.pem`, "utf8") }
  : undefined

// `by-key` has the default batches and Key_Shared, `grouped` adds `byKey`, and `serial` is one handler on Exclusive.
// Other sends with keys mix them, as Java's do.
const isByKey = mode.endsWith("by-key")
const isGrouped = mode.includes("grouped")
const isSerial = mode.includes("serial")

export const producerOptions = {
  topic,
  batching: isGrouped ? { byKey: true } : isByKey || mode.endsWith("no-keys") ? {} : { mixKeys: true },
  // A default batch has one small order, which this client would compress and Java would not.
  compression: isByKey && !isGrouped ? "none" : "lz4",
  maxPendingMessages: 1000
} as const

export const consumerOptions = {
  topic: topics.length === 1 ? topic : topics,
  subscription: `s${process.pid}`,
  type: isSerial ? "exclusive" : isByKey ? "keyShared" : "shared",
  initialPosition: "earliest",
  deadLetter: isSerial || pems !== undefined ? undefined : { maxRedeliverCount: 5 }
} as const

export const runOptions = isSerial ? {} : { concurrency: 64, ordering: isByKey ? "key" : "none" } as const

export const checkView = (size: number): void => {
  if (size !== count) throw new Error(`the view has ${size} of ${count} keys`)
}
