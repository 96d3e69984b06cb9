/**
 * One message can't fill the heap. `MEMORY_SHARES=1,0.4,0.15,0.06,0.02` also tries smaller messages, which come near the limit.
 */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { spawnSync } from "node:child_process"
import protobufjs from "protobufjs"
import * as Codec from "../../../src/Codec.ts"
import { decode, encode, whyNotDecoded } from "../golden.ts"

const shares = process.env["MEMORY_SHARES"]?.split(",").length ?? 1

describe("the memory of a decoded message", () => {
  it(
    "decoding never exhausts a 256 MB heap, and ordinary 5 MB messages are read",
    { timeout: 240_000 * shares },
    () => {
      const program = `${import.meta.dirname}/largeValues.ts`
      const run = spawnSync(process.execPath, ["--max-old-space-size=256", program], { encoding: "utf8" })
      const lines = run.stdout.trim().split("\n")
      assert.strictEqual(run.status, 0, `after ${lines.at(-1)}: ${run.stderr.slice(0, 500)}`)
      assert.isAtLeast(lines.length, 60)
      assert.isEmpty(lines.filter((line) => !(line.includes("usual") ? /: read$/ : /: (read|refused)$/).test(line)))
    }
  )

  it("a small message can't exhaust the heap by nesting, and the deepest readable one stays readable", () => {
    // The optimizing compilers change the size of stack frames at unforeseeable times.
    const flags = ["--max-old-space-size=256", "--no-opt", "--no-maglev"]
    const run = spawnSync(process.execPath, [...flags, `${import.meta.dirname}/deepValues.ts`], { encoding: "utf8" })
    assert.deepStrictEqual(run.stdout.trim().split("\n"), [
      "after many values: read",
      ...[20, 200, 2000].map((depth) => `wrong leaf at depth ${depth}: DecodeError`)
    ], run.stderr.slice(0, 500))
  }, 120_000)

  it("the issues of a Standard Schema don't exhaust a 256 MB heap, and valid messages are read", () => {
    const program = `${import.meta.dirname}/manyIssues.ts`
    const run = spawnSync(process.execPath, ["--max-old-space-size=256", program], { encoding: "utf8" })
    assert.strictEqual(run.status, 0, `after ${run.stdout}: ${run.stderr.slice(0, 500)}`)
  }, 120_000)

  const Lists = Schema.Struct({ lists: Schema.Array(Schema.Struct({})) })
  const type = protobufjs.parse(`syntax = "proto3"; message M { repeated M lists = 1; }`).root.lookupType("M")

  it.each<[string, (options: Codec.DecodeLimit) => Codec.Codec<any>]>([
    ["Avro", (options) => Codec.avro(Lists, options)],
    ["JSON", (options) => Codec.json(Lists, options)],
    ["Protobuf", (options) => Codec.protobufNative(type, options)]
  ])("maxDecodedSize limits the decoding of %s", (_, make) => {
    const { schemaInfo } = make({})
    const hex = encode(make({}), { lists: Array.from({ length: 100 }, () => ({})) })
    for (const limited of [make, Codec.autoWith]) {
      assert.include(whyNotDecoded(limited({ maxDecodedSize: 2000 }), hex, schemaInfo), "more than 2000 bytes")
      assert.isObject(decode(limited({ maxDecodedSize: 100_000 }), hex, schemaInfo))
      assert.throws(() => limited({ maxDecodedSize: NaN }), "maxDecodedSize is NaN")
    }
  })
})
