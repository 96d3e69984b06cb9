/**
 * No member of a union takes a value if a later member keeps more of it, and a nested union behaves like its flat form,
 * except for a text that several members can read.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Logger, Option, Result, Schema } from "effect"
import { inspect } from "node:util"
import * as Codec from "../../../src/Codec.ts"
import { callsBeforeCompiling } from "../../../src/Codec/effectSchema/schemaParser.ts"
import type { AnySchema } from "../everySchema.ts"
import { decode, definitionText, encode, hexOf, whyNotDecoded } from "../golden.ts"
import { seeded } from "../randomDefinitions.ts"
import { overlappingUnions, year } from "./overlappingUnions.ts"

const { Int, optionalKey, String, Struct, Union } = Schema
const jsonOf = (schema: AnySchema) => Codec.json(schema, { definition: false })
const read = (schema: AnySchema, json: unknown) => decode(jsonOf(schema), hexOf(JSON.stringify(json)))
const written = (schema: AnySchema, value: unknown) =>
  JSON.parse(Buffer.from(encode(jsonOf(schema), value), "hex").toString())

const shown = (value: unknown) => inspect(value, { depth: null })
const quietly = <A>(effect: Effect.Effect<A, unknown>) => Effect.runSync(Effect.provide(effect, Logger.layer([])))

const roundTrip = (codec: Codec.Codec<any>, value: unknown) => {
  const bytes = quietly(codec.encode(value))!
  return {
    text: Buffer.from(bytes).toString("latin1"),
    back: quietly(codec.decode(bytes, { schema: codec.schemaInfo }))
  }
}

/** Every key and primitive value, with its path. JSON can't tell a class from a struct, a set from a list, or a date from text. */
const factsOf = (value: unknown, path = ""): ReadonlyArray<string> => {
  if (value instanceof Date || value === year) return [`${path} = ${new Date(value).toISOString()}`]
  if (typeof value !== "object" || value === null) return [`${path} = ${value}`]
  const parts = Option.isOption(value)
    ? { _tag: value._tag, ...value as object }
    : value instanceof Set || value instanceof Map
    ? [...value]
    : value
  return [path, ...Object.entries(parts).flatMap(([key, it]) => factsOf(it, `${path}/${key}`))]
}

/** The value with plain objects for its instances, each with a key that no schema names. A Record has the key `k`. */
const withExcess = (value: unknown): unknown => {
  if (typeof value !== "object" || value === null || value instanceof Date) return value
  if (Option.isOption(value)) return Option.map(value, withExcess)
  if (Array.isArray(value)) return value.map(withExcess)
  if (value instanceof Set) return new Set([...value].map(withExcess))
  if (value instanceof Map) return new Map([...value].map(([key, it]) => [key, withExcess(it)]))
  const fields = Object.fromEntries(Object.entries(value).map(([key, it]) => [key, withExcess(it)]))
  return "k" in value ? fields : { ...fields, excess: 1 }
}

it("a plain object for a class keeps a Set of plain objects, which a struct of optional keys would take too", () => {
  class Item extends Schema.Class<Item>("Item")({ a: String }) {}
  class Cart
    extends Schema.Class<Cart>("Cart")({ v: Union([Schema.ReadonlySet(Item), Struct({ b: optionalKey(Int) })]) })
  {}
  assert.deepStrictEqual(written(Cart, { v: new Set([{ a: "x", other: 1 }]), other: 1 }), { v: [{ a: "x" }] })
})

