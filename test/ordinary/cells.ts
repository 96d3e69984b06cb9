/** A cell is one worker in one trouble, such as `projector/unload`. */
import { effectWorkers } from "./effectWorkers.ts"
import { promiseWorkers } from "./promiseWorkers.ts"
import { specialWorkers } from "./specialWorkers.ts"
import { type Trouble, troubles, usualTroubles } from "./troubles.ts"
import type { Worker } from "./worker.ts"

const usualWorkers = { ...effectWorkers, ...promiseWorkers }
const workers = { ...usualWorkers, ...specialWorkers }

export type WorkerName = keyof typeof workers
export type TroubleName = keyof typeof troubles
export type Cell = `${WorkerName}/${TroubleName}`

const namesOf = <A extends object>(record: A) => Object.keys(record) as Array<keyof A>

/** Each of these workers in each of these troubles, by default in all. */
export const cellsOf = (names: ReadonlyArray<WorkerName>, among: ReadonlyArray<TroubleName> = namesOf(troubles)) =>
  names.flatMap((worker) => among.map((trouble): Cell => `${worker}/${trouble}`))

/** The cells that run. All workers in all troubles would take too long. */
export const cells: ReadonlyArray<Cell> = [
  ...cellsOf(namesOf(usualWorkers), namesOf(usualTroubles)),
  ...cellsOf(["backlog"], ["restart", "kill", "cut"]),
  ...cellsOf(["backlogByKey", "backlogIterating"], ["kill"]),
  ...cellsOf(["large", "largeBesideIdle"], ["none", "kill"]),
  ...cellsOf(["untimedJobs", "timedJobs"], ["none", "unload", "cut"]),
  ...cellsOf(["projector", "timedProjector", "biller", "careless"], ["slowCall", "hang", "hangAndUnload"]),
  "timedJobs/hangAndUnload",
  ...cellsOf(["biller", "retrying", "auditing", "notifying"], ["invalidEvent"]),
  ...cellsOf(["biller", "archiver", "pool"], ["unevenUnload"]),
  ...cellsOf(["plain", "timedProjector", "manyTenants", "iterating"], ["trickle"])
]

export const partsOf = (cell: Cell): { readonly worker: Worker; readonly trouble: Trouble } => {
  const [worker, trouble] = cell.split("/") as [WorkerName, TroubleName]
  return { worker: workers[worker], trouble: troubles[trouble] }
}
