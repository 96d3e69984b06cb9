/**
 * Where the relay waits for receipts within a round.
 */
import { assert, describe, it } from "@effect/vitest"
import { Codec, type Producer } from "../../src/index.ts"
import { endOfWave } from "../../src/SqlOutbox/waves.ts"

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

const sizesOf = (rows: ReadonlyArray<Producer.EncodedMessage>, metadataBytes = 0) => {
  const sizes: Array<number> = []
  for (let start = 0; start < rows.length; start += sizes.at(-1)!) {
    sizes.push(endOfWave(rows, rows.map(() => metadataBytes), start, limits) - start)
  }
  return sizes
}

describe("the waves of a round", () => {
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
    ["a delayed row waits for an ordinary one, but no row waits for it", [a, delayed(1), delayed(2), a], [1, 3]],
    ["another key's delayed row ends the batch", [b, delayed(1), b], [2, 1]],
    ["the ordering key counts in place of the key", [ordered("a"), ordered("b")], [1, 1]]
  ])("%s", (_, rows, sizes) => assert.deepStrictEqual(sizesOf(rows), sizes))

  it("large metadata ends the batch", () => assert.deepStrictEqual(sizesOf([a, a], 3_000_000), [1, 1]))
})
