/** The mark of a producer's entries after a broken upload. */
import { assert } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Producer } from "../../src/index.ts"
import { files, test } from "../Consumer/chunkWorld.ts"
import { numbered } from "../Warnings/support.ts"

test("no batch has the mark, or lies within a broker's read after it", function*({ backlog, broker, names, worker }) {
  const { sendAll, sendStream } = yield* Producer.make({ topic: files, sending: "auto", maxMessageSize: 1000 })
  const broken = Stream.concat(Stream.make(Buffer.alloc(2500)), Stream.fromEffect(Effect.delay(Effect.fail("cut"), 10)))
  yield* Effect.flip(sendStream(broken, { length: 5000 }))
  const values = numbered(200)
  for (const part of [values.slice(0, 20), values.slice(20)]) yield* sendAll(part.map((text) => Buffer.from(text)))

  const kinds = broker.entries(files.name).filter(({ metadata }) => metadata.numChunksFromMsg === 0)
    .map(({ metadata: { numMessagesInBatch, uuid } }) => `${uuid === "" ? "plain" : "marked"} ${numMessagesInBatch}`)
  assert.deepStrictEqual(kinds, [...Array(20).fill("marked 1"), ...Array(100).fill("plain 1"), "plain 80"])
  yield* Effect.andThen(worker(), Effect.sleep("2 minutes"))
  assert.deepStrictEqual([names(), backlog()], [values, 0])
})
