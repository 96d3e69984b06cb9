/**
 * Random Avro definitions and values for property tests. Nothing here uses the client's own Avro code.
 *
 * A value is in Avro's JSON encoding, which names the branch of each union.
 */
import { BigDecimal } from "effect"
import { inspect } from "node:util"

export type Random = (below: number) => number

export const seeded = (seed: number): Random => {
  let state = (Math.imul(seed, 0x9e3779b1) >>> 1) % 0x7ffffffe + 1
  return (below) => (state = state * 48271 % 0x7fffffff) % below
}

export const pick = <A>(random: Random, items: ReadonlyArray<A>): A => items[random(items.length)]

export const shuffled = <A>(random: Random, items: ReadonlyArray<A>): Array<A> =>
  items.map((item) => [random(1e6), item] as const).sort(([a], [b]) => a - b).map(([, item]) => item)

/** A type as a graph: a named type is one object wherever it is used. */
export interface Model {
  readonly type: string
  readonly name?: string
  readonly extra?: Readonly<Record<string, any>>
  readonly fields?: Array<{ readonly name: string; readonly model: Model; readonly extra: object }>
  /** The branches of a union, or the items of a list or a map. */
  readonly parts?: ReadonlyArray<Model>
}

const leaves: ReadonlyArray<Model> = [
  ...["boolean", "int", "long", "float", "double", "string", "bytes"].map((type) => ({ type })),
  ...["date", "time-millis"].map((logicalType) => ({ type: "int", extra: { logicalType } })),
  ...["timestamp-millis", "timestamp-micros", "local-timestamp-millis", "time-micros"]
    .map((logicalType) => ({ type: "long", extra: { logicalType } })),
  { type: "long", extra: { "connect.name": "io.debezium.time.MicroTimestamp" } },
  { type: "string", extra: { logicalType: "uuid" } },
  { type: "bytes", extra: { logicalType: "decimal", precision: 20, scale: 3 } }
]

const typeNames = [
  "Deposit",
  "Withdrawal",
  "deposit",
  "Schema",
  "Date",
  "Array",
  "class",
  "codec",
  "Größe",
  "_",
  "Object",
  "Codec",
  "BigDecimal",
  "Record",
  "__proto__"
]
const fieldNames = [
  "amount",
  "value",
  "_tag",
  "_record",
  "constructor",
  "__proto__",
  "toString",
  "class",
  "größe",
  "type",
  "then"
]
const docs = [
  "*/ throw 1 /*",
  "@ts-expect-error",
  "a\n@ts-ignore\u2028b",
  "`${x}` \\ \"",
  "\u202e\u001b[2J",
  "A plain text."
]

const keyOf = (model: Model): string => model.name ?? model.type

export const randomModel = (random: Random): Model => {
  const named: Array<Model> = []
  const finished = new Set<Model>()
  const define = (type: string, rest: Partial<Model>): Model => {
    let name: string
    do name = `${pick(random, ["a", "b.c", `n${named.length}`])}.${pick(random, typeNames)}`
    while (named.some((it) => it.name === name))
    named.push({ type, name, ...rest, extra: { ...rest.extra, ...random(2) ? { doc: pick(random, docs) } : {} } })
    return named.at(-1)!
  }
  const record = (depth: number): Model => {
    const model = define("record", { fields: [] })
    // Often the cases of a union have the same fields.
    const isPlain = depth > 0 && random(3) === 0
    for (const name of isPlain ? ["amount"] : shuffled(random, fieldNames).slice(0, depth === 0 ? 5 : random(4))) {
      const field = isPlain ? leaves[1] : any(depth + 1, false)
      const first = field.type === "union" ? field.parts![0] : field
      const fallback = new Map<string, unknown>([["null", null], ["boolean", true], ["array", []], ["double", 1.5]])
      const extra = {
        ...random(3) === 0 ? { doc: pick(random, docs) } : {},
        ...fallback.has(first.type) && random(2) ? { default: fallback.get(first.type) } : {}
      }
      model.fields!.push({ name, model: field, extra })
    }
    finished.add(model)
    return model
  }
  /** `mayEnd`: a value can do without this type, so it may be a record that holds it. */
  const single = (depth: number, mayEnd: boolean): Model => {
    switch (random(depth > 3 ? 6 : 12)) {
      case 0:
        return define("enum", {
          extra: { symbols: shuffled(random, ["RED", "null", "__proto__", "Grün"]).slice(random(3)) }
        })
      case 1:
        return define("fixed", { extra: { size: 1 + random(3) } })
      case 2:
      case 6:
        return pick(random, [leaves[0], ...named.filter((it) => mayEnd || it.type !== "record" || finished.has(it))])
      case 7:
      case 8:
      case 9:
        return record(depth)
      case 10:
      case 11:
        return { type: pick(random, ["array", "map"]), parts: [any(depth + 1, true)] }
      default:
        return pick(random, leaves)
    }
  }
  const any = (depth: number, mayEnd: boolean): Model => {
    if (random(2)) return single(depth, mayEnd)
    const isNullable = random(2) === 0
    const branches = Array.from({ length: 1 + random(4) }, () => single(depth, mayEnd || isNullable))
    const unique = [
      ...new Map([...isNullable ? [{ type: "null" }] : [], ...branches].map((it) => [keyOf(it), it])).values()
    ]
    return { type: "union", parts: shuffled(random, unique) }
  }
  return record(0)
}

