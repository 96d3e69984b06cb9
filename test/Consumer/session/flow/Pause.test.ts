/** What a pause means for `maxRedeliverCount`. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer, Producer } from "../../../../src/index.ts"
import { from, test } from "../../overlapWorld.ts"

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
      const letters = () => broker.entries(deadLetter.topic).length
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

const resumeSoon = ({ resume }: Consumer.Consumer<string>) => Effect.forkDetach(Effect.delay(resume, 100))

for (const [name, loop] of Object.entries(loops).filter(([name]) => name !== "ackTimeout")) {
  test(`a handler that pauses for a moment at each failure makes a dead letter: ${name}`, function*({ broker }) {
    broker.publishRaw(from.topic.name, {}, "a")
    const retryTopic = name === "reconsumeLater" || undefined
    const consumer = yield* Consumer.make({ ...options, deadLetter: { ...deadLetter, retryTopic } })
    let attempts = 0
    const fail = Effect.failSync(() => `attempt ${++attempts}`)
    yield* Effect.forkChild(loop(consumer, Effect.all([consumer.pause, resumeSoon(consumer), fail], { discard: true })))
    yield* Effect.sleep("20 seconds")
    assert.strictEqual(attempts, 5)
    assert.lengthOf(broker.entries(deadLetter.topic), 1)
  })
}

test("a nack between pause and resume makes a dead letter", function*({ broker }) {
  broker.publishRaw(from.topic.name, {}, "a")
  const { nack, pause, receive, resume } = yield* Consumer.make(options)
  for (let i = 0; i < 5; i++) yield* Effect.all([pause, nack(yield* receive), resume])
  yield* Effect.sleep("1 second")
  assert.lengthOf(broker.entries(deadLetter.topic), 1)
})

test("a long pause that begins in the last attempt makes no dead letter", function*({ broker }) {
  broker.publishRaw(from.topic.name, {}, "a")
  const { pause, run } = yield* Consumer.make(options)
  yield* Effect.forkChild(
    run((it) => Effect.andThen(it.redeliveryCount < 3 ? Effect.void : pause, Effect.fail("down")))
  )
  yield* Effect.sleep("20 seconds")
  assert.isEmpty(broker.entries(deadLetter.topic))
})

for (const loop of ["runBatches", "runTransactions"] as const) {
  test(
    `a bad message in a batch becomes a dead letter although its group's failure has paused: ${loop}`,
    function*({ broker }) {
      yield* (yield* Producer.make({ topic: from.topic })).sendAll(["a", "bad", "c", "bad"])
      const consumer = yield* Consumer.make(options)
      const fail = Effect.all([consumer.pause, resumeSoon(consumer), Effect.fail("bad")])
      yield* Effect.forkChild(
        consumer[loop as "runBatches"]((group) => group.some((it) => it.value === "bad") ? fail : Effect.void)
      )
      yield* Effect.sleep("20 seconds")
      assert.lengthOf(broker.entries(deadLetter.topic), 2)
    }
  )
}
