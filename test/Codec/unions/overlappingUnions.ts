/**
 * Random schemas whose unions overlap, each in a nested and in a flat form, with their values.
 */
import { Option, Schema } from "effect"
import type { AnySchema } from "../everySchema.ts"
import { pick, type Random, shuffled } from "../randomDefinitions.ts"

export interface Forms {
  readonly nested: AnySchema
  readonly flat: AnySchema
  /** Makes a value. For a class it is now and then a plain object. */
  readonly value: () => unknown
}

/** Text that a `Date` and a `Uint8Array` can read too. */
export const year = "2024"

export const overlappingUnions = (random: Random, format: "json" | "avro"): Forms => {
  let names = 0
  const either = <A>(...makers: ReadonlyArray<() => A>): A => pick(random, makers)()
  const of = (schema: AnySchema, ...values: ReadonlyArray<unknown>): Forms => ({
    nested: schema,
    flat: schema,
    value: () => pick(random, values)
  })
  const around = (wrap: (schema: AnySchema) => AnySchema, { flat, nested }: Forms, value: Forms["value"]): Forms => ({
    nested: wrap(nested),
    flat: wrap(flat),
    value
  })
  const some = ({ value }: Forms) => Array.from({ length: random(3) }, value)

  const leaves = [
    of(Schema.String, "x", year),
    of(Schema.Int, 1, 2),
    of(Schema.Boolean, true),
    of(Schema.Date, new Date(year))
  ]

  type Fields = Readonly<Record<string, Forms & { readonly isOptional?: boolean }>>
  const fieldsOf = (keys: string, depth: number): Fields =>
    Object.fromEntries([...keys].map((key) => [key, { ...any(depth + 1), isOptional: random(3) === 0 }]))

  const record = (fields: Fields): Forms => {
    const entries = Object.entries(fields)
    const [nested, flat] = (["nested", "flat"] as const).map((form) =>
      Object.fromEntries(entries.map(([key, it]) => [key, it.isOptional ? Schema.optionalKey(it[form]) : it[form]]))
    )
    const value = () =>
      Object.fromEntries(entries.flatMap(([key, it]) => it.isOptional && random(3) === 0 ? [] : [[key, it.value()]]))
    if (random(3) > 0) return { nested: Schema.Struct(nested), flat: Schema.Struct(flat), value }
    // Classes with the same identifier take each other's instances.
    const name = `Class${names++}`
    const [Nested, Flat]: Array<any> = [nested, flat].map((it) => class extends (Schema.Class<any>(name)(it) as any) {})
    const instance = () => Object.setPrototypeOf(value(), Flat.prototype)
    return { nested: Nested, flat: Flat, value: () => random(4) === 0 ? value() : instance() }
  }

  const containers: ReadonlyArray<(item: Forms) => Forms> = [
    (item) => around(Schema.Array, item, () => some(item)),
    (item) => around(Schema.Option, item, () => Option.fromIterable(some(item))),
    (item) => around(Schema.ReadonlySet, item, () => new Set(some(item))),
    (item) => around((it) => Schema.suspend(() => it), item, item.value),
    (item) => record({ inner: item }),
    // The key keeps a Record from competing with a struct, which reads a message whose other keys no member names.
    (item) => record({ byKey: around((it) => Schema.Record(Schema.String, it), item, () => ({ k: item.value() })) }),
    (item) =>
      record({ map: around((it) => Schema.ReadonlyMap(Schema.String, it), item, () => new Map([["k", item.value()]])) })
  ]

  const groups: ReadonlyArray<(union: AnySchema) => AnySchema> = [
    (union) => union,
    (union) => union.annotate({ description: "a group" }),
    (union) => Schema.suspend(() => union),
    ...format === "json" ? [(union: AnySchema) => union.check(Schema.makeFilter(() => true))] : []
  ]
  const grouped = (members: ReadonlyArray<AnySchema>): AnySchema => {
    if (members.length < 3) return Schema.Union(members)
    const from = random(members.length - 1)
    const length = 2 + random(Math.min(members.length - from - 1, members.length - 2))
    return grouped(members.toSpliced(from, length, pick(random, groups)(grouped(members.slice(from, from + length)))))
  }

  /** Two members that differ in one key, at some depth. */
  const relatives = (depth: number): ReadonlyArray<Forms> => {
    const shared = fieldsOf(pick(random, ["a", "b", "ab"]), depth + 1)
    let pair = [record(shared), record({ ...shared, ...fieldsOf(pick(random, ["a", "c"]), depth + 1) })]
    for (let levels = random(3); levels > 0; levels--) pair = pair.map(pick(random, containers))
    return pair
  }

  const union = (depth: number): Forms => {
    const others = Array.from({ length: 1 + random(2) }, () => record(fieldsOf(pick(random, ["a", "b"]), depth + 1)))
    const members = shuffled(random, [
      ...random(3) > 0 ? relatives(depth) : [],
      ...others,
      ...shuffled(random, leaves).slice(random(4))
    ])
    return {
      nested: grouped(members.map(({ nested }) => nested)),
      flat: Schema.Union(members.map(({ flat }) => flat)),
      value: () => pick(random, members).value()
    }
  }

  const any = (depth: number): Forms =>
    depth > 2 || random(2) === 0
      ? pick(random, leaves)
      : either(() => union(depth), () => record(fieldsOf("a", depth)), () => pick(random, containers)(any(depth + 1)))

  return record({ root: union(0) })
}
