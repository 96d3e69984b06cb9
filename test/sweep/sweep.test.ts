/** A seeded sample of `npm run verify -- sweep`. */
import { assert, describe, it } from "@effect/vitest"
import * as api from "../../src/index.ts"
import { random } from "../chaos/Schedule.ts"
import { fits } from "./program.ts"
import { disturbancesOf, programs, runOnce } from "./sweep.ts"

const runsPerProgram = 4

/** Faults that a sample would mostly miss, because only a few frames show what they do. */
const always: Readonly<Record<string, RegExp>> = {
  "transactions": /^(ACK_RESPONSE cut|(SEND|ADD_PARTITION_TO_TXN) pause40)/,
  "seek-that-is-lost": /^GET_LAST_MESSAGE_ID error/,
  "redeliver-non-durable": /^(MESSAGE cut|GET_LAST_MESSAGE_ID (cut|pause40))/,
  "termination-announced-early": /^GET_LAST_MESSAGE_ID (error|pause40)/,
  "read-terminated": /^MESSAGE pause4$/,
  "read-terminated-compacted": /^MESSAGE pause4$/,
  "read-terminated-last": /^(MESSAGE (cut|pause4)|SUBSCRIBE notReady)$/,
  "read-terminated-old-broker": /^MESSAGE pause4$/,
  "read-replaced-topic": /^GET_LAST_MESSAGE_ID (error|pause6)/
}

describe("a pause, a cut or an error at a frame changes no result", () => {
  Object.keys(programs).forEach((name, seed) =>
    it(name, async () => {
      const next = random(seed + 1)
      const { frames, problem } = await runOnce(api, name)
      assert.isUndefined(problem, problem)
      const all = disturbancesOf(frames)
      const share = runsPerProgram / all.length
      for (const disturbance of all) {
        if (next() > share && !always[name]?.test(`${frames[disturbance.frame].name} ${disturbance.fault}`)) continue
        const { problem } = await runOnce(api, name, disturbance)
        assert.isUndefined(problem, problem)
      }
    })
  )
})

it("the sweep refuses a short, reordered or repeated result, and a gap before an error", () => {
  const judge = (results: string, hasFailed = false) => fits(programs["read"], results.split(" "), hasFailed)
  assert.deepStrictEqual([judge("a1 a2 a3 a4 a5"), judge("a1 a2", true)], [true, true])
  assert.notInclude([judge("a1 a2"), judge("a1 a3 a2 a4 a5"), judge("a1 a1 a2 a3 a4 a5"), judge("a1 a3", true)], true)
})
