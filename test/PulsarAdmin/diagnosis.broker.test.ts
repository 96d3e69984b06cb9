/** States of subscriptions that are staged on a real broker, and their diagnosis. */
import { assert, describe } from "@effect/vitest"
import { Effect, Schedule, Stream } from "effect"
import { inject } from "vitest"
import { Consumer, Producer, PulsarAdmin } from "../../src/index.ts"
import { compactTopic } from "../pulsar/compaction.ts"
import { until } from "../support/eventually.ts"
import { clientsOf } from "./real.ts"
import { send, tester, texts } from "./suite.ts"

const broker = inject("broker")
const stalledAfter = "1500 millis"

/** A look may meet a consumer's temporary subscription, whose verdict is left out. */
const look = (topic: string, previous?: PulsarAdmin.Diagnosis) =>
  Effect.map(PulsarAdmin.diagnose(topic, { stalledAfter, previous }), (diagnosis): PulsarAdmin.Diagnosis => ({
    ...diagnosis,
    verdicts: diagnosis.verdicts.filter(({ subscription }) => !subscription.includes("effect-pulsar-temporary"))
  }))

/** A look may fall into the moment in which a consumer subscribes again. */
const firstFinding = (topic: string) =>
  until(look(topic), ({ findings }) => findings.some(({ cause }) => cause !== "noConsumer")).pipe(
    Effect.map(({ findings }) => findings[0]),
    Effect.timeout("20 seconds")
  )

/** Looks for twice the time after which a subscription stands still. Gives the states that it saw. */
const assertNoAlarm = Effect.fnUntraced(function*(topic: string) {
  const looks = yield* Effect.forEach(Array(15), () => Effect.delay(look(topic), "200 millis"))
  assert.isEmpty(looks.flatMap(({ findings }) => findings))
  return looks.flatMap(({ verdicts }) => verdicts)
})

/** A new consumer's acknowledgement of no message counts as progress for a while, so the explanation may come in a later round. */
const assertExplained = (topic: string, explanation: RegExp) =>
  Effect.timeout(until(assertNoAlarm(topic), (verdicts) => explanation.test(verdicts.at(-1)!.message)), "1 minute")

