/** When a consumer releases the chunks of a message that gets no further one. */
import { assert, it } from "@effect/vitest"
import { type Held, judgeHeld } from "../../src/Consumer/session/watch/verdicts.ts"

const seconds = Array.from({ length: 4000 }, (_, i) => i)

/** The first second of silence in which the message is released, or -1. */
const releasedAt = (facts: Pick<Held, "releases" | "topic" | "type">) =>
  seconds.findIndex((second) => {
    const times = { patience: 10_000, quiet: 1000 * second, silence: 1000 * second }
    return judgeHeld({ isTraced: true, hasExpired: false, isSuspect: false, ...times, ...facts }) === "release"
  })

it.each(
  [
    ["shared", "waiting", [10, 20, 40, 60, 60]],
    ["keyShared", "passed", [10, 20, 40, 60, 60]],
    ["shared", "unknown", [10, 20, 40, 80, 3600]],
    ["singleActive", "passed", [10, 20, 40, 80, 3600]]
  ] as const
)("each release doubles the wait, up to a limit: %s, %s", (type, topic, waits) => {
  assert.deepStrictEqual([0, 1, 2, 3, 2000].map((releases) => releasedAt({ releases, topic, type })), [...waits])
})

it.each(["shared", "keyShared", "singleActive"] as const)("a producer's pause is no stall: %s", (type) => {
  for (const topic of ["nothing", "unread"] as const) assert.strictEqual(releasedAt({ releases: 0, topic, type }), -1)
})
