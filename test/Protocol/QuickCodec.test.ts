/** The quick readers and writers either give up, or do what protobufjs does. The messages are drawn from the `.proto`. */
import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import protobuf from "protobufjs"
import { OwningReader } from "../../src/Protocol/owningReader.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as Quick from "../../src/Protocol/QuickGenerated.js"
import { WellFormedWriter } from "../../src/Protocol/wellFormedWriter.ts"
import { type Dice, diceOf } from "../order/draw/dice.ts"

const runs = Number(process.env["MUTATED_FRAMES"] ?? 1000)
const { root } = protobuf.parse(readFileSync(new URL("../../src/Protocol/PulsarApi.proto", import.meta.url), "utf8"))
root.resolveAll()

const small = [0, 1, 127, 128, 16_383, 16_384, 2 ** 28 - 1, 2 ** 28, 2 ** 31 - 1]
const large = [...small, 2 ** 32 - 1, 2 ** 32, 1.8e12, Number.MAX_SAFE_INTEGER]
const texts = ["", "a", "tenant", "x".repeat(55), "x".repeat(56), "é", "\u0100", "😀", "\ud800", "y".repeat(200)]
const halves = [{ low: -1, high: -1 }, { low: -1, high: 2 ** 31 - 1 }, { low: 5, high: 0 }]

/** A `usual` message has only values that a client or a broker writes every day. */
const draw = (dice: Dice, type: protobuf.Type, usual: boolean, only?: ReadonlyArray<string>): object => {
  const valueOf = (field: protobuf.Field): unknown => {
    if (field.resolvedType instanceof protobuf.Type) return draw(dice, field.resolvedType, usual)
    const isOdd = !usual && dice.oneIn(20)
    switch (field.type) {
      case "bool":
        return dice.oneIn(2)
      case "string":
        return isOdd ? "z".repeat(17_000) : dice.oneOf(...texts)
      case "bytes":
        return Uint8Array.from({ length: dice.oneOf(0, 8, 32, 33, 300) }, () => dice.below(256))
      case "int32":
        return isOdd ? -1 : dice.oneOf(...small)
      case "uint32":
        return dice.oneOf(...small, 2 ** 32 - 1)
      default:
        return isOdd ? dice.oneOf(...halves) : dice.oneOf(...large)
    }
  }
  const fields = type.fieldsArray.filter(({ name, required }) =>
    required || (only === undefined ? dice.oneIn(3) : only.includes(name))
  )
  return Object.fromEntries(fields.map((field) => [
    field.name,
    field.repeated ? Array.from({ length: dice.below(4) }, () => valueOf(field)) : valueOf(field)
  ]))
}

const damaged = (dice: Dice, bytes: Uint8Array): Uint8Array => {
  const at = dice.below(bytes.length)
  const byte = dice.oneOf(0, 1, 127, 128, 255, dice.below(256))
  return dice.oneOf(
    () => bytes.with(at, byte),
    () => bytes.subarray(0, at),
    () => Buffer.concat([bytes.subarray(0, at), Uint8Array.of(byte), bytes.subarray(at)]),
    () => Buffer.concat([bytes, bytes.subarray(at)])
  )()
}

/** Own fields are the present ones, so they count too. */
const plain = (value: unknown): unknown => {
  if (typeof value !== "object" || value === null) return value
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex")
  if (Array.isArray(value)) return value.map(plain)
  const fields = Object.entries(value).map(([name, field]) => [name, plain(field)])
  return { class: value.constructor, ...Object.fromEntries(fields) }
}

const { BaseCommand, MessageMetadata } = pulsar.proto
const codecs = {
  BaseCommand: { codec: BaseCommand, read: Quick.readBaseCommand, write: Quick.writeBaseCommand },
  MessageMetadata: { codec: MessageMetadata, read: Quick.readMessageMetadata, write: Quick.writeMessageMetadata }
}

describe.each(
  [
    { name: "MessageMetadata", reads: undefined, writes: undefined },
    { name: "BaseCommand", reads: ["message"], writes: ["send"] },
    { name: "BaseCommand", reads: ["sendReceipt"], writes: ["ack"] }
  ] as const
)("the quick codec of $name $reads $writes", ({ name, reads, writes }) => {
  const { codec, read, write } = codecs[name]
  const type = root.lookupType(name)
  const encode = (message: object) => Uint8Array.from(codec.encode(message as never, new WellFormedWriter()).finish())

  it("reads what protobufjs reads, and no damaged message that it refuses", () => {
    const dice = diceOf(`read ${reads}`, 1)
    for (let run = 0; run < runs; run++) {
      const whole = encode(draw(dice, type, false, reads))
      // A repeat uses the fields that the reader has kept.
      for (const bytes of [whole, whole, damaged(dice, whole), damaged(dice, whole), whole]) {
        const frame = Buffer.concat([Buffer.of(1, 2, 3), bytes, whole])
        const message = read(frame, 3, 3 + bytes.length)
        if (message === undefined) {
          assert.notStrictEqual(bytes, whole, "it gave up on a whole message")
          continue
        }
        const expected = plain(codec.decode(new OwningReader(frame, 3), bytes.length))
        // The message owns its bytes.
        frame.fill(0)
        assert.deepStrictEqual(plain(message), expected, Buffer.from(bytes).toString("hex"))
      }
    }
  })

  it("writes what protobufjs writes, and nothing before its start", () => {
    const dice = diceOf(`write ${writes}`, 1)
    for (let run = 0; run < runs; run++) {
      const usual = dice.oneIn(2)
      const message = draw(dice, type, usual, writes)
      const expected = encode(message)
      const room = Math.max(0, expected.length + dice.oneOf(-200, -2, -1, 0, 1, 100))
      const bytes = Buffer.alloc(3 + room, 7)
      const end = write(bytes, 3, message as never)
      assert.deepStrictEqual([...bytes.subarray(0, 3)], [7, 7, 7])
      if (end <= bytes.length) assert.isTrue(bytes.subarray(3, end).equals(expected), JSON.stringify(message))
      else assert.isFalse(usual && room >= expected.length, `it gave up on ${JSON.stringify(message)}`)
    }
  })
})
