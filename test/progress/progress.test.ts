/**
 * Every large message arrives, in order and in bounded time. `HISTORIES` sets the number of histories, and `FIRST_HISTORY` the
 * first seed.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Random } from "effect"
import { OpenFile } from "../../src/Chunking/namelessFile.ts"
import { failAtRandom, MemoryDisk } from "../Consumer/memoryDisk.ts"
import { runToEnd } from "../sweep/time.ts"
import { logged } from "../Warnings/support.ts"
import { type History, historyOf, mebi, poolHistoryOf } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { play, Record } from "./play.ts"

const first = Number(process.env["FIRST_HISTORY"] ?? 0)

const count = Number(process.env["HISTORIES"] ?? 100)
/** In this rare history, orphans reach a Shared consumer only after it has waited behind another one. */
const rare = 3356
/** In this one, an aborted copy lies between the chunks of the oldest message. */
const rarePool = 247

const check = (title: string, seed: number, generate: (seed: number) => History, diskFails = false) =>
  it(`${title} ${seed}`, async () => {
    const history = generate(seed)
    const record = new Record()
    const disk = new MemoryDisk()
    const exit = await runToEnd(
      logged((log) =>
        Effect.andThen(diskFails ? failAtRandom(disk) : Effect.void, play(history, record, log)).pipe(
          Effect.provideService(OpenFile, disk.open),
          Random.withSeed(seed),
          Effect.as(log)
        )
      )
    )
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
    if (!diskFails) assert.strictEqual(disk.files.size, 0, `files stay open: ${outline}`)
  })

const seeds = (length: number) => Array.from({ length }, (_, i) => first + i)

for (const seed of new Set([...seeds(count), rare])) check("history", seed, historyOf)
for (const seed of new Set([...seeds(Math.ceil(count / 4)), rarePool])) check("pool", seed, poolHistoryOf)

const spooled = (spooling: NonNullable<History["spooling"]>) => (seed: number) => ({
  ...(seed % 4 === 3 ? poolHistoryOf : historyOf)(seed),
  spooling
})

for (const seed of seeds(Math.ceil(count / 8))) {
  check("spool", seed, spooled({}))
  check("failing spool", seed, spooled({ maxTotalBytes: 300 * mebi }), true)
}
