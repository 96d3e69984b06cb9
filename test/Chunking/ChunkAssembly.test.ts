import { assert, describe, it } from "@effect/vitest"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import { encodeMetadata } from "../../src/Protocol/frame.ts"
import type { MessageMetadataInput } from "../../src/Protocol/PulsarApiGenerated.js"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import { Consumer, id, policies, source } from "./support.ts"

describe("chunks in order", () => {
  it("a message is delivered at its last chunk, with the entries and metadata of all chunks", () => {
    const consumer = new Consumer()
    consumer.now = 100
    consumer.chunk("u0", 0, 3)
    consumer.now = 200
    consumer.chunk("u0", 1, 3)
    assert.strictEqual(consumer.permits, 2)
    assert.lengthOf(consumer.delivered, 0)
    consumer.now = 300
    consumer.chunk("u0", 2, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-u0-0|chunk-u0-1|chunk-u0-2|"])
    const [message] = consumer.delivered
    assert.deepStrictEqual(message.entries.map(id), ["1:0", "1:1", "1:2"])
    assert.deepStrictEqual(message.metadata, ["u0/0", "u0/1", "u0/2"])
    assert.deepInclude(message, {
      numChunks: 3,
      redeliveryCount: 0,
      firstArrival: 100,
      age: 200,
      stale: [],
      permits: 1
    })
    assert.strictEqual(consumer.pending, 0)
    assert.strictEqual(consumer.permits, 3)
  })

  it("chunk 0 of 1 is an ordinary message, and a chunk without a chunk id is invalid", () => {
    const header = (fields: Partial<MessageMetadataInput>) =>
      pulsar.proto.MessageMetadata.decode(
        encodeMetadata({ producerName: "p", sequenceId: 0, publishTime: 5, uuid: "u", ...fields })
      )
    assert.isFalse(ChunkAssembly.isChunk(header({ numChunksFromMsg: 1, chunkId: 0, totalChunkMsgSize: 4 })))
    assert.isFalse(ChunkAssembly.isChunk(header({})))
    const chunk = header({ numChunksFromMsg: 2, chunkId: 1, totalChunkMsgSize: 4 })
    assert.isTrue(ChunkAssembly.isChunk(chunk))
    const rest = {
      source,
      entry: { ledgerId: 1n, entryId: 2n },
      payload: new Uint8Array(2),
      heldBytes: 2,
      metadata: 0,
      redeliveryCount: 1,
      now: 9
    }
    assert.deepStrictEqual(ChunkAssembly.chunk(chunk, rest), {
      ...rest,
      _tag: "Chunk",
      producerName: "p",
      uuid: "u",
      chunkId: 1,
      numChunks: 2,
      totalSize: 4,
      publishTime: 5,
      isPlain: true,
      batchSize: 1
    })
    const nameless = ChunkAssembly.chunk(header({ numChunksFromMsg: 2, totalChunkMsgSize: 4 }), rest)
    const [, outputs] = ChunkAssembly.step(ChunkAssembly.defaultConfig)(ChunkAssembly.initial, nameless)
    assert.deepInclude(outputs[0], { _tag: "Incomplete", reason: "invalid" })
  })

  it("each of 300 chunks returns its permit on arrival", () => {
    const consumer = new Consumer()
    for (let chunkId = 0; chunkId < 300; chunkId++) {
      assert.strictEqual(consumer.permits, consumer.chunks)
      consumer.chunk("u0", chunkId, 300, { payload: "x" })
    }
    assert.strictEqual(consumer.texts[0], "x".repeat(300))
  })

  it("assembles a message whose chunks span two ledgers", () => {
    const consumer = new Consumer()
    for (const [index, ledgerId, entryId] of [[0, 4n, 8n], [1, 4n, 9n], [2, 6n, 0n], [3, 6n, 1n]] as const) {
      consumer.chunk("u", index, 4, { entry: { ledgerId, entryId } })
    }
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["4:8", "4:9", "6:0", "6:1"])
  })
})

