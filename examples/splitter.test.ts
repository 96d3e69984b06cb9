/**
 * A property test of the pure splitter and reducer, which need no broker and no clock. Install `vitest` and `@effect/vitest`, and run:
 *
 *     npx vitest run splitter
 */
import { assert, it } from "@effect/vitest"
import { Result, Schema } from "effect"
import { Chunking } from "effect-pulsar"

const { Assembly, Splitter } = Chunking
const step = Assembly.step(Assembly.defaultConfig)
const source = { topic: "files", baseTopic: "files", subscriptionName: "archive", consumerId: 1 }
const message = { producerName: "scanner", sequenceId: 0, publishTime: 0 }
const uuid = Splitter.uuid("scanner", 0, crypto.randomUUID())

it.prop("assembles what was split", {
  text: Schema.String.check(Schema.isMinLength(9)),
  chunkSize: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 8 }))
}, ({ chunkSize, text }) => {
  const bytes = Buffer.from(text)
  const { numChunks, ranges } = Result.getOrThrow(Splitter.split({ total: bytes.length, chunkSize }))
  let state: Chunking.Assembly.State<null> = Assembly.initial
  const delivered = [...ranges].flatMap(({ end, start }, chunkId) => {
    const header = Splitter.chunkMetadata(message, { uuid, chunkId, numChunks, totalSize: bytes.length })
    const entry = { ledgerId: 1n, entryId: BigInt(chunkId) }
    const payload = bytes.subarray(start, end)
    const arrival = { source, entry, payload, heldBytes: payload.length, metadata: null, redeliveryCount: 0, now: 0 }
    const [next, outputs] = step(state, Assembly.chunk(header, arrival))
    state = next
    return outputs.flatMap((output) => output._tag === "Deliver" ? [Buffer.concat(output.payloads)] : [])
  })
  assert.deepStrictEqual(delivered, [bytes])
})
