/**
 * Decodes deeply nested JSON, and prints the outcomes. `Memory.test.ts` runs it in a small heap.
 */
import { Effect, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { callsBeforeCompiling, compileParser } from "../../../src/Codec/effectSchema/schemaParser.ts"

const outcomeOf = (codec: Codec.Codec<any>, depth: number, leaf: string): string =>
  Effect.runSync(Effect.match(codec.decode(Buffer.from(`{"l":`.repeat(depth) + leaf + "}".repeat(depth))), {
    onSuccess: () => "read",
    onFailure: ({ _tag }) => _tag
  }))

const List: Schema.Codec<any> = Schema.Struct({ l: Schema.NullOr(Schema.suspend(() => List)) })
const lists = Codec.json(List, { definition: false })
let depth = 5000
while (outcomeOf(lists, depth, "null") !== "read") depth = Math.floor(0.95 * depth)
for (let i = 0; i < 2 * callsBeforeCompiling; i++) outcomeOf(lists, 2, " null")
// The codec has asked for the compiler first, so it has it by now.
await compileParser(Schema.Null.ast)
await new Promise(setImmediate)
console.log(`after many values: ${outcomeOf(lists, Math.floor(0.95 * depth), "null")}`)

const l = Schema.suspend((): Schema.Codec<any> => Tree)
const Tree = Schema.Union([Schema.Struct({ l, a: Schema.Int }), Schema.Struct({ l, b: Schema.Int }), Schema.Int])
const trees = Codec.json(Tree, { definition: false })
for (const depth of [20, 200, 2000]) console.log(`wrong leaf at depth ${depth}: ${outcomeOf(trees, depth, `"wrong"`)}`)
