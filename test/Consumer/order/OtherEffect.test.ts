/** An ordered loop says at its start if the installed Effect lacks a private field that it reads. */
import { assert, it } from "@effect/vitest"
import { execFile } from "node:child_process"
import { promisify } from "node:util"

it.each([
  { field: "register", ordered: ["effect_unsupported"] },
  { field: "_children", ordered: ["effect_unsupported"] },
  { field: "unusedField", ordered: [] }
])(
  "with another name for $field, an ordered loop logs $ordered, and handles its messages",
  async ({ field, ordered }) => {
    const { stdout } = await promisify(execFile)(process.execPath, [`${import.meta.dirname}/renamedField.ts`, field])
    assert.deepStrictEqual(JSON.parse(stdout), { ordered, unordered: [] })
  }
)
