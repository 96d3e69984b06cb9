/** What a lost connection costs a consumer with many topics and many workers. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { vi } from "vitest"
import { WorkerPool } from "../../../src/Consumer/run/workerPool.ts"
import { after } from "../order/support.ts"
import { tenants, times } from "./support.ts"

const spy = <S extends { mockRestore(): void }>(make: () => S) =>
  Effect.acquireRelease(Effect.sync(make), (made) => Effect.sync(() => made.mockRestore()))

/** How often a cut goes through all workers, each of which has a call. */
const passesAtCut = Effect.fnUntraced(function*(topics: number) {
  const names = times(topics, (i) => `t${i}`)
  const { broker, consume, send } = yield* tenants(names)
  send(...names.flatMap((name) => [`${name}/a/0`, `${name}/b/0`]))
  let interrupted = 0
  const consumer = yield* consume({ type: "exclusive" })
  const hang = () => Effect.onInterrupt(Effect.never, () => Effect.sync(() => interrupted++))
  yield* Effect.forkScoped(consumer.run(hang, { concurrency: 2 * topics, drainTimeout: 0 }))
  yield* after(100)
  const listed = yield* spy(() => vi.spyOn(WorkerPool.prototype, "running", "get"))
  const stopped = yield* spy(() => vi.spyOn(WorkerPool.prototype, "stopHandlers"))
  broker.dropConnections()
  yield* after(0)
  assert.strictEqual(interrupted, 2 * topics)
  return listed.mock.calls.length + stopped.mock.calls.length
}, Effect.scoped)

it.effect("a cut visits each running call as often with 200 topics as with 50", () =>
  Effect.gen(function*() {
    assert.deepStrictEqual([yield* passesAtCut(50), yield* passesAtCut(200)], [2, 2])
  }))
