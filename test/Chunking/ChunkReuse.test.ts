/**
 * Reused chunk uuids. Other clients build the uuid from the producer name and the sequence id, which may restart at 0.
 * A new message then has the uuid of one that is still on the topic.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import { contentOf, id, piece, source, text } from "./support.ts"

const runs = Number(process.env["CHUNK_HISTORIES"] ?? 2000)
const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))

const count = 3
const size = 9

type Chunk = ChunkAssembly.Chunk<string>

/**
 * Builds a topic of consecutive messages with one uuid and one size. Only the first `written` chunks of each are
 * stored. With `differFrom` all share one publish time, and their bytes before that chunk.
 */
const write = (
  messages: ReadonlyArray<{ readonly written: number; readonly stamped: boolean }>,
  differFrom: number | undefined
): Array<Chunk> =>
  messages.flatMap(({ stamped, written }, n) => {
    const content = contentOf(`message ${n}`, size)
    return Array.from({ length: written }, (_, chunkId) => ({ chunkId, content, n, stamped }))
  }).map(({ chunkId, content, n, stamped }, entryId) => ({
    _tag: "Chunk",
    source,
    producerName: "p",
    uuid: "p-0",
    chunkId,
    numChunks: count,
    totalSize: size,
    // One publish time per message, or one per chunk as in the F# client.
    publishTime: differFrom === undefined ? 1000 * n + (stamped ? chunkId : 0) : 0,
    checksum: chunkId < (differFrom ?? 0) ? chunkId : 10 * n + chunkId,
    isPlain: true,
    batchSize: 1,
    entry: { ledgerId: 1n, entryId: BigInt(entryId) },
    payload: piece(chunkId < (differFrom ?? 0) ? contentOf("common", size) : content, size / count, chunkId),
    heldBytes: size / count,
    metadata: `${n}`,
    redeliveryCount: 0,
    now: 0
  }))

describe("a uuid that is used again", () => {
  it.prop(
    "every completely written message arrives with its own bytes, although all share a uuid",
    {
      messages: Schema.Array(Schema.Struct({ written: Schema.Literals([1, 2, 3, 3, 3]), stamped: Schema.Boolean })),
      // What happens before the next new entry is delivered.
      between: Schema.Array(Schema.Literals(["nothing", "nothing", "again", "nack", "sweep"])),
      differFrom: Schema.UndefinedOr(int(0, 2)),
      maxPendingChunkedMessages: int(0, 2)
    },
    ({ between, differFrom, maxPendingChunkedMessages, messages }) => {
      const step = ChunkAssembly.step({
        ...ChunkAssembly.defaultConfig,
        maxPendingChunkedMessages,
        expireIncompleteAfter: 50
      })
      const topic = write(messages, differFrom)
      const backlog = new Map(topic.map((chunk) => [id(chunk.entry), chunk]))
      const arrived = new Set<string>()
      let state: ChunkAssembly.State<string> = ChunkAssembly.initial
      let now = 0
      let nacks = 0
      /** The entries requested for redelivery. A broker sends them in topic order. */
      let asked: Array<ReadonlyArray<string>> = []

      const perform = (event: ChunkAssembly.Event<string>): void => {
        const [next, outputs] = step(state, event)
        state = next
        for (const output of outputs) {
          if (output._tag === "AskAgain") asked.push(output.entries.map(id))
          if (output._tag === "AckStale") { for (const entry of output.entries) backlog.delete(id(entry)) }
          if (output._tag !== "Deliver") continue
          // Chunks before `differFrom` are equal in all messages, so they may come from any of them.
          const own = output.metadata.slice(differFrom)
          assert.strictEqual(new Set(own).size, 1, `mixed of ${output.metadata}`)
          const written = topic.filter(({ metadata }) => metadata === own[0]).map(({ payload }) => payload)
          assert.strictEqual(text(output.payloads), text(written))
          const entries = [...output.entries, ...output.stale]
          if (nacks > 0) {
            nacks--
            asked.push(entries.map(id))
            continue
          }
          arrived.add(own[0])
          for (const entry of entries) backlog.delete(id(entry))
          perform({ _tag: "Acknowledged", topic: source.topic, producerName: "p", uuid: "p-0" })
        }
      }
      const redeliver = (): void => {
        const again = new Set(asked.flat())
        asked = []
        for (const chunk of topic) {
          if (again.has(id(chunk.entry)) && backlog.has(id(chunk.entry))) perform({ ...chunk, redeliveryCount: 1, now })
        }
      }

      topic.forEach((chunk, i) => {
        now += 10
        const what = between[i] ?? "nothing"
        if (what === "again") redeliver()
        if (what === "nack") nacks++
        if (what === "sweep") perform({ _tag: "Sweep", topic: source.topic, now })
        perform({ ...chunk, now })
      })
      nacks = 0
      for (let round = 0; round < 10; round++) {
        now += 1000
        perform({ _tag: "Sweep", topic: source.topic, now })
        redeliver()
      }
      const whole = messages.flatMap(({ written }, n) => written === count ? [`${n}`] : [])
      assert.deepStrictEqual([...arrived].sort(), whole.sort())
    },
    { arbitrary: { runs, size: 20 }, timeout: 60_000 + runs * 20 }
  )
})
