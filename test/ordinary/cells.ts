/** A cell is one worker in one trouble, such as `projector/unload`. */
import { effectWorkers } from "./effectWorkers.ts"
import { promiseWorkers } from "./promiseWorkers.ts"
import { type Trouble, troubles } from "./troubles.ts"
import type { Worker } from "./worker.ts"

const workers = { ...effectWorkers, ...promiseWorkers }

export type WorkerName = keyof typeof workers
export type TroubleName = keyof typeof troubles
export type Cell = `${WorkerName}/${TroubleName}`

const allTroubles = Object.keys(troubles) as Array<TroubleName>

/** Each of these workers in each of these troubles, by default in all. */
export const cellsOf = (names: ReadonlyArray<WorkerName>, among: ReadonlyArray<TroubleName> = allTroubles) =>
  names.flatMap((worker) => among.map((trouble): Cell => `${worker}/${trouble}`))

export const cells: ReadonlyArray<Cell> = cellsOf(Object.keys(workers) as Array<WorkerName>)

export const partsOf = (cell: Cell): { readonly worker: Worker; readonly trouble: Trouble } => {
  const [worker, trouble] = cell.split("/") as [WorkerName, TroubleName]
  return { worker: workers[worker], trouble: troubles[trouble] }
}
