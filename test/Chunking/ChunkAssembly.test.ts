import { assert, describe, it } from "@effect/vitest"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import { encodeMetadata } from "../../src/Protocol/frame.ts"
import type { MessageMetadataInput } from "../../src/Protocol/PulsarApiGenerated.js"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import { Consumer, id, policies, source } from "./support.ts"

describe("in order", () => {
  it("one message: nothing before the last chunk, then it with all entries and the metadata of chunk 0", () => {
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

  it("chunk 0 of 1 is a whole message, not a chunk", () => {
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

  it("300 chunks arrive with a window of 1: each gives its permit back before the next is needed", () => {
    const consumer = new Consumer()
    for (let chunkId = 0; chunkId < 300; chunkId++) {
      assert.strictEqual(consumer.permits, consumer.chunks)
      consumer.chunk("u0", chunkId, 300, { payload: "x" })
    }
    assert.strictEqual(consumer.texts[0], "x".repeat(300))
  })

  it("a message that lies in two ledgers", () => {
    const consumer = new Consumer()
    for (const [index, ledgerId, entryId] of [[0, 4n, 8n], [1, 4n, 9n], [2, 6n, 0n], [3, 6n, 1n]] as const) {
      consumer.chunk("u", index, 4, { entry: { ledgerId, entryId } })
    }
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["4:8", "4:9", "6:0", "6:1"])
  })
})

describe("lies", () => {
  const lies: Array<[string, (consumer: Consumer) => Consumer]> = [
    ["1 more chunks and bytes than anyone can send", (c) => c.chunk("u", 0, 2 ** 31 - 1, { totalSize: 2 ** 31 - 1 })],
    [
      "2 more bytes than announced",
      (c) =>
        c.chunk("u", 0, 4, { totalSize: 25 }).chunk("u", 1, 4, { totalSize: 25 }).chunk("u", 2, 4, { totalSize: 25 })
    ],
    ["2 a single chunk longer than the whole", (c) => c.chunk("u", 0, 2, { totalSize: 3 })],
    ["2 fewer bytes than announced", (c) => c.chunk("u", 0, 2, { totalSize: 50 }).chunk("u", 1, 2, { totalSize: 50 })],
    ["3 chunk_id not below num_chunks", (c) => c.chunk("u", 2, 2)],
    ["4 chunk_id below 0", (c) => c.chunk("u", -1, 2)],
    ["5 another num_chunks", (c) => c.chunk("u", 0, 3, { totalSize: 33 }).chunk("u", 1, 4, { totalSize: 33 })],
    ["5 another total", (c) => c.chunk("u", 0, 3).chunk("u", 1, 3, { totalSize: 40 })],
    ["6 a batch of 3", (c) => c.chunk("u", 0, 2, { batchSize: 3 })],
    ["no uuid", (c) => c.chunk("", 0, 2)],
    ["an impossible chunk of a message in the making", (c) => c.chunk("u", 0, 3).chunk("u", 7, 3)]
  ]
  for (const [name, tell] of lies) {
    it(`${name}: invalid, nothing held, permits given back, the next message arrives`, () => {
      const consumer = tell(new Consumer())
      assert.deepStrictEqual(consumer.reasons, ["invalid"])
      assert.strictEqual(consumer.pending, 0)
      assert.strictEqual(ChunkAssembly.pendingBytes(consumer.state), 0)
      assert.strictEqual(consumer.permits, name.startsWith("6") ? 3 : consumer.chunks)
      const entries = Array.from({ length: consumer.chunks }, (_, i) => `1:${i}`)
      assert.deepStrictEqual(consumer.askedAgain.sort(), entries)
      consumer.chunk("good", 0, 2).chunk("good", 1, 2)
      assert.deepStrictEqual(consumer.texts, ["chunk-good-0|chunk-good-1|"])
    })
  }

  it("ceilings are configurable", () => {
    const consumer = new Consumer({ maxChunks: 2, maxTotalSize: 20 })
    consumer.chunk("a", 0, 3, { totalSize: 20 }).chunk("b", 0, 2, { totalSize: 21 })
    assert.deepStrictEqual(consumer.reasons, ["invalid", "memory_limit"])
    consumer.chunk("c", 0, 2).chunk("c", 1, 2)
    assert.lengthOf(consumer.delivered, 1)
  })

  it("a message that is too large is given up with its first chunk, also when it takes another's place", () => {
    for (const onIncomplete of policies) {
      const consumer = new Consumer({ maxTotalSize: 20, onIncomplete }).chunk("u", 0, 2, { payload: "0123456789" })
      consumer.chunk("u", 0, 3, { payload: "0123456789" })
      assert.deepStrictEqual(consumer.reasons, ["memory_limit"])
      assert.strictEqual(consumer.pending, 0)
      // Who settles it himself gets the rest in one piece. All of it together is no message either.
      consumer.chunk("u", 1, 3, { payload: "0123456789" }).chunk("u", 2, 3, { payload: "0123456789" }).redeliver(1)
      assert.lengthOf(consumer.delivered, 0)
      assert.strictEqual(consumer.permits, consumer.chunks)
      assert.deepStrictEqual(new Set(consumer.reasons), new Set(["memory_limit"]))
    }
  })

  it("copies without end are a lie too", () => {
    const consumer = new Consumer({ maxChunks: 20 })
    for (let copy = 0; copy < 22; copy++) consumer.chunk("u", 0, 2)
    assert.deepStrictEqual(consumer.reasons, ["invalid"])
    assert.lengthOf(consumer.askedAgain, 22)
    assert.strictEqual(consumer.permits, 22)
  })
})

describe("interleaving", () => {
  it("two uuids, the one begun last ends first", () => {
    const consumer = new Consumer()
    consumer.chunk("A1", 0, 3).chunk("A1", 1, 3).chunk("B1", 0, 2)
    assert.lengthOf(consumer.delivered, 0)
    consumer.chunk("B1", 1, 2)
    assert.deepStrictEqual(consumer.texts, ["chunk-B1-0|chunk-B1-1|"])
    consumer.chunk("A1", 2, 3)
    assert.deepStrictEqual(consumer.texts[1], "chunk-A1-0|chunk-A1-1|chunk-A1-2|")
  })

  it("one uuid of two producers, or on two topics, is two messages; odd names can't collide", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 2, { producerName: "p" }).chunk("u", 1, 2, { producerName: "q" })
    consumer.chunk("u", 1, 2, { producerName: "p", topic: "other" })
    consumer.chunk("\nx", 0, 2, { producerName: "a" }).chunk("x", 1, 2, { producerName: "a\n" })
    assert.lengthOf(consumer.delivered, 0)
    assert.strictEqual(consumer.pending, 5)
  })
})

describe("duplicates and gaps", () => {
  it("chunk 0 twice as two entries: the first copy is acknowledged with the message", () => {
    const consumer = new Consumer().chunk("0", 0, 2).chunk("0", 0, 2).chunk("0", 1, 2)
    assert.deepStrictEqual(consumer.texts, ["chunk-0-0|chunk-0-1|"])
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:1", "1:2"])
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[0]), ["1:0", "1:1", "1:2"])
    assert.lengthOf(consumer.acked, 0)
  })

  it("unequal content: the newer copy wins", () => {
    const consumer = new Consumer().chunk("0", 0, 2, { payload: "A|" }).chunk("0", 0, 2, { payload: "B|" })
    assert.deepStrictEqual(consumer.chunk("0", 1, 2, { payload: "C|" }).texts, ["B|C|"])
  })

  it("the whole pattern of resends", () => {
    const consumer = new Consumer()
    consumer.chunk("0", 0, 2).chunk("0", 0, 2).chunk("1", 0, 3).chunk("1", 1, 3).chunk("1", 0, 3).chunk("0", 1, 2)
    consumer.chunk("1", 1, 3).chunk("1", 2, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-0-0|chunk-0-1|", "chunk-1-0|chunk-1-1|chunk-1-2|"])
    assert.strictEqual(consumer.permits, 8)
    const acked = consumer.delivered.flatMap((message) => consumer.acknowledged(message)).sort()
    assert.deepStrictEqual(acked, ["1:0", "1:1", "1:2", "1:3", "1:4", "1:5", "1:6", "1:7"])
  })

  it("duplicates inside a message are acknowledged with it", () => {
    const consumer = new Consumer()
    for (const chunkId of [0, 1, 2, 1, 2, 3]) consumer.chunk("u", chunkId, 4)
    assert.strictEqual(consumer.texts[0], "chunk-u-0|chunk-u-1|chunk-u-2|chunk-u-3|")
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["1:1", "1:2"])
    assert.lengthOf(consumer.acked, 0)
  })

  it("an abandoned attempt leaves no hole", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 2, 3)
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[0]), ["1:0", "1:1", "1:2", "1:3", "1:4"])
  })

  it("the same entries again: not acknowledged, not a restart, every permit given back", () => {
    const consumer = new Consumer().chunk("u", 0, 3).chunk("u", 1, 3)
    consumer.redeliver(0).redeliver(1).chunk("u", 2, 3)
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:0", "1:1", "1:2"])
    assert.lengthOf(consumer.delivered[0].stale, 0)
    assert.lengthOf(consumer.acked, 0)
    assert.strictEqual(consumer.permits, 5)
  })

  it("a stale copy that is redelivered stays stale", () => {
    const consumer = new Consumer().chunk("u", 0, 3).chunk("u", 1, 3).chunk("u", 0, 3)
    consumer.redeliver(1).redeliver(0).chunk("u", 2, 3)
    // The first attempt's chunk 1 does not complete the second attempt.
    assert.lengthOf(consumer.delivered, 0)
    consumer.chunk("u", 1, 3)
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:2", "1:4", "1:3"])
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["1:0", "1:1"])
  })

  it("an older copy that comes later does not replace the newer one", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 2, { entry: { ledgerId: 2n, entryId: 5n }, payload: "new|" })
    consumer.chunk("u", 0, 2, { entry: { ledgerId: 2n, entryId: 1n }, payload: "old|" })
    consumer.chunk("u", 1, 2, { entry: { ledgerId: 2n, entryId: 6n }, payload: "end|" })
    assert.deepStrictEqual(consumer.texts, ["new|end|"])
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["2:1"])
  })

  it("a message that was cut anew for a smaller limit starts over; leftovers of the first cut don't hurt it", () => {
    const consumer = new Consumer()
    const at = (entryId: bigint, payload: string) => ({ entry: { ledgerId: 1n, entryId }, payload, totalSize: 12 })
    consumer.chunk("u", 0, 2, at(0n, "abcdef")).chunk("u", 0, 3, at(2n, "abcd"))
    consumer.chunk("u", 1, 2, at(1n, "ghijkl"))
    consumer.chunk("u", 1, 3, at(3n, "efgh")).chunk("u", 2, 3, at(4n, "ijkl"))
    assert.deepStrictEqual(consumer.texts, ["abcdefghijkl"])
    assert.deepStrictEqual(consumer.delivered[0].stale.map(id), ["1:0", "1:1"])
  })

  it("two cuts that fill all slots together are no message", () => {
    const consumer = new Consumer()
    consumer.chunk("u", 0, 2, { payload: "abcdef", totalSize: 10 }).chunk("u", 1, 2, {
      payload: "fghij",
      totalSize: 10
    })
    assert.lengthOf(consumer.delivered, 0)
    assert.deepStrictEqual(consumer.reasons, ["invalid"])
  })

  it("completely out of order", () => {
    const consumer = new Consumer().chunk("u", 2, 3).chunk("u", 0, 3).chunk("u", 1, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.strictEqual(consumer.delivered[0].metadata[0], "u/0")
    assert.deepStrictEqual(consumer.delivered[0].entries.map(id), ["1:1", "1:2", "1:0"])
  })

  it("a tail without its head is asked for again when it expires; its permit came back at once", () => {
    const consumer = new Consumer().chunk("u", 1, 2)
    assert.strictEqual(consumer.permits, 1)
    consumer.chunk("v", 0, 2).chunk("v", 1, 2)
    assert.lengthOf(consumer.delivered, 1)
    consumer.sweep(60_000)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0"])
    assert.lengthOf(consumer.acked, 0)
  })
})