describe("invalid chunk metadata", () => {
  const invalidChunks: Array<[string, (consumer: Consumer) => Consumer]> = [
    ["more chunks and bytes than anyone can send", (c) => c.chunk("u", 0, 2 ** 31 - 1, { totalSize: 2 ** 31 - 1 })],
    [
      "more bytes than announced",
      (c) =>
        c.chunk("u", 0, 4, { totalSize: 25 }).chunk("u", 1, 4, { totalSize: 25 }).chunk("u", 2, 4, { totalSize: 25 })
    ],
    ["a single chunk longer than the whole", (c) => c.chunk("u", 0, 2, { totalSize: 3 })],
    ["fewer bytes than announced", (c) => c.chunk("u", 0, 2, { totalSize: 50 }).chunk("u", 1, 2, { totalSize: 50 })],
    ["chunk_id not below num_chunks", (c) => c.chunk("u", 2, 2)],
    ["chunk_id below 0", (c) => c.chunk("u", -1, 2)],
    ["a changed num_chunks", (c) => c.chunk("u", 0, 3, { totalSize: 33 }).chunk("u", 1, 4, { totalSize: 33 })],
    ["a changed total size", (c) => c.chunk("u", 0, 3).chunk("u", 1, 3, { totalSize: 40 })],
    ["a batch of 3", (c) => c.chunk("u", 0, 2, { batchSize: 3 })],
    ["no uuid", (c) => c.chunk("", 0, 2)],
    ["an out-of-range chunk_id in a pending message", (c) => c.chunk("u", 0, 3).chunk("u", 7, 3)]
  ]
  for (const [name, send] of invalidChunks) {
    it(`${name}: the message is given up as invalid, its permits return, and the next message arrives`, () => {
      const consumer = send(new Consumer())
      assert.deepStrictEqual(consumer.reasons, ["invalid"])
      assert.strictEqual(consumer.pending, 0)
      assert.strictEqual(ChunkAssembly.pendingBytes(consumer.state), 0)
      assert.strictEqual(consumer.permits, name === "a batch of 3" ? 3 : consumer.chunks)
      const entries = Array.from({ length: consumer.chunks }, (_, i) => `1:${i}`)
      assert.deepStrictEqual(consumer.askedAgain.sort(), entries)
      consumer.chunk("good", 0, 2).chunk("good", 1, 2)
      assert.deepStrictEqual(consumer.texts, ["chunk-good-0|chunk-good-1|"])
    })
  }

  it("maxChunks and maxTotalSize reject messages above them", () => {
    const consumer = new Consumer({ maxChunks: 2, maxTotalSize: 20 })
    consumer.chunk("a", 0, 3, { totalSize: 20 }).chunk("b", 0, 2, { totalSize: 21 })
    assert.deepStrictEqual(consumer.reasons, ["invalid", "memory_limit"])
    consumer.chunk("c", 0, 2).chunk("c", 1, 2)
    assert.lengthOf(consumer.delivered, 1)
  })

  it("a message above maxTotalSize is given up at its first chunk, also when it restarts a smaller one", () => {
    for (const onIncomplete of policies) {
      const consumer = new Consumer({ maxTotalSize: 20, onIncomplete }).chunk("u", 0, 2, { payload: "0123456789" })
      consumer.chunk("u", 0, 3, { payload: "0123456789" })
      assert.deepStrictEqual(consumer.reasons, ["memory_limit"])
      assert.strictEqual(consumer.pending, 0)
      // The remaining chunks must not complete the oversized message either.
      consumer.chunk("u", 1, 3, { payload: "0123456789" }).chunk("u", 2, 3, { payload: "0123456789" }).redeliver(1)
      assert.lengthOf(consumer.delivered, 0)
      assert.strictEqual(consumer.permits, consumer.chunks)
      assert.deepStrictEqual(new Set(consumer.reasons), new Set(["memory_limit"]))
    }
  })

  it("a message with more duplicate chunks than maxChunks is invalid", () => {
    const consumer = new Consumer({ maxChunks: 20 })
    for (let copy = 0; copy < 22; copy++) consumer.chunk("u", 0, 2)
    assert.deepStrictEqual(consumer.reasons, ["invalid"])
    assert.lengthOf(consumer.askedAgain, 22)
    assert.strictEqual(consumer.permits, 22)
  })
})

