/** A history: what is sent, which messages fail, how they are consumed, and what happens meanwhile. A seed decides all of it. */
import { burstsOf, othersGoOn, type Send } from "./draw/sends.ts"
import { type Limits, setUpOf } from "./draw/setUp.ts"
import { amongTenants } from "./draw/tenants.ts"
import { troublesOf } from "./draw/troubles.ts"

export type History = ReturnType<typeof historyOf>

export const inMemory: Limits = { isReal: false, handsOverInOrder: true }

export const historyOf = (seed: number, limits: Limits) => {
  const setUp = setUpOf(seed, limits)
  const bursts = amongTenants(seed, setUp, burstsOf(seed, setUp))
  const sends: ReadonlyArray<Send> = bursts.flatMap(({ sends }) => sends)
  // Without an ordering, a nack can bring the whole backlog again, and the probes then begin at its start.
  const probesReachAll = othersGoOn(setUp) && setUp.ordering !== "none" && !limits.isReal
  return {
    seed,
    ...setUp,
    // The outage goes on until this message is a dead letter. That can take many probes, which are ten seconds apart.
    outageAwaits: probesReachAll ? sends.find(({ key }) => key === "p")?.name : undefined,
    sends,
    bursts,
    troubles: troublesOf(seed, setUp, sends, limits)
  }
}
