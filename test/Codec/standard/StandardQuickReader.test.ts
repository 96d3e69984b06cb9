/** A codec that reads small messages without `JSON.parse` gives its schema the same input. */
import { assert, describe, it, vi } from "@effect/vitest"
import { Effect } from "effect"
import { inspect } from "node:util"
import { z } from "zod"
import * as Codec from "../../../src/Codec.ts"
import { Doubts } from "../../../src/Codec/doubts.ts"
import { callsBeforeCompiling } from "../../../src/Codec/effectSchema/schemaParser.ts"
import { gaveUp } from "../../../src/Codec/generated/source.ts"
import { jsonText } from "../../../src/Codec/json/text.ts"
import { readJson } from "../../../src/Codec/standard/json.ts"
import { makeQuickReader } from "../../../src/Codec/standard/quickReader.ts"
import { shapeOf } from "../../../src/Codec/standard/shapes/shapeOf.ts"
import { rewritten, withOneByteChanged } from "../alteredMessages.ts"
import { seeded } from "../randomDefinitions.ts"
import { eachLibrary } from "./libraries.ts"
import type { AnySchema } from "./sending.ts"

const bytesOf = (json: unknown) => Buffer.from(JSON.stringify(json))

const warmedUp = <A>(read: (bytes: Uint8Array) => A) => {
  for (let i = 0; i < callsBeforeCompiling; i++) read(bytesOf(null))
  return read
}

const readerOf = (schema: AnySchema) => warmedUp(makeQuickReader(() => shapeOf(schema), new Doubts("Codec.standard")))

/** Shows the order of keys, and -0. */
const shown = (value: unknown) => inspect(value, { depth: null })

describe.each(eachLibrary)("the quick reader for %s", (_, library) => {
  const { coercedDate, list, loose, nullable, number, object, optional, text, unknown, withDefault } = library
  const schema = object({
    a: text,
    b: list(loose({ c: number, d: unknown })),
    e: optional(object({ f: number, g: nullable(text) })),
    h: withDefault(number, 1)
  })
  const value = { a: "text", b: [{ c: -1.5, d: true }, { c: 1700000000000, d: null }], e: { f: 0, g: null }, h: 2 }

  it("reads a usual message, also without its optional fields", () => {
    const read = readerOf(object({ a: text, b: optional(coercedDate), c: optional(list(nullable(text))) }))
    for (const json of [{ a: "x" }, { a: "x", b: "2027-01-01", c: ["y", null] }]) {
      assert.deepStrictEqual(read(bytesOf(json)), json)
    }
  })

  it("property: gives what `readJson` gives for a changed message, or gives up", () => {
    const random = seeded(1)
    let taken = 0
    for (let round = 0; round < 5; round++) {
      // A reader that has given up very often is no longer tried.
      const read = readerOf(schema)
      for (let i = 0; i < 800; i++) {
        const bytes = (i % 2 === 0 ? rewritten : withOneByteChanged)(bytesOf(value), random)
        const json = read(bytes)
        if (json === gaveUp) continue
        taken++
        assert.strictEqual(shown(json), shown(readJson(jsonText.decode(bytes))), String(bytes))
      }
    }
    assert.isAbove(taken, 100)
  })
})

describe("a codec with the quick reader", () => {
  const decoderOf = (schema: AnySchema) => {
    const { decode } = Codec.standard(schema)
    return warmedUp((bytes) => Effect.runSync(Effect.catch(decode(bytes), ({ message }) => Effect.succeed(message))))
  }

  it("runs the schema's checks, and parses only a large message as text", ({ onTestFinished }) => {
    const decode = decoderOf(z.object({ counts: z.array(z.int()) }))
    const parse = vi.spyOn(JSON, "parse")
    onTestFinished(() => parse.mockRestore())
    assert.deepStrictEqual(decode(bytesOf({ counts: [1] })), { counts: [1] })
    assert.include(decode(bytesOf({ counts: [1.5] })), "doesn't fit its schema")
    assert.strictEqual(parse.mock.calls.length, 0)
    const large = { counts: Array.from({ length: 1000 }, () => 1) }
    assert.deepStrictEqual(decode(bytesOf(large)), large)
    assert.strictEqual(parse.mock.calls.length, 1)
  })

  it("reads a schema that contains itself", () => {
    const tree: z.ZodType = z.lazy(() => z.object({ left: tree.optional(), right: tree.optional(), size: z.number() }))
    const json = { left: { size: 1 }, right: { left: { size: 2 }, size: 3 }, size: 4 }
    assert.deepStrictEqual(decoderOf(tree)(bytesOf(json)), json)
  })
})
