/** Overlapping writers, and every kind of consumer. */
import { check, count, seeds } from "./check.ts"
import { historyOf } from "./history.ts"

/** In this rare history, orphans reach a Shared consumer only after it has waited behind another one. */
const rare = 3356

for (const seed of new Set([...seeds(count), rare])) check("history", seed, historyOf)