/** With `order` the fields and the branches are put into another order. */
export const definitionOf = (root: Model, order = <A>(items: ReadonlyArray<A>) => items): any => {
  const defined = new Set<Model>()
  const print = (model: Model): unknown => {
    const { extra, fields, name, parts, type } = model
    if (name !== undefined && defined.has(model)) return name
    defined.add(model)
    if (type === "union") return order(parts!).map(print)
    if (parts !== undefined) return { type, [type === "array" ? "items" : "values"]: print(parts[0]) }
    if (name === undefined) return extra === undefined ? type : { type, ...extra }
    return {
      type,
      name,
      ...extra,
      fields: fields && order(fields).map((it) => ({ name: it.name, type: print(it.model), ...it.extra }))
    }
  }
  return JSON.parse(JSON.stringify(print(root)))
}

const unitOf = ({ extra }: Model): string | undefined =>
  extra?.logicalType ?? (extra?.["connect.name"] && "timestamp-micros")

export const randomValue = (random: Random, model: Model, depth = 0): unknown => {
  const bytes = (length: number) => String.fromCharCode(...Array.from({ length }, () => random(256)))
  const some = () =>
    Array.from({ length: depth > 4 ? 0 : random(3) }, () => randomValue(random, model.parts![0], depth + 1))
  switch (unitOf(model) ?? model.type) {
    case "null":
      return null
    case "boolean":
      return random(2) === 0
    case "int":
      return pick(random, [0, 5, -(2 ** 31)])
    case "date":
    case "time-millis":
    case "time-micros":
      return random(30_000)
    case "long":
      return pick(random, [5, -(2n ** 63n), 2n ** 53n + 1n])
    case "timestamp-millis":
    case "local-timestamp-millis":
      return pick(random, [0, -1, 86_400_000, 1_700_000_000_123])
    case "timestamp-micros":
      return pick(random, [0, -1000, 1_700_000_000_123_000])
    case "float":
    case "double":
      return pick(random, [5, -2.5, 0.125])
    case "string":
      return pick(random, ["", "RED", "1.5", "ünï 😀"])
    case "uuid":
      return pick(random, ["123e4567-e89b-12d3-a456-426614174000", "00000000-0000-0000-0000-000000000000"])
    case "bytes":
      return bytes(random(4))
    case "decimal":
      return String.fromCharCode(pick(random, [1, 200])) + bytes(random(8))
    case "fixed":
      return bytes(model.extra!.size)
    case "enum":
      return pick(random, model.extra!.symbols)
    case "array":
      return some()
    case "map":
      return Object.fromEntries(some().map((value, i) => [["amount", "_tag"][i], value]))
    case "record":
      return Object.fromEntries(model.fields!.map((it) => [it.name, randomValue(random, it.model, depth + 1)]))
    default: {
      const branch = (depth > 4 && model.parts!.find(({ type }) => type === "null")) || pick(random, model.parts!)
      return branch.type === "null" ? null : { [keyOf(branch)]: randomValue(random, branch, depth + 1) }
    }
  }
}