describe.skipIf("missing" in broker).concurrent("the diagnosis on a real broker", () => {
  const test = tester(clientsOf("missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker))
  const subscription = "s"

  for (const type of ["exclusive", "failover", "shared"] as const) {
    test(`a handler that always fails is diagnosed as redelivering: ${type}`, function*(_, name) {
      const consumer = yield* Consumer.make({ topic: texts(name), subscription, type, nackDelay: "300 millis" })
      yield* (yield* Producer.make({ topic: texts(name) })).sendAll(Array(50).fill("x"))
      // Between a request for redelivery and the next delivery, the broker shows nobody who holds a message. So each look comes before the nacks.
      const round = Effect.gen(function*() {
        const held = yield* Effect.replicateEffect(consumer.receive, 50)
        const { findings } = yield* look(name)
        yield* Effect.forEach(held, (message) => consumer.nack(message))
        return findings
      })
      const [{ cause, message }] = yield* until(round, (findings) => findings.length > 0)
      assert.strictEqual(cause, "redelivering")
      assert.match(message, /again and again/)
    })
  }

  for (const type of ["exclusive", "failover"] as const) {
    test(`handlers that hang until the ack timeout are diagnosed: ${type}`, function*(_, name) {
      const consumer = yield* Consumer.make({ topic: texts(name), subscription, type, ackTimeout: "1 second" })
      yield* Effect.forkScoped(consumer.run(() => Effect.never, { concurrency: 5, drainTimeout: 0 }))
      yield* send(name, Array(5).fill("x"))
      let previous = yield* look(name)
      while (previous.findings.every(({ cause }) => cause !== "notAcknowledging" && cause !== "redelivering")) {
        assert.notStrictEqual(previous.verdicts[0].state, "ok")
        previous = yield* Effect.delay(look(name, previous), "200 millis")
      }
    })
  }

  test(
    "a consumer that keeps restarting after earlier progress is never diagnosed as ok",
    function*({ subscriptions }, name) {
      yield* subscriptions.create(name, subscription)
      yield* send(name, ["good", "poison"])
      const connect = Consumer.make({ topic: texts(name), subscription, type: "failover" })
      yield* Effect.scoped(Effect.flatMap(connect, (consumer) => Effect.flatMap(consumer.receive, consumer.ack)))
      yield* Effect.forkScoped(Effect.forever(Effect.scoped(Effect.andThen(connect, Effect.sleep("600 millis")))))
      const stateOf = ({ verdicts }: PulsarAdmin.Diagnosis) => verdicts[0].state
      let previous = yield* Effect.timeout(until(look(name), (one) => stateOf(one) === "unknown"), "20 seconds")
      while (stateOf(previous) !== "redelivering") {
        previous = yield* Effect.delay(look(name, previous), "100 millis")
        assert.notStrictEqual(stateOf(previous), "ok")
      }
    }
  )

  test("one hanging consumer is named while it still gets messages", function*(_, name) {
    const options = { topic: texts(name), subscription, type: "shared" } as const
    yield* Consumer.make({ ...options, consumerName: "hung" })
    yield* Effect.forkScoped((yield* Consumer.make({ ...options, consumerName: "well" })).run(() => Effect.void))
    const producer = yield* Producer.make({ topic: texts(name), sending: "chunk" })
    yield* Effect.forkScoped(Effect.repeat(producer.send("x"), Schedule.spaced("50 millis")))
    assert.match((yield* firstFinding(name)).message, /^consumer hung .* acknowledges none/)
  })

  test("an exceeded backlog quota is named with its subscription", function*({ subscriptions, topics }, name) {
    yield* subscriptions.create(name, subscription)
    yield* send(name, Array(40).fill("x".repeat(10_000)))
    yield* topics.setPolicies(name, { backlogQuota: { size: 10_000, policy: "producer_exception" } })
    const { cause, message } = yield* firstFinding(name)
    assert.strictEqual(cause, "blocked")
    assert.match(message, /backlog of s exceeds the backlog quota of 10000 bytes/)
  })

  for (const type of ["exclusive", "shared"] as const) {
    test(`a healthy consumer inside a large batch raises no alarm: ${type}`, function*(_, name) {
      const consumer = yield* Consumer.make({ topic: texts(name), subscription, type })
      yield* Effect.forkScoped(consumer.run(() => Effect.sleep("200 millis"), { drainTimeout: 0 }))
      yield* (yield* Producer.make({ topic: texts(name) })).sendAll(Array(1000).fill("x"))
      yield* assertExplained(name, /holds a batch/)
    })
  }

  for (const type of ["exclusive", "keyShared"] as const) {
    test(`a consumer that is held up by batches of 500 is named: ${type}`, function*(_, name) {
      const consumer = yield* Consumer.make({ topic: texts(name), subscription, type })
      yield* Effect.forkScoped(consumer.run(() => Effect.fail("bad"), { onFailure: () => ({ retryAfter: "1 hour" }) }))
      const producer = yield* Producer.make({ topic: texts(name) })
      yield* Effect.replicateEffect(producer.sendAll(Array(500).fill("x"), { key: "held" }), 20)
      // With `stalledAfter` for each message of a batch, this would take 100 seconds.
      const diagnose = PulsarAdmin.diagnose(name, { stalledAfter: "200 millis" })
      const { findings: [{ cause, message }] } = yield* Effect.timeout(
        until(diagnose, ({ findings }) => findings.length > 0, "500 millis"),
        "30 seconds"
      )
      assert.strictEqual(cause, "notAcknowledging")
      assert.include(message, "a batch of about")
    })
  }

  test("a delayed message that an Exclusive consumer keeps raises no alarm", function*(_, name) {
    yield* Effect.forkScoped((yield* Consumer.make({ topic: texts(name), subscription })).run(() => Effect.void))
    yield* (yield* Producer.make({ topic: texts(name) })).send("x", { deliverAfter: "1 hour" })
    yield* assertExplained(name, /delayed message/)
  })

  test("a chunked message that arrives slowly raises no alarm", function*(_, name) {
    yield* Effect.forkScoped((yield* Consumer.make({ topic: texts(name), subscription })).run(() => Effect.void))
    const producer = yield* Producer.make({ topic: texts(name), sending: "chunk", maxMessageSize: 1000 })
    const bytes = Stream.concat(Stream.succeed(new Uint8Array(3000)), Stream.never)
    yield* Effect.forkScoped(producer.sendStream(bytes, { length: 10_000 }))
    yield* assertExplained(name, /receiving the chunks/)
  })

  test("a slow consumer at its limit of unacknowledged messages is ok", function*({ topics }, name) {
    yield* topics.create(name)
    yield* topics.setPolicies(name, { maxUnackedPerConsumer: 10 })
    const consumer = yield* Consumer.make({ topic: texts(name), subscription, type: "shared" })
    yield* Effect.forkScoped(consumer.run(() => Effect.sleep("100 millis"), { drainTimeout: 0 }))
    yield* send(name, Array(300).fill("x"))
    yield* until(topics.stats(name), ({ subscriptions }) => subscriptions.s.lastAckedTimestamp > 0)
    assert.strictEqual((yield* assertNoAlarm(name)).at(-1)!.state, "ok")
  })

  test("the broker's own subscription raises no alarm", function*({ topics }, name) {
    const producer = yield* Producer.make({ topic: texts(name) })
    yield* producer.send("a", { key: "a" })
    yield* compactTopic(topics, name)
    yield* producer.send("b", { key: "b" })
    const { findings, verdicts } = yield* look(name)
    assert.isEmpty(findings)
    assert.include(verdicts[0], { subscription: "__compaction", state: "system" })
  })
})
