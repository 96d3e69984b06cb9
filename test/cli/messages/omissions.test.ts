/** The exit code of the commands that leave out a damaged entry. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import { readdirSync } from "node:fs"
import { deflateSync } from "node:zlib"
import * as FileSystemStore from "../../../src/ClaimCheck/fileSystemStore.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { folder, run } from "../runCli.ts"

/** The entries have the publish times 2001, 2002 and so on, and `!` is a damaged one. */
it.live.each(
  [
    ["a!b", "read TOPIC", 1, 2],
    ["ab!", "read TOPIC --json --quiet", 1, 2],
    ["a!b", "read TOPIC -s app", 1, 2],
    ["a!b", "read TOPIC -n2", 1, 2],
    ["a!b", "read TOPIC -n1", 0, 1],
    ["a!b", "read TOPIC --last 2", 1, 2],
    ["a!b", "read TOPIC --last 1", 0, 1],
    ["a!b", "read TOPIC --until 2001-06-01", 1, 1],
    ["ab!", "read TOPIC --until 2001-06-01", 0, 1],
    ["a!b", "claim show TOPIC --store STORE", 1, 2],
    ["a!b", "letters TOPIC --json", 1, 2],
    ["a!b", "letters TOPIC --json -n1", 0, 1],
    ["a!b", "letters resend TOPIC --json --to orders --yes", 1, 2]
  ] as const
)(
  "a damaged entry is a failure only within the selection: %s, %s",
  ([entries, command, code, lines]) =>
    Effect.gen(function*() {
      const [broker, store, topic] = [yield* TestBroker.make({ adminPort: 0 }), yield* folder, "orders-app-DLQ"]
      yield* Effect.provide(FileSystemStore.make({ folder: store }), NodeServices.layer)
      for (const name of [topic, "orders"]) broker.createSubscription(name, "app", "earliest")
      for (const [i, text] of entries.split("").entries()) {
        const damage = text === "!" ? { numMessagesInBatch: 2 } : {}
        broker.publishRaw(topic, { publishTime: Date.UTC(2001 + i), ...damage }, Buffer.from(text))
      }
      const ended = yield* run(command.split(" ").map((word) => word.replace("TOPIC", topic).replace("STORE", store)), {
        env: { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl! }
      })
      assert.deepStrictEqual([ended.code, `${ended.stdout}`.split("\n").length - 1], [code, lines], ended.stderr)
      assert.strictEqual(ended.stderr.endsWith("1 damaged entry could not be read\n"), code === 1, ended.stderr)
    })
)

it.live.each(
  [
    ["is damaged", deflateSync("a".repeat(100)).fill(255, 2)],
    ["has a stream for each chunk", Buffer.concat([deflateSync("a".repeat(50)), deflateSync("b".repeat(50))])]
  ] as const
)("consume --output warns and goes on after a compressed file that %s", ([, packed]) =>
  Effect.gen(function*() {
    const [broker, output] = [yield* TestBroker.make(), yield* folder]
    broker.createSubscription("t", "s", "earliest")
    const chunked = { uuid: "u", sequenceId: 0, numChunksFromMsg: 2, totalChunkMsgSize: packed.length }
    for (const [chunkId, chunk] of [packed.subarray(0, 8), packed.subarray(8)].entries()) {
      broker.publishRaw("t", { ...chunked, chunkId, compression: 2, uncompressedSize: 100 }, chunk)
    }
    broker.publishRaw("t", { sequenceId: 1, properties: [{ key: "filename", value: "next" }] }, "x")
    const ended = yield* run([
      "consume",
      "t",
      "-s",
      "s",
      "--count",
      "1",
      "--output",
      output,
      "--url",
      broker.serviceUrl
    ])
    assert.deepStrictEqual([ended.code, readdirSync(output)], [0, ["next"]], ended.stderr)
    assert.match(ended.stderr, /warn: .*can't be decompressed/)
  }))
