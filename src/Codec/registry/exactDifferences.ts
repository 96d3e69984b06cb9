/**
 * Says why a codec's schema is not a stored one. A topic that takes no new schemas needs them equal, so differences count here that do no
 * harm to compatibility, such as a default, the order of fields or a namespace.
 */
import { describe, type Field, partsOf, type RecordType, type Type } from "../avro/type.ts"
import { jsonTypeOf } from "../json/generic.ts"
import { splitSchema } from "../keyValue.ts"
import { pathTo } from "../mismatch.ts"
import { formatJson } from "../plainData.ts"
import { rootShapeOf } from "../protobuf/nativeSchema.ts"
import type { FieldShape, Shape } from "../protobuf/wire.ts"
import type { SchemaInfo } from "../schemaInfo.ts"
import { headerConflictOf } from "./registration.ts"
import { errorAt, type Finding, inPart } from "./topicRules.ts"

type Findings = ReadonlyArray<Finding>

const differ = (path: string, topic: string, codec: string): Findings =>
  topic === codec ? [] : [errorAt(path, `the topic has ${topic}, the codec has ${codec}`)]

const defaultText = (json: unknown): string => json === undefined ? "no default" : `the default ${formatJson(json)}`

/** Pairs the fields of two records or messages by their names. */
const inFields = <F extends { readonly name: string }>(
  path: string,
  [topic, codec]: readonly [ReadonlyArray<F>, ReadonlyArray<F>],
  compare: (path: string, topic: F, codec: F) => Findings
): Findings => {
  const [theirs, ours] = [topic, codec].map((fields) => new Map(fields.map((it) => [it.name, it])))
  return [...new Set([...theirs.keys(), ...ours.keys()])].flatMap((name) => {
    const [a, b, at] = [theirs.get(name), ours.get(name), pathTo(path, name)]
    return a && b ? compare(at, a, b) : [errorAt(at, `the ${a ? "codec" : "topic"} lacks this field`)]
  })
}

/** Unlike `describe`, it shows namespaces, sizes and scales. */
const textOf = (type: Type): string => {
  if (type.kind === "union") return type.branches.map(textOf).join(" or ")
  const decimal = "decimal" in type && type.decimal ? [`decimal(${type.decimal.precision}, ${type.decimal.scale})`] : []
  if (!("name" in type)) return decimal[0] ?? describe(type)
  return [`the ${type.kind} ${type.fullName}`, ...type.kind === "fixed" ? [`${type.size} bytes`] : [], ...decimal].join(
    " of "
  )
}

const orderOf = ({ fields }: RecordType, other: RecordType): string => {
  const shared = new Set(other.fields.map(({ name }) => name))
  return `the order ${fields.map(({ name }) => name).filter((it) => shared.has(it)).join(", ")}`
}

const inDefinitions = (topicRoot: Type, codecRoot: Type): Findings => {
  const seen = new Set<Type>()
  const inField = (path: string, topic: Field, codec: Field): Findings => [
    ...differ(path, defaultText(topic.default), defaultText(codec.default)),
    ...inTypes(path, topic.type, codec.type)
  ]
  const inParts = (path: string, topic: Type, codec: Type): Findings => {
    if (topic.kind === "enum" && codec.kind === "enum") {
      return [
        ...differ(path, `the symbols ${topic.symbols.join(", ")}`, `the symbols ${codec.symbols.join(", ")}`),
        ...differ(path, defaultText(topic.default), defaultText(codec.default))
      ]
    }
    if (topic.kind === "record" && codec.kind === "record") {
      if (seen.has(topic)) return []
      seen.add(topic)
      return [
        ...differ(path, orderOf(topic, codec), orderOf(codec, topic)),
        ...inFields(path, [topic.fields, codec.fields], inField)
      ]
    }
    const [theirs, ours] = [partsOf(topic), partsOf(codec)]
    if (topic.kind !== codec.kind || theirs.length !== ours.length) return []
    // The text of a union already has that of its branches.
    return theirs.flatMap((it, i) => (topic.kind === "union" ? inParts : inTypes)(path, it, ours[i]))
  }
  const inTypes = (path: string, topic: Type, codec: Type): Findings => [
    ...differ(path, textOf(topic), textOf(codec)),
    ...inParts(path, topic, codec)
  ]
  return inTypes("", topicRoot, codecRoot)
}

const declarationsOf = ({ fields }: Shape) => Array.from(fields, ([number, field]) => ({ ...field, number }))

const declarationText = (
  { isImplicit, isRepeated, message, name, number, symbols, type }: FieldShape & { number: number }
) => {
  const label = isRepeated ? "repeated " : isImplicit || message ? "" : "optional "
  const values = symbols === undefined
    ? ""
    : ` { ${Array.from(symbols, ([n, symbol]) => `${symbol} = ${n}`).join(", ")} }`
  return `${label}${message?.fullName ?? type}${values} ${name} = ${number}`
}

const inMessages = (path: string, topic: Shape, codec: Shape, seen = new Set<Shape>()): Findings => {
  if (seen.has(topic)) return []
  seen.add(topic)
  return inFields(path, [declarationsOf(topic), declarationsOf(codec)], (at, a, b) => [
    ...differ(at, declarationText(a), declarationText(b)),
    ...a.message && b.message ? inMessages(at, a.message, b.message, seen) : []
  ])
}

export const exactDifferencesOf = (stored: SchemaInfo | undefined, own: SchemaInfo | undefined): Findings => {
  if (stored === undefined || stored.type !== own?.type) {
    return differ("", stored?.type ?? "BYTES", own?.type ?? "BYTES")
  }
  if (own.type === "KEY_VALUE") {
    return (["key", "value"] as const).flatMap((part) =>
      exactDifferencesOf(splitSchema(stored)[part], splitSchema(own)[part]).map((it) => inPart(part, it))
    )
  }
  if (own.type === "PROTOBUF_NATIVE") {
    const [topic, codec] = [rootShapeOf(stored.data), rootShapeOf(own.data)]
    return [...differ("", topic.fullName, codec.fullName), ...inMessages("", topic, codec)]
  }
  const [topic, codec, header] = [jsonTypeOf(stored.data), jsonTypeOf(own.data), headerConflictOf(own, stored)]
  return [...topic && codec ? inDefinitions(topic, codec) : [], ...header === undefined ? [] : [errorAt("", header)]]
}
