import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import * as ChunkPlacement from "../../src/Chunking/chunkPlacement.ts"
import * as ChunkSplitter from "../../src/Chunking/chunkSplitter.ts"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import { contentOf, piece, source } from "./support.ts"

const config = { ...ChunkAssembly.defaultConfig, maxPendingChunkBytes: 0 }
const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))

const chunkOf = (fields: Partial<ChunkAssembly.Chunk<string>>): ChunkAssembly.Chunk<string> => ({
  _tag: "Chunk",
  source,
  producerName: "p",
  uuid: "u",
  chunkId: 0,
  numChunks: 2,
  totalSize: 2,
  publishTime: 0,
  isPlain: true,
  batchSize: 1,
  entry: { ledgerId: 1n, entryId: 0n },
  payload: new Uint8Array(1),
  heldBytes: 1,
  metadata: "",
  redeliveryCount: 0,
  now: 0,
  ...fields
})

/** A receiver that copies each chunk into its assembly buffer, and joins complete messages. */
const receiver = () => {
  const step = ChunkAssembly.step(config)
  let state: ChunkAssembly.State<string> = ChunkAssembly.initial
  let entryId = 0n
  return (fields: Partial<ChunkAssembly.Chunk<string>>) => {
    const chunk = chunkOf({ entry: { ledgerId: 1n, entryId: entryId++ }, ...fields })
    const payload = ChunkPlacement.place(config, state, chunk)
    const [next, outputs] = step(state, { ...chunk, payload })
    state = next
    const whole = outputs.find((output) => output._tag === "Deliver")
    return { payload, payloads: whole?.payloads, message: whole && ChunkPlacement.join(whole.payloads) }
  }
}

describe("ChunkPlacement", () => {
  it("a second copy of a chunk doesn't overwrite the first", () => {
    const receive = receiver()
    const piece = (chunkId: number, byte: number) => ({
      chunkId,
      numChunks: 3,
      totalSize: 3,
      payload: Uint8Array.of(byte)
    })
    receive(piece(0, 1))
    const { payload } = receive(piece(1, 2))
    receive(piece(1, 9))
    assert.deepStrictEqual(payload, Uint8Array.of(2))
  })

  it("in-order chunks go into the message's buffer, and are not copied again", () => {
    const receive = receiver()
    const content = contentOf("u", 100)
    const numChunks = 4
    let last: ReturnType<typeof receive> | undefined
    for (let chunkId = 0; chunkId < numChunks; chunkId++) {
      last = receive({ chunkId, numChunks, totalSize: 100, payload: piece(content, 30, chunkId) })
      assert.strictEqual(last.payload.buffer.byteLength, 100)
    }
    assert.strictEqual(last!.message!.buffer, last!.payload.buffer)
    assert.deepStrictEqual(last!.message, content)
  })

  it("the assembly buffer is allocated only when a sixteenth of the declared size has arrived", () => {
    const totalSize = 2 ** 30
    const numChunks = 2 ** 14
    const size = totalSize / numChunks
    const receive = receiver()
    const payload = new Uint8Array(size)
    const before = process.memoryUsage().arrayBuffers
    for (let chunkId = 0; chunkId < numChunks / 16 - 1; chunkId++) {
      assert.strictEqual(receive({ chunkId, numChunks, totalSize, payload }).payload, payload)
    }
    assert.isBelow(process.memoryUsage().arrayBuffers - before, size)
    const placed = receive({ chunkId: numChunks / 16 - 1, numChunks, totalSize, payload }).payload
    assert.strictEqual(placed.buffer.byteLength, totalSize)
    // Later chunks use the same buffer.
    assert.strictEqual(
      receive({ chunkId: numChunks / 16, numChunks, totalSize, payload }).payload.buffer,
      placed.buffer
    )
  })

  it("no assembly buffer is allocated for invalid chunk metadata", () => {
    const payload = new Uint8Array(10)
    for (
      const lie of [
        { numChunks: config.maxChunks + 1, totalSize: 20 },
        { numChunks: 2, totalSize: config.maxTotalSize + 1 },
        { numChunks: 2, totalSize: 5 },
        { numChunks: 3, totalSize: 20 },
        { chunkId: 2, numChunks: 2, totalSize: 20 },
        { chunkId: -1, numChunks: 2, totalSize: 20 }
      ]
    ) {
      assert.strictEqual(
        ChunkPlacement.place(config, ChunkAssembly.initial, chunkOf({ ...lie, payload })),
        payload,
        JSON.stringify(lie)
      )
    }
  })

  it.prop(
    "the assembled bytes are correct for any size and order, with stray chunks of other chunk sizes",
    {
      size: int(2, 400),
      cut: int(1, 60),
      order: Schema.Array(int(0, 1_000_000)),
      strays: Schema.Array(Schema.Struct({ at: int(0, 400), cut: int(1, 60), chunkId: int(0, 60) }))
    },
    ({ cut, order, size, strays }) => {
      const content = contentOf("u", size)
      const chunksOf = (cut: number) => {
        const numChunks = ChunkSplitter.chunkCount(size, cut)
        return Array.from({ length: numChunks }, (_, chunkId) => ({
          chunkId,
          numChunks,
          totalSize: size,
          payload: piece(content, cut, chunkId)
        }))
      }
      const arrivals = chunksOf(cut)
      if (arrivals.length === 1) return
      order.forEach((at, i) => {
        const [j, k] = [at % arrivals.length, i % arrivals.length]
        ;[arrivals[j], arrivals[k]] = [arrivals[k], arrivals[j]]
      })
      const receive = receiver()
      for (const { at, chunkId, cut } of strays) {
        const stray = chunksOf(cut)[chunkId]
        if (stray !== undefined && stray.numChunks > 1) arrivals.splice(at % (arrivals.length + 1), 0, stray)
      }
      // Send all chunks again in order, in case a stray chunk ended the first attempt.
      for (const chunk of [...arrivals, ...chunksOf(cut)]) {
        const { message } = receive(chunk)
        if (message !== undefined) assert.deepStrictEqual(message, content)
      }
    }
  )
})
