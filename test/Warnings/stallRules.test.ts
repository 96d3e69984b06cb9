/**
 * The rules of `stalls.ts`, on random histories. The judge is the manual's sentence: a warning needs that long without progress.
 */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import * as Stalls from "../../src/Consumer/warnings/stalls.ts"
import { MessageId } from "../../src/MessageId.ts"

const limit = 5
const Second = Schema.Literals(["wait", "wait", "wait", "arrive", "receive", "ackOldest", "pause", "resume"])
const History = Schema.Array(Schema.Tuple([Second, Schema.Literals([1, 1, 2, 7, 40])])).check(Schema.isMaxLength(40))

describe("stall rules", () => {
  it.prop(
    "a stall is reported exactly when the application has made no progress for the limit",
    [History],
    ([history]) => {
      let memory = Stalls.initial(0)
      let [now, queued, takenAt, settledAt, isPaused, serial] = [0, 0, 0, 0, false, 0n]
      const held: Array<{ messageId: MessageId; since: number }> = []
      /** For each code: for how many seconds in a row its cause has stood, and the times of its reports. */
      const stood = { message_not_settled: 0, nobody_receives: 0, handler_stalled: 0 }
      const reports = {
        message_not_settled: [] as Array<number>,
        nobody_receives: [] as Array<number>,
        handler_stalled: [] as Array<number>
      }
      for (const [event, seconds] of history) {
        if (event === "arrive") queued++
        if (event === "pause" || event === "resume") isPaused = event === "pause"
        if (event === "receive" && queued > 0) {
          queued--
          takenAt = now
          stood.nobody_receives = 0
          held.push({ messageId: new MessageId(1n, serial++), since: now })
        }
        if (event === "ackOldest" && held.shift() !== undefined) {
          settledAt = now
          stood.message_not_settled = stood.nobody_receives = 0
        }
        for (let i = 0; i < seconds; i++) {
          now++
          stood.message_not_settled = held.length > 0 && !isPaused ? stood.message_not_settled + 1 : 0
          stood.nobody_receives = queued > 0 && !isPaused ? stood.nobody_receives + 1 : 0
          const delivered = held.length === 0 ? undefined : { ...held[0], topic: "t", takenAs: 0, isOvertaken: false }
          const sight = {
            now,
            isPaused,
            hasQueued: queued > 0,
            hasHandlers: false,
            handled: undefined,
            decoded: undefined,
            delivered,
            takenAt,
            settledAt
          }
          const [next, stall] = Stalls.step(memory, sight, limit)
          memory = next
          const code = held.length > 0 ? "message_not_settled" : "nobody_receives"
          if (stall !== undefined) {
            assert.strictEqual(stall.code, code)
            assert.isAtLeast(stood[code], limit)
            assert.isAtLeast(now - (reports[code].at(-1) ?? -Infinity), limit * 2 ** reports[code].length)
            reports[code].push(now)
          }
          if (stood[code] >= limit) assert.isNotEmpty(reports[code])
        }
      }
    }
  )
})