describe("interleaving", () => {
  it("two interleaved messages are each delivered at their last chunk", () => {
    const consumer = new Consumer()
    consumer.chunk("A1", 0, 3).chunk("A1", 1, 3).chunk("B1", 0, 2)
    assert.lengthOf(consumer.delivered, 0)
    consumer.chunk("B1", 1, 2)
    assert.deepStrictEqual(consumer.texts, ["chunk-B1-0|chunk-B1-1|"])
    consumer.chunk("A1", 2, 3)
    assert.deepStrictEqual(consumer.texts[1], "chunk-A1-0|chunk-A1-1|chunk-A1-2|")
  })

  it("the same uuid from two producers or on two topics is two messages", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 2, { producerName: "p" }).chunk("u", 1, 2, { producerName: "q" })
    consumer.chunk("u", 1, 2, { producerName: "p", topic: "other" })
    consumer.chunk("\nx", 0, 2, { producerName: "a" }).chunk("x", 1, 2, { producerName: "a\n" })
    assert.lengthOf(consumer.delivered, 0)
    assert.strictEqual(consumer.pending, 5)
  })
})

describe("duplicates and gaps", () => {
  it("a duplicate of chunk 0 is acknowledged with the message", () => {
    const consumer = new Consumer().chunk("0", 0, 2).chunk("0", 0, 2).chunk("0", 1, 2)
    assert.deepStrictEqual(consumer.texts, ["chunk-0-0|chunk-0-1|"])
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:1", "1:2"])
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[0]), ["1:0", "1:1", "1:2"])
    assert.lengthOf(consumer.acked, 0)
  })

  it("the later of two different copies of a chunk is used", () => {
    const consumer = new Consumer().chunk("0", 0, 2, { payload: "A|" }).chunk("0", 0, 2, { payload: "B|" })
    assert.deepStrictEqual(consumer.chunk("0", 1, 2, { payload: "C|" }).texts, ["B|C|"])
  })

  it("two interleaved messages with resent chunks are delivered, and all entries are acknowledged", () => {
    const consumer = new Consumer()
    consumer.chunk("0", 0, 2).chunk("0", 0, 2).chunk("1", 0, 3).chunk("1", 1, 3).chunk("1", 0, 3).chunk("0", 1, 2)
    consumer.chunk("1", 1, 3).chunk("1", 2, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-0-0|chunk-0-1|", "chunk-1-0|chunk-1-1|chunk-1-2|"])
    assert.strictEqual(consumer.permits, 8)
    const acked = consumer.delivered.flatMap((message) => consumer.acknowledged(message)).sort()
    assert.deepStrictEqual(acked, ["1:0", "1:1", "1:2", "1:3", "1:4", "1:5", "1:6", "1:7"])
  })

  it("duplicates of middle chunks are acknowledged with the message", () => {
    const consumer = new Consumer()
    for (const chunkId of [0, 1, 2, 1, 2, 3]) consumer.chunk("u", chunkId, 4)
    assert.strictEqual(consumer.texts[0], "chunk-u-0|chunk-u-1|chunk-u-2|chunk-u-3|")
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["1:1", "1:2"])
    assert.lengthOf(consumer.acked, 0)
  })

  it("the chunks of an abandoned send attempt are acknowledged with the resent message", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 2, 3)
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[0]), ["1:0", "1:1", "1:2", "1:3", "1:4"])
  })

  it("redelivered chunks return their permits, and neither restart the message nor get acknowledged", () => {
    const consumer = new Consumer().chunk("u", 0, 3).chunk("u", 1, 3)
    consumer.redeliver(0).redeliver(1).chunk("u", 2, 3)
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:0", "1:1", "1:2"])
    assert.lengthOf(consumer.delivered[0].stale, 0)
    assert.lengthOf(consumer.acked, 0)
    assert.strictEqual(consumer.permits, 5)
  })

  it("a redelivered chunk of an abandoned send attempt doesn't become part of the message", () => {
    const consumer = new Consumer().chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 0, 3)
    consumer.redeliver(1).redeliver(0).chunk("u", 2, 3)
    // The first attempt's chunk 1 does not complete the second attempt.
    assert.lengthOf(consumer.delivered, 0)
    consumer.chunk("u", 1, 3)
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:2", "1:4", "1:3"])
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["1:0", "1:1"])
  })

  it("an older copy of a chunk that arrives late doesn't replace the newer one", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 2, { entry: { ledgerId: 2n, entryId: 5n }, payload: "new|" })
    consumer.chunk("u", 0, 2, { entry: { ledgerId: 2n, entryId: 1n }, payload: "old|" })
    consumer.chunk("u", 1, 2, { entry: { ledgerId: 2n, entryId: 6n }, payload: "end|" })
    assert.deepStrictEqual(consumer.texts, ["new|end|"])
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["2:1"])
  })

  it("a message resent with a smaller chunk size restarts, and its old chunks become stale", () => {
    const consumer = new Consumer()
    const at = (entryId: bigint, payload: string) => ({ entry: { ledgerId: 1n, entryId }, payload, totalSize: 12 })
    consumer.chunk("u", 0, 2, at(0n, "abcdef")).chunk("u", 0, 3, at(2n, "abcd"))
    consumer.chunk("u", 1, 2, at(1n, "ghijkl"))
    consumer.chunk("u", 1, 3, at(3n, "efgh")).chunk("u", 2, 3, at(4n, "ijkl"))
    assert.deepStrictEqual(consumer.texts, ["abcdefghijkl"])
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["1:0", "1:1"])
  })

  it("chunks whose sizes don't add up to the total are invalid", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 2, { payload: "abcdef", totalSize: 10 }).chunk("u", 1, 2, {
      payload: "fghij",
      totalSize: 10
    })
    assert.lengthOf(consumer.delivered, 0)
    assert.deepStrictEqual(consumer.reasons, ["invalid"])
  })

  it("assembles chunks that arrive out of order", () => {
    const consumer = new Consumer().chunk("u", 2, 3).chunk("u", 0, 3).chunk("u", 1, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.strictEqual(consumer.delivered[0].metadata[0], "u/0")
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:1", "1:2", "1:0"])
  })

  it("a last chunk without its first returns its permit at once, and is redelivered on expiry", () => {
    const consumer = new Consumer().chunk("u", 1, 2)
    assert.strictEqual(consumer.permits, 1)
    consumer.chunk("v", 0, 2).chunk("v", 1, 2)
    assert.lengthOf(consumer.delivered, 1)
    consumer.sweep(60_000)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0"])
    assert.lengthOf(consumer.acked, 0)
  })
})

