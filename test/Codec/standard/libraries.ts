/** The same schemas in zod 4, zod 3, valibot and ArkType. */
import { type } from "arktype"
import * as v from "valibot"
import { z } from "zod"
import { z as z3 } from "zod/v3"

/** The libraries' own types can't describe a schema that is drawn at run time. */
type Schema = any
type Fields = Readonly<Record<string, Schema>>
export type Change = (value: any) => unknown

export interface Library {
  readonly text: Schema
  readonly number: Schema
  readonly unknown: Schema
  /** These two accept no JSON. */
  readonly date: Schema
  readonly bigint: Schema
  /** Accepts a `Date` and its text. */
  readonly coercedDate: Schema
  readonly literal: (value: string) => Schema
  /** Drops undeclared keys. */
  readonly object: (fields: Fields) => Schema
  /** Passes undeclared keys on. That is ArkType's default, so its messages don't hold them. */
  readonly loose: (fields: Fields) => Schema
  readonly isLooseByDefault?: boolean
  readonly strict: (fields: Fields) => Schema
  /** Declares that all other keys hold text. */
  readonly withRest: (fields: Fields) => Schema
  readonly list: (item: Schema) => Schema
  readonly tuple: (first: Schema, second: Schema) => Schema
  readonly record: (entry: Schema) => Schema
  readonly nullable: (schema: Schema) => Schema
  readonly union: (first: Schema, second: Schema) => Schema
  /** A union whose members have the field `tag`. */
  readonly tagged: (first: Schema, second: Schema) => Schema
  readonly both: (first: Schema, second: Schema) => Schema
  readonly transform: (schema: Schema, change: Change) => Schema
  readonly pipe: (first: Schema, change: Change, second: Schema) => Schema
  readonly preprocess: (change: Change, schema: Schema) => Schema
  /** These two are only for fields. The default is a constant or a function, and an input of `schema`. */
  readonly optional: (schema: Schema) => Schema
  readonly withDefault: (schema: Schema, given: unknown) => Schema
  /** ArkType has none of these. */
  readonly withFallback?: (schema: Schema, given: unknown) => Schema
  readonly waiting?: (schema: Schema) => Schema
  readonly lazy?: (schema: Schema) => Schema
}

const zodOf = (z: any): Omit<Library, "withDefault"> => ({
  text: z.string(),
  number: z.number(),
  unknown: z.unknown(),
  date: z.date(),
  bigint: z.bigint(),
  coercedDate: z.coerce.date(),
  literal: z.literal,
  object: (fields) => z.object(fields),
  loose: (fields) => z.object(fields).passthrough(),
  strict: (fields) => z.object(fields).strict(),
  withRest: (fields) => z.object(fields).catchall(z.string()),
  list: (item) => z.array(item),
  tuple: (...items) => z.tuple(items),
  record: (entry) => z.record(z.string(), entry),
  nullable: (schema) => schema.nullable(),
  union: (...members) => z.union(members),
  tagged: (...members) => z.discriminatedUnion("tag", members),
  both: (first, second) => first.and(second),
  transform: (schema, change) => schema.transform((it: unknown) => change(it)),
  pipe: (first, change, second) => first.transform((it: unknown) => change(it)).pipe(second),
  preprocess: (change, schema) => z.preprocess((it: unknown) => change(it), schema),
  optional: (schema) => schema.optional(),
  withFallback: (schema, given) => schema.catch(given),
  waiting: (schema) => schema.refine(async () => true),
  lazy: (schema) => z.lazy(() => schema)
})

export const libraries = {
  "zod 4": { ...zodOf(z), withDefault: (schema, given) => schema.prefault(given) },
  "zod 3": { ...zodOf(z3), withDefault: (schema, given) => schema.default(given) },
  valibot: {
    text: v.string(),
    number: v.number(),
    unknown: v.unknown(),
    date: v.date(),
    bigint: v.bigint(),
    coercedDate: v.pipe(v.unknown(), v.toDate()),
    literal: (value) => v.literal(value),
    object: (fields) => v.object(fields),
    loose: (fields) => v.looseObject(fields),
    strict: (fields) => v.strictObject(fields),
    withRest: (fields) => v.objectWithRest(fields, v.string()),
    list: (item) => v.array(item),
    tuple: (...items) => v.tuple(items),
    record: (entry) => v.record(v.string(), entry),
    nullable: (schema) => v.nullable(schema),
    union: (...members) => v.union(members),
    tagged: (...members) => v.variant("tag", members),
    both: (...sides) => v.intersect(sides),
    transform: (schema, change) => v.pipe(schema, v.transform(change)),
    pipe: (first, change, second) => v.pipe(first, v.transform(change), second),
    preprocess: (change, schema) => v.pipe(v.unknown(), v.transform(change), schema),
    optional: (schema) => v.optional(schema),
    withDefault: (schema, given) => v.optional(schema, given),
    withFallback: (schema, given) => v.fallback(schema, given),
    lazy: (schema) => v.lazy(() => schema)
  },
  ArkType: {
    text: type("string"),
    number: type("number"),
    unknown: type("unknown"),
    date: type("Date"),
    bigint: type("bigint"),
    coercedDate: type("Date | string.date.parse"),
    literal: (value) => type.unit(value),
    object: (fields) => type.raw({ "+": "delete", ...fields }),
    loose: (fields) => type.raw(fields),
    isLooseByDefault: true,
    strict: (fields) => type.raw({ "+": "reject", ...fields }),
    withRest: (fields) => type.raw({ "[string]": "unknown", ...fields }),
    list: (item) => item.array(),
    tuple: (...items) => type.raw(items),
    record: (entry) => type.raw({ "[string]": entry }),
    nullable: (schema) => schema.or("null"),
    union: (first, second) => first.or(second),
    tagged: (first, second) => first.or(second),
    both: (first, second) => first.and(second),
    transform: (schema, change) => schema.pipe((it: unknown) => change(it)),
    pipe: (first, change, second) => first.pipe((it: unknown) => change(it), second),
    preprocess: (change, schema) => type("unknown").pipe((it) => change(it), schema),
    optional: (schema) => [schema, "?"],
    withDefault: (schema, given) => [schema, "=", given]
  }
} satisfies Record<string, Library>

export const eachLibrary: ReadonlyArray<readonly [string, Library]> = Object.entries(libraries)
