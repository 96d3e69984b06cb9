/**
 * Encodes by an Effect Schema, and takes a plain object wherever the schema has a `Schema.Class`.
 *
 * TypeScript accepts `{ ...order }` as an `Order`, but the class's own schema accepts only instances.
 */
import * as Effect from "effect/Effect"
import type * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { copy, isClass } from "../../internal/effectInternals.ts"
import { isAsyncStep } from "../mismatch.ts"
import { isObject } from "../plainData.ts"
import { isAmbiguous, unionBy } from "../unions/overlap.ts"
import { mapChildren, mapEncoding, oncePerNode } from "./schemaNodes.ts"
import { effectParserOf, makeParser, type Parse } from "./schemaParser.ts"

type Run = SchemaAST.Declaration["run"]

const plainKey = Symbol("plain")
const inPlainObject = { [plainKey]: true }

/** Whether a parser is checking the fields of a plain object that is encoded as a class. */
export const isInPlainObject = (options: SchemaAST.ParseOptions): boolean => plainKey in options

const openedKey = Symbol("opened")
type Options = SchemaAST.ParseOptions & { readonly [openedKey]?: boolean }

/** Whether a parser is in a union's member whose classes take plain objects. Its unions must not make further copies of their members. */
export const isOpened = (options: Options): boolean => options[openedKey] === true

export const withOpened = (options: Options, opened: boolean): Options =>
  isOpened(options) === opened ? options : { ...options, [openedKey]: opened }

/**
 * The decoder of a union. Effect also runs it to check the fields of a plain object, and the result of that check is what gets
 * encoded. So there the union must choose as its encoder does.
 */
export const unlessEncoding = (decoder: Run, encoder: Run): Run => (types) => {
  const decode = decoder(types)
  let encode: typeof decode | undefined
  return (input, ast, options) => (isInPlainObject(options) ? encode ??= encoder(types) : decode)(input, ast, options)
}

/** Accepts an instance as it is, with its getters and methods. Of any other object it checks the class's fields. */
const parseClass = (
  node: SchemaAST.Declaration,
  typeParameters: ReadonlyArray<SchemaAST.AST>
): ReturnType<typeof node.run> => {
  const parseInstance = node.run(typeParameters)
  // A class has one type parameter, the struct of its fields.
  const parseFields = effectParserOf(SchemaAST.toType(typeParameters[0]))
  return (input, ast, options) => {
    const instance = parseInstance(input, ast, options)
    // The struct of a class without fields would take even a number.
    return isObject(input)
      ? Effect.catchEager(instance, () => parseFields(input, { ...options, ...inPlainObject }))
      : instance
  }
}

const openDeclaration = (node: SchemaAST.Declaration): SchemaAST.AST => {
  const typeParameters = node.typeParameters.map(openClasses)
  // When encoding, Effect passes the type parameters flipped. So ignore its arguments, and parse with the original type
  // parameters.
  const run = () => parseClass(node, typeParameters)
  return copy(node, { typeParameters, ...isClass(node as SchemaAST.AST) ? { run, encodingRun: run } : undefined })
}

/**
 * Chooses a union's member. An open class would also take an instance of another member's class, so instances come first. And
 * a member that has all fields of the value wins over one that would drop some.
 */
const parseUnion: Run = (versions) => {
  const [parseInstances, parseOpen] = versions.map(effectParserOf)
  const parse = (input: unknown, options: SchemaAST.ParseOptions) =>
    Effect.catchEager(parseInstances(input, withOpened(options, false)), () => parseOpen(input, options))
  return (input, _, options) =>
    options.onExcessProperty === "error"
      ? parse(input, options)
      : Effect.catchEager(parse(input, { ...options, onExcessProperty: "error" }), () => parse(input, options))
}

/** The same schema, whose classes check the fields of a value instead of its prototype. */
export const openClasses = oncePerNode((node): SchemaAST.AST => {
  const opened = node._tag === "Declaration" ? openDeclaration(node) : mapChildren(node, openClasses)
  const encoding = mapEncoding(node, openClasses)
  const encoded = encoding === undefined ? opened : copy(opened, { encoding })
  return isAmbiguous(node) ? unionBy(parseUnion, [node, encoded]) : encoded
})

/** Makes the encoder. The slower plain-object path runs only for a value that the schema itself rejects. */
export const makeSchemaEncoder = <A, I>(schema: Schema.Codec<A, I>): Parse<I> => {
  const encode = makeParser<I>(SchemaAST.flip(schema.ast))
  let encodePlain: typeof encode | undefined
  return (value) => {
    const result = encode(value)
    if (result._tag === "Success") return result
    encodePlain ??= makeParser(SchemaAST.flip(openClasses(schema.ast)))
    try {
      return encodePlain(value)
    } catch (thrown) {
      if (isAsyncStep(thrown)) throw thrown
      // A check or a transformation threw, because it called a class method that a plain object lacks. Report the original
      // failure.
      return result
    }
  }
}
