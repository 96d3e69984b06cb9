/** Sends values through `Codec.standard`, and has the functions and rows that its tests share. */
import { assert } from "@effect/vitest"
import { Effect, Exit } from "effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { randomUUID } from "node:crypto"
import { inspect } from "node:util"
import * as Codec from "../../../src/Codec.ts"
import { memoize } from "../../../src/Codec/effectSchema/members.ts"
import { listOf } from "../../../src/Codec/registry/topicRules.ts"
import { unwritableBy } from "../../../src/Codec/registry/topicWriting.ts"

export type AnySchema = StandardSchemaV1<any, any>

/** Has neither fields nor `toJSON`, so only a test sees its content. */
export class Sealed {
  readonly #content: unknown
  constructor(content: unknown) {
    this.#content = content
  }
  [inspect.custom]() {
    return { sealed: this.#content }
  }
}

export const seal = (it: unknown) => new Sealed(it)
export const same = (it: any): any => it
export const camelCase = (it: any): any =>
  Object.fromEntries(Object.entries(it).map(([key, part]) => [key.replace(/_(.)/g, (_, c) => c.toUpperCase()), part]))

export const shown = (value: unknown) =>
  inspect(value, { depth: null, sorted: true, breakLength: Infinity, compact: true })

export const randomId = () => `random-${randomUUID()}`
export const withoutIds = (text: string) => text.replaceAll(/random-[\da-f-]{36}/g, "random")

export const passwordHash = "secret"
export const [row, clean] = [{ price: "1", passwordHash }, { price: "1" }]

/** All values of a schema go through one codec, so that a send would show what an earlier one has left behind. */
const senderOf = memoize((schema: AnySchema) => Codec.standard(schema))

/** Gives the stored text and what two consumers read, or the error's message. */
export const send = (schema: AnySchema, value: unknown) =>
  Effect.runPromise(Effect.gen(function*() {
    const sent = yield* Effect.exit(senderOf(schema).encode(value))
    if (Exit.isFailure(sent)) return { error: (yield* Effect.flip(sent)).message }
    const read = () => Effect.map(Codec.standard(schema).decode(sent.value), shown)
    return { text: Buffer.from(sent.value!).toString(), first: yield* read(), second: yield* read() }
  }))

/** Why a producer of a schema wouldn't start. Empty if it would. */
export const whyNotStarted = (schema: AnySchema): string => listOf(unwritableBy(senderOf(schema)))

/** A producer starts, the message has exactly this JSON, and two consumers read the same. A random id counts as `"random"`. */
export const assertStored = async (schema: AnySchema, value: unknown, json: unknown = value) => {
  const { error, first, second, text } = await send(schema, value)
  assert.strictEqual(whyNotStarted(schema), "")
  assert.strictEqual(withoutIds(text ?? error), JSON.stringify(json))
  assert.strictEqual(first, second)
}

export const assertRefused = async (schema: AnySchema, value: unknown, ...words: ReadonlyArray<string>) => {
  const { error, text } = await send(schema, value)
  for (const it of words) assert.include(error ?? `stored ${text}`, it)
  assert.notInclude(error, passwordHash)
}
