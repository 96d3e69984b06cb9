/**
 * Where the relay waits for receipts within a round.
 */
import { assert, describe, it } from "@effect/vitest"
import { Codec, type Producer } from "../../src/index.ts"
import { type Demand, demandOf, endOfWave, larger, noDemand } from "../../src/SqlOutbox/waves.ts"

const limits = { maxMessages: 4, maxBytes: 100, maxMessageSize: 50 }
const row = (
  key: string | undefined,
  size = 1,
  options: Producer.EncodedMessage["options"] = {}
): Producer.EncodedMessage => ({
  payload: new Uint8Array(size),
  schema: undefined,
  options: { key, ...options }
})
const [a, b] = [row("a"), row("b")]
const delayed = (deliverAt: number) => row("a", 1, { deliverAt })
const ordered = (key: string) => row(key, 60, { orderingKey: Uint8Array.of(1) })

const sizesOf = (rows: ReadonlyArray<Producer.EncodedMessage>, accepted?: Demand, metadataBytes = 0) => {
  const [demands, sizes] = [rows.map((it) => demandOf(it, metadataBytes, 0)), [] as Array<number>]
  for (let start = 0; start < rows.length; start += sizes.at(-1)!) {
    const end = endOfWave(rows, demands, start, limits, accepted)
    accepted &&= demands.slice(start, end).reduce(larger, accepted)
    sizes.push(end - start)
  }
  return sizes
}

describe("the waves of a round in strict order", () => {
  it.each<[string, ReadonlyArray<Producer.EncodedMessage>, ReadonlyArray<number>]>([
    ["rows that fit one batch need no wait", [a, b, a, a], [4]],
    ["different keys need no wait", [row("a", 500), row("b", 500), row("c", 500)], [3]],
    ["rows without a key need no wait", [row(undefined, 500), row(undefined, 500)], [2]],
    ["a key waits when the batch has its most messages", [a, a, a, a, a, a], [4, 2]],
    ["a key waits when the batch has its most bytes", [row("a", 40), row("b", 40), row("c", 40), a], [3, 1]],
    ["a chunked row waits, and is waited for", [a, row("a", 51), a], [1, 1, 1]],
    ["another key's chunked row ends the batch", [a, row("b", 51), a], [2, 1]],
    ["another schema ends the batch", [a, { ...b, schema: Codec.string.schemaInfo }, a], [2, 1]],
    ["a row for other clusters ends the batch", [a, row("b", 1, { replicateTo: ["c"] }), a], [2, 1]],
    ["a delayed row ends the batch", [a, delayed(1), a], [1, 1, 1]],
    ["the ordering key counts in place of the key", [ordered("a"), ordered("b")], [1, 1]]
  ])("%s", (_, rows, sizes) => assert.deepStrictEqual(sizesOf(rows), sizes))

  it("large metadata ends the batch", () => assert.deepStrictEqual(sizesOf([a, a], undefined, 3_000_000), [1, 1]))
})

describe("the waves of a round by default", () => {
  const sized = (...sizes: ReadonlyArray<number>) => sizes.map((size) => row("a", size))

  it("a key waits only after a row that is larger than all accepted ones", () => {
    assert.deepStrictEqual(sizesOf(sized(500, 500, 400, 501, 1, 501, 1), noDemand), [1, 3, 3])
    assert.deepStrictEqual(sizesOf(sized(500, 500, 1), { bytes: 500, delaySeconds: 0 }), [3])
  })

  it("or that is delayed by more seconds", () => {
    const rows = [delayed(100), delayed(900), a, delayed(1100), a]
    assert.deepStrictEqual(sizesOf(rows, { bytes: 500, delaySeconds: 0 }), [1, 3, 1])
  })
})
