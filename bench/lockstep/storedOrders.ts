/** The entries of the workload "JSON by key", as this client writes them: one order for each of 10,000 keys. */
import { encodeMetadata } from "../../src/Protocol/frame.ts"

export const partitions = 8
export const schemaVersion = new Uint8Array(8)

const entryOf = (i: number) => {
  const customer = `customer-${i}`
  const lines = [0, 1, 2].map((k) => ({ price: 18.75, quantity: k + 1, sku: `sku-${i + k}` }))
  const order = { customer, id: `order-00000000${i}`, lines, paid: i % 2 === 0, time: 1.7e12 + i, total: 56.25 }
  const payload = Buffer.from(JSON.stringify(order))
  const metadata = encodeMetadata({
    producerName: "standalone-0-17",
    sequenceId: 54_321 + i,
    publishTime: Date.now(),
    properties: [{ key: "tenant", value: "north" }, { key: "source", value: "shop" }],
    partitionKey: customer,
    compression: 0,
    uncompressedSize: payload.length,
    schemaVersion
  })
  return { metadata, payload }
}

/** The entries of each partition. */
export const entries = Array.from(
  { length: partitions },
  (_, partition) => Array.from({ length: 10_000 / partitions }, (_, i) => entryOf(i * partitions + partition))
)
