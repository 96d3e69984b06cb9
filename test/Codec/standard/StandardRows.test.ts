/** Common schemas get whole rows of a table. A consumer gets what the library makes of the row, or the refusal's advice leads there. */
import { assert, describe, it } from "@effect/vitest"
import { cases, parsed, rows } from "./commonSchemas.ts"
import { type AnySchema, passwordHash, send, shown, whyNotStarted, withoutIds } from "./sending.ts"

/** Gives the refusals of the rows that the library accepts. */
const sendRows = async (schema: AnySchema): Promise<ReadonlyArray<string>> => {
  assert.strictEqual(whyNotStarted(schema), "")
  const refusals = []
  let accepted = 0
  for (const [name, row] of Object.entries(rows())) {
    const wanted = await parsed(schema, rows()[name])
    const { error, first, second, text } = await send(schema, row)
    assert.notInclude(text ?? error, passwordHash, name)
    assert.deepStrictEqual(row, rows()[name], name)
    if (wanted === undefined) {
      assert.isDefined(error, name)
      continue
    }
    accepted++
    if (error !== undefined) refusals.push(error)
    else assert.deepStrictEqual([withoutIds(first), second], [withoutIds(shown(wanted.value)), first], name)
  }
  assert.isAbove(accepted, 1)
  return refusals
}

describe.each(Object.entries(cases))("whole rows for a schema of %s", (_, cases) => {
  it.for(cases)("%s", async ([, schema, refusal]) => {
    const refusals = await sendRows(schema)
    if (refusal === undefined) return assert.deepStrictEqual(refusals, [])
    const [words, cured] = refusal
    assert.isNotEmpty(refusals)
    for (const it of refusals) assert.include(it, words)
    assert.deepStrictEqual(await sendRows(cured), [])
  })
})
