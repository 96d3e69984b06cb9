/**
 * All that users store, by subject. Each subject has a file of samples in `test/fixtures/stored`.
 */
import { claims } from "./formats/claims.ts"
import { commandLine } from "./formats/commandLine.ts"
import { entries } from "./formats/entries.ts"
import { locks } from "./formats/locks.ts"
import { positions } from "./formats/positions.ts"
import { tables } from "./formats/tables.ts"
import { values } from "./formats/values.ts"
import type { Format } from "./sample.ts"

export const subjects: Readonly<Record<string, Readonly<Record<string, Format>>>> = {
  claims,
  commandLine,
  entries,
  locks,
  positions,
  tables,
  values
}
