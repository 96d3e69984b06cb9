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
      assert.deepInclude(await send(schema, { region: "eu", passwordHash, isAdmin: true }), { text: `{"region":"eu"}` })
    }
  })
})

describe("a key within a text that is partly random", () => {
  it.each<[string, (tenant: string, random: Random) => string]>([
    ["at its start", (tenant) => `${tenant}-${randomUUID()}`],
    ["at its end", (tenant) => `${randomUUID()}@${tenant}`],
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

it("rules out chance only once for each key that a transform reads", async () => {
  const net = vi.fn((it: any) => ({ net: it.total - (it.discount ?? 0) }))
  const codec = Codec.standard(z.looseObject({ total: z.number() }).transform(net))
  await Effect.runPromise(codec.encode({ total: 9, discount: 2 }))
  net.mockClear()
  await Effect.runPromise(codec.encode({ total: 8, discount: 3 }))
  assert.isAtMost(net.mock.calls.length, 3)
})
