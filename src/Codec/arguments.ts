/**
 * Checks the schemas and codecs that constructors take, because plain JavaScript can pass anything. An error doesn't show the
 * value.
 */
import * as Predicate from "effect/Predicate"
import * as SchemaAST from "effect/SchemaAST"
import { invalidConfig } from "../PulsarError.ts"

const propertyOf = (value: unknown, name: string): unknown =>
  Predicate.hasProperty(value, name) ? value[name] : undefined

export const isEffectSchema = (value: unknown): boolean => SchemaAST.isAST(propertyOf(value, "ast"))

/** The sign of zod, valibot and other libraries that follow Standard Schema. */
export const isStandardSchema = (value: unknown): boolean => Predicate.hasProperty(value, "~standard")

const kindOf = (value: unknown): string =>
  value === undefined || value === null
    ? "missing"
    : isEffectSchema(value)
    ? "an Effect Schema"
    : isStandardSchema(value)
    ? "a schema of another library"
    : typeof value === "object"
    ? "another object"
    : `a ${typeof value}`

const problemWith = (name: string, value: unknown, allowed: string): string =>
  `${name} is ${kindOf(value)}; it must be ${allowed}`

export const refuse = (operation: string, name: string, value: unknown, allowed: string): never => {
  throw invalidConfig(operation, problemWith(name, value, allowed))
}

const aCodec = "a codec, such as Codec.string or Codec.json(schema) with an Effect Schema, " +
  "or Codec.standard(schema) with one of zod, valibot or ArkType"

/** A program that only reads or only writes may leave out the other parts. A zod schema also has `encode` and `decode`. */
export const isCodec = (value: unknown): boolean =>
  (isStandardSchema(value) ? ["contentType"] : ["encode", "decode", "schemaInfo"])
    .some((part) => propertyOf(value, part) !== undefined)

export const checkCodec = <C>(operation: string, name: string, codec: C): C =>
  isCodec(codec) ? codec : refuse(operation, name, codec, aCodec)
