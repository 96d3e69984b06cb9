/**
 * The case of a union comes from its branch, its class or its tag, and never from its place.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import {
  decode,
  encode,
  fromHex,
  hexOf,
  Int32,
  recordOf,
  warningsOf,
  whyNotDecoded,
  whyNotEncoded,
  writerOf
} from "../golden.ts"

const amount = { amount: Int32 }
const definition = recordOf({ op: ["Deposit", "Withdrawal"].map((name) => recordOf({ amount: "int" }, name)) }, "E")
const writer = writerOf(definition)
const [deposit, withdrawal] = ["000a", "020e"]
const eventOf = (...members: ReadonlyArray<Schema.Codec<any>>) => Schema.Struct({ op: Schema.Union(members) })
const bothOrders = <A>(a: A, b: A): Array<[string, A, A]> => [["in order", a, b], ["reversed", b, a]]

class Deposit extends Schema.Class<Deposit>("Deposit")(amount) {}
class Withdrawal extends Schema.Class<Withdrawal>("Withdrawal")(amount) {}

describe("tagged structs", () => {
  const tagged = (tag: string) => Schema.TaggedStruct(tag, amount)

  it.each(bothOrders("Deposit", "Withdrawal"))(
    "tagged structs are matched to a definition's records by tag, %s",
    (_, ...tags) => {
      const codec = Codec.avro(eventOf(...tags.map(tagged)), { definition })
      assert.deepStrictEqual(decode(codec, deposit), { op: { _tag: "Deposit", amount: 5 } })
      assert.strictEqual(encode(codec, { op: { _tag: "Withdrawal", amount: 7 } }), withdrawal)
    }
  )

  it("a tag matches a record name that is spelled differently", () => {
    const kinds = ["withdrawal", "DEPOSIT"].map((kind) => Schema.Struct({ kind: Schema.Literal(kind), ...amount }))
    assert.deepStrictEqual(decode(Codec.avro(eventOf(...kinds), { definition }), deposit).op.kind, "DEPOSIT")
  })

  it("tagged structs get their tags from the names of the writer's records", () => {
    const codec = Codec.avro(eventOf(tagged("Withdrawal"), tagged("Deposit")))
    assert.deepStrictEqual(decode(codec, deposit, writer), { op: { _tag: "Deposit", amount: 5 } })
  })

  it("two records with the same name are told apart by their full names", () => {
    const twins = writerOf(recordOf({ op: ["a.Paid", "b.Paid"].map((name) => recordOf({ amount: "int" }, name)) }))
    assert.strictEqual(
      decode(Codec.avro(eventOf(tagged("b.Paid"), tagged("a.Paid"))), deposit, twins).op._tag,
      "a.Paid"
    )
    assert.include(whyNotDecoded(Codec.avro(eventOf(tagged("Paid"), Schema.String)), deposit, twins), "can't be read")
  })

  it("tags that name no record refuse to write, and read by their order with one warning", () => {
    const schema = eventOf(tagged("in"), tagged("out"))
    const codec = Codec.avro(schema, { definition })
    const read = () => codec.decode(fromHex(deposit), { schema: writer })
    assert.match(
      warningsOf(read, read).join("\n"),
      /^.*op: no record .* name of in;.*taken for Deposit.*\n.*name of out.*$/
    )
    assert.match(whyNotEncoded(codec, { op: { _tag: "in", amount: 1 } }), /op: no record .* name of in; .* _tag/)
    assert.throws(() => Codec.avro(schema, { definition, register: false }), /op: no record .* name of in/)
  })

  it.each([{}, { register: false }])("only a struct without a name reads every case, with %j", (options) => {
    const common = Schema.Struct({ amount: Int32 })
    for (const hex of [deposit, withdrawal]) {
      assert.isNumber(decode(Codec.avro(Schema.Struct({ op: common }), options), hex, writer).op.amount)
      const named = Codec.avro(Schema.Struct({ op: common.annotate({ identifier: "Refund" }) }), options)
      assert.include(whyNotDecoded(named, hex, writer), "can't be read as")
    }
  })

  it("two structs without names and with equal fields are sent, unless a definition names them", () => {
    const schema = eventOf(Schema.Struct({ amount: Int32 }), Schema.Struct({ amount: Int32 }))
    for (const codec of [Codec.avro(schema), Codec.json(schema)]) {
      assert.deepStrictEqual(decode(codec, encode(codec, { op: { amount: 1 } })), { op: { amount: 1 } })
    }
    assert.include(whyNotEncoded(Codec.avro(schema, { definition }), { op: { amount: 1 } }), "_tag")
  })

  it.each([{}, { definition }, { register: false }])(
    "one union case is never decoded as another, with %j",
    (options) => {
      for (const only of [tagged("Deposit"), Deposit]) {
        const codec = Codec.avro(Schema.Struct({ op: only }), options)
        assert.strictEqual(decode(codec, deposit, writer).op.amount, 5)
        assert.match(whyNotDecoded(codec, withdrawal, writer), /op: the writer's Withdrawal can't be read/)
      }
    }
  )
})

describe("classes with the same fields", () => {
  const wrappers: Array<[string, (union: Schema.Codec<any>) => Schema.Codec<any>, (op: unknown) => unknown]> = [
    ["a field", (op) => Schema.Struct({ op }), (op) => ({ op })],
    ["a renamed field", (it) => Schema.Struct({ it }).pipe(Schema.encodeKeys({ it: "op" })), (it) => ({ it })],
    ["an Option", (op) => Schema.Struct({ op: Schema.OptionFromNullOr(op) }), (op) => ({ op: Option.some(op) })],
    [
      "a field with a default",
      (op) => Schema.Struct({ op: op.pipe(Schema.withDecodingDefaultKey(Effect.succeed({ amount: 0 }))) }),
      (op) => ({ op })
    ]
  ]
  describe.each(wrappers)("a union in %s", (_, schemaOf, valueOf) => {
    it.each(bothOrders<Schema.Codec<any>>(Deposit, Withdrawal))(
      "classes with the same fields keep their Avro union branch, %s",
      (_, ...members) => {
        const values = [new Deposit({ amount: 5 }), new Withdrawal({ amount: 7 })].map(valueOf)
        const nullable = recordOf({ op: [...definition.fields[0].type as Array<unknown>, "null"] }, "E")
        const given = Codec.avro(schemaOf(Schema.Union(members)), { definition: nullable })
        assert.deepStrictEqual(values.map((value) => encode(given, value)), [deposit, withdrawal])
        for (const codec of [given, Codec.avro(schemaOf(Schema.Union(members)))]) {
          const classOf = (value: any) => Object.values(value).map((it: any) => (it.value ?? it).constructor.name)
          assert.deepStrictEqual(values.map((it) => classOf(decode(codec, encode(codec, it)))), [
            ["Deposit"],
            ["Withdrawal"]
          ])
        }
      }
    )

    it("JSON refuses the class that would arrive as the other one", () => {
      const codec = Codec.json(schemaOf(Schema.Union([Deposit, Withdrawal])))
      const first = valueOf(new Deposit({ amount: 5 }))
      assert.deepStrictEqual(decode(codec, encode(codec, first)), first)
      assert.include(whyNotEncoded(codec, valueOf(new Withdrawal({ amount: 7 }))), "both Deposit and Withdrawal")
    })
  })

  it("classes with the same fields can't be told apart in a plain object or in JSON", () => {
    const schema = eventOf(Deposit, Withdrawal)
    for (const codec of [Codec.avro(schema), Codec.json(schema)]) {
      assert.include(whyNotEncoded(codec, { op: { amount: 1 } }), "both Deposit and Withdrawal")
    }
    const text = hexOf(`{"op":{"amount":1}}`)
    const lenient = Codec.json(schema, { definition: false })
    assert.match(warningsOf(() => lenient.decode(fromHex(text))).join(), /both Deposit and Withdrawal; give each/)
  })
})

describe.each(["avro", "json"] as const)("unions in Codec.%s", (format) => {
  const codecOf = (schema: Schema.Codec<any>): Codec.Codec<any> =>
    format === "avro" ? Codec.avro(schema) : Codec.json(schema, { definition: false })
  class Base extends Schema.Class<Base>("Base")({ id: Schema.String }) {}
  class Sub extends Base.extend<Sub>("Sub")({ more: Schema.String }) {}

  it.each(bothOrders<Schema.Codec<any>>(Base, Sub))("a union keeps the fields of a subclass, %s", (_, ...members) => {
    const codec = codecOf(eventOf(...members))
    for (const op of [new Base({ id: "a" }), new Sub({ id: "a", more: "b" })]) {
      const back = decode(codec, encode(codec, { op })).op
      assert.deepStrictEqual([back.constructor.name, { ...back }], [op.constructor.name, { ...op }])
    }
  })

  it.each<[string, Schema.Codec<any>, unknown]>([
    ["Date", Schema.Date, new Date(5)],
    ["DateFromString", Schema.DateFromString, new Date(5)],
    ["Uint8Array", Schema.Uint8Array, Uint8Array.of(1)],
    ["ReadonlySet", Schema.ReadonlySet(Schema.Int), new Set([1])]
  ])("a %s is not written as a struct of optional fields", (_, later, op) => {
    const codec = codecOf(eventOf(Schema.Struct({ days: Schema.optionalKey(Schema.Int) }), later))
    for (const value of [{ op }, { op: { days: 1 } }]) {
      assert.deepStrictEqual(decode(codec, encode(codec, value)), value)
    }
  })

  it("a value that fits two structs of a union keeps all its fields", () => {
    const codec = codecOf(eventOf(Schema.Struct(Base.fields), Schema.Struct(Sub.fields)))
    assert.deepStrictEqual(decode(codec, encode(codec, { op: { id: "a", more: "b" } })), { op: { id: "a", more: "b" } })
  })
})

describe("structs without names", () => {
  const maybe = Schema.optionalKey(Int32)
  const kind = Schema.Literal

  it.each<[string, Schema.Codec<any>, Schema.Codec<any>, object]>([
    ["their literals", Schema.Struct({ kind: kind("a"), x: maybe }), Schema.Struct({ kind: kind("b"), y: maybe }), {
      kind: "a",
      x: 5
    }],
    ["their fields", Schema.Struct({ x: maybe }), Schema.Struct({ y: maybe }), { x: 5 }]
  ])("unnamed structs of a reordered union are matched by %s", (_, a, b, op) => {
    const first = Codec.avro(eventOf(a, b))
    assert.deepStrictEqual(decode(Codec.avro(eventOf(b, a)), encode(first, { op }), first.schemaInfo), { op })
  })

  it("a map or a time in a union is not mistaken for an unnamed struct", () => {
    const codec = Codec.avro(eventOf(Schema.Struct({ x: maybe }), Schema.Record(Schema.String, Int32), Schema.Date))
    for (const op of [{ x: 1, y: 2 }, new Date(5)]) assert.deepStrictEqual(decode(codec, encode(codec, { op })), { op })
  })

  it("a single struct reads the common fields of all union cases, with a warning", () => {
    const schema = Schema.Struct({ op: Schema.Struct(amount) })
    for (const codec of [Codec.avro(schema), Codec.avro(schema, { definition })]) {
      assert.lengthOf(warningsOf(() => codec.decode(fromHex(withdrawal), { schema: writer })), 1)
      assert.deepStrictEqual(decode(codec, withdrawal, writer), { op: { amount: 7 } })
    }
  })
})

describe("union values without an Effect Schema", () => {
  const codec = Codec.avro<{ op: object }>(definition)

  it("Codec.branchOf gives a decoded value's branch, and re-encoding keeps it", () => {
    for (const value of [decode(codec, withdrawal), decode(Codec.auto, withdrawal, writer).value as { op: object }]) {
      assert.deepStrictEqual([value, Codec.branchOf(value.op)], [{ op: { amount: 7 } }, "Withdrawal"])
      assert.strictEqual(encode(codec, value), withdrawal)
    }
  })

  it("Codec.asBranch selects a branch, and an ambiguous value gives a warning", () => {
    assert.strictEqual(encode(codec, { op: Codec.asBranch("Withdrawal", { amount: 7 }) }), withdrawal)
    assert.include(
      whyNotEncoded(codec, { op: Codec.asBranch("Gift", { amount: 7 }) }),
      "op: the value is marked as Gift"
    )
    assert.match(whyNotEncoded(codec, { op: { amount: 7 } }), /op: a value fits Deposit and Withdrawal.*Codec.asBranch/)
  })
})

describe("a decimal in a union", () => {
  const decimal = { type: "bytes", logicalType: "decimal", precision: 9, scale: 3 }
  const fixed = { type: "fixed", name: "Id", size: 1 }

  it.each([[[decimal, fixed], "0207"], [[{ ...decimal, ...fixed, precision: 2, scale: 1 }, "bytes"], "020207"]])(
    "the bytes of a later branch stay bytes, %#",
    (op, hex) => {
      const definition = recordOf({ op })
      const typed = Codec.avro(eventOf(Schema.String, Schema.Uint8Array), { definition })
      for (const codec of [Codec.avro<any>(definition), typed]) {
        assert.strictEqual(encode(codec, decode(codec, hex)), hex)
      }
    }
  )

  it.each(["1.2345", "123456789012345", "1e7"])("%s is beyond the decimal, and takes a later branch", (op) => {
    const codec = Codec.avro<any>(recordOf({ op: [decimal, "string"] }))
    assert.deepStrictEqual(decode(codec, encode(codec, { op })), { op })
    const wider = Codec.avro<any>(
      recordOf({ op: [decimal, { ...decimal, ...fixed, size: 9, precision: 20, scale: 4 }] })
    )
    assert.strictEqual(Number(decode(wider, encode(wider, { op })).op), Number(op))
    assert.match(whyNotEncoded(Codec.avro<any>(recordOf({ op: [decimal, "int"] })), { op }), /decimal places|digits/)
  })

  it("bytes that fit no other branch are the decimal's", () => {
    assert.strictEqual(encode(Codec.avro(recordOf({ op: [decimal, fixed] })), { op: fromHex("0100") }), "00040100")
  })

  it.each([[[decimal, "string"], "7.500"], [["string", decimal], "7.5"]])(
    "a text that is also a decimal changes at most in its trailing zeros, %#",
    (op, back) => {
      const options = { definition: recordOf({ op }) }
      const asText = Codec.avro(Schema.Struct({ op: Schema.String }), options)
      for (const codec of [Codec.avro<any>(options.definition), asText]) {
        for (const op of ["seven", "007", "1e2", "-0"]) {
          assert.deepStrictEqual(decode(codec, encode(codec, { op })), { op })
        }
        assert.deepStrictEqual(decode(codec, encode(codec, { op: "7.5" })), { op: back })
      }
      const advised = Codec.avro(eventOf(Schema.BigDecimal, Schema.String), options)
      assert.isEmpty(warningsOf(() => advised.encode({ op: "007" })))
      assert.deepStrictEqual(decode(advised, encode(advised, { op: "007" })), { op: "007" })
    }
  )
})

describe("other unions", () => {
  it("a tag that names the branch tells int from double in a union", () => {
    const boxes = [
      Schema.TaggedStruct("double", { value: Schema.Number }),
      Schema.TaggedStruct("int", { value: Int32 })
    ]
    const codec = Codec.avro(eventOf(...boxes), { definition: recordOf({ op: ["int", "double"] }) })
    assert.strictEqual(encode(codec, { op: { _tag: "double", value: 1 } }), "02000000000000f03f")
    assert.deepStrictEqual(decode(codec, "0002"), { op: { _tag: "int", value: 1 } })
  })

  it("a struct whose tag is the name of an Avro type stays a struct", () => {
    const codec = Codec.avro(eventOf(Schema.String, Schema.TaggedStruct("string", { value: Int32 })), {
      namespace: "n"
    })
    for (const op of ["a", { _tag: "string", value: 1 }]) {
      assert.deepStrictEqual(decode(codec, encode(codec, { op })), { op })
    }
  })

  it("the envelope option wraps a top-level union of events", () => {
    class Opened extends Schema.TaggedClass<Opened>()("Opened", {}) {}
    class Closed extends Schema.TaggedClass<Closed>()("Closed", amount) {}
    assert.throws(() => Codec.avro(Schema.Union([Opened, Closed])), "envelope")
    const codec = Codec.avro(Schema.Union([Opened, Closed]), { envelope: "event", name: "Account" })
    assert.instanceOf(decode(codec, encode(codec, new Closed({ amount: 1 }))), Closed)
    assert.deepStrictEqual(decode(Codec.auto, encode(codec, new Opened()), codec.schemaInfo).value, {
      event: { _tag: "Opened" }
    })
  })
})
