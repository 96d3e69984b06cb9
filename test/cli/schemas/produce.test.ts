/** `produce` sends nothing that the topic's readers would take for other values. */
import { assert, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Codec from "../../../src/Codec.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { recordOf, writerOf } from "../../Codec/golden.ts"
import { storeVersions } from "../../Codec/topics.ts"
import { assertFailure, jsonLines, run, runOk } from "../runCli.ts"

const name = "persistent://public/default/t"
const short = { type: "int", "java-class": "java.lang.Short" }

const topicOf = Effect.fnUntraced(function*(type: "AVRO" | "JSON") {
  const broker = yield* TestBroker.make()
  storeVersions(broker, name, [writerOf(recordOf({ total: "long", size: ["null", short] }), type)])
  const url = ["--url", broker.serviceUrl]
  return {
    produce: (...args: Array<string>) => run(["produce", name, ...url, ...args]),
    read: Effect.map(runOk(["read", name, "--json", ...url]), jsonLines)
  }
})

for (const type of ["AVRO", "JSON"] as const) {
  it.live(`--encode refuses a value that doesn't fit a definition of ${type}`, () =>
    Effect.gen(function*() {
      const { produce, read } = yield* topicOf(type)
      const refusals = {
        "{\"totl\":5}": /has no field totl/,
        "{\"total\":5,\"note\":1}": /has no field note/,
        "{\"total\":null}": /total: /,
        "5": /expected (an object|a record)/,
        "{\"total\":19.99}": /total: /,
        "{\"total\":5,\"size\":40000}": /the topic's short/
      }
      for (const [json, words] of Object.entries(refusals)) {
        assertFailure(yield* produce("--encode", "-m", json), 1, words)
      }
      assert.strictEqual((yield* produce("--encode", "-m", `{"total":5}`)).code, 0)
      assert.deepStrictEqual((yield* read).map((it) => [it.value.total, it.schemaVersion]), [[5, 0]])
    }))
}

it.live("bytes are refused on an Avro topic, and not on a JSON topic", () =>
  Effect.gen(function*() {
    const [avro, json] = [yield* topicOf("AVRO"), yield* topicOf("JSON")]
    assertFailure(yield* avro.produce("-m", `{"total":5}`), 1, /nothing was sent: .*AVRO.*--encode/)
    assert.isEmpty(yield* avro.read)
    assert.strictEqual((yield* json.produce("-m", `{"total":5}`)).code, 0)
  }))

it.live("--encode keeps the digits of the JSON in a pair", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.make()
    const value = { ...Codec.bytes, schemaInfo: writerOf(recordOf({ sum: "double" }), "JSON") }
    storeVersions(broker, name, [Codec.keyValue(Codec.string, value).schemaInfo!])
    const [url, json] = [["--url", broker.serviceUrl], `{"sum":12345678901234567.89}`]
    yield* runOk(["produce", name, ...url, "--encode", "-m", `{"key":"k","value":${json}}`])
    const [line] = jsonLines(yield* runOk(["read", name, "--json", ...url]))
    assert.include(line.text ?? atob(line.base64), json)
  }))
