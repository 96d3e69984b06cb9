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
import type { History } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { play, Record } from "./play.ts"

const first = Number(process.env["FIRST_HISTORY"] ?? 0)

export const count = Number(process.env["HISTORIES"] ?? 100)

export const check = (title: string, seed: number, generate: (seed: number) => History, diskFails = false) =>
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

export const seeds = (length: number) => Array.from({ length }, (_, i) => first + i)
