/** Long pauses between the chunks of a message, on a real broker. With `FULL_SIZE=1` the frozen producer has the default times. */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { spawn } from "node:child_process"
import { randomBytes } from "node:crypto"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { Consumer, Producer } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { broker, isFull, newTopic, onPulsar } from "./support.ts"

const work = { subscription: "work", type: "keyShared", initialPosition: "earliest" } as const

describe("a pause between two chunks", { concurrent: true }, () => {
  onPulsar("fails the send of a frozen producer, whose repeat arrives", () =>
    Effect.gen(function*() {
      const { adminUrl, serviceUrl } = broker()
      const sendTimeout = isFull ? 30_000 : 4000
      const topic = yield* newTopic()
      const { run } = yield* Consumer.make({
        ...work,
        topic,
        assembly: "stream",
        deadLetter: { maxRedeliverCount: 2, initialSubscription: "support" },
        chunks: { onIncomplete: "deadLetter", expireIncompleteAfter: 2 * sendTimeout, cleanupInterval: sendTimeout }
      })
      const whole: Array<unknown> = []
      yield* Effect.forkScoped(run(({ key, value }) => Effect.map(Stream.runDrain(value), () => whole.push(key))))
      const args = [join(import.meta.dirname, "frozenProducer.ts"), serviceUrl, topic.name, String(sendTimeout)]
      const child = yield* Effect.acquireRelease(
        Effect.sync(() => spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] })),
        (child) => Effect.sync(() => child.kill("SIGKILL"))
      )
      const outcomes = text(child.stdout)
      const stored = async () => (await admin(adminUrl).internalStats(topic.name)).entriesAddedCounter
      yield* eventually("the first chunks", stored, (count) => count >= 2, 60)
      child.stdin.end("freeze")
      yield* Effect.sleep(4 * sendTimeout)
      child.kill("SIGCONT")
      assert.strictEqual(yield* Effect.promise(() => outcomes), "TimeoutError\nstored\n")
      yield* eventually("the repeat", Effect.sync(() => whole.length), (count) => count > 0, 60)
      assert.deepStrictEqual(whole, ["repeated"])
    }))

  onPulsar("under a dispatch rate limit only delays a message on Key_Shared", () =>
    Effect.gen(function*() {
      const rate = { dispatchThrottlingRateInMsg: -1, dispatchThrottlingRateInByte: 300_000, ratePeriodInSecond: 1 }
      const topic = yield* newTopic({ policies: { subscriptionDispatchRate: rate } })
      const consumer = yield* Consumer.make({ ...work, topic })
      const file = randomBytes(15_000_000)
      yield* (yield* Producer.make({ topic, sending: "chunk" })).send(file, { key: "a" })
      const [took, { redeliveryCount, value }] = yield* Effect.timed(Effect.timeout(consumer.receive, "200 seconds"))
      console.log(`the message has arrived after ${took} and ${redeliveryCount} restarts`)
      assert.isTrue(file.equals(value))
    }))
})
