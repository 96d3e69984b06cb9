/**
 * The CPU time of a message on TestBroker, as a multiple of an empty fiber's. Exit code 1 if a path costs 20 of those or more.
 */
import { Effect } from "effect"
import { Consumer, Producer } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { paths, topic, values } from "../test/support/hotPaths.ts"

const cpuMicros = () => Object.values(process.cpuUsage()).reduce((a, b) => a + b)

/** A fiber for each message, which does nothing. */
const yardstick = Effect.forEach(values, () => Effect.yieldNow, { concurrency: 100, discard: true })

const cpuOf = Effect.fnUntraced(function*(work: Effect.Effect<unknown, unknown>) {
  const start = cpuMicros()
  yield* work
  return cpuMicros() - start
})

for (const [name, , path] of paths) {
  await Effect.gen(function*() {
    const producer = yield* Producer.make({ topic })
    const consumer = yield* Consumer.make({ topic, subscription: "s", maxMessagesPerPull: 500 })
    let lowest = Infinity
    for (let round = 0; round < 3; round++) {
      yield* producer.sendAll(values)
      lowest = Math.min(lowest, (yield* cpuOf(path(producer, consumer))) / (yield* cpuOf(yardstick)))
    }
    console.log(`${name}: ${lowest.toFixed(1)}`)
    if (lowest >= 20) process.exitCode = 1
  }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()), Effect.runPromise)
}
