/** What `Codec.standard` stores if a transform gets undeclared keys, and a part of its output is random. */
import { assert, describe, it, vi } from "@effect/vitest"
import { Effect } from "effect"
import { randomUUID } from "node:crypto"
import { z } from "zod"
import * as Codec from "../../../src/Codec.ts"
import { type Random, seeded } from "../randomDefinitions.ts"
import { passwordHash, send } from "./sending.ts"

class Tagged {
  readonly #kind = "tagged"
  readonly #tag: unknown
  constructor(tag: unknown) {
    this.#tag = tag
  }
  get tag() {
    return this.#tag
  }
  toJSON() {
    return this.#kind
  }
}

class Far {
  readonly distance = 1
}
class Near extends Far {}

const draws: Array<[string, (random: Random) => unknown]> = [
  ["one of two texts", (random) => ["a", "b"][random(2)]],
  ["two texts in turn", ((count) => () => ["a", "b"][count++ % 2])(0)],
  ["a flag", (random) => random(2) === 0],
  ["a rare flag", (random) => random(10) === 0],
  ["a flag that may be absent", (random) => random(2) === 0 ? true : undefined],
  ["a flag for each item", (random) => Array.from({ length: 30 }, () => random(2) === 0)]
]

describe.each(draws)("a transform that draws %s", (_, draw) => {
  it.each<[string, (it: any) => unknown]>([
    ["a text", (it) => `${it.region}`.toUpperCase()],
    ["a number", (it) => `${it.region}`.length],
    ["an instance", (it) => new Tagged(it.region)],
    ["the choice of a class", (it) => it.region === "eu" ? new Near() : new Far()]
  ])("gets the key that it reads into %s, and no other", async (_, read) => {
    const random = seeded(1)
    const schema = z.looseObject({}).transform((it) => ({ drawn: draw(random), read: read(it) }))
    for (let i = 0; i < 100; i++) {
      assert.deepInclude(await send(schema, { region: "eu", passwordHash, isAdmin: true, rating: "b" }), {
        text: `{"region":"eu"}`
      })
    }
  })
})

describe("a key within a text that is partly random", () => {
  it.each<[string, (tenant: string, random: Random) => string]>([
    ["at its start", (tenant) => `${tenant}-${randomUUID()}`],
    ["at its end", (tenant) => `${randomUUID()}@${tenant}`],
    ["before it, without a separator", (tenant = "beta") => `${tenant}${randomUUID()}`],
    ["after it, without a separator", (tenant = "beta") => `${randomUUID()}${tenant}`],
    ["in base64", (tenant) => btoa(`${randomUUID()}${tenant}${randomUUID()}`)],
    ["in capitals", (tenant) => `${randomUUID()}/${String(tenant).toUpperCase()}/${Date.now()}`],
    ["beside one of two numbers", (tenant, random) => `${tenant}-${random(2)}`]
  ])("is stored: %s", async (_, make) => {
    const random = seeded(1)
    const schema = z.looseObject({}).transform((it: any) => ({ id: make(it.tenant, random) }))
    for (let i = 0; i < 50; i++) {
      assert.deepInclude(await send(schema, { tenant: "acme", passwordHash }), { text: `{"tenant":"acme"}` })
    }
  })
})

it("stores no key by chance that the transform has read in an earlier send", async () => {
  const random = seeded(1)
  const schema = z.looseObject({}).transform((it: any) => ({ n: random(2), length: it.consent ? it.email?.length : 0 }))
  const agreed = { consent: true, email: "a@example.com" }
  assert.deepInclude(await send(schema, agreed), { text: JSON.stringify(agreed) })
  for (let i = 0; i < 100; i++) assert.deepInclude(await send(schema, { email: agreed.email }), { text: "{}" })
})

describe("a key that equals what the transform would take without it", () => {
  const now = 1_800_000_000_000
  const random = seeded(1)

  it.for<[string, unknown, (given: any) => unknown]>([
    ["the current time", now, (it = Date.now()) => it],
    ["the current time in a Date", now, (it = Date.now()) => new Date(it)],
    ["the current time as text", new Date(now).toISOString(), (it = Date.now()) => new Date(it)],
    ["a random choice", "b", (it = ["a", "b"][random(2)]) => it],
    ["a random flag", true, (it = random(2) === 0) => it]
  ])("is stored: %s", async ([, given, read], { onTestFinished }) => {
    vi.useFakeTimers({ toFake: ["Date"], now })
    onTestFinished(() => void vi.useRealTimers())
    const make = (it: any) => ({ made: read(it.given) })
    for (const schema of [z.looseObject({}).transform(make), z.preprocess(make, z.object({ made: z.any() }))]) {
      for (let i = 0; i < 30; i++) {
        const { text } = await send(schema, { given, passwordHash })
        assert.deepStrictEqual(JSON.parse(text!).given, given)
        assert.notInclude(text, passwordHash)
      }
    }
  })
})

describe("a default with few values", () => {
  const random = seeded(1)
  const [group, draw] = [z.enum(["a", "b"]), () => (["a", "b"] as const)[random(2)]]

  it("fails each send if a preprocessor would ignore it", async () => {
    const schema = z.preprocess((it: any) => ({ abGroup: it.ab_group }), z.object({ abGroup: group.default(draw) }))
    for (let i = 0; i < 100; i++) {
      assert.include((await send(schema, {})).error, "the default of abGroup can't be stored")
    }
  })

  it("fails each send if the schema can't read it back", async () => {
    const schema = z.object({ at: z.date().default(() => new Date(random(2))) })
    for (let i = 0; i < 100; i++) assert.include((await send(schema, {})).error, "the default of at can't be stored")
  })

  it("is stored in place of a refused value", async () => {
    const schema = z.object({ group: group.catch(draw) })
    for (let i = 0; i < 100; i++) assert.match((await send(schema, { group: "z" })).text!, /"[ab]"/)
  })
})

it("rules out chance only once for each key that a transform reads", async () => {
  const net = vi.fn((it: any) => ({ net: it.total - (it.discount ?? 0) }))
  const codec = Codec.standard(z.looseObject({ total: z.number() }).transform(net))
  await Effect.runPromise(codec.encode({ total: 9, discount: 2 }))
  net.mockClear()
  await Effect.runPromise(codec.encode({ total: 8, discount: 3 }))
  assert.isAtMost(net.mock.calls.length, 3)
})
