/** The memory that a failing key's messages keep alive. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { setImmediate } from "node:timers/promises"
import { getHeapCodeStatistics } from "node:v8"
import * as Codec from "../../../src/Codec.ts"
import { settle } from "../../support/consuming.ts"
import { heldMemory } from "../../support/memory.ts"
import { keyed } from "./support.ts"

const maxReceiveBytes = 1024 * 1024

it.effect.each([500, 1])(
  "a failing key's messages fill the budget with at most twice maxReceiveBytes, in entries of %i keys",
  (keys) =>
    Effect.gen(function*() {
      const { batch, broker, consumeAs } = yield* keyed()
      const values = new Array<string>(keys).fill("x".repeat(100))
      const entries = keys === 1 ? 600 : 345
      for (let entry = 0; entry < entries; entry++) batch(values, {}, (at) => ({ partitionKey: `key ${at}` }))
      // Measure outside Effect's run loop. V8 may have compiled the consumer into that code, and keeps it alive while the code is on the stack.
      const measure = Effect.promise(async () => {
        await setImmediate()
        broker.clearLog()
        const { buffers, heap } = heldMemory()
        // The code that V8 has compiled for this consumer goes with it, and belongs to no message.
        return buffers + heap - getHeapCodeStatistics().code_and_metadata_size
      })
      const [waiting, queued, full] = yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* consumeAs(Codec.bytes, { maxReceiveBytes, nackDelay: "1 hour", receiverQueueSize: 20 })
        let calls = 0
        yield* Effect.forkScoped(
          consumer.run(({ key }) => (calls++, key === "key 0") ? Effect.fail("down") : Effect.void)
        )
        for (let before = -1; before < calls;) {
          before = calls
          yield* Effect.all([settle, settle, settle])
        }
        return [(yield* consumer.heldKeys)[0].waiting, yield* consumer.queuedBytes, yield* measure] as const
      }))
      // The close frees what the consumer kept, and leaves the broker's state. V8 may let go a little later.
      const closed = Math.min(...yield* Effect.replicateEffect(Effect.andThen(settle, measure), 3))
      const freed = full - closed - queued
      assert.isTrue(waiting > 200 && waiting < entries - 1, `${waiting} wait`)
      assert.isTrue(freed > maxReceiveBytes / 2 && freed < 2 * maxReceiveBytes, `${freed} bytes`)
    })
)
