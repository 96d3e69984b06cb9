/** A small run of the redelivery storm. `npm run verify -- chaos` runs the full size. */
import { assert, describe, it } from "@effect/vitest"
import { inject } from "vitest"
import { run } from "./storm/run.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("redelivery storm", () => {
  if ("missing" in given) return

  for (const type of ["shared", "keyShared"] as const) {
    it(
      `${type}: with failing handlers and killed consumers, each message is handled or dead-lettered, and not repeated after its ack receipt`,
      async () => {
        const report = await run({
          ...given,
          type,
          messages: 2000,
          consumers: 3,
          killEveryMillis: 600,
          silenceMillis: 30_000
        })
        assert.deepStrictEqual(report.violations, [])
        assert.strictEqual(report.handled + report.letters - report.both, 2000)
        assert.deepStrictEqual([report.backlog, report.ackHoles], [0, "[]"])
        assert.isAbove(report.kills, 0)
      },
      120_000
    )
  }
})
