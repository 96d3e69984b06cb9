/** A codec may come from another copy of the package than the client, as with a global command line or in Next.js. */
import { afterAll, assert, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs"
import { join } from "node:path"
import { Codec, Producer, Reader, Topic, TopicSchema } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { Int32 } from "../golden.ts"

const root = join(import.meta.dirname, "../../..")
mkdirSync(join(root, ".cache"), { recursive: true })
const folder = mkdtempSync(join(root, ".cache/copy-"))
cpSync(join(root, "src"), folder, { recursive: true })
afterAll(() => rmSync(folder, { recursive: true }))
const Copy: typeof Codec = await import(join(folder, "Codec.ts"))

const Sale = Schema.Struct({ n: Int32 })
const owned = Topic.make("sales", { codec: Codec.avro(Sale) })

it.effect("a check finds the same errors in the codec of another copy", () =>
  Effect.gen(function*() {
    yield* Producer.make({ topic: owned })
    const [ours, theirs] = yield* Effect.forEach([Codec, Copy], ({ avro }) => {
      const codec = avro(Schema.Struct({ n: Schema.String }), { register: false })
      return TopicSchema.check(Topic.make("sales", { codec }))
    })
    assert.deepStrictEqual([theirs.canRead, theirs.canWrite], [false, false])
    assert.deepStrictEqual(theirs, ours)
  }).pipe(Effect.provide(TestBroker.layer())))

it.effect("a producer gives the topic's definition to the codec of another copy", () =>
  Effect.gen(function*() {
    yield* Producer.make({ topic: owned })
    const reader = yield* Reader.make({ topic: owned, start: "earliest" })
    const topic = Topic.make("sales", { codec: Copy.avro(Sale, { register: false }) })
    yield* (yield* Producer.make({ topic, batching: false })).send({ n: 7 })
    assert.deepStrictEqual((yield* reader.readNext).value, { n: 7 })
  }).pipe(Effect.provide(TestBroker.layer())))
