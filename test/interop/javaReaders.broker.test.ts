/**
 * Java reads the value that was sent, or this client says that it won't. Java registers each topic's schema, and then reads with
 * its own class.
 */
import { afterAll, assert, beforeAll, describe } from "@effect/vitest"
import { Effect } from "effect"
import { Codec } from "../../src/index.ts"
import { recordOf } from "../Codec/golden.ts"
import { rows, rowsOfRealBroker, sendRow, under } from "../Codec/registry/javaReaders.ts"
import { write } from "../Codec/topics.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { testOn, topicName } from "../conformance/support.ts"
import { adminUrl, missing, serviceUrl } from "./interop.ts"
import { startJavaGolden } from "./javaGolden.ts"

describe.skipIf(missing)("a Java reader", () => {
  let java: Awaited<ReturnType<typeof startJavaGolden>>
  beforeAll(async () => void (java = await startJavaGolden(serviceUrl)), 600_000)
  afterAll(() => java.stop())
  const test = testOn(() => ofPulsar(serviceUrl, adminUrl))

  // Java 4.2.4 skips the header in a pair, but its `getValue` doesn't for a plain Avro message.
  test(
    "skips the header that the topic's schema names, so a codec without one is refused",
    Effect.fnUntraced(function*() {
      const [name, codec] = [topicName(), Codec.avro(recordOf({ x: "int" }))]
      const withHeader = under({ ...codec.schemaInfo!, properties: { __AVRO_READ_OFFSET__: "1" } })
      yield* Effect.promise(() => java.call("read", "auto", name, 0))
      const value = (yield* codec.encode({ x: 320 }))!
      yield* write(name, Codec.keyValue(Codec.string, withHeader), { key: "k", value })
      assert.deepStrictEqual(yield* Effect.promise(() => java.call("show", "auto", name, 1)), [`k {"x": -3}`])
      assert.include((yield* Effect.flip(write(name, Codec.keyValue(Codec.string, codec)))).message, "skip 1 bytes")
    })
  )

  for (const row of [...rows, ...rowsOfRealBroker]) {
    const [title, { kind, reader = kind }, , [, expected], finding] = row
    test(
      `${finding === undefined ? "reads" : "misreads"} ${title}`,
      Effect.fnUntraced(function*() {
        const name = topicName()
        // The subscription registers the schema, and keeps the messages.
        yield* Effect.promise(() => java.call("show", kind, name, 0))
        yield* sendRow(name, row)
        const read = yield* Effect.promise(() => java.call("show", reader, name, 1).then(String, String))
        assert.notMatch(read, /no message|Java ended|PulsarClientException/)
        assert.strictEqual(read === expected, finding === undefined, read)
      })
    )
  }
})
