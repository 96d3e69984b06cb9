/** What a refusal tells the sender to write, in the words of the schema's library. */
import type { AnySchema, ScalarShape } from "./shapes/shape.ts"

interface Advice {
  /** An object that drops undeclared keys, and one that declares them. */
  readonly dropping: string
  readonly keeping: string
  /** A function whose input is declared. */
  readonly declaring: string
  /** A schema that reads the text of a `Date`. */
  readonly date: string
  /** A union that tries the current schema first. Those of ArkType have no order. */
  readonly upgrading?: string
}

const ofZod: Advice = {
  dropping: "z.object",
  keeping: "a catchall with a type, such as .catchall(z.json())",
  declaring: "z.object({ ... }).transform(f).pipe(schema)",
  date: "z.coerce.date()",
  upgrading: "z.union([Current, z.preprocess(upgrade, Current)])"
}

const ofValibot: Advice = {
  dropping: "v.object",
  keeping: "a rest with a type, such as v.objectWithRest({ ... }, v.string())",
  declaring: "v.pipe(v.object({ ... }), v.transform(f), schema)",
  date: "v.pipe(v.unknown(), v.toDate())",
  upgrading: "v.union([Current, v.pipe(v.unknown(), v.transform(upgrade), Current)])"
}

const ofArkType: Advice = {
  dropping: `"+": "delete"`,
  keeping: `"[string]": "unknown"`,
  declaring: `type({ "+": "delete", ... }).pipe(f, schema)`,
  date: `type("Date | string.date.parse")`
}

export const adviceFor = ({ "~standard": { vendor } }: AnySchema): Advice =>
  vendor === "valibot" ? ofValibot : vendor === "arktype" ? ofArkType : ofZod

export const lateDefaultProblem = (schema: AnySchema): string => {
  const { upgrading } = adviceFor(schema)
  return "its default or fallback is a function and comes after a transform or a preprocessor, so each consumer would " +
    "make another value. Make it a constant, move it in front of that function, or remove it and send the field" +
    (upgrading === undefined ? "" : `. If the function upgrades old messages, write ${upgrading}`)
}

export const typeWithoutJsonProblem = (schema: AnySchema, type: ScalarShape["type"]): string =>
  type === "Date" || type === "bigint"
    ? `JSON has only the text of a ${type}, so the schema has to accept text for it, as ${
      adviceFor(schema).date
    } does for a Date`
    : `JSON has no such ${type === "NaN" ? "number" : type}; declare its JSON form, and convert that with a transform`
