/**
 * Every large message arrives, in order and in bounded time. `HISTORIES` sets the number of histories, and `FIRST_HISTORY` the
 * first seed.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Random } from "effect"
import { runToEnd } from "../sweep/time.ts"
import { logged } from "../Warnings/support.ts"
import { historyOf } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { play, Record } from "./play.ts"

const first = Number(process.env["FIRST_HISTORY"] ?? 0)

const count = Number(process.env["HISTORIES"] ?? 100)
/** In this rare history, orphans reach a Shared consumer only after it has waited behind another one. */
const rare = 3356

for (const seed of new Set([...Array.from({ length: count }, (_, i) => first + i), rare])) {
  it(`history ${seed}`, async () => {
    const history = historyOf(seed)
    const record = new Record()
    const exit = await runToEnd(logged((log) => Effect.as(Random.withSeed(play(history, record), seed), log)))
    const outline = JSON.stringify({
      ...history,
      writers: history.writers.length,
      mishap: history.writers.flat().find(({ mishap }) => mishap)?.mishap
    })
    assert.isDefined(exit, `it never ends: ${outline}`)
    const codes = new Set((await Effect.runPromise(exit)).codes())
    const faults = faultsOf(history, record)
    assert.strictEqual(faults.length, 0, `${faults.slice(0, 4).join("; ")}: ${outline}, warnings: ${[...codes]}`)
  })
}
