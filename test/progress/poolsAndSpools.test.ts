/** Pools of workers, and consumers with `chunks.spooling`. */
import { check, count, seeds } from "./check.ts"
import { type History, historyOf, mebi, poolHistoryOf } from "./history.ts"

/** In this rare history, an aborted copy lies between the chunks of the oldest message. */
const rarePool = 247

for (const seed of new Set([...seeds(Math.ceil(count / 4)), rarePool])) check("pool", seed, poolHistoryOf)

const spooled = (spooling: NonNullable<History["spooling"]>) => (seed: number) => ({
  ...(seed % 4 === 3 ? poolHistoryOf : historyOf)(seed),
  spooling
})

for (const seed of seeds(Math.ceil(count / 8))) {
  check("spool", seed, spooled({}))
  check("failing spool", seed, spooled({ maxTotalBytes: 300 * mebi }), true)
}