describe("what comes after the end", () => {
  it("copies of a finished message are acknowledged together: with its last chunk, or when no more come", () => {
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

  it("copies that are gathered push no message out, nor are they pushed out for their bytes; they come again after an epoch", () => {
    const consumer = new Consumer({ maxPendingChunkedMessages: 1, maxPendingChunkBytes: 10 })
    for (const uuid of ["u", "v"]) consumer.chunk(uuid, 0, 2).chunk(uuid, 1, 2)
    consumer.chunk("w", 0, 2).chunk("u", 0, 2)
    assert.lengthOf([...consumer.incomplete, ...consumer.acked], 0)
    // One more than there may be: the first ones go.
    consumer.chunk("v", 0, 2)
    assert.deepStrictEqual(consumer.acked, ["1:5"])
    consumer.chunk("w", 1, 2)
    assert.lengthOf(consumer.delivered, 3)
    consumer.epoch().sweep(1e9)
    assert.deepStrictEqual(consumer.acked, ["1:5"])
    consumer.redeliver(6).chunk("v", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:5", "1:6", "1:8"])
  })

  it("a broker that stalls behind copies is helped on like behind a message", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2)
    assert.deepStrictEqual(ChunkAssembly.furthest(consumer.state, source.topic), { ledgerId: 1n, entryId: 2n })
    consumer.event({ _tag: "Stalled", topic: source.topic, before: 0 })
    assert.deepStrictEqual(consumer.askedAgain, ["1:2"])
    assert.deepStrictEqual(consumer.redeliver(2).chunk("u", 1, 2).acked, ["1:2", "1:3"])
    // Asking again doesn't keep it from being over.
    consumer.chunk("u", 0, 2)
    for (consumer.now = 10_000; consumer.now < 60_000; consumer.now += 10_000) {
      consumer.event({ _tag: "Stalled", topic: source.topic, before: consumer.now }).redeliver(4)
    }
    assert.deepStrictEqual(consumer.sweep(60_000).acked, ["1:2", "1:3", "1:4"])
  })

  it("copies in front of a finished message may be needed as long as it is not acknowledged", () => {
    const at = (entryId: bigint) => ({ entry: { ledgerId: 1n, entryId } })
    // The first attempt is 0..1, the second 2..4; chunk 2 overtook, so the message is made of both.
    const consumer = new Consumer().chunk("u", 2, 3, at(4n)).chunk("u", 0, 3, at(0n)).chunk("u", 1, 3, at(1n))
    assert.lengthOf(consumer.delivered, 1)
    consumer.chunk("u", 1, 3, at(3n))
    assert.lengthOf(consumer.acked, 0)
    // The application nacks: all comes again, in order, and is whole again only with the second attempt's chunk 1.
    consumer.epoch().redeliver(1).redeliver(2).chunk("u", 0, 3, at(2n)).redeliver(3).redeliver(0)
    assert.lengthOf(consumer.delivered, 2)
    assert.deepStrictEqual(consumer.acknowledged(consumer.delivered[1]), ["1:0", "1:1", "1:2", "1:3", "1:4"])
  })

  it("once it is acknowledged they are not: what is held of them, and what comes", () => {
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

  it("an acknowledgement says nothing about a new message under the same uuid, or about one that is unknown", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2, { publishTime: 2000 })
    for (const uuid of ["u", "v"]) {
      consumer.event({ _tag: "Acknowledged", topic: source.topic, producerName: "p", uuid })
    }
    consumer.chunk("u", 1, 2, { publishTime: 2000 })
    assert.lengthOf(consumer.delivered, 2)
    assert.lengthOf(consumer.acked, 0)
  })

  it("a message that is given up on its way back is still known as finished", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2).redeliver(0).sweep(60_000)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0"])
    consumer.chunk("u", 0, 2).chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:2", "1:3"])
    assert.lengthOf(consumer.redeliver(0).redeliver(1).delivered, 2)
  })

  it("a tail takes no other message's place, a chunk 0 does", () => {
    const consumer = new Consumer({ maxPendingChunkedMessages: 1 }).chunk("u", 0, 3).chunk("u", 1, 3).chunk("v", 0, 2)
    consumer.redeliver(1)
    assert.deepStrictEqual(consumer.askedAgain, ["1:0", "1:1", "1:1"])
    assert.deepStrictEqual(consumer.incomplete.map((message) => message.uuid), ["u"])
    consumer.redeliver(0)
    assert.deepStrictEqual(consumer.incomplete.map((message) => message.uuid), ["u", "v"])
  })

  it("not remembered: a second message with its own entries", () => {
    const consumer = new Consumer({ rememberedMessages: 0 })
    consumer.chunk("u", 0, 2).chunk("u", 1, 2).chunk("u", 0, 2).chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.delivered.map((message) => message.entries.map(id)), [["1:0", "1:1"], [
      "1:2",
      "1:3"
    ]])
  })

  it("a finished message that is redelivered (nack, ack timeout) is delivered again, whole", () => {
    const consumer = new Consumer().chunk("u", 0, 2).chunk("u", 1, 2, { redeliveryCount: 2 })
    assert.strictEqual(consumer.delivered[0].redeliveryCount, 2)
    consumer.redeliver(0).redeliver(1)
    assert.lengthOf(consumer.delivered, 2)
    assert.strictEqual(consumer.delivered[1].redeliveryCount, 3)
    assert.lengthOf(consumer.acked, 0)
  })

  it("a new message under a used uuid (producers that count from 0 again) is not taken for a copy", () => {
    const consumer = new Consumer().chunk("job-0", 0, 2).chunk("job-0", 1, 2)
    consumer.chunk("job-0", 0, 2, { payload: "other-job-0|", publishTime: 2000 })
    consumer.chunk("job-0", 1, 2, { payload: "other-job-1|", publishTime: 2000 })
    assert.deepStrictEqual(consumer.texts[1], "other-job-0|other-job-1|")
    assert.lengthOf(consumer.acked, 0)
  })

  it("tails of a message that was given up are asked for again until its chunk 0 comes, and hold no place", () => {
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

  it("acknowledged on expiry: the tail that comes late is acknowledged too, the next message arrives", () => {
    const consumer = new Consumer({ onIncomplete: "ack", expireIncompleteAfter: 1 }).chunk("u", 0, 2).sweep(1)
    assert.strictEqual(consumer.pending, 0)
    consumer.chunk("u", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:0", "1:1"])
    consumer.chunk("v", 0, 2).chunk("v", 1, 2)
    assert.lengthOf(consumer.delivered, 1)
  })

  const chunkIdsOf = (consumer: Consumer) => consumer.incomplete.map(({ chunkIds, uuid }) => [uuid, ...chunkIds])

  it("handed over: what comes late is gathered and handed over once, when no more comes", () => {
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

  it("what was handed over and comes again meets its tail: the message is whole after all", () => {
    const consumer = new Consumer({ onIncomplete: "handOver" }).chunk("u", 0, 3).sweep(60_000)
    consumer.chunk("u", 1, 3).chunk("u", 2, 3).redeliver(0)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.lengthOf(consumer.incomplete, 1)
  })

  it("a tail that meets its beginning is let through like any message, larger than the budget too", () => {
    const consumer = new Consumer({ onIncomplete: "handOver", maxPendingChunkBytes: 15 })
    consumer.chunk("u", 0, 3).sweep(60_000).chunk("u", 2, 3).redeliver(0).chunk("u", 1, 3)
    assert.deepStrictEqual(consumer.texts, ["chunk-u-0|chunk-u-1|chunk-u-2|"])
    assert.deepStrictEqual(consumer.reasons, ["expired"])
  })

  it("tails take no place from messages that may become whole, and are the first to go when memory is short", () => {
    const consumer = new Consumer({ onIncomplete: "handOver", maxPendingChunkedMessages: 2, maxPendingChunkBytes: 50 })
    for (const uuid of ["a", "b", "c", "d", "e"]) consumer.chunk(uuid, 0, 3)
    assert.deepStrictEqual(chunkIdsOf(consumer), [["a", 0], ["b", 0], ["c", 0]])
    consumer.incomplete.length = 0
    for (const uuid of ["a", "b", "c"]) consumer.chunk(uuid, 1, 3)
    // The third tail is one too many; d and e are still here.
    assert.deepStrictEqual(chunkIdsOf(consumer), [["a", 1]])
    assert.strictEqual(consumer.pending, 2)
    consumer.chunk("d", 1, 3).chunk("e", 1, 3)
    assert.deepStrictEqual(chunkIdsOf(consumer), [["a", 1], ["b", 1]])
    assert.deepStrictEqual(consumer.reasons, ["queue_full", "memory_limit"])
    consumer.chunk("d", 2, 3).chunk("e", 2, 3)
    assert.deepStrictEqual(consumer.delivered.map(({ uuid }) => uuid), ["d", "e"])
  })

  it("remembers as many as it was told, the least recent one goes first", () => {
    const consumer = new Consumer({ rememberedMessages: 2 })
    for (const uuid of ["a", "b", "c"]) consumer.chunk(uuid, 0, 2).chunk(uuid, 1, 2)
    consumer.chunk("b", 0, 2).chunk("b", 1, 2).chunk("c", 0, 2).chunk("c", 1, 2).chunk("a", 0, 2)
    assert.deepStrictEqual(consumer.acked, ["1:6", "1:7", "1:8", "1:9"])
    assert.strictEqual(consumer.pending, 1)
  })
})

describe("epochs", () => {
  it("pending parts are dropped without an acknowledgement, nothing of them mixes with what comes", () => {
    const consumer = new Consumer().chunk("m2", 0, 3).chunk("m2", 1, 3).epoch()
    assert.strictEqual(consumer.pending, 0)
    assert.strictEqual(ChunkAssembly.pendingBytes(consumer.state), 0)
    assert.lengthOf([...consumer.acked, ...consumer.askedAgain, ...consumer.incomplete], 0)
    consumer.chunk("m2", 2, 3)
    assert.lengthOf(consumer.delivered, 0)
    consumer.redeliver(0).redeliver(1)
    assert.lengthOf(consumer.delivered, 1)
  })

  it("touches one topic only", () => {
    const consumer = new Consumer().chunk("a", 0, 2).chunk("b", 0, 2, { topic: "other" }).epoch()
    assert.strictEqual(consumer.pending, 1)
    consumer.epoch("other")
    assert.strictEqual(consumer.pending, 0)
  })

  it("what was acknowledged away and comes again (seek) is assembled; late copies are still recognised", () => {
    const consumer = new Consumer({ onIncomplete: "ack" }).chunk("u", 0, 2).sweep(60_000).chunk("u", 1, 2)
    consumer.chunk("v", 0, 2).chunk("v", 1, 2).epoch()
    consumer.redeliver(0).redeliver(1)
    assert.deepStrictEqual(consumer.texts, ["chunk-v-0|chunk-v-1|", "chunk-u-0|chunk-u-1|"])
    consumer.chunk("v", 0, 2).chunk("v", 1, 2)
    assert.deepStrictEqual(consumer.acked, ["1:0", "1:1", "1:4", "1:5"])
  })
})

describe("stalls of the broker", () => {
  const stalled = (before: number, topic = source.topic) => ({ _tag: "Stalled", topic, before }) as const

  it("what makes no progress is asked for again with all its entries, and let go of", () => {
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

  it("being asked for again is no progress: it expires when it would have", () => {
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

  it("a chunk that wasn't there before is progress", () => {
    const consumer = new Consumer({ expireIncompleteAfter: 100 }).chunk("u", 0, 3).event(stalled(50))
    consumer.now = 60
    consumer.redeliver(0).chunk("u", 1, 3).sweep(159)
    assert.strictEqual(consumer.pending, 1)
    assert.lengthOf(consumer.sweep(160).incomplete, 1)
  })

  it("touches one topic only, and an epoch forgets it", () => {
    const consumer = new Consumer({ expireIncompleteAfter: 100 }).chunk("u", 0, 2).event(stalled(0, "other"))
    assert.strictEqual(consumer.pending, 1)
    consumer.event(stalled(0)).epoch()
    consumer.now = 90
    consumer.redeliver(0).sweep(150)
    assert.strictEqual(consumer.pending, 1)
  })
})
