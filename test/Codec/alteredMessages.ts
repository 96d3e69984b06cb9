/** Changes the bytes of a valid message, to compare two readers on what results. */
import { damaged } from "./damaged.ts"
import { pick, type Random } from "./randomDefinitions.ts"

const texts = [
  ...[
    "-0",
    "0.0",
    "01",
    "1.",
    ".5",
    "-",
    "1.5.2",
    "1e3",
    "1.0E10",
    "1e999",
    "0.1",
    "12",
    "123456789012345.6",
    "0.30000000000000004"
  ],
  ...[
    "9007199254740993",
    "1.000000000",
    "null",
    "true",
    "nullx",
    "[]",
    "{}",
    " 1",
    `"NaN"`,
    `"\\u0061"`,
    `"\\\\"`,
    `"\\"`
  ],
  ...[`"é"`, `"\t"`, `"\x7f"`, `"${"long ".repeat(9)}\\""`, `1,"a":1`, `1,"extra":1`, "1,", ""]
]

/** JSON as other programs write it, or with a mistake: another order of keys, white space, or another value. */
export const rewritten = (bytes: Uint8Array, random: Random): Uint8Array => {
  const text = Buffer.from(bytes).toString()
  const values = [...text.matchAll(/(?<=[:[,])("[^"]*"(?!:)|[\w.+-]+)/g)]
  const value = pick(random, values) ?? Object.assign([text], { index: 0 })
  const reversed = (_: string, it: any) =>
    it?.constructor === Object ? Object.fromEntries(Object.entries(it).toReversed()) : it
  return Buffer.from(
    [
      () => JSON.stringify(JSON.parse(text), reversed, random(2)),
      () => JSON.stringify(damaged(JSON.parse(text), random)) ?? "",
      () => text.slice(0, value.index) + pick(random, texts) + text.slice(value.index + value[0].length)
    ][Math.min(2, random(5))]()
  )
}

export const withOneByteChanged = (bytes: Uint8Array, random: Random): Uint8Array => {
  if (bytes.length === 0) return Uint8Array.of(0)
  const at = random(bytes.length)
  return random(4) === 0
    ? bytes.subarray(0, at)
    : Buffer.from(bytes).fill(random(random(2) === 0 ? 256 : 8), at, at + 1)
}
