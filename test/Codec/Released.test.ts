/**
 * An unchanged program has the definitions and the bytes that it had under the released commits.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Codec from "../../src/Codec.ts"
import { decode, encode, whyNotEncoded } from "./golden.ts"
import { programs, refused, stored } from "./released.ts"

describe.each(stored())("$name, as written by $commit", ({ commit, messages, name, schema }) => {
  const { make, values } = programs[name]
  const codec = make(Codec)

  it("an earlier release's message is decoded, and re-encoded to the same bytes or refused", () => {
    const read = messages.map((hex) => decode(codec, hex, schema))
    // Encoding a BigDecimal leaves a cache in it, so both sides are encoded before they are compared.
    if (name in refused) assert.include(whyNotEncoded(codec, values[0]), refused[name])
    else for (const all of [values, read]) assert.deepStrictEqual(all.map((value) => encode(codec, value)), messages)
    assert.deepStrictEqual(name.startsWith("Protobuf") ? read.map((it) => ({ ...it })) : read, values)
  })

  // The first release had no hints for Java in its definitions. A producer finds those by their meaning.
  if (commit !== "5104725") {
    it("the codec registers the same schema as the earlier release", () =>
      assert.deepStrictEqual(codec.schemaInfo, schema))
  }
})
