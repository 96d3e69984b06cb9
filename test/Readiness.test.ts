import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { HttpRouter, HttpServerRequest, HttpServerResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { Consumer, Producer, Readiness } from "../src/index.ts"
import { topic, topicName } from "./support/memoryClient.ts"
import { program } from "./Warnings/support.ts"

describe("readiness", () => {
  it.effect(
    "an outage counts only after the tolerance, and until the reconnect",
    program(function*(_, broker) {
      assert.isTrue(yield* Readiness.isReady())
      yield* Consumer.make({ topic, subscription: "s" })
      yield* broker.stop
      yield* TestClock.adjust("29 seconds")
      assert.isTrue(yield* Readiness.isReady())
      assert.isFalse(yield* Readiness.isReady({ tolerance: "10 seconds" }))
      yield* TestClock.adjust("2 seconds")
      assert.isFalse(yield* Readiness.isReady())
      yield* broker.start
      yield* TestClock.adjust("20 seconds")
      assert.isTrue(yield* Readiness.isReady())
    })
  )

  it.effect(
    "the route answers 503 at once when a producer has failed for good",
    program(function*(_, broker) {
      const app = yield* HttpRouter.toHttpEffect(Readiness.layer())
      const request = HttpServerRequest.fromWeb(new Request("http://localhost/ready"))
      const ask = Effect.flatMap(
        Effect.provideService(app, HttpServerRequest.HttpServerRequest, request),
        (response) => Effect.promise(async () => [response.status, await HttpServerResponse.toWeb(response).json()])
      )
      const producer = yield* Producer.make({ topic })
      assert.deepStrictEqual(yield* ask, [200, { pulsar: "Connected" }])
      broker.terminate(topicName)
      yield* Effect.forkScoped(Effect.ignore(producer.send("a")))
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* ask, [503, { pulsar: "Failed" }])
    })
  )
})
