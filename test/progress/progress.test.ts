/**
 * Every large message arrives, in order and in bounded time. `HISTORIES` sets the number of histories, and `FIRST_HISTORY` the
 * first seed.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Random } from "effect"
import { runToEnd } from "../sweep/time.ts"
import { logged } from "../Warnings/support.ts"
import { type History, historyOf, poolHistoryOf } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { play, Record } from "./play.ts"

const first = Number(process.env["FIRST_HISTORY"] ?? 0)

const count = Number(process.env["HISTORIES"] ?? 100)
/** In this rare history, orphans reach a Shared consumer only after it has waited behind another one. */
const rare = 3356
/** In this one, an aborted copy lies between the chunks of the oldest message. */
const rarePool = 247

const check = (title: string, seed: number, generate: (seed: number) => History) =>
  it(`${title} ${seed}`, async () => {
    const history = generate(seed)
    const record = new Record()
    const exit = await runToEnd(logged((log) => Effect.as(Random.withSeed(play(history, record, log), seed), log)))
    const outline = JSON.stringify({
      ...history,
      writers: history.writers.length,
      mishap: history.writers.flat().find(({ mishap }) => mishap)?.mishap,
      twists: history.writers[0].map(({ twist }) => twist)
    })
    assert.isDefined(exit, `it never ends: ${outline}`)
    const codes = new Set((await Effect.runPromise(exit)).codes())
    const faults = faultsOf(history, record)
    assert.strictEqual(faults.length, 0, `${faults.slice(0, 4).join("; ")}: ${outline}, warnings: ${[...codes]}`)
  })

const seeds = (length: number) => Array.from({ length }, (_, i) => first + i)

for (const seed of new Set([...seeds(count), rare])) check("history", seed, historyOf)
for (const seed of new Set([...seeds(Math.ceil(count / 4)), rarePool])) check("pool", seed, poolHistoryOf)
