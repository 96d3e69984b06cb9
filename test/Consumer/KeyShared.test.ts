/** The option `keyShared`: its form in the SUBSCRIBE command, and its validation. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Result } from "effect"
import { TestClock } from "effect/testing"
import * as KeyShared from "../../src/Consumer/keyShared.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import { commandsOf, stage } from "../support/consuming.ts"

const { AUTO_SPLIT, STICKY } = pulsar.proto.KeySharedMode

describe("keyShared", () => {
  it("keyShared.ranges selects STICKY mode, and no ranges select AUTO_SPLIT", () => {
    assert.deepStrictEqual(KeyShared.resolve({}), Result.succeed({ keySharedMode: AUTO_SPLIT }))
    assert.deepStrictEqual(
      KeyShared.resolve({ ranges: [[400, 65535], [0, 99], [100, 100]], allowOutOfOrder: true }),
      Result.succeed({
        keySharedMode: STICKY,
        hashRanges: [{ start: 400, end: 65535 }, { start: 0, end: 99 }, { start: 100, end: 100 }],
        allowOutOfOrderDelivery: true
      })
    )
  })

  for (
    const [ranges, says] of [
      [[], "empty"],
      [[[0, 10], [30, 40], [10, 20]], "[0,10] and [10,20], which overlap"]
    ] as const
  ) {
    it(`keyShared.ranges refuses ${JSON.stringify(ranges)}`, () => {
      const resolved = KeyShared.resolve({ ranges })
      assert.isTrue(Result.isFailure(resolved))
      if (Result.isFailure(resolved)) assert.include(resolved.failure, says)
    })
  }

  it.effect("keyShared is refused on other subscription types, and resent after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      const keyShared = { ranges: [[0, 65535]] } as const
      const error = yield* Effect.flip(consume({ type: "shared", keyShared }))
      assert.strictEqual(error.reason._tag, "InvalidConfigError")
      assert.include(error.message, "keyShared")
      assert.deepStrictEqual(commandsOf(broker, "SUBSCRIBE"), [])
      yield* consume({ type: "keyShared", keyShared })
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      const said = commandsOf(broker, "SUBSCRIBE").map(({ subscribe }) => subscribe!.keySharedMeta!)
      assert.deepStrictEqual(said.map(({ hashRanges }) => hashRanges.map(({ end, start }) => [start, end])), [
        [[0, 65535]],
        [[0, 65535]]
      ])
    }))
})