describe("random unions that overlap", () => {
  const seeds = Number(process.env.GENERATED_SCHEMAS ?? 100)

  /** The text `year` is refused where a Date would read it. */
  const isMisread = (result: Result.Result<unknown, unknown>, value: unknown) =>
    Result.isFailure(result) && `${result.failure}`.includes("a string would arrive as a Date") &&
    shown(value).includes(`'${year}'`)

  const inText = (schema: AnySchema) => Schema.fromJsonString(Schema.toCodecJson(schema))

  it.each<[string, "json" | "avro", (schema: AnySchema) => Codec.Codec<any>]>([
    ["JSON", "json", jsonOf],
    ["Avro", "avro", (schema) => Codec.avro(schema)],
    ["JSON text in Avro", "json", (schema) => Codec.avro(inText(schema), { envelope: "text" })]
  ])(
    "property: a value that is written and read again has all its keys and primitive values: %s",
    (_, format, codecOf) => {
      let compared = 0
      // With 1078, a nested union gets a copy of the value that has lost a Date. With 126, the right member has two equal classes.
      // With 330, plain objects stand for the classes of two unions, one inside the other.
      // With 183 and 856, such an object is parsed many times, although the schema is finite.
      for (
        const seed of [
          1078,
          126,
          330,
          183,
          856,
          ...Array.from({ length: format === "avro" ? seeds : seeds / 2 }, (_, i) => i + 1)
        ]
      ) {
        const { flat, nested, value: makeValue } = overlappingUnions(seeded(seed), format)
        // Avro has no union of two lists.
        if (format === "avro" && Result.isFailure(Result.try(() => codecOf(flat)))) continue
        const codecs = [codecOf(flat), codecOf(nested)]
        for (const [i, value] of Array.from({ length: 12 }, makeValue).entries()) {
          for (const codec of codecs) {
            const result = Result.try(() => roundTrip(codec, i % 3 === 2 ? withExcess(value) : value))
            if (
              Result.isFailure(result) && /fits (both|two)|is absent/.test(`${result.failure}`)
            ) continue
            if (isMisread(result, value)) continue
            const { back, text } = Result.getOrThrow(result)
            // Avro reads an absent Option as None.
            const check = format === "avro" ? assert.includeMembers : assert.sameMembers
            check([...factsOf(back)], [...factsOf(value)], `seed ${seed}: ${text}`)
            compared++
          }
        }
      }
      assert.isAbove(compared, seeds * 4)
    },
    600_000
  )

  it.each(["json", "avro"] as const)(
    "property: a nested union has the bytes and values of its flat form: %s",
    (format) => {
      const codecOf = format === "json" ? jsonOf : (schema: AnySchema) => Codec.avro(schema)
      // Nesting can decide whether a JSON text is read as a Date.
      const show = (value: unknown) =>
        format === "avro" ? shown(value) : shown(value).replace(/'?2024[\w:.-]*'?/g, year).replace(/\s/g, "")
      let compared = 0
      for (let seed = 1; seed <= seeds; seed++) {
        const forms = overlappingUnions(seeded(seed), format)
        // Avro has no union of two lists.
        const flat = Result.getOrUndefined(Result.try(() => codecOf(forms.flat)))
        if (flat === undefined) continue
        const nested = codecOf(forms.nested)
        if (format === "avro") assert.strictEqual(definitionText(nested.schemaInfo), definitionText(flat.schemaInfo))
        for (const value of Array.from({ length: 12 }, forms.value)) {
          const results = [nested, flat].map((codec) => Result.try(() => roundTrip(codec, value)))
          if (results.every((it) => Result.isFailure(it) && /fits (both|two)|is absent/.test(`${it.failure}`))) continue
          if (results.some((it) => isMisread(it, value))) continue
          const [ofNested, ofFlat] = results.map(Result.getOrThrow)
          assert.strictEqual(ofNested.text, ofFlat.text, `seed ${seed}`)
          assert.strictEqual(show(ofNested.back), show(ofFlat.back), `seed ${seed}`)
        }
        compared++
      }
      assert.isAbove(compared, seeds / 4)
    },
    600_000
  )
})

