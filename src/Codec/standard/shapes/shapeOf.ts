/**
 * Reads the shape of a schema from the objects of its library.
 *
 * The libraries' JSON Schema wouldn't do: it doesn't show where a function is, and it has one fixed value for a default that varies.
 */
import { shapeOfArkType } from "./arkType.ts"
import type { AnySchema, Shape } from "./shape.ts"
import { shapeOfValibot } from "./valibot.ts"
import { shapeOfZod } from "./zod.ts"

export const shapeOf = (schema: AnySchema): Shape => {
  switch (schema["~standard"].vendor) {
    case "zod":
      return shapeOfZod(schema)
    case "valibot":
      return shapeOfValibot(schema)
    case "arktype":
      return shapeOfArkType(schema)
    default:
      return { kind: "foreign", schema }
  }
}
