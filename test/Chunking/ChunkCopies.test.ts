/**
 * The reducer's handling of a known uuid: duplicates of a completed message, a later message that reuses the uuid, and
 * a twin, which also has the same size and publish time. Each test lists all outputs of a step.
 */
import { assert, describe, it } from "@effect/vitest"
import { crc32 } from "node:zlib"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import type { EntryId } from "../../src/MessageId.ts"
import { type ChunkInput, Consumer, source, text } from "./support.ts"

const { topic } = source
const numbers = (entries: ReadonlyArray<EntryId>) => entries.map(({ entryId }) => entryId).join(",")

const describeOutput = (output: ChunkAssembly.Output<string>): ReadonlyArray<string> => {
  switch (output._tag) {
    case "Deliver":
      return [`deliver ${text(output.payloads)} ${numbers([...output.stale, ...output.entries])}`]
    case "AckStale":
      return [`ack ${numbers(output.entries)}`]
    case "AskAgain":
      return [`redeliver ${numbers(output.entries)} ${output.when}`]
    case "Incomplete":
      return [`incomplete ${output.reason}`]
    case "Flow":
      return [`flow ${output.chunk.chunkId}`]
    case "FlowEnd":
      return ["flow ends"]
    case "FlowLost":
      return [`flow lost ${output.reason}`]
    case "Emit":
      return "reason" in output.event.attributes ? [`discard ${output.event.attributes.reason}`] : []
    case "Permits":
      return []
  }
}

/** A message is a word of three letters, and each letter is a chunk. */
class Words extends Consumer {
  letter(word: string, chunkId: number, at: number, input: ChunkInput & { readonly uuid?: string } = {}): this {
    const payload = word[chunkId]
    const entry = { ledgerId: 1n, entryId: BigInt(at) }
    return this.chunk(input.uuid ?? "u", chunkId, word.length, { payload, entry, checksum: crc32(payload), ...input })
  }

  word(word: string, at: number, input?: Parameters<Words["letter"]>[3]): this {
    for (let chunkId = 0; chunkId < word.length; chunkId++) this.letter(word, chunkId, at + chunkId, input)
    return this
  }

  ack(): this {
    return this.event({ _tag: "Acknowledged", topic, producerName: "p", uuid: "u" })
  }

  stall(): this {
    return this.event({ _tag: "Stalled", topic, before: this.now })
  }

  /** Asserts the outputs of the last step. */
  did(...expected: ReadonlyArray<string>): this {
    assert.deepStrictEqual(this.outputs.flatMap(describeOutput), expected)
    return this
  }
}

const finished = (config?: Partial<ChunkAssembly.Config>) => new Words(config).word("abc", 10)
const later = { publishTime: 2000 }
const unchecked = { checksum: undefined }

describe("duplicate chunks of a completed message", () => {
  it("duplicates from chunk 0 on are acknowledged only at their last chunk, because they may start another message", () => {
    finished({ gathersCopies: false })
      .letter("abc", 0, 20).did("discard late")
      .letter("abc", 1, 21).did("discard late")
      .letter("abc", 2, 22).did("ack 20,21,22", "discard late")
  })

  it("duplicates without a first chunk or a checksum are acknowledged on arrival", () => {
    finished({ gathersCopies: false })
      .letter("abc", 1, 20).did("ack 20", "discard late")
      .letter("abc", 0, 21, unchecked).did("ack 21", "discard late")
  })

  it("collected duplicates don't count as a pending message", () => {
    const { state } = finished().letter("abc", 0, 20)
    assert.deepStrictEqual(ChunkAssembly.pendingOf(state, topic), [])
    assert.deepStrictEqual([ChunkAssembly.pendingMessages(state, topic), ChunkAssembly.isIdle(state, topic)], [0, true])
  })

  it("beyond maxPendingChunkedMessages groups of duplicates, the oldest group is acknowledged", () => {
    const withCopies = (maxPendingChunkedMessages: number) =>
      finished({ maxPendingChunkedMessages }).word("def", 13, { uuid: "v" }).word("ghi", 16, { uuid: "w" })
        .letter("abc", 0, 20).letter("def", 0, 21, { uuid: "v" }).letter("abc", 1, 22)
        .letter("ghi", 0, 23, { uuid: "w" })
    withCopies(2).did("ack 21", "discard late")
    withCopies(0).did("discard late")
  })

  it("duplicates are redelivered at once after a stall, without delaying their expiry", () => {
    const words = finished().letter("abc", 0, 20).stall().did("redeliver 20 now").stall().did()
    assert.isUndefined(ChunkAssembly.furthest(words.state, topic))
    words.sweep(50_000).letter("abc", 0, 20).sweep(60_000).did("ack 20")
  })

  it("duplicates that a stall had requested again expire without sending an empty ACK", () => {
    finished().letter("abc", 0, 20).stall().sweep(60_000).did()
  })

  it("a reconnect drops collected duplicates without a telemetry event", () => {
    finished().letter("abc", 0, 20).epoch().did().sweep(60_000).did()
  })

  it("duplicates that become part of a redelivered message are not acknowledged separately", () => {
    finished().letter("abc", 0, 20).letter("abc", 1, 21)
      .letter("abc", 0, 10).letter("abc", 1, 21).letter("abc", 2, 12).did("deliver abc 10,21,12")
      .sweep(60_000).did("ack 20")
    const words = finished().letter("abc", 1, 21).letter("abc", 0, 10).letter("abc", 1, 21).letter("abc", 2, 12)
    assert.strictEqual(words.sweep(60_000).did().acked.length, 0)
  })

  it("duplicates are recognized after a reconnect, even if the message's redelivery was given up", () => {
    finished().letter("abc", 0, 10).sweep(60_000).epoch().letter("abc", 2, 20).did("ack 20", "discard late")
  })
})

