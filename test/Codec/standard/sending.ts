/** The classes, schemas and rows that the tests of stored keys and defaults share. */
import { Effect, Exit } from "effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { randomUUID } from "node:crypto"
import { inspect } from "node:util"
import * as v from "valibot"
import { z } from "zod"
import * as Codec from "../../../src/Codec.ts"
import { memoize } from "../../../src/Codec/effectSchema/members.ts"

export type AnySchema = StandardSchemaV1<any, any>

export class Decimal {
  readonly digits: unknown
  constructor(digits: unknown) {
    this.digits = digits
  }
}

/** Has neither fields nor `toJSON`. */
export class Sealed {
  readonly #content: unknown
  constructor(content: unknown) {
    this.#content = content
  }
  [inspect.custom]() {
    return { sealed: this.#content }
  }
}

/** Shows only a part of its content. */
export class Money {
  readonly currency = "EUR"
  readonly #amount: unknown
  constructor(amount: unknown) {
    this.#amount = amount
  }
  [inspect.custom]() {
    return { amount: this.#amount }
  }
}

export const camelCase = (it: any): any =>
  Object.fromEntries(Object.entries(it).map(([key, part]) => [key.replace(/_(.)/g, (_, c) => c.toUpperCase()), part]))

export const seal = (it: any) => new Sealed(it)
export const shown = (value: unknown) =>
  inspect(value, { depth: null, sorted: true, breakLength: Infinity, compact: true })

/** All values of a schema go through one codec, so that a send would show what an earlier one has left behind. */
export const senderOf = memoize((schema: AnySchema) => Codec.standard(schema))

/** Gives the stored text and what two consumers read, or the error's message. */
export const send = (schema: AnySchema, value: unknown) =>
  Effect.runPromise(Effect.gen(function*() {
    const sent = yield* Effect.exit(senderOf(schema).encode(value))
    if (Exit.isFailure(sent)) return { error: (yield* Effect.flip(sent)).message }
    const read = () => Effect.map(Codec.standard(schema).decode(sent.value), shown)
    return { text: Buffer.from(sent.value!).toString(), first: yield* read(), second: yield* read() }
  }))

export const passwordHash = "secret"
export const price = z.string().transform(seal)
export const item = z.object({ price })
export const valibotItem = v.object({ price: v.pipe(v.string(), v.transform(seal)) })
export const [row, clean] = [{ price: "1", passwordHash }, { price: "1" }]

export const user = z.object({ userId: z.string() })
export const [snakeRow, snakeClean] = [{ user_id: "1", password_hash: passwordHash }, { user_id: "1" }]
export const priced = z.object({ price: z.string() })

export const tree: z.ZodType = z.object({
  price,
  get next() {
    return tree.optional()
  }
})

export const camelCaseInPlace = (it: any): unknown => {
  for (const key of Object.keys(it).filter((key) => key.includes("_"))) {
    Object.assign(it, camelCase({ [key]: it[key] }))
    delete it[key]
  }
  return it
}

export const withoutBlanks = (it: any): unknown =>
  camelCase(Object.fromEntries(Object.entries(it).map(([key, part]) => [key, part === "" ? undefined : part])))

export const randomId = () => `random-${randomUUID()}`
export const withoutIds = (text: string) => text.replaceAll(/random-[\da-f-]{36}/g, "random")
