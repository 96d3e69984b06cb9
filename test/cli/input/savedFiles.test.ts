/** The files and the JSON that the command line reads, as editors and PowerShell save them. */
import { assert, describe, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Fs from "node:fs"
import { join } from "node:path"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertFailure, folder, jsonLines, run, runOk } from "../runCli.ts"

const definition = `{"type":"record","name":"R","fields":[{"name":"a","type":"string"}]}`

/** The arguments for a topic with a schema of this type. */
const topicWith = Effect.fnUntraced(function*(type: string) {
  const topic = ["t", "--url", (yield* TestBroker.make()).serviceUrl]
  yield* runOk(["produce", ...topic, "--json"], {
    stdin: JSON.stringify({ text: "", schema: { type, text: definition } })
  })
  return topic
})

const fileWith = Effect.fnUntraced(function*(name: string, content: Uint8Array | string) {
  const file = join(yield* folder, name)
  Fs.writeFileSync(file, content)
  return file
})

describe.each([
  ["UTF-8 with a byte order mark", (text: string) => Buffer.from(`\ufeff${text}`)],
  ["UTF-16LE", (text: string) => Buffer.from(`\ufeff${text}`, "utf16le")],
  ["UTF-16BE", (text: string) => Buffer.from(`\ufeff${text}`, "utf16le").swap16()]
])("in %s", (_, save) => {
  it.live.each([["AVRO", "\x04ü"], ["JSON", `{"a":"ü"}`]])(
    "--encode sends a value: %j",
    ([type, sent]) =>
      Effect.gen(function*() {
        const topic = yield* topicWith(type)
        yield* runOk(["produce", ...topic, "--encode"], { stdin: save(`{"a":"ü"}`) })
        assert.strictEqual(jsonLines(yield* runOk(["read", ...topic, "--json"]))[1].text, sent)
      })
  )

  it.live("schema reads an .avsc", () =>
    Effect.gen(function*() {
      assert.include(`${yield* runOk(["schema", yield* fileWith("r.avsc", save(definition))])}`, "AVRO")
    }))

  it.live("--store-headers reads up to the wrong line", () =>
    Effect.gen(function*() {
      const { adminUrl, serviceUrl } = yield* TestBroker.make({ adminPort: 0 })
      const file = yield* fileWith("headers", save("x-a: 1\r\nwrong\r\n"))
      const env = { PULSAR_URL: serviceUrl, AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b" }
      assertFailure(
        yield* run(["claim", "show", "t", "--store", adminUrl!, "--store-headers", file], { env }),
        2,
        /line 2/
      )
    }))
})

it.live("wrong JSON is refused with the parser's reason, and a wrong encoding by name", () =>
  Effect.gen(function*() {
    const produce = ["produce", ...yield* topicWith("AVRO")]
    const stdin = `{"a":"b",}`
    for (const flags of [["--json"], ["--encode"], ["--encode", "--lines"]]) {
      assertFailure(yield* run([...produce, ...flags], { stdin }), 1, /at position 9/)
    }
    assertFailure(yield* run(["schema", yield* fileWith("r.avsc", stdin)]), 1, /at position 9/)
    assertFailure(yield* run([...produce, "--encode"], { stdin: Buffer.from(`"ü"`, "latin1") }), 1, /save it as UTF-8/)
  }))
