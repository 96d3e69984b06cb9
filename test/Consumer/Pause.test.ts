/** What a pause means for `maxRedeliverCount`. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer } from "../../src/index.ts"
import { from, test } from "./overlapWorld.ts"

type Handle = Effect.Effect<void, string>
const deadLetter = { maxRedeliverCount: 3, topic: "persistent://public/default/dead", initialSubscription: "s" }
const options = { ...from, type: "shared", nackDelay: "1 second", ackTimeout: "2 seconds", deadLetter } as const

const loops: Record<string, (consumer: Consumer.Consumer<string>, handle: Handle) => Effect.Effect<unknown, unknown>> =
  {
    run: (consumer, handle) => consumer.run(() => handle),
    runBatches: (consumer, handle) => consumer.runBatches(() => handle),
    runTransactions: (consumer, handle) => consumer.runTransactions(() => handle),
    reconsumeLater: (consumer, handle) => consumer.run(() => handle, { onFailure: () => ({ reconsumeLater: 1000 }) }),
    ackTimeout: (consumer, handle) => Effect.forever(Effect.andThen(consumer.receive, Effect.ignore(handle)))
  }

for (const [name, loop] of Object.entries(loops)) {
  test(
    `a message that fails during a pause is a dead letter only after one more attempt: ${name}`,
    function*({ broker }) {
      broker.publishRaw(from.topic.name, {}, "a")
      const retryTopic = name === "reconsumeLater" || undefined
      const consumer = yield* Consumer.make({ ...options, deadLetter: { ...deadLetter, retryTopic } })
      const letters = () => broker.topics().includes(deadLetter.topic) ? broker.entries(deadLetter.topic).length : 0
      let attempts = 0
      const pauseAtFirst = Effect.suspend(() => attempts++ === 0 ? consumer.pause : Effect.void)
      yield* Effect.forkChild(loop(consumer, Effect.andThen(pauseAtFirst, Effect.fail("down"))))
      yield* Effect.sleep(20_500)
      const inPause = attempts
      assert.isAbove(inPause, 4)
      assert.strictEqual(letters(), 0)
      yield* consumer.resume
      yield* Effect.sleep("20 seconds")
      assert.deepStrictEqual([attempts - inPause, letters()], [1, 1])
    }
  )
}

test("a handler that pauses around its work still makes a dead letter", function*({ broker, cleared }) {
  broker.publishRaw(from.topic.name, {}, "a")
  const consumer = yield* Consumer.make(options)
  let attempts = 0
  const handle = Effect.all([consumer.pause, consumer.resume, Effect.failSync(() => attempts++)])
  yield* Effect.raceFirst(consumer.run(() => handle), cleared)
  assert.deepStrictEqual([attempts, broker.entries(deadLetter.topic).length], [5, 1])
})
