/** The rule of `Codec.standard` holds for drawn schemas of each library. The judge is that library's own parse of the value. */
import { assert, describe, it, vi } from "@effect/vitest"
import { seeded } from "../randomDefinitions.ts"
import { type Drawing, type Sample, sampleOf, secretsIn } from "./drawnSchemas.ts"
import { eachLibrary, type Library } from "./libraries.ts"
import { type AnySchema, send, shown, whyNotStarted, withoutIds } from "./sending.ts"

const count = Number(process.env.GENERATED_SCHEMAS ?? 150)
const firstSeed = Number(process.env.FIRST_SEED ?? 1)

/** The words of the refusal for each broken rule. */
const refusals = {
  "undeclared key": /would get the key|removes the key|refuses this further key/,
  "late default": /comes after a transform/,
  "unstorable default": /can't be stored|would read another value/,
  // Another member may take the value, and break a rule itself.
  "union without a tag": /./
}

/** Undefined if the library refuses to build the schema, as ArkType does for members that overlap and have defaults. */
const draw = (library: Library, seed: number, dropsLooseKeys = false): (Sample & Drawing) | undefined => {
  const drawing: Drawing = {
    library,
    dropsLooseKeys,
    random: seeded(seed),
    isImpure: seed % 4 === 0,
    risks: new Set(),
    secrets: 0
  }
  try {
    return { ...sampleOf(drawing, 1 + seed % 3), ...drawing }
  } catch (thrown) {
    if ((thrown as Error).name === "ParseError") return undefined
    throw thrown
  }
}

const outputOf = async (schema: AnySchema, value: unknown): Promise<string | undefined> => {
  const result = await schema["~standard"].validate(value)
  return result.issues ? undefined : withoutIds(shown(result.value)).replaceAll("Entity ", "")
}

describe.each(eachLibrary)("a drawn schema of %s", (_, library) => {
  it(
    "property: stores no key that it drops, never fails by chance, and gives each reader its own output",
    async ({ onTestFinished }) => {
      let now = 0
      const clock = vi.spyOn(Date, "now").mockImplementation(() => now += Math.round(Math.random()))
      onTestFinished(() => clock.mockRestore())
      let sent = 0
      for (let seed = firstSeed; seed < firstSeed + count; seed++) {
        const sample = draw(library, seed)
        if (sample === undefined) continue
        const { isImpure, risks, schema, value } = sample
        const given = shown(value)
        const { error, first, second, text } = await send(schema, value)
        const about = `seed ${seed}: ${given} gives ${text ?? error}`
        assert.strictEqual(shown(value), given, about)
        for (let i = 0; i < 2; i++) {
          const again = await send(schema, value)
          assert.strictEqual(withoutIds(again.text ?? again.error), withoutIds(text ?? error), about)
        }
        if (!risks.has("late default")) assert.strictEqual(whyNotStarted(schema), "", about)
        if (error !== undefined) {
          assert.isTrue(risks.values().some((risk) => refusals[risk].test(error)), about)
          assert.isEmpty(secretsIn(error), about)
          continue
        }
        sent++
        // ArkType's own parse keeps the undeclared keys that a message leaves out.
        const judge = draw(library, seed, library.isLooseByDefault)
        if (judge === undefined) continue
        const outputs = [await outputOf(judge.schema, judge.value)]
        // Another member may accept the text of a Date, and then it reads that text.
        if (risks.has("union without a tag")) {
          outputs.push(await outputOf(judge.schema, JSON.parse(JSON.stringify(value))))
        }
        const keepsSecrets = (output: string) => secretsIn(text).every((it) => output.includes(it))
        assert.isTrue(outputs.some((it) => it !== undefined && keepsSecrets(it)), about)
        if (isImpure) continue
        assert.strictEqual(first, second, about)
        assert.include(outputs, withoutIds(first), `${about}, read as ${first} and not ${outputs}`)
      }
      assert.isAbove(sent, count / 2)
    },
    600_000
  )
})
