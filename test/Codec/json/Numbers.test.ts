/**
 * The generated JSON writer prints short numbers itself, with the digits of `JSON.stringify`.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { callsBeforeCompiling } from "../../../src/Codec/effectSchema/schemaParser.ts"
import { pick, type Random, seeded } from "../randomDefinitions.ts"

const codec = Codec.json(Schema.Struct({ numbers: Schema.Array(Schema.Finite) }))
const textOf = (numbers: ReadonlyArray<number>) => Buffer.from(Effect.runSync(codec.encode({ numbers }))!).toString()

const assertSameText = (numbers: ReadonlyArray<number>) => {
  // Only a codec that is used often generates its writer.
  for (let i = 0; i <= callsBeforeCompiling; i++) textOf([])
  assert.deepEqual(textOf(numbers).split(","), JSON.stringify({ numbers }).split(","))
}

const digitsOf = (random: Random, count: number): string =>
  Array.from({ length: count }, () => pick(random, [0, 9, random(10), random(10)])).join("")

/** The number that is some steps away in the last bit. */
const beside = (value: number, steps: number): number => {
  const view = new Float64Array([value])
  new BigInt64Array(view.buffer)[0] += BigInt(steps)
  return view[0]
}

describe("a number in JSON", () => {
  it("has the text of JSON.stringify at each power of ten", () => {
    const powers = Array.from({ length: 32 }, (_, i) => Number(`1e${i - 9}`))
    const near = powers.flatMap((it) => [it, it - 1, it - 0.1, it - 0.01, it + 0.01, beside(it, -1), beside(it, 1)])
    assertSameText([0, Number.MIN_VALUE, Number.MAX_VALUE, 2 ** 31, 2 ** 53, ...near].flatMap((it) => [it, -it]))
  })

  it("property: has the text of JSON.stringify", () => {
    const random = seeded(1)
    assertSameText(Array.from({ length: 50_000 }, () => {
      const value = Number(
        `${pick(random, ["", "-"])}${digitsOf(random, 1 + random(16))}.${digitsOf(random, random(4))}`
      )
      return value === 0 ? 0 : beside(value, pick(random, [0, 0, 0, -1, 1]))
    }))
  })
})