describe("late chunks of completed or given-up messages", () => {
  it("duplicates of a completed message are acknowledged together, at their last chunk or on expiry", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2)
    assert.lengthOf(consumer.acked, 0)
    consumer.chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:2", "1:3"])
    consumer.chunk("u", 0, 2).sweep(59_999)
    assert.lengthOf(consumer.acked, 2)
    consumer.sweep(60_000)
    assert.deepStrictEqual(consumer.acked, ["1:2", "1:3", "1:4"])
    assert.lengthOf(consumer.delivered, 1)
    assert.strictEqual(consumer.pending, 0)
    assert.strictEqual(consumer.permits, 5)
  })

  it("collected duplicates evict no pending message, count no bytes, and are dropped by a new epoch", () => {
    const consumer = new Consumer({ maxPendingChunkedMessages: 1, maxPendingChunkBytes: 10 })
    for (const uuid of ["u", "v"]) consumer.chunk(uuid, 0, 2).chunk(uuid, 1, 2)
    consumer.chunk("w", 0, 2).chunk("u", 0, 2)
    assert.lengthOf([...consumer.incomplete, ...consumer.acked], 0)
    // This exceeds the limit on groups of duplicates, so the oldest group is acknowledged.
    consumer.chunk("v", 0, 2)
    assert.deepStrictEqual(consumer.acked, ["1:5"])
    consumer.chunk("w", 1, 2)
    assert.lengthOf(consumer.delivered, 3)
    consumer.epoch().sweep(1e9)
    assert.deepStrictEqual(consumer.acked, ["1:5"])
    consumer.redeliver(6).chunk("v", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:5", "1:6", "1:8"])
  })

  it("a broker stall after duplicate chunks gets them redelivered", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2)
    assert.deepStrictEqual(ChunkAssembly.furthest(consumer.state, source.topic), { ledgerId: 1n, entryId: 2n })
    consumer.event({ _tag: "Stalled", topic: source.topic, before: 0 })
    assert.deepStrictEqual(consumer.askedAgain, ["1:2"])
    assert.deepStrictEqual(consumer.redeliver(2).chunk("u", 1, 2).acked, ["1:2", "1:3"])
    // Repeated redelivery after stalls doesn't delay the expiry.
    consumer.chunk("u", 0, 2)
    for (consumer.now = 10_000; consumer.now < 60_000; consumer.now += 10_000) {
      consumer.event({ _tag: "Stalled", topic: source.topic, before: consumer.now }).redeliver(4)
    }
    assert.deepStrictEqual(consumer.sweep(60_000).acked, ["1:2", "1:3", "1:4"])
  })

  it("earlier duplicates of an unacknowledged message are kept for its redelivery", () => {
    const at = (entryId: bigint) => ({ entry: { ledgerId: 1n, entryId } })
    // Attempt one is entries 0..1, attempt two is 2..4. Chunk 2 arrives first, so the message mixes both attempts.
    const consumer = new Consumer().chunk("u", 2, 3, at(4n)).chunk("u", 0, 3, at(0n)).chunk("u", 1, 3, at(1n))
    assert.lengthOf(consumer.delivered, 1)
    consumer.chunk("u", 1, 3, at(3n))
    assert.lengthOf(consumer.acked, 0)
    // After a nack all entries arrive in order, and the message now needs the second attempt's chunk 1.
    consumer.epoch().redeliver(1).redeliver(2).chunk("u", 0, 3, at(2n)).redeliver(3).redeliver(0)
    assert.lengthOf(consumer.delivered, 2)
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[1]), ["1:0", "1:1", "1:2", "1:3", "1:4"])
  })

  it("earlier duplicates are acknowledged once their message is acknowledged", () => {
    const at = (entryId: bigint) => ({ entry: { ledgerId: 1n, entryId } })
    const consumer = new Consumer().chunk("u", 2, 3, at(4n)).chunk("u", 0, 3, at(0n)).chunk("u", 1, 3, at(1n))
    consumer.chunk("u", 1, 3, at(3n)).event({ _tag: "Acknowledged", topic: source.topic, producerName: "p", uuid: "u" })
    assert.strictEqual(consumer.pending, 0)
    consumer.chunk("u", 0, 3, at(2n))
    assert.lengthOf(consumer.acked, 0)
    consumer.sweep(60_000)
    assert.deepStrictEqual(consumer.acked, ["1:2", "1:3"])
    assert.strictEqual(consumer.permits, 5)
  })

  it("acknowledging a message doesn't affect a new message with the same uuid", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2, { publishTime: 2000 })
    for (const uuid of ["u", "v"]) {
      consumer.event({ _tag: "Acknowledged", topic: source.topic, producerName: "p", uuid })
    }
    consumer.chunk("u", 1, 2, { publishTime: 2000 })
    assert.lengthOf(consumer.delivered, 2)
    assert.lengthOf(consumer.acked, 0)
  })

  it("a completed message stays remembered when its redelivery is given up", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).redeliver(0).sweep(60_000)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0"])
    consumer.chunk("u", 0, 2).chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:2", "1:3"])
    assert.lengthOf(consumer.redeliver(0).redeliver(1).delivered, 2)
  })

  it("a late chunk of a given-up message evicts no pending message, but its chunk 0 does", () => {
    const consumer = new Consumer({ maxPendingChunkedMessages: 1 }).chunk("u", 0, 3).chunk("u", 1, 3).chunk("v", 0, 2)
    consumer.redeliver(1)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0", "1:1", "1:1"])
    assert.deepStrictEqual(consumer.incomplete.map((message) => message.uuid), ["u"])
    consumer.redeliver(0)
    assert.deepStrictEqual(consumer.incomplete.map((message) => message.uuid), ["u", "v"])
  })

  it("with rememberedMessages 0, a resent message is delivered a second time", () => {
    const consumer = new Consumer({ rememberedMessages: 0 })
    consumer.chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2).chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.delivered.map((message) => message.entries.map(id)), [
      ["1:0", "1:1"],
      ["1:2", "1:3"]
    ])
  })

  it("a redelivered message is assembled again, with the highest redelivery count of its chunks", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2, { redeliveryCount: 2 })
    assert.strictEqual(consumer.delivered[0].redeliveryCount, 2)
    consumer.redeliver(0).redeliver(1)
    assert.lengthOf(consumer.delivered, 2)
    assert.strictEqual(consumer.delivered[1].redeliveryCount, 3)
    assert.lengthOf(consumer.acked, 0)
  })

  it("a new message that reuses a uuid with a later publish time is delivered", () => {
    const consumer = new Consumer().chunk("job-0", 0, 2).chunk("job-0", 1, 2)
    consumer.chunk("job-0", 0, 2, { payload: "other-job-0|", publishTime: 2000 })
    consumer.chunk("job-0", 1, 2, { payload: "other-job-1|", publishTime: 2000 })
    assert.deepStrictEqual(consumer.texts[1], "other-job-0|other-job-1|")
    assert.lengthOf(consumer.acked, 0)
  })

  it("late chunks of a given-up message are redelivered until its chunk 0 arrives", () => {
    const consumer = new Consumer().chunk("u", 0, 3).chunk("u", 1, 3).sweep(60_000).chunk("u", 2, 3)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0", "1:1", "1:2"])
    consumer.redeliver(2)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0", "1:1", "1:2", "1:2"])
    assert.strictEqual(consumer.pending, 0)
    assert.deepStrictEqual(consumer.reasons, ["expired"])
    consumer.redeliver(0).redeliver(2).redeliver(1)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.strictEqual(consumer.permits, 7)
  })

  it("a new chunk 0 of a message that was given up begins a new attempt, with every policy", () => {
    for (const onIncomplete of policies) {
      const consumer = new Consumer({ onIncomplete }).chunk("u", 0, 2).sweep(60_000).chunk("u", 0, 2).chunk("u", 1, 2)
      assert.lengthOf(consumer.delivered, 1)
    }
  })

  it("onIncomplete ack also acknowledges the late chunks of an expired message", () => {
    const consumer = new Consumer({ onIncomplete: "ack", expireIncompleteAfter: 1 }).chunk("u", 0, 2).sweep(1)
    assert.strictEqual(consumer.pending, 0)
    consumer.chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:0", "1:1"])
    consumer.chunk("v", 0, 2).chunk("v", 1, 2)
    assert.lengthOf(consumer.delivered, 1)
  })

  const chunkIdsOf = (consumer: Consumer) => consumer.incomplete.map(({ chunkIds, uuid }) => [uuid, ...chunkIds])

  it("onIncomplete handOver collects late chunks and delivers them together on expiry", () => {
    const part = { payload: "part" }
    const consumer = new Consumer({ onIncomplete: "handOver" })
    consumer.chunk("u", 0, 50, part).chunk("u", 2, 50, part).sweep(60_000)
    for (let id = 3; id < 50; id++) consumer.chunk("u", id, 50, part).sweep(60_000 + id)
    assert.lengthOf(consumer.incomplete, 1)
    consumer.sweep(120_049)
    assert.deepStrictEqual(consumer.incomplete.map(({ chunkIds }) => chunkIds.length), [2, 47])
    assert.deepStrictEqual(consumer.reasons, ["expired", "expired"])
    assert.lengthOf([...consumer.acked, ...consumer.askedAgain], 0)
    assert.strictEqual(consumer.permits, 49)
  })

  it("with handOver, a redelivered first chunk completes the message with its late chunks", () => {
    const consumer = new Consumer({ onIncomplete: "handOver" }).chunk("u", 0, 3).sweep(60_000)
    consumer.chunk("u", 1, 3).chunk("u", 2, 3).redeliver(0)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.lengthOf(consumer.incomplete, 1)
  })

  it("late chunks that get their chunk 0 complete the message, even above the byte budget", () => {
    const consumer = new Consumer({ onIncomplete: "handOver", maxPendingChunkBytes: 15 })
    consumer.chunk("u", 0, 3).sweep(60_000).chunk("u", 2, 3).redeliver(0).chunk("u", 1, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.deepStrictEqual(consumer.reasons, ["expired"])
  })

  it("late chunks evict no pending message, and are evicted first by the byte budget", () => {
    const consumer = new Consumer({ onIncomplete: "handOver", maxPendingChunkedMessages: 2, maxPendingChunkBytes: 50 })
    for (const uuid of ["a", "b", "c", "d", "e"]) consumer.chunk(uuid, 0, 3)
    assert.deepStrictEqual(chunkIdsOf(consumer), [["a", 0], ["b", 0], ["c", 0]])
    consumer.incomplete.length = 0
    for (const uuid of ["a", "b", "c"]) consumer.chunk(uuid, 1, 3)
    // The third group of late chunks exceeds the limit. Messages d and e stay pending.
    assert.deepStrictEqual(chunkIdsOf(consumer), [["a", 1]])
    assert.strictEqual(consumer.pending, 2)
    consumer.chunk("d", 1, 3).chunk("e", 1, 3)
    assert.deepStrictEqual(chunkIdsOf(consumer), [["a", 1], ["b", 1]])
    assert.deepStrictEqual(consumer.reasons, ["queue_full", "memory_limit"])
    consumer.chunk("d", 2, 3).chunk("e", 2, 3)
    assert.deepStrictEqual(consumer.delivered.map(({ uuid }) => uuid), ["d", "e"])
  })

  it("rememberedMessages forgets the least recent message first", () => {
    const consumer = new Consumer({ rememberedMessages: 2 })
    for (const uuid of ["a", "b", "c"]) consumer.chunk(uuid, 0, 2).chunk(uuid, 1, 2)
    consumer.chunk("b", 0, 2).chunk("b", 1, 2).chunk("c", 0, 2).chunk("c", 1, 2).chunk("a", 0, 2)
    assert.deepStrictEqual(consumer.acked, ["1:6", "1:7", "1:8", "1:9"])
    assert.strictEqual(consumer.pending, 1)
  })
})