describe("a message that is acknowledged during its redelivery", () => {
  it("acknowledging a message also acknowledges its partly redelivered chunks", () => {
    finished().letter("abc", 0, 10).ack().did("ack 10", "discard late")
    finished({ streaming: true }).letter("abc", 0, 10).ack().did("flow lost settled", "ack 10", "discard late")
  })

  it("a resent copy of an acknowledged message is acknowledged at its last chunk", () => {
    finished().letter("abc", 1, 5).ack().did("discard late").letter("abc", 2, 6).did("ack 5,6", "discard late")
    finished().letter("abc", 1, 5).letter("abc", 2, 6).ack().did("ack 5,6", "discard late")
  })

  it("acknowledging a message spares a copy that the application is reading as a stream", () => {
    finished({ streaming: true }).letter("abc", 0, 5).did("flow 0").ack().did().letter("abc", 1, 6).did("flow 1")
  })

  it("acknowledging a message spares chunks that may belong to another message", () => {
    finished().letter("abc", 0, 10).letter("xyz", 2, 22, later).ack().did().sweep(60_000)
      .did("incomplete expired", "redeliver 10,22 incomplete", "discard expired")
  })
})

describe("another message with the same uuid", () => {
  it("a message that reuses a uuid is delivered when its size or publish time differs", () => {
    for (const [word, publishTime] of [["abcd", 1000], ["abc", 999], ["abc", 1001]] as const) {
      const words = finished().word(word, 20, { ...unchecked, publishTime })
      assert.deepStrictEqual(words.texts, ["abc", word])
    }
  })

  it("chunks of an earlier message with the same uuid are redelivered later", () => {
    new Words().letter("xyz", 0, 20, later).letter("abc", 1, 11).did("redeliver 11 incomplete", "discard late")
      .letter("xyz", 1, 21, later).letter("xyz", 2, 22, later).did("deliver xyz 20,21,22")
  })

  it("a message is not completed with chunks of an earlier message with the same uuid", () => {
    new Words().letter("abc", 1, 11).letter("xyz", 2, 22, later).letter("xyz", 0, 20, later).did("discard restarted")
      .letter("xyz", 1, 21, later).did()
  })

  const wanted = {
    "is not acknowledged": () => finished(),
    "was given up": () => new Words().letter("abc", 0, 10).sweep(60_000),
    "has stalled": () => new Words().letter("abc", 0, 10).stall()
  }
  for (const [why, start] of Object.entries(wanted)) {
    it(`a message that reuses a uuid requests redelivery of an earlier message that ${why}`, () => {
      start().letter("abc", 0, 10).letter("xyz", 0, 20, later).did("discard restarted", "redeliver 10 incomplete")
        .letter("xyz", 1, 21, later).letter("xyz", 2, 22, later).did("deliver xyz 20,21,22")
    })
  }

  it("chunks of an acknowledged message are not used for a new message with the same uuid", () => {
    finished().ack().letter("abc", 0, 10).word("xyz", 20, later).did("deliver xyz 10,20,21,22")
  })
})

