/** What a refusal tells the sender to write, in the words of the schema's library. */
import type { AnySchema, ScalarShape } from "./shapes/shape.ts"

interface Advice {
  /** An object that drops undeclared keys, and one that declares them. */
  readonly dropping: string
  readonly keeping: string
  /** A function whose input is declared. */
  readonly declaring: string
  /** Takes a field out of an object. */
  readonly omitting: string
  /** A schema that reads the text of a `Date`. */
  readonly date: string
  /** A union that tries the current schema first. Those of ArkType have no order. */
  readonly upgrading?: string
}

const ofZod: Advice = {
  dropping: "z.object",
  keeping: "a catchall with a type, such as .catchall(z.json())",
  declaring: "z.object({ ... }).transform(f).pipe(schema)",
  omitting: ".omit()",
  date: "z.coerce.date()",
  upgrading: "z.union([Current, z.preprocess(upgrade, Current)])"
}

const ofValibot: Advice = {
  dropping: "v.object",
  keeping: "a rest with a type, such as v.objectWithRest({ ... }, v.string())",
  declaring: "v.pipe(v.object({ ... }), v.transform(f), schema)",
  omitting: "v.omit()",
  date: "v.pipe(v.unknown(), v.toDate())",
  upgrading: "v.union([Current, v.pipe(v.unknown(), v.transform(upgrade), Current)])"
}

const ofArkType: Advice = {
  dropping: `"+": "delete"`,
  keeping: `"[string]": "unknown"`,
  declaring: `type({ "+": "delete", ... }).pipe(f, schema)`,
  omitting: ".omit()",
  date: `type("Date | string.date.parse")`
}

export const adviceFor = ({ "~standard": { vendor } }: AnySchema): Advice =>
  vendor === "valibot" ? ofValibot : vendor === "arktype" ? ofArkType : ofZod

/** Ends the refusal of a default, if the library doesn't show whether that is a function. */
export const doubtAboutDefault = (schema: AnySchema): string => {
  const version = (schema as { readonly _zod?: { readonly version?: { major: number; minor: number } } })._zod?.version
  return version?.major === 4 && version.minor < 7
    ? ". This zod doesn't show whether a default is a function, so a constant time near the present counts as one. zod 4.7 ends that doubt"
    : ""
}

export const lateDefaultProblem = (schema: AnySchema): string => {
  const { upgrading } = adviceFor(schema)
  return "its default or fallback is a function and comes after a transform or a preprocessor, so each consumer would " +
    "make another value. Make it a constant, move it in front of that function, or remove it and send the field" +
    (upgrading === undefined ? "" : `. If the function upgrades old messages, write ${upgrading}`) +
    doubtAboutDefault(schema)
}

export const typeWithoutJsonProblem = (schema: AnySchema, type: ScalarShape["type"]): string =>
  type === "Date" || type === "bigint"
    ? `JSON has only the text of a ${type}, so within a fallback the schema has to accept text for it, as ${
      adviceFor(schema).date
    } does for a Date`
    : `JSON has no such ${type === "NaN" ? "number" : type}; declare its JSON form, and convert that with a transform`
