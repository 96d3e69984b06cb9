/**
 * Random Effect Schemas with their values: every kind of node, nested in each other, and unions whose members overlap.
 */
import { Effect, Option, Schema, type SchemaAST, SchemaTransformation } from "effect"
import { pick, type Random, shuffled } from "./randomDefinitions.ts"

export type AnySchema = Schema.Codec<any, any>

export interface Sampled {
  readonly schema: AnySchema
  /** Makes a value. For a class it is now and then a plain object. */
  readonly value: () => unknown
}

/** The value of a field or a tuple's element that is left out. */
const absent = Symbol("absent")
const unique = Symbol.for("unique")

/** The kinds that have an Avro type. */
const common: ReadonlyArray<SchemaAST.AST["_tag"]> = ["String", "Number", "Boolean", "Literal", "Declaration"]
const nesting: ReadonlyArray<SchemaAST.AST["_tag"]> = ["Objects", "Arrays", "Union", "Union"]

export const makeSampler = (random: Random) => {
  let names = 0
  const tagName = pick(random, ["_tag", "kind"])
  const either = <A>(...makers: ReadonlyArray<() => A>): A => pick(random, makers)()
  const of = (schema: AnySchema, ...values: ReadonlyArray<unknown>): Sampled => ({
    schema,
    value: () => pick(random, values)
  })
  const oneOf = (...choices: ReadonlyArray<Parameters<typeof of>>) => of(...pick(random, choices))
  const some = ({ value }: Sampled) => Array.from({ length: random(3) }, value)
  const or = (other: unknown, { value }: Sampled) => () => random(3) === 0 ? other : value()

  const date = of(Schema.Date, new Date(0), new Date(1_700_000_000_000))
  const anything = [null, 1, "a", [1], {}, { a: "x" }]

  const field = (inner: Sampled): Sampled => {
    const { schema, value } = inner
    const maybe = () => random(3) === 0 ? Option.none() : Option.some(value())
    return random(3) > 0 ? inner : either<Sampled>(
      () => ({ schema: Schema.optional(schema), value: or(pick(random, [absent, undefined]), inner) }),
      () => ({ schema: Schema.optionalKey(schema), value: or(absent, inner) }),
      () => ({ schema: Schema.optional(Schema.NullOr(schema)), value: or(pick(random, [absent, null]), inner) }),
      () => ({ schema: Schema.OptionFromOptionalKey(schema), value: maybe }),
      () => ({ schema: Schema.OptionFromOptionalNullOr(schema), value: maybe }),
      () => ({ schema: Schema.UndefinedOr(schema), value: or(undefined, inner) }),
      () => of(Schema.String.pipe(Schema.withDecodingDefault(Effect.succeed("default"))), "a")
    )
  }

  type Fields = Readonly<Record<string, Sampled>>
  const fields = (depth: number): Fields =>
    Object.fromEntries(Array.from({ length: 1 + random(3) }, (_, i) => [
      random(40) === 0 ? pick(random, ["toString", "7", "a\"b`${c}\\", "é"]) : "abc"[i],
      field(any(depth + 1))
    ]))
  const schemasOf = (fields: Fields) =>
    Object.fromEntries(Object.entries(fields).map(([name, { schema }]) => [name, schema]))
  const valuesOf = (fields: Fields) =>
    Object.fromEntries(
      Object.entries(fields).map(([name, { value }]) => [name, value()] as const).filter(([, it]) => it !== absent)
    )
  const struct = (fields: Fields): Sampled => ({
    schema: Schema.Struct(schemasOf(fields)),
    value: () => valuesOf(fields)
  })
  const instances = (Class: any, fields: Fields): Sampled => ({
    schema: Class,
    value: () => random(6) === 0 ? valuesOf(fields) : Object.setPrototypeOf(valuesOf(fields), Class.prototype)
  })
  const classOf = (fields: Fields, name = `Class${names++}`) =>
    instances(class extends (Schema.Class<any>(name)(schemasOf(fields)) as any) {}, fields)
  const record = (fields: Fields): Sampled => random(2) === 0 ? struct(fields) : classOf(fields)
  const list = (item: Sampled): Sampled => ({ schema: Schema.Array(item.schema), value: () => some(item) })
  const dictionary = (item: Sampled): Sampled => ({
    schema: Schema.Record(Schema.String, item.schema),
    value: () => Object.fromEntries(some(item).map((it, i) => ["ab"[i], it]))
  })
  const tuple = (item: Sampled): Sampled => ({ schema: Schema.Tuple([item.schema]), value: () => [item.value()] })
  const suspended = ({ schema, value }: Sampled): Sampled => ({ schema: Schema.suspend(() => schema), value })
  const union = (members: ReadonlyArray<Sampled>): Sampled => ({
    schema: Schema.Union(members.map(({ schema }) => schema), { mode: random(12) === 0 ? "oneOf" : "anyOf" }),
    value: () => pick(random, members).value()
  })

  /** A tag that names its member on both sides of the schema, on one side, or on none. */
  const tag = (name: string): Sampled =>
    random(4) > 0 ? of(Schema.Literal(name), name) : oneOf(
      [Schema.Literal("Same"), "Same"],
      [Schema.Literal("Same").transform(name), name],
      [Schema.Literal(name).transform("Same"), "Same"],
      [Schema.optionalKey(Schema.Literal(name)), name, absent],
      [Schema.tagDefaultOmit(name), name],
      [Schema.String, name, "Same"]
    )
  const tagged = (fields: Fields): Sampled => {
    const name = `Case${names++}`
    const all = random(4) > 0 ? { [tagName]: tag(name), ...fields } : { ...fields, [tagName]: tag(name) }
    return random(2) === 0 ? struct(all) : classOf(all, name)
  }

  /** Schemas that accept some of each other's values. */
  const relatives = (depth: number): ReadonlyArray<Sampled> => {
    const [shared, more] = [fields(depth + 1), { more: kinds.String() }]
    const optional = { a: of(Schema.optionalKey(Schema.String), "a", absent) }
    const pair = either<ReadonlyArray<Sampled>>(
      () => [record(shared), record({ ...shared, ...more })],
      () => [record(shared), record(shared)],
      () => [tagged(shared), tagged({ ...shared, ...more })],
      () => [tagged(shared), record(shared)],
      () => {
        const base = classOf(shared)
        const Sub = class extends (base.schema as any).extend(`Class${names++}`)(schemasOf(more)) {}
        return [base, instances(Sub, { ...shared, ...more })]
      },
      () => [record(optional), either(() => date, () => kinds.Declaration(depth), () => dictionary(kinds.String()))],
      () => [either(kinds.String, kinds.Number, kinds.Literal), any(3)]
    )
    const around = pick<(it: Sampled) => Sampled>(random, [list, list, tuple, dictionary, (a) => record({ a })])
    return shuffled(random, random(2) === 0 ? pair : pair.map(around))
      .map((it) => random(12) === 0 ? suspended(it) : it)
  }

  const kinds = {
    Null: () => of(Schema.Null, null),
    Undefined: () => of(Schema.Undefined, undefined),
    Void: () => of(Schema.Void, undefined),
    Never: () => of(Schema.Never, 1),
    Unknown: () => of(Schema.Unknown, ...anything),
    Any: () => of(Schema.Any, ...anything, new Date(0)),
    ObjectKeyword: () => of(Schema.ObjectKeyword, {}, [1], { a: "x" }),
    Boolean: () => of(Schema.Boolean, true, false),
    BigInt: () => of(Schema.BigInt, 0n, 12n, -(2n ** 60n)),
    Symbol: () => of(Schema.Symbol, unique, Symbol.for("a")),
    UniqueSymbol: () => of(Schema.UniqueSymbol(unique), unique),
    Enum: () => oneOf([Schema.Enum({ A: "a", B: "b" }), "a", "b"], [Schema.Enum({ Zero: 0, A: "a" }), 0, "a"]),
    TemplateLiteral: () => of(Schema.TemplateLiteral(["a", Schema.String]), "a", "a1"),
    String: (): Sampled =>
      oneOf(
        [Schema.String, "", "a", "12", "NaN", " é\"\n", "long ".repeat(9), "1970-01-01T00:00:00.000Z"],
        [Schema.NonEmptyString, "a", "b"],
        [Schema.String.check(Schema.isMaxLength(3)), "", "abc"],
        [Schema.Trim, "a"],
        [Schema.String.pipe(Schema.decodeTo(Schema.String, SchemaTransformation.toLowerCase())), "a", "A"],
        [Schema.String.pipe(Schema.catchDecoding(() => Effect.succeedSome("caught"))), "a"]
      ),
    Number: (): Sampled =>
      oneOf(
        [Schema.Number, 0, -0, 12, 0.1, NaN, -Infinity, 1e21],
        [Schema.Finite, 0, 1, -1.5, 0.1 + 0.2, 5e-324],
        [Schema.Int, 0, 1, -12, 2 ** 53 - 1],
        [Schema.Number.check(Schema.isGreaterThan(0)), 1, 0.5, Infinity],
        [Schema.FiniteFromString, 0, 12]
      ),
    Literal: (): Sampled =>
      oneOf(
        [Schema.Literal(0), 0],
        [Schema.Literal(12n), 12n],
        [Schema.Literals(["a", "b"]), "a", "b"],
        [Schema.Literals([1, 12, true, "é\"", "NaN"]), 1, 12, true, "é\"", "NaN"]
      ),
    Declaration: (depth: number): Sampled => {
      const item = any(depth + 3)
      return either<Sampled>(
        () => date,
        () => ({ ...date, schema: pick<AnySchema>(random, [Schema.DateFromString, Schema.DateFromMillis]) }),
        () => of(Schema.Uint8Array, Uint8Array.of(), Uint8Array.of(1, 2)),
        () => of(Schema.Json, ...anything),
        () => ({ schema: Schema.Option(item.schema), value: () => Option.fromIterable(some(item)) }),
        () => ({ schema: Schema.ReadonlySet(item.schema), value: () => new Set(some(item)) }),
        () => ({
          schema: Schema.ReadonlyMap(Schema.String, item.schema),
          value: () => new Map(some(item).map((it, i) => ["ab"[i], it]))
        })
      )
    },
    Arrays: (depth: number): Sampled => {
      const item = any(depth + 1)
      return random(4) > 0 ? list(item) : either<Sampled>(
        () => tuple(item),
        () => ({ schema: Schema.NonEmptyArray(item.schema), value: () => [item.value(), ...some(item)] }),
        () => ({ ...list(item), schema: Schema.Array(item.schema).check(Schema.isMaxLength(1)) })
      )
    },
    Objects: (depth: number): Sampled => {
      if (random(4) > 0) return record(fields(depth))
      const own = fields(depth)
      const { schema, value } = struct(own)
      return either<Sampled>(
        () => dictionary(any(depth + 1)),
        () => record({}),
        () => ({ schema: schema.check(Schema.makeFilter((it) => Object.keys(it).length < 3)), value }),
        () => ({ schema: Schema.Struct(schemasOf(own)).pipe(Schema.encodeKeys({ a: "renamed" })), value })
      )
    },
    Union: (depth: number): Sampled =>
      union(either<ReadonlyArray<Sampled>>(
        () => [any(depth + 1), kinds.Null()],
        () => [any(depth + 1), any(depth + 1)],
        () => [tagged(fields(depth)), tagged(fields(depth))],
        () => relatives(depth),
        () => relatives(depth),
        () => shuffled(random, [...relatives(depth), any(depth + 1)])
      )),
    Suspend: (depth: number): Sampled => {
      let level = 0
      const next: Sampled = {
        schema: Schema.NullOr(Schema.suspend(() => whole.schema)),
        value: () => level++ % 3 === 2 ? null : whole.value()
      }
      const link = () => record({ next, ...fields(depth + 2) })
      const whole = random(2) === 0 ? link() : union([link(), link()])
      return suspended(whole)
    }
  } satisfies Record<SchemaAST.AST["_tag"], (depth: number) => Sampled>

  const any = (depth: number): Sampled => {
    if (depth > 4) return kinds.String()
    const all = Object.keys(kinds) as ReadonlyArray<keyof typeof kinds>
    return kinds[pick(random, random(8) === 0 ? all : depth > 2 || random(2) === 0 ? common : nesting)](depth)
  }

  return { kinds, any, record: () => record(fields(0)) }
}