describe("a second message with the same uuid, size and publish time", () => {
  it("a message with identical metadata is delivered when its first chunk's checksum differs", () => {
    finished().word("xyz", 20).did("deliver xyz 20,21,22")
    finished().ack().letter("xbc", 0, 20).did().letter("xbc", 1, 21).letter("xbc", 2, 22).did("deliver xbc 20,21,22")
  })

  it("chunks taken for duplicates are redelivered when a later checksum differs", () => {
    finished().letter("abz", 0, 20).letter("abz", 1, 21).letter("abz", 2, 22).did("redeliver 20,21 now")
      .letter("abz", 0, 20).did().letter("abz", 1, 21).did("deliver abz 20,21,22")
      .sweep(60_000).did()
  })

  it("after two messages with identical metadata, a third is recognized by its position", () => {
    finished().word("xyz", 20).word("xyz", 30).did("deliver xyz 30,31,32")
  })

  it("without checksums, a message with identical metadata counts as a duplicate", () => {
    finished().word("abc", 20, unchecked).did("ack 20,21,22", "discard late")
    new Words().word("abc", 10, unchecked).word("abc", 20).did("ack 20,21,22", "discard late")
  })

  it("chunks on either side of a new chunk 0 are not combined, even with identical metadata", () => {
    finished().word("xyz", 20).letter("abc", 0, 10).letter("xyz", 1, 21).did("redeliver 10 incomplete")
      .letter("xyz", 0, 20).letter("xyz", 2, 22).did("deliver xyz 20,21,22")
    finished().letter("abz", 0, 20).letter("abz", 1, 21).letter("abz", 2, 22)
      .letter("abc", 1, 11).did("redeliver 22 incomplete")
  })

  it("an out-of-order chunk doesn't combine two messages with identical metadata", () => {
    finished().letter("xyz", 0, 20).letter("xyz", 1, 22).letter("xyz", 2, 21).did("redeliver 20,22 incomplete")
    finished({ streaming: true }).letter("xyz", 0, 20).letter("abc", 1, 11)
      .did("flow lost restarted", "redeliver 20 incomplete")
  })
})

describe("a message that stalls", () => {
  it("a stall ends a streamed message and requests its immediate redelivery", () => {
    const words = new Words({ streaming: true }).letter("abc", 0, 10).take(0)
    const { state } = words
    assert.deepStrictEqual(ChunkAssembly.pendingOf(state, topic), [
      { producerName: "p", uuid: "u", entry: { ledgerId: 1n, entryId: 10n } }
    ])
    assert.deepStrictEqual(
      [ChunkAssembly.pendingMessages(state, topic), ChunkAssembly.isIdle(state, topic)],
      [1, false]
    )
    words.stall().did("flow lost stalled", "redeliver 10 now", "discard stalled")
  })

  it("a stall emits no FlowLost for a stream that has not begun", () => {
    new Words({ streaming: true }).letter("abc", 1, 11).stall().did("redeliver 11 now", "discard stalled")
  })

  it("a reconnect resets the expiry time of a stalled message", () => {
    const words = new Words().letter("abc", 0, 10).stall().epoch()
    words.sweep(50_000).letter("abc", 0, 10).sweep(60_000).did()
  })
})

describe("a streamed message", () => {
  it("a chunk that was already streamed is not replaced by a later duplicate", () => {
    const words = new Words({ streaming: true }).letter("abc", 0, 10).letter("abc", 1, 11)
      .letter("abc", 1, 12).did().letter("abc", 2, 13).did("flow 2", "flow ends")
    assert.deepStrictEqual([numbers(words.ended[0].entries), words.permits], ["10,11,13", 4])
  })

  it("a streamed message returns each permit once when its chunks arrive out of order", () => {
    const words = new Words({ streaming: true }).letter("abc", 2, 12).letter("abc", 1, 11).letter("abc", 0, 10)
    assert.strictEqual(words.did("flow 0", "flow 1", "flow 2", "flow ends").permits, 3)
  })

  it("a streamed chunk's bytes count until the application reads that chunk", () => {
    const words = new Words({ streaming: true }).letter("abc", 0, 10).letter("abc", 1, 11).take(1)
    words.event({ _tag: "Taken", topic, producerName: "p", uuid: "u", flow: -1, chunkId: 0, now: 0 })
    assert.strictEqual(ChunkAssembly.pendingBytes(words.state), 2)
    assert.strictEqual(ChunkAssembly.pendingBytes(words.take(0).take(1).take(2).state), 0)
  })
})
