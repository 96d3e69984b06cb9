/** A few cells with today's sources, against their bounds. `scripts/soak/ordinary.ts` runs them all, beside the last release. */
import { assert, describe, it } from "@effect/vitest"
import { join } from "node:path"
import { type Cell, partsOf } from "./cells.ts"
import { bounds, expectedFailures } from "./expectations.ts"
import { ownProblemsOf } from "./judge.ts"
import { play } from "./play.ts"
import { subscription } from "./shop.ts"
import { troubles } from "./troubles.ts"
import { loadVersion } from "./version.ts"
import type { PromiseWorker } from "./worker.ts"

const today = await loadVersion(join(import.meta.dirname, "../.."))

it.each<Cell>([
  "projector/unload",
  "biller/cut",
  "archiver/kill",
  "longJobs/unload",
  "wrapping/restart",
  "timedProjector/slowCall",
  "pool/unevenUnload",
  "plain/trickle"
])(
  "%s keeps its bounds, or fails as expected",
  async (cell) => {
    const { trouble, worker } = partsOf(cell)
    const outcome = await play(today, worker, trouble, 0)
    assert.deepStrictEqual(ownProblemsOf(cell, outcome, { bounds, expectedFailures, accepted: [] }), [])
  }
)

describe("a run shows", () => {
  type Handle = (order: string, save: () => Promise<void>, close: () => Promise<void>) => Promise<unknown>
  const playWith = (handle: Handle) => {
    const promises: PromiseWorker["promises"] = async (client, { database, orders }) => {
      const consumer = await client.subscribe({ topic: orders, subscription })
      await consumer.run(({ value }) => handle(value.order, () => database.save(value), consumer.close), {
        concurrency: 16
      })
    }
    return play(today, { processes: 1, isOrdered: true, promises }, troubles.kill, 0)
  }

  it("a loss", async () => {
    const { counts, faults } = await playWith(async (order, save) => order === "birch-1" || save())
    assert.deepStrictEqual([counts?.lost, faults], [4, []])
  })

  it("a stall", async () => {
    const { faults } = await playWith((order, save) => order === "birch-1" ? new Promise(() => {}) : save())
    assert.match(faults.join(), /have not caught up/)
  })

  it("a loop that ends", async () => {
    const { faults } = await playWith((order, save, close) => {
      if (order === "birch-1") void close()
      return save()
    })
    assert.include(faults, "a process has ended: Error: the program has returned")
  })
})
