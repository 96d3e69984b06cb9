/**
 * The JSON form of an Effect Schema's values.
 *
 * It follows `Schema.toCodecJson`: a Date is text, bytes are base64, NaN is "NaN", a Map is a list of pairs, and a
 * value without a JSON form is refused. The exception is an optional field that is `undefined`, which is omitted as by
 * `JSON.stringify`. A `null` there would be a different value to other languages, and to a nullable field.
 *
 * Pure.
 */
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import * as SchemaGetter from "effect/SchemaGetter"
import * as SchemaTransformation from "effect/SchemaTransformation"
import { copy } from "../../internal/effectInternals.ts"
import { mapChildren, oncePerNode } from "../effectSchema/schemaNodes.ts"
import { hasFields } from "../plainData.ts"
import { checkingWrites, hasJsonForm, isJsonNode, keepingBigInts, readingDigits } from "./longIntegers.ts"

const takesUndefined = (node: SchemaAST.AST): boolean =>
  node._tag === "Undefined" || (node._tag === "Union" && node.types.some(takesUndefined))

/** Effect leaves `Schema.Any` as it is, so `JSON.stringify` would turn a `Date` in it into text, and `NaN` into null. */
const withJsonCheck = (node: SchemaAST.AST, mayBeAbsent: boolean): SchemaAST.AST => {
  const [{ to, transformation }] = Schema.toCodecJson(Schema.Unknown).ast.encoding!
  const json = checkingWrites(copy(to as SchemaAST.Declaration, { context: node.context }), mayBeAbsent)
  return copy(node, { encoding: [new SchemaAST.Link(json, transformation)] })
}

const isEmptyStruct = (node: SchemaAST.AST): boolean =>
  node._tag === "Objects" && node.propertySignatures.length + node.indexSignatures.length === 0

/** It passes an instance of a class without fields. */
const holdingJson = SchemaTransformation.makeTransformation({
  decode: SchemaGetter.passthrough(),
  encode: SchemaGetter.checkEffect((value) =>
    Effect.succeed(hasJsonForm(hasFields(value) ? { ...value } : value) || "Expected JSON value")
  )
})

/** Effect runs the schema of the further keys on the declared fields too, so a rest of any value would refuse a declared `Date`. */
const restOf = (
  { propertySignatures }: SchemaAST.Objects,
  { parameter, type }: SchemaAST.IndexSignature
): SchemaAST.IndexSignature => {
  const declared = new Set(propertySignatures.map(({ name }) => String(name)))
  const takesAll = ["Any", "Unknown"].includes(type._tag) && type.checks === undefined
  const isText = ["String", "TemplateLiteral"].includes(parameter._tag) && parameter.encoding === undefined
  const keys = takesAll && isText && declared.size > 0
    ? Schema.make<Schema.String>(parameter as SchemaAST.String).check(Schema.makeFilter((key) => !declared.has(key)))
      .ast
    : parameter
  const isAny = type._tag === "Any" && type.encoding === undefined
  return new SchemaAST.IndexSignature(keys, isAny ? withJsonCheck(type, true) : adjusted(type))
}

/** Changes a schema so that an optional field that is `undefined` is omitted from the JSON, and long integers keep their digits. */
const adjusted = oncePerNode((node): SchemaAST.AST => {
  if (node.encoding !== undefined) {
    const last = node.encoding[node.encoding.length - 1]
    const to = node._tag === "Unknown" && isJsonNode(last.to) ? keepingBigInts(last.to) : adjusted(last.to)
    const link = new SchemaAST.Link(to, last.transformation)
    return copy(node, { encoding: [...node.encoding.slice(0, -1), link] as unknown as SchemaAST.Encoding })
  }
  if (isJsonNode(node)) return readingDigits(node)
  if (node._tag === "Any") return withJsonCheck(node, SchemaAST.isOptional(node))
  // A struct without fields keeps any value too. Its encoded side stays a struct, as which unions and definitions know it.
  if (isEmptyStruct(node)) return copy(node, { encoding: [new SchemaAST.Link(node, holdingJson)] })
  const changed = mapChildren(node, adjusted)
  if (node._tag === "Objects") {
    return copy(changed as SchemaAST.Objects, { indexSignatures: node.indexSignatures.map((it) => restOf(node, it)) })
  }
  if (node._tag !== "Union" || !SchemaAST.isOptional(node) || !takesUndefined(node)) return changed
  // `undefined` comes first in the union, because the first matching member encodes. `null` is still decoded.
  const members = [SchemaAST.undefined, copy(changed, { context: undefined })]
  return new SchemaAST.Union(members, undefined, undefined, undefined, undefined, node.context)
})

/** The schema between a value and its JSON. */
export const jsonFormOf = (schema: Schema.Top): SchemaAST.AST => adjusted(Schema.toCodecJson(schema).ast)
