/**
 * Generates the function that reads the fields of one record type. It builds the value as an object literal, which is
 * faster than a loop that sets each key.
 */
import { quoted, Source } from "../generated/source.ts"
import { inField } from "../mismatch.ts"
import type { PlainObject } from "../plainData.ts"
import type { Input } from "./binary.ts"
import type { Field } from "./type.ts"

/** How to read one field of a record. `target` is undefined if the reader's type lacks the field. */
export interface Step {
  readonly name: string
  readonly read: (input: Input) => unknown
  readonly target: Field | undefined
}

export type ReadFields = (input: Input) => PlainObject

/** Returns undefined where the runtime forbids code generation. */
export const generateReadFields = (steps: ReadonlyArray<Step>, constants: PlainObject = {}): ReadFields | undefined => {
  const source = new Source()
  const fields = [
    ...Object.entries(constants).map(([name, value]) => ({ name, value: source.constant(value), nullAs: undefined })),
    ...steps.flatMap(({ target }, i) => target === undefined ? [] : [{ ...target, value: `v${i}` }])
  ]
  // In an object literal this name would set the prototype.
  if (fields.some(({ name }) => name === "__proto__")) return undefined
  const properties = fields.filter(({ nullAs }) => nullAs !== "absent")
    .map(({ name, nullAs, value }) => `${quoted(name)}: ${value}${nullAs ? " ?? undefined" : ""}`)
  const optional = fields.filter(({ nullAs }) => nullAs === "absent")
  const fail = source.constant((i: number, thrown: unknown) => inField(steps[i].name, thrown))
  try {
    return source.evaluate(`(input) => {
      let i = 0
      try {
        ${steps.map(({ read }, i) => `i = ${i}; const v${i} = ${source.constant(read)}(input)`).join("\n")}
        const record = { ${properties.join()} }
        ${optional.map(({ name, value }) => `if (${value} !== null) record[${quoted(name)}] = ${value}`).join("\n")}
        return record
      } catch (thrown) {
        throw ${fail}(i, thrown)
      }
    }`)
  } catch {
    return undefined
  }
}
