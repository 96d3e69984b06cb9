/** Our reader and writer of 64-bit fields agree with protobufjs. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import protobuf from "protobufjs/minimal.js"
import { OwningReader } from "../../src/Protocol/owningReader.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import { WellFormedWriter } from "../../src/Protocol/wellFormedWriter.ts"

const check = (value: bigint): void => {
  const expected = Buffer.from(new protobuf.Writer().uint64(value.toString()).finish())
  const forms = [Uint64.fromBigInt(value), ...value <= Number.MAX_SAFE_INTEGER ? [Number(value)] : []]
  for (const form of forms) assert.deepStrictEqual(Buffer.from(new WellFormedWriter().uint64(form).finish()), expected)
  const reader = new OwningReader(expected, 0)
  assert.deepStrictEqual(reader.uint64(), new protobuf.Reader(expected).uint64())
  assert.strictEqual(reader.pos, expected.length)
  assert.throws(() => new OwningReader(expected.subarray(0, -1), 0).uint64())
}

describe("64-bit fields", () => {
  it("are right around each power of two", () => {
    for (let bits = 0n; bits < 64n; bits++) for (const step of [-1n, 0n, 1n]) check((1n << bits) + step)
    check(Uint64.max)
  })

  const upTo = (maximum: number) => Schema.Int.check(Schema.isBetween({ minimum: 0, maximum }))

  it.prop(
    "are right for values of any length",
    { low: upTo(2 ** 32 - 1), high: upTo(2 ** 32 - 1), dropped: upTo(63) },
    ({ dropped, high, low }) => check((BigInt(high) << 32n | BigInt(low)) >> BigInt(dropped))
  )
})
