/** What the judge makes of retries beside late handlers. Random histories reach these cases too seldom to guard it. */
import { assert, it } from "@effect/vitest"
import { type History, historyOf, type Send } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { Record } from "./record.ts"

const sends = [0, 1, 2].map((place): Send => (
  { name: `a${place}`, key: "a", place, isLarge: false, handlerMillis: 0, flaw: undefined, times: 0 }
))
const history: History = {
  ...historyOf(0, { isReal: false, joinersWait: false }),
  loop: "runBatches",
  timeLimit: "ackTimeout",
  sends
}

/** Each group starts after the ack timeout of the one before it, and all of them still run when the last one starts. */
const overlapsOf = (...groups: ReadonlyArray<ReadonlyArray<number>>) => {
  const record = new Record()
  const at = (millis: number) => ({ millis, tick: millis })
  groups.forEach((places, i) => {
    const call = { worker: "w0", redeliveryCount: i, start: at(1200 * i), end: at(9000 + i), outcome: "late" } as const
    record.attempts.push(...places.map((place) => ({ ...call, send: sends[place] })))
  })
  return faultsOf(history, record, 0).flatMap(({ text }) => text.startsWith("overlap") ? text : [])
}

it("allows the retry of a late group beside the late retry of its first message", () => {
  assert.isEmpty(overlapsOf([0, 1, 2], [0], [0, 1]))
})

it("refuses a message that has no late handler of its own", () => {
  assert.isNotEmpty(overlapsOf([0], [0, 1]))
  assert.isNotEmpty(overlapsOf([0, 1], [0], [0, 1, 2]))
})

it("refuses a retry that leaves out the earlier message of a late handler", () => {
  assert.isNotEmpty(overlapsOf([0, 1, 2], [0], [1, 2]))
})
