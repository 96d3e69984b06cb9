/**
 * A compiled schema gives the values and the errors of the interpreted one.
 */
import { assert, describe, it } from "@effect/vitest"
import { Arbitrary, Effect, Exit, Result, Schema, SchemaAST, SchemaParser } from "effect"
import { deepStrictEqual } from "node:assert"
import { afterEach, vi } from "vitest"
import * as Codec from "../../../src/Codec.ts"
import { callsBeforeCompiling, compileParser } from "../../../src/Codec/effectSchema/schemaParser.ts"
import { jsonFormOf } from "../../../src/Codec/json/effectForm.ts"
import { damaged } from "../damaged.ts"
import { seeded } from "../randomDefinitions.ts"
import { schemas } from "../randomSchemas.ts"
import { programs, refused } from "../released.ts"

const inWords = Result.mapError((issue: Schema.SchemaError["issue"]) => new Schema.SchemaError(issue).message)

const assertSameParser = async (ast: SchemaAST.AST, inputs: ReadonlyArray<unknown>) => {
  const plain = SchemaParser.decodeUnknownResult(Schema.make<Schema.Codec<unknown>>(ast))
  const compiled = await compileParser(ast)
  for (const input of inputs) {
    for (const options of [undefined, { onExcessProperty: "error" } as const]) {
      // Chai can't compare maps whose values have a key `toString`.
      deepStrictEqual(inWords(compiled(input, options)), inWords(plain(input, options)))
    }
  }
}

const outcomeOf = <A>(effect: Effect.Effect<A, { readonly message: string }>) =>
  Effect.runSyncExit(Effect.mapError(effect, ({ message }) => message))

/** Everything that a codec makes of its values, of wrong values, and of their bytes with one byte changed. */
const outcomesOf = (codec: Codec.Codec<any>, values: ReadonlyArray<unknown>) => {
  const random = seeded(1)
  return values.flatMap((value) => {
    const bytes = Effect.runSync(codec.encode(value))!
    return Array.from({ length: 40 }, (_, i) => {
      const at = random(bytes.length)
      const changed = i === 0 ? bytes : Buffer.from(bytes).fill(48 + random(10), at, at + 1)
      return [
        outcomeOf(codec.encode(i === 0 ? value : damaged(value, random))),
        outcomeOf(codec.decode(changed, { schema: codec.schemaInfo }))
      ]
    })
  })
}

/** Uses a codec until it asks for the compiler, and waits for that. */
const warmUp = async (codec: Codec.Codec<any>, value: unknown) => {
  for (let i = 0; i < callsBeforeCompiling; i++) {
    Effect.runSync(Effect.flatMap(codec.encode(value), (bytes) => codec.decode(bytes, { schema: codec.schemaInfo })))
  }
  await vi.dynamicImportSettled()
}

class Item extends Schema.Class<Item>("Item")({ sku: Schema.String, count: Schema.Int }) {}
const item = new Item({ sku: "a", count: 1 })
const itemCodecs = { json: () => Codec.json(Item), avro: () => Codec.avro(Item) }

afterEach(() => vi.unstubAllGlobals())

describe("a compiled schema", () => {
  it.effect.prop(
    "a compiled schema treats any valid or damaged value as the interpreted schema does",
    {
      given: Arbitrary.flatMap(
        schemas,
        (schema) => Arbitrary.map(Arbitrary.schema(schema), (value) => ({ value, schemaOf: () => schema }))
      ),
      seed: Schema.Int
    },
    ({ given: { schemaOf, value }, seed }) =>
      Effect.promise(async () => {
        const random = seeded(seed)
        const ast = jsonFormOf(schemaOf())
        const json = Schema.encodeUnknownSync(Schema.make<Schema.Codec<unknown>>(ast))(value)
        const withDamaged = (right: unknown) => [right, ...Array.from({ length: 5 }, () => damaged(right, random))]
        await assertSameParser(ast, withDamaged(json))
        await assertSameParser(SchemaAST.flip(ast), withDamaged(value))
      }),
    { arbitrary: { runs: 300 } }
  )

  it.each(Object.keys(programs).filter((name) => !name.startsWith("Protobuf") && !(name in refused)))(
    "compiling changes no bytes, value or error of the codec %s",
    async (name) => {
      const { make, values } = programs[name]
      // Nothing is compiled before the first await.
      const interpreted = outcomesOf(make(Codec), values)
      const codec = make(Codec)
      await warmUp(codec, values[0])
      assert.deepStrictEqual(outcomesOf(codec, values), interpreted)
    }
  )

  it.each(["json", "avro"] as const)(
    "Codec.%s compiles a private copy of its schema once it is used often",
    async (format) => {
      const generate = vi.fn(Function)
      vi.stubGlobal("Function", generate)
      const codec = itemCodecs[format]()
      await warmUp(codec, item)
      generate.mockClear()
      Schema.encodeSync(Item)(Schema.decodeSync(Item)({ sku: "b", count: 2 }))
      assert.strictEqual(generate.mock.calls.length, 0)
      Effect.runSync(codec.encode(item))
      assert.isAbove(generate.mock.calls.length, 0)
    }
  )

  it.each(["json", "avro"] as const)("Codec.%s works where code generation is forbidden", async (format) => {
    vi.stubGlobal("Function", () => {
      throw new EvalError("code generation from strings is disallowed")
    })
    const codec = itemCodecs[format]()
    await warmUp(codec, item)
    const back = Effect.flatMap(codec.encode(item), (bytes) => codec.decode(bytes, { schema: codec.schemaInfo }))
    assert.deepStrictEqual(outcomeOf(back), Exit.succeed(item))
  })
})