describe("epochs", () => {
  it("a new epoch drops pending chunks without acknowledging them", () => {
    const consumer = new Consumer().chunk("m2", 0, 3).chunk("m2", 1, 3).epoch()
    assert.strictEqual(consumer.pending, 0)
    assert.strictEqual(ChunkAssembly.pendingBytes(consumer.state), 0)
    assert.lengthOf([...consumer.acked, ...consumer.askedAgain, ...consumer.incomplete], 0)
    consumer.chunk("m2", 2, 3)
    assert.lengthOf(consumer.delivered, 0)
    consumer.redeliver(0).redeliver(1)
    assert.lengthOf(consumer.delivered, 1)
  })

  it("a new epoch drops only the chunks of its own topic", () => {
    const consumer = new Consumer().chunk("a", 0, 2).chunk("b", 0, 2, { topic: "other" }).epoch()
    assert.strictEqual(consumer.pending, 1)
    consumer.epoch("other")
    assert.strictEqual(consumer.pending, 0)
  })

  it("after a new epoch a given-up message can be assembled, and late duplicates are still recognized", () => {
    const consumer = new Consumer({ onIncomplete: "ack" }).chunk("u", 0, 2).sweep(60_000).chunk("u", 1, 2)
    consumer.chunk("v", 0, 2).chunk("v", 1, 2).epoch()
    consumer.redeliver(0).redeliver(1)
    assert.deepStrictEqual(consumer.texts, ["chunk-v-0|chunk-v-1|", "chunk-u-0|chunk-u-1|"])
    consumer.chunk("v", 0, 2).chunk("v", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:0", "1:1", "1:4", "1:5"])
  })
})

describe("broker stalls", () => {
  const stalled = (before: number, topic = source.topic) => ({ _tag: "Stalled", topic, before }) as const

  it("a stall drops the messages without progress, and requests redelivery of their entries", () => {
    const consumer = new Consumer().chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 1, 3)
    consumer.now = 1000
    consumer.chunk("v", 0, 2).event(stalled(999))
    assert.deepStrictEqual(consumer.askedAgain, ["1:0", "1:1", "1:2"])
    assert.strictEqual(consumer.pending, 1)
    assert.lengthOf(consumer.incomplete, 0)
    consumer.redeliver(0).redeliver(1).redeliver(2).chunk("u", 2, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[0]), ["1:0", "1:1", "1:2", "1:4"])
  })

  it("redelivery after a stall doesn't delay the expiry", () => {
    const consumer = new Consumer({ expireIncompleteAfter: 100 }).chunk("u", 0, 3).chunk("u", 1, 3)
    for (const now of [40, 80]) {
      consumer.event(stalled(now))
      consumer.now = now
      consumer.redeliver(0).redeliver(1)
    }
    consumer.sweep(99)
    assert.lengthOf(consumer.incomplete, 0)
    consumer.sweep(100)
    assert.deepStrictEqual(consumer.reasons, ["expired"])
    assert.strictEqual(consumer.incomplete[0].age, 100)
  })

  it("a new chunk after a stall restarts the expiry time", () => {
    const consumer = new Consumer({ expireIncompleteAfter: 100 }).chunk("u", 0, 3).event(stalled(50))
    consumer.now = 60
    consumer.redeliver(0).chunk("u", 1, 3).sweep(159)
    assert.strictEqual(consumer.pending, 1)
    assert.lengthOf(consumer.sweep(160).incomplete, 1)
  })

  it("a stall affects only its own topic, and a new epoch resets the expiry time", () => {
    const consumer = new Consumer({ expireIncompleteAfter: 100 }).chunk("u", 0, 2).event(stalled(0, "other"))
    assert.strictEqual(consumer.pending, 1)
    consumer.event(stalled(0)).epoch()
    consumer.now = 90
    consumer.redeliver(0).sweep(150)
    assert.strictEqual(consumer.pending, 1)
  })
})
