/** The memory of a consumer with messages of 1 KB on 2,000 topics, of which 100 are down. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { manyTenants } from "./manyTenants.ts"

const defaultMaxReceiveBytes = 64 * 2 ** 20

it.live.each(
  [
    { type: "keyShared", scope: "key" },
    { type: "keyShared", scope: "topic" },
    { type: "shared", scope: "key" }
  ] as const
)(
  "pile-ups add at most maxReceiveBytes to an idle consumer, and the other topics go on: $type, $scope",
  ({ scope, type }) =>
    Effect.gen(function*() {
      const { idle, pileUp, sendToQuiet } = yield* manyTenants(2000, type, scope)
      for (const step of [pileUp, sendToQuiet(1900)]) {
        const { bytes } = yield* step
        assert.isAtMost(bytes - idle.bytes, defaultMaxReceiveBytes)
      }
    }),
  600_000
)
