/** The watch's decisions, by tables. */
import { assert, it } from "@effect/vitest"
import {
  type Held,
  judgeHeld,
  judgeOldest,
  judgeSearched,
  type Oldest,
  type Searched
} from "../../../../../src/Consumer/session/watch/chunked/verdicts.ts"

const seconds = Array.from({ length: 4000 }, (_, i) => i)

/** The first second of silence in which the message is restarted, or -1. */
const restartedAt = (facts: Pick<Held, "restarts" | "topic" | "type">) =>
  seconds.findIndex((second) => {
    const times = { patience: 10_000, quiet: 1000 * second, silence: 1000 * second }
    return judgeHeld({ isTraced: true, hasExpired: false, isSuspect: false, ...times, ...facts }) === "restart"
  })

it.each(
  [
    ["shared", "waiting", [10, 20, 40, 60, 60]],
    ["keyShared", "passed", [10, 20, 40, 60, 60]],
    ["shared", "unknown", [10, 20, 40, 80, 3600]],
    ["singleActive", "passed", [10, 20, 40, 80, 3600]]
  ] as const
)("each restart doubles the wait, up to a limit: %s, %s", (type, topic, waits) => {
  assert.deepStrictEqual([0, 1, 2, 3, 2000].map((restarts) => restartedAt({ restarts, topic, type })), [...waits])
})

it.each(["shared", "keyShared", "singleActive"] as const)("a producer's pause is no stall: %s", (type) => {
  for (const topic of ["nothing", "unread"] as const) assert.strictEqual(restartedAt({ restarts: 0, topic, type }), -1)
})

const oldest = {
  mayBlockOthers: false,
  rescueAfter: 120_000,
  sharesGrace: false,
  unlocked: 0,
  expiry: 60_000,
  onExpiry: "keep"
} as const

it.each<[Partial<Oldest> & Pick<Oldest, "kind">, string]>([
  [{ kind: "small" }, ""],
  [{ kind: "whole" }, "stalled at 35"],
  [{ kind: "whole", rescueAfter: undefined, unlocked: 30_000 }, "stalled at 35"],
  [{ kind: "whole", unlocked: 20_000 }, "stalled at 35"],
  [{ kind: "whole", unlocked: 30_000 }, "stalled at 35, rescue at 120"],
  [{ kind: "whole", rescueAfter: 20_000 }, "stalled at 35"],
  [{ kind: "whole", rescueAfter: 300_000, unlocked: 30_000 }, "stalled at 35, rescue at 300"],
  [{ kind: "small", unlocked: 30_000 }, ""],
  [{ kind: "unread", rescueAfter: 20_000 }, "stalled at 35"],
  [{ kind: "unfinished", rescueAfter: 20_000 }, "unfinished at 120"],
  [{ kind: "unfinished", mayBlockOthers: true }, "stalled at 35"],
  [{ kind: "unfinished", onExpiry: "settle" }, "expired at 120"],
  [{ kind: "unfinished", onExpiry: "settle", mayBlockOthers: true }, "stalled at 35, expired at 60"],
  [{ kind: "dead" }, "dead at 120"],
  [{ kind: "dead", mayBlockOthers: true }, "dead at 60"],
  [{ kind: "dead", onExpiry: "redeliver" }, "unfinished at 120"]
])("the oldest message %j: %s", (facts, expected) => {
  const actions = seconds.map((second) => judgeOldest({ ...oldest, waited: 1000 * second, ...facts }))
  const changes = actions.flatMap((action, i) => action === (actions[i - 1] ?? "wait") ? [] : `${action} at ${i}`)
  assert.strictEqual(changes.join(", "), expected)
})

const searched: Searched = {
  elsewhere: 8,
  waiting: 0,
  withHandlers: 0,
  rescue: "none",
  end: "topicEnd",
  hasChunks: true,
  isAtSlowHandler: false,
  leftOut: "none",
  ofLater: [],
  hasLaterUpload: false,
  stood: 60_000
}

it.each<[Partial<Searched>, string | undefined]>([
  [{}, undefined],
  [{ ofLater: [4] }, "laterMessage"],
  [{ ofLater: [4], isAtSlowHandler: true }, "behindHandler"],
  [{ ofLater: [8], isAtSlowHandler: true }, undefined],
  [{ ofLater: [8], isAtSlowHandler: true, stood: 600_000 }, "behindHandler"],
  [{ ofLater: [2, 2, 4], isAtSlowHandler: true }, "behindHandler"],
  [{ ofLater: [4, 4], isAtSlowHandler: true }, undefined],
  [{ ofLater: [4], waiting: 5 }, undefined],
  [{ ofLater: [4], end: "midway" }, undefined],
  [{ hasLaterUpload: true }, "laterMessage"],
  [{ hasLaterUpload: true, waiting: 8 }, undefined],
  [{ end: "limit", ofLater: [4] }, "laterMessage"],
  [{ end: "limit" }, "beyondSearch"],
  [{ end: "limit", hasChunks: false }, undefined],
  [{ end: "limit", withHandlers: 50 }, undefined],
  [{ end: "refused" }, "refused"],
  [{ rescue: "failing" }, "failingRescue"],
  [{ leftOut: "oldest", end: "midway" }, "abortedChunks"],
  [{ leftOut: "later" }, "abortedChunks"],
  [{ leftOut: "later", waiting: 8 }, undefined]
])("a search with %j: %s", (facts, cause) => assert.strictEqual(judgeSearched({ ...searched, ...facts }), cause))
