/**
 * Gives `Codec.standard` messages of up to 900 kB in which every item is wrong. `Memory.test.ts` runs this program with a small
 * heap. It prints each case that has passed.
 */
import { type } from "arktype"
import { Effect } from "effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import assert from "node:assert/strict"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"

const five = <const A>(a: A) => ({ a, b: a, c: a, d: a, e: a })
const list = (length: number, item: unknown) => Array.from({ length }, () => item)
const [empty, rows] = [list(300_000, {}), list(22_000, five("x"))]
const Row = z.object(five(z.string()))
const kinds = Array.from({ length: 40 }, (_, i) => `kind ${i}`)
const [fewEmpty, events] = [list(6600, {}), kinds.map((kind) => ({ kind, ...five("x") }))]
const nested = (leaf: unknown) => list(30, 0).reduce((inner) => ({ kind: "c", inner }), leaf)
const ZodTree: z.ZodType = z.union([
  z.string(),
  ...["a", "b", "c"].map((kind) =>
    z.object({
      kind: z.literal(kind),
      get inner() {
        return ZodTree
      }
    })
  )
])
const ValibotTree: v.GenericSchema = v.union([
  v.string(),
  ...["a", "b", "c"].map((kind) => v.object({ kind: v.literal(kind), inner: v.lazy(() => ValibotTree) }))
])

const cases: Record<string, readonly [StandardSchemaV1<any, any>, wrong: unknown, valid: unknown]> = {
  "zod": [z.array(Row), empty, rows],
  "zod, async": [z.array(Row).refine(async () => true), empty, rows],
  "zod, async without the keyword": [z.array(Row).refine(() => Promise.resolve(true)), empty, rows],
  "zod, a union": [z.union([z.array(Row), z.array(z.object({}))]), [...empty, 1], empty],
  "zod, a wide union": [
    z.array(z.union(kinds.map((it) => z.object({ kind: z.literal(it), ...Row.shape })))),
    fewEmpty,
    events
  ],
  "zod, a recursive union": [ZodTree, nested(1), nested("x")],
  "zod, a record": [z.record(z.string(), Row), { ...list(80_000, {}) }, { ...rows }],
  "zod, a check": [z.array(z.string().min(1)), list(300_000, ""), list(300_000, "x")],
  "zod, a constant catch": [z.array(Row).catch([]).refine((it) => it.length > 0), empty, rows],
  "zod, a field's callback": [z.array(Row.extend({ e: z.string().catch((it) => typeof it.value) })), empty, rows],
  "zod/mini": [mini.array(mini.object(five(mini.string()))), empty, rows],
  "zod 3": [z3.array(z3.object(five(z3.string()))), empty, rows],
  "valibot": [v.array(v.object(five(v.string()))), empty, rows],
  "valibot, a wide union": [
    v.array(v.union(kinds.map((it) => v.object({ kind: v.literal(it), ...five(v.string()) })))),
    fewEmpty,
    events
  ],
  "valibot, a recursive union": [ValibotTree, nested(1), nested("x")],
  "ArkType, a wide union": [
    type.or(...kinds.map((it) => type.raw({ kind: `'${it}'`, ...five("string") }))).array(),
    fewEmpty,
    events
  ],
  "ArkType": [type(five("string")).array(), empty, rows],
  "ArkType, a morph": [type(five("string.trim")).array(), empty, rows]
}

for (const [name, [schema, wrong, valid]] of Object.entries(cases)) {
  const decode = (value: unknown) => Codec.standard(schema).decode(Buffer.from(JSON.stringify(value)))
  assert.match((await Effect.runPromise(Effect.flip(decode(wrong)))).message, /doesn't fit its schema: (?!a check)/)
  assert.ok(JSON.stringify(await Effect.runPromise(decode(valid))) === JSON.stringify(valid))
  console.log(name)
}

const { message } = await Effect.runPromise(Effect.flip(Codec.standard(z.array(Row)).encode(empty as never)))
assert.match(message, /0\.a: is missing/)
