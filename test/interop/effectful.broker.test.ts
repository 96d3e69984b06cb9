/**
 * The guide's schema with a sealed field on a real Pulsar, with a class of the Java client at the other end.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { type Context, Effect, type Schema } from "effect"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { Codec } from "../../src/index.ts"
import { read, write } from "../Codec/topics.ts"
import { missing, newTopic, serviceUrl, withClient } from "./interop.ts"
import { startJavaGolden } from "./javaGolden.ts"

type Vault = Record<"seal" | "open", (text: string) => Promise<string>>

interface Guide {
  readonly Vault: Context.Service<Vault, Vault> & { readonly make: Effect.Effect<Vault> }
  readonly Payment: Schema.Codec<{ readonly id: number; readonly note: string }, unknown, Vault, Vault>
}

/** Loads the service and the schema of the guide's program. `docs.test.ts` runs the rest of it. */
const loadGuide = (): Promise<Guide> => {
  const root = `${import.meta.dirname}/../..`
  const [, code] = /## Schemas with services[^]*?```ts test\n([^]*?)^it\.effect/m.exec(
    readFileSync(`${root}/docs/codec-reference.md`, "utf8")
  )!
  mkdirSync(`${root}/.cache`, { recursive: true })
  writeFileSync(`${root}/.cache/sealedField.ts`, code.replaceAll(/^import .*"effect-pulsar.*$/gm, ""))
  return import(`${root}/.cache/sealedField.ts`)
}

describe.skipIf(missing)("Codec.effectful with the guide's sealed field", () => {
  let peer: Awaited<ReturnType<typeof startJavaGolden>>
  beforeAll(async () => void (peer = await startJavaGolden(serviceUrl)), 300_000)
  afterAll(() => peer.stop())

  it.live.each(["json", "avro"] as const)(
    "Java reads its %s in order, and it reads Java's wider class",
    (format) =>
      withClient(Effect.gen(function*() {
        const { Payment, Vault } = yield* Effect.promise(loadGuide)
        const vault = yield* Vault.make
        const codec = yield* Effect.provideService(
          Codec.effectful(format, Payment, { namespace: "Golden" }),
          Vault,
          vault
        )
        const { name } = newTopic("sealed")
        const payments = Array.from({ length: 50 }, (_, id) => ({ id, note: `note ${id}` }))
        yield* write(name, codec, ...payments)

        const shown = yield* Effect.promise(() => peer.call("show", `payment-${format}`, name, payments.length))
        const opened = yield* Effect.forEach(shown, (line) => {
          const [, id, sealed] = /^id=(\d+) note=(\S+)$/.exec(line)!
          return Effect.promise(async () => ({ id: Number(id), note: await vault.open(sealed) }))
        })
        assert.deepStrictEqual(opened, payments)

        yield* Effect.promise(() => peer.call("make", `payment-${format}`, name, `${shown[7]} tries=2`))
        const values = yield* read(name, codec, payments.length + 1)
        assert.deepStrictEqual(values.map((it) => typeof it === "string" ? it : { ...it }), [...payments, payments[7]])
      })),
    120_000
  )
})