describe.each<[string, (members: ReadonlyArray<AnySchema>) => AnySchema]>([
  ["nothing else", (members) => Union(members)],
  ["a check", (members) => Union(members).check(Schema.makeFilter(() => true))],
  ["oneOf", (members) => Union(members, { mode: "oneOf" })],
  ["a suspend", (members) => Schema.suspend(() => Union(members))],
  ["an encoding", (members) => Union(members).pipe(Schema.decodeTo(Schema.toType(Union(members))))]
])("a nested union with %s", (name, inner) => {
  it.each<[AnySchema, AnySchema, unknown]>([
    [String, Schema.Date, year],
    [Schema.BigInt, Schema.Date, 12n],
    [String, Schema.Uint8Array, "abcd"],
    [String, Union([Struct({ b: Int }), Schema.FiniteFromString]), "12"]
  ])("keeps its place for a primitive value: %#", (primitive, later, value) => {
    assert.strictEqual(roundTrip(jsonOf(Union([inner([Struct({ a: String }), primitive]), later])), value).back, value)
  })

  // The Avro writer can't tell untagged structs of a oneOf union apart.
  const formats = name === "oneOf" ? ["json"] : ["json", "avro"]

  it.each(formats)("takes no value that a later member keeps whole: %s", (format) => {
    const optional = inner([Struct({ a: Int }), Struct({ b: optionalKey(Int) }), Schema.Boolean])
    const schema = Struct({ v: Union([optional, Struct({ a: String }), Schema.Date]) })
    const codec = format === "json" ? jsonOf(schema) : Codec.avro(schema)
    for (const v of [{ a: "x" }, { b: 1 }, new Date(5)]) assert.deepStrictEqual(roundTrip(codec, { v }).back, { v })
  })
})

describe.each(["json", "avro"])("a text that several members can read: %s", (format) => {
  const [A, B] = [Struct({ a: Int }), Struct({ b: Int })]
  const Time = format === "json" ? Schema.Date : Schema.DateFromString
  const Bytes = format === "json" ? Schema.Uint8Array : Schema.Uint8ArrayFromBase64
  const date = new Date(5)
  const codecOf = (members: ReadonlyArray<AnySchema>) => {
    const schema = Struct({ v: Union(members) })
    return format === "json" ? jsonOf(schema) : Codec.avro(schema)
  }

  it.each<[ReadonlyArray<AnySchema>, ReadonlyArray<unknown>]>([
    [[Union([Time, A]), String, B], [year, date]],
    [[Union([String, A]), Time, B], [year, date]],
    [[Union([Bytes, A]), B, Schema.Literals(["auto"])], ["auto", new Uint8Array([1, 2, 3])]],
    [[Schema.suspend(() => Union([Time, A])), String, B], [year, date]],
    [[Union([Time, A]).check(Schema.makeFilter(() => true)), String, B], [year, date]],
    [[Union([Union([Schema.FiniteFromString, A]), String, B]), Struct({ c: Int })], ["007", 7]]
  ])("is read as it was sent beside a nested union, also by generated code: %#", (members, values) => {
    const codec = codecOf(members)
    for (let i = 0; i < callsBeforeCompiling; i++) {
      for (const v of values) assert.deepStrictEqual(roundTrip(codec, { v }).back, { v })
    }
  })

  it("goes to the first member where the order is in no doubt, and so is not sent", () => {
    for (const members of [[Time, A, String, B], [Time, Union([String, A]), B], [Union([Time, String, A]), B]]) {
      const [codec, writer] = [codecOf(members), codecOf([String, A, B])]
      const read = codec.decode(quietly(writer.encode({ v: year })), { schema: writer.schemaInfo })
      assert.deepStrictEqual(quietly(read), { v: new Date(year) })
      assert.throws(() => roundTrip(codec, { v: year }), /a string would arrive as a Date/)
    }
  })

  it("stays with its member if another throws for it", () => {
    const throwing = String.check(Schema.makeFilter(() => assert.fail()))
    assert.deepStrictEqual(roundTrip(codecOf([Union([Time, A]), throwing, B]), { v: date }).back, { v: date })
  })
})