const classOf = (model: Model): string => {
  const unit = unitOf(model) ?? ""
  if (unit === "date" || unit.includes("timestamp")) return "Date"
  if (unit === "decimal") return "BigDecimal"
  const classes = {
    int: "Number",
    float: "Number",
    double: "Number",
    long: "BigInt",
    enum: "String",
    fixed: "Uint8Array",
    bytes: "Uint8Array",
    map: "Object"
  }
  return classes[model.type as keyof typeof classes] ?? model.type[0].toUpperCase() + model.type.slice(1)
}

/** A value of a generated module in Avro's JSON encoding. Throws where the value doesn't show its branch. */
export const toAvroJson = (model: Model, value: any): unknown => {
  const { fields, parts, type } = model
  if (value === null) return null
  if (type === "union") {
    const branches = parts!.filter((it) => it.type !== "null")
    // The tag is the one key beside a record's fields, or beside `value`.
    const tagOf = (
      { fields = [{ name: "value" }] }: { readonly fields?: ReadonlyArray<{ readonly name: string }> }
    ) => {
      const others = Object.keys(value).filter((key) => !fields.some(({ name }) => name === key))
      return others.length === 1 && Object.keys(value).length === fields.length + 1 ? value[others[0]] : undefined
    }
    const tagged = branches.filter((it) =>
      [keyOf(it), it.fields && it.name!.split(".").at(-1)].some((name) => name && name === tagOf(it))
    )
    const own = BigDecimal.isBigDecimal(value) ? "BigDecimal" : Object.getPrototypeOf(value).constructor.name
    const isBox = branches.length > 1 && tagged.length === 1 && tagged[0].type !== "record"
    const fitting = branches.length === 1
      ? branches
      : tagged.length > 0
      ? tagged
      : branches.filter((it) => classOf(it) === own)
    if (fitting.length !== 1) {
      throw new Error(`the value fits [${fitting.map(keyOf)}] of [${branches.map(keyOf)}]: ${inspect(value)}`)
    }
    return { [keyOf(fitting[0])]: toAvroJson(fitting[0], isBox ? value.value : value) }
  }
  if (type === "record") return Object.fromEntries(fields!.map((it) => [it.name, toAvroJson(it.model, value[it.name])]))
  if (type === "array") return value.map((item: unknown) => toAvroJson(parts![0], item))
  if (type === "map") {
    return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, toAvroJson(parts![0], it)]))
  }
  if (value instanceof Date) {
    return unitOf(model) === "date"
      ? value.getTime() / 86_400_000
      : value.getTime() * (unitOf(model)!.endsWith("micros") ? 1000 : 1)
  }
  if (BigDecimal.isBigDecimal(value)) {
    const unscaled = BigDecimal.scale(value, 3).value
    let size = 1
    while (BigInt.asIntN(8 * size, unscaled) !== unscaled) size++
    return Buffer.from(BigInt.asUintN(8 * size, unscaled).toString(16).padStart(2 * size, "0"), "hex").toString(
      "latin1"
    )
  }
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1")
  return typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value
}

/**
 * What `plain` becomes when a codec without an Effect Schema writes it again; `written` is the same value in Avro's JSON encoding. A plain
 * decimal is text, so the text of a number takes a union's decimal branch if that comes before its string branch.
 */
export const writtenAgain = ({ fields, parts = [], type }: Model, written: any, plain: any): unknown => {
  if (written === null) return plain
  if (type === "union") {
    const [[key, value]] = Object.entries(written)
    const at = parts.findIndex((it) => keyOf(it) === key)
    const followsDecimal = key === "string" && parts.slice(0, at).some((it) => unitOf(it) === "decimal")
    return followsDecimal && plain === "1.5" ? "1.500" : writtenAgain(parts[at], value, plain)
  }
  if (type === "array") return plain.map((item: unknown, i: number) => writtenAgain(parts[0], written[i], item))
  if (type !== "record" && type !== "map") return plain
  const modelOf = (key: string) => fields?.find(({ name }) => name === key)?.model ?? parts[0]
  return Object.fromEntries(
    Object.entries(plain).map(([key, it]) => [key, writtenAgain(modelOf(key), written[key], it)])
  )
}
