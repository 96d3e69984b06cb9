/** The call that docs/large-messages.md gives for a file on disk. */
import { NodeFileSystem } from "@effect/platform-node"
import { assert, it } from "@effect/vitest"
import { Effect, FileSystem } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"

const topic = Topic.make("reports", { codec: Codec.bytes })

it.effect("sends a large file", () =>
  Effect.gen(function*() {
    const fs = yield* FileSystem.FileSystem
    const path = yield* fs.makeTempFileScoped()
    yield* fs.writeFile(path, new Uint8Array(6_000_000))

    const consumer = yield* Consumer.make({ topic, subscription: "archive", type: "failover" })
    const producer = yield* Producer.make({ topic, sending: "auto" })
    const { size } = yield* fs.stat(path)
    yield* producer.sendStream(fs.stream(path), { length: Number(size) })

    const message = yield* consumer.receive
    assert.strictEqual(message.value.length, 6_000_000)
    yield* consumer.ack(message)
  }).pipe(Effect.scoped, Effect.provide([TestBroker.layer(), NodeFileSystem.layer])))