describe("a nested union", () => {
  it("refuses a value that fails its check, although another of its members would drop the wrong field", () => {
    const checked = Union([Struct({ a: Int, b: Int }), Struct({ a: Int })]).check(
      Schema.makeFilter((it) => !("b" in it))
    )
    assert.isString(whyNotDecoded(jsonOf(Union([checked, Struct({ c: Int })])), hexOf(`{"a":1,"b":1}`)))
  })

  describe("with a check", () => {
    class Cat extends Schema.Class<Cat>("Cat")({ name: String }) {}
    const Pet = Struct({ name: String, age: optionalKey(Int) })
    const checked = (member: AnySchema) =>
      Union([member, Struct({ b: Int }), Schema.Date]).check(Schema.makeFilter((it: any) => it.name !== "Rex"))

    it("refuses a plain object that would arrive as its class, unless the check rules the class out", () => {
      const codec = jsonOf(Union([checked(Cat), Pet]))
      assert.throws(() => roundTrip(codec, { name: "Tom" }), /fits both Cat and/)
      for (const value of [new Cat({ name: "Tom" }), { name: "Rex" }, { name: "Tom", age: 1 }, new Date(5)]) {
        assert.deepStrictEqual(roundTrip(codec, value).back, value)
      }
    })

    it("writes a None beside a class of optional fields", () => {
      class Days extends Schema.Class<Days>("Days")({ days: optionalKey(Int) }) {}
      const codec = jsonOf(Union([checked(Schema.Option(Int)), Days]))
      assert.deepStrictEqual(roundTrip(codec, Option.none()).back, Option.none())
    })
  })

  it("with Void leaves a value to the member that keeps it", () => {
    const schema = Union([Union([Schema.Void, Struct({ a: Int })]), Struct({ b: Int }), String])
    for (const value of ["x", { b: 1 }, undefined]) assert.deepStrictEqual(roundTrip(jsonOf(schema), value).back, value)
  })

  it("may be the recursive union around it", () => {
    const Tree: AnySchema = Union([
      Struct({ l: Union([Schema.suspend(() => Tree), Struct({ a: String })]) }),
      Struct({ a: Int }),
      Struct({ b: optionalKey(Int) })
    ])
    assert.deepStrictEqual(roundTrip(jsonOf(Tree), { l: { l: { a: "x" } } }).back, { l: { l: { a: "x" } } })
  })
})

