/** Delayed messages in a namespace whose delays are off. */
import { assert, describe } from "@effect/vitest"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Consumer, Producer } from "../../../../src/index.ts"
import { clientsOf } from "../../../PulsarAdmin/real.ts"
import { tester, texts } from "../../../PulsarAdmin/suite.ts"

const given = inject("broker")

describe.skipIf("missing" in given).concurrent("where the broker's delays are off", () => {
  if ("missing" in given) return
  const test = tester(clientsOf(given))

  for (const type of ["shared", "keyShared"] as const) {
    test(`a consumer holds a delayed message on ${type}`, function*({ namespaces, request, topics }) {
      const namespace = `public/delays-${randomUUID()}`
      yield* namespaces.create(namespace)
      yield* request("POST", `namespaces/${namespace}/delayedDelivery`, { active: false, tickTime: 1000 })
      const topic = texts(`${namespace}/t`)
      const consumer = yield* Consumer.make({ topic, subscription: "s", type, receiverQueueSize: 1 })
      const producer = yield* Producer.make({ topic })
      yield* producer.sendAll(["a", "b", "c"], { key: "k", deliverAfter: "1 hour" })
      yield* producer.send("now", { key: "k" })
      assert.strictEqual((yield* consumer.receive).value, "now")
      assert.strictEqual((yield* topics.stats(topic.name)).subscriptions["s"].unackedMessages, 4)
    })

    test(`none of more delayed messages than the budget holds is early on ${type}`, function*({ namespaces, request }) {
      const namespace = `public/delays-${randomUUID()}`
      yield* namespaces.create(namespace)
      yield* request("POST", `namespaces/${namespace}/delayedDelivery`, { active: false, tickTime: 1000 })
      const topic = texts(`${namespace}/t`)
      const consumer = yield* Consumer.make({ topic, subscription: "s", type, maxReceiveBytes: 35_000 })
      const producer = yield* Producer.make({ topic })
      yield* producer.sendAll(Array(60).fill("later"), { key: "k", deliverAfter: "1 hour" })
      yield* producer.send("now", { key: "k" })
      assert.strictEqual((yield* consumer.receive).value, "now")
    })
  }
})