describe("JSON members that differ further in", () => {
  class Cat extends Schema.Class<Cat>("Cat")({ name: String }) {}
  class Dog extends Schema.Class<Dog>("Dog")({ name: String, breed: String }) {}
  const [Named, Bred] = [Struct(Cat.fields), Struct(Dog.fields)]
  const [tom, rex] = [{ name: "Tom" }, { name: "Rex", breed: "pug" }]
  const Pets = Union([Schema.Array(Cat), Schema.Array(Dog)])

  it.each<[string, (item: AnySchema) => AnySchema, (item: unknown) => unknown]>([
    ["a list", Schema.Array, (it) => [it]],
    ["a tuple", (it) => Schema.TupleWithRest(Schema.Tuple([Int]), [Int, it]), (it) => [1, 2, 3, it]],
    ["a Record", (it) => Schema.Record(String, it), (k) => ({ k })],
    ["a map", (it) => Schema.ReadonlyMap(String, it), (it) => new Map([["k", it]])],
    ["an Option", Schema.Option, Option.some],
    ["a Result", (it) => Schema.Result(Int, it), Result.fail],
    ["a nullable field", (it) => Struct({ a: Schema.OptionFromNullOr(it) }), (it) => ({ a: Option.some(it) })],
    ["a renamed field", (a) => Struct({ a }).pipe(Schema.encodeKeys({ a: "b" })), (a) => ({ a })],
    ["a tagged union", (a) => Schema.Array(Schema.TaggedUnion({ A: {}, B: { a } })), (a) => [{ _tag: "B", a }]]
  ])("keep all keys in %s, also once the codec has generated code", (_, schemaOf, valueOf) => {
    for (const [few, many, value] of [[Named, Bred, rex], [Cat, Dog, new Dog(rex)]] as const) {
      const codec = jsonOf(Struct({ v: Union([schemaOf(few), schemaOf(many)]) }))
      for (let i = 0; i < callsBeforeCompiling + 2; i++) {
        assert.deepStrictEqual(roundTrip(codec, { v: valueOf(value) }).back, { v: valueOf(value) })
      }
    }
  })

  it("are chosen as if a key that no member names were absent", () => {
    assert.strictEqual(shown(read(Pets, [{ ...tom, age: 1 }])), shown([new Cat(tom)]))
    assert.strictEqual(shown(read(Pets, [{ ...rex, age: 1 }])), shown([new Dog(rex)]))
  })

  it("stay in their order if the later member doesn't fit, or drops other keys", () => {
    assert.deepStrictEqual(read(Pets, [rex, tom]), [new Cat({ name: "Rex" }), new Cat(tom)])
    const schema = Union([Schema.Array(Named), Schema.Array(Struct({ breed: String, age: Int }))])
    assert.deepStrictEqual(read(schema, [{ ...rex, age: 1 }]), [{ name: "Rex" }])
  })

  it("stay in their order if the later member would replace the value, or throws", () => {
    const caught = Schema.Array(Dog).pipe(Schema.catchDecoding(() => Effect.succeedSome([])))
    const throwing = Schema.Array(Bred).check(Schema.makeFilter(() => assert.fail()))
    assert.deepStrictEqual(read(Union([Schema.Array(Named), caught]), [{ ...tom, breed: 5 }]), [tom])
    assert.deepStrictEqual(read(Union([Schema.Array(Named), throwing]), [{ ...tom, breed: "tabby" }]), [tom])
  })

  it("write a plain object by a class that keeps more than a struct", () => {
    assert.deepStrictEqual(written(Union([Named, Dog]), rex), rex)
    assert.deepStrictEqual(written(Union([Schema.Array(Named), Schema.Array(Dog)]), [{ ...rex, age: 1 }]), [rex])
  })

  it("refuse a plain object that fits two classes, also if a struct of optional fields takes it first", () => {
    class Pet extends Schema.Class<Pet>("Pet")({ name: String, age: optionalKey(Int) }) {}
    assert.throws(() => written(Union([Cat, Pet, Struct({ b: optionalKey(Int) })]), tom), /fits both Cat and Pet/)
  })

  it("write no date as a struct of optional fields", () => {
    const schema = Union([Schema.Array(Struct({ days: optionalKey(Int) })), Schema.Array(Schema.Date)])
    assert.deepStrictEqual(roundTrip(jsonOf(schema), [new Date(5)]).back, [new Date(5)])
  })

  it("write no date as any object", () => {
    assert.isString(written(Union([Schema.ObjectKeyword, Schema.Date, Named]), new Date(5)))
  })

  it.each<[string, AnySchema]>([["a Record", Schema.Record(String, String)], ["Unknown", Schema.Unknown]])(
    "%s takes no value or message from a struct",
    (_, rest) => {
      assert.deepStrictEqual(written(Union([Named.pipe(Schema.encodeKeys({ name: "n" })), rest]), rex), { n: "Rex" })
      assert.deepStrictEqual(read(Union([Cat, rest]), rex), new Cat({ name: "Rex" }))
      const instance = Object.assign(new Cat(tom), { secret: "x" })
      assert.deepStrictEqual(written(Union([Schema.Array(Cat), Schema.Array(Schema.Any)]), [instance]), [tom])
    }
  )

  it("Any takes no value with a bigint, which it can't write", () => {
    assert.deepStrictEqual(written(Union([Struct({ n: Schema.BigInt }), Schema.Any]), { n: 1n, more: 2 }), { n: "1" })
  })

  it("a tagged member keeps its values", () => {
    const schema = Union([Schema.TaggedStruct("A", {}), Schema.TaggedStruct("B", { b: Int }), Schema.Unknown])
    assert.deepStrictEqual(written(schema, { _tag: "A", b: 1 }), { _tag: "A" })
    assert.deepStrictEqual(read(schema, { _tag: "A", b: 1 }), { _tag: "A" })
  })
})
