import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { HttpClient, HttpClientResponse } from "effect/http"
import { isMeant, parseId } from "../../src/cli/input/values.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import { PartitionStats } from "../../src/PulsarAdmin/answers.ts"
import { obstacleOf } from "../../src/PulsarAdmin/layouts.ts"
import { onSegment, type SubscriptionState } from "../../src/PulsarAdmin/verdict.ts"

const name = "topic://public/default/orders"
const segment = (id: number, start: number, end: number, isSealed = false): PulsarAdmin.SegmentInfo => ({
  ...{ id, start, end, isSealed },
  ...{ parents: [], buckets: 1, createdAt: 0, classicTopic: undefined }
})

describe("the admin client and scalable topics", () => {
  it("allows exactly the splits of wide active segments, and the merges of active neighbours", () => {
    const segments = [segment(0, 0, 9, true), segment(1, 10, 65_535), segment(2, 0, 0), segment(3, 1, 9)]
    const ids = [0, 1, 2, 3, 4]
    const changes = [...ids.map((id) => [id]), ...ids.flatMap((first) => ids.map((second) => [first, second]))]
    assert.deepStrictEqual(
      changes.filter((change) => obstacleOf({ epoch: 1, segments }, change) === undefined).map(String),
      ["1", "3", "1,3", "2,3", "3,1", "3,2"]
    )
  })

  it.live("doesn't repeat a split or a migration that may have been made", () =>
    Effect.gen(function*() {
      const layout = { segments: { 0: { segmentId: 0, hashRange: { start: 0, end: 65_535 }, state: "ACTIVE" } } }
      for (const status of [500, 503]) {
        let changes = 0
        const http = HttpClient.make((request) =>
          Effect.sync(() => {
            if (request.method === "POST") changes++
            const response = request.method === "GET" ? Response.json(layout) : new Response("busy", { status })
            return HttpClientResponse.fromWeb(request, response)
          })
        )
        const { topics } = yield* PulsarAdmin.make({ adminUrl: "http://127.0.0.1:1", maxRetries: 1 }).pipe(
          Effect.provideService(HttpClient.HttpClient, http)
        )
        yield* Effect.flip(topics.split(name, 0))
        yield* Effect.flip(topics.migrate(name))
        assert.strictEqual(changes, 2)
      }
    }))

  it("blames no consumer that waits for an earlier segment, and none for what the statistics don't show", () => {
    const stateOf = (state: SubscriptionState, type: string, hasConsumers: boolean, hasEarlierBacklog: boolean) => {
      const own = Schema.decodeUnknownSync(PartitionStats)({ subscriptions: { s: { type } } }).subscriptions.s
      return onSegment({ state, message: "" }, own, { hasConsumers, hasEarlierBacklog }).state
    }
    assert.strictEqual(stateOf("noConsumer", "None", true, true), "unknown")
    assert.strictEqual(stateOf("noConsumer", "None", true, false), "noConsumer")
    assert.strictEqual(stateOf("noConsumer", "None", false, true), "noConsumer")
    assert.strictEqual(stateOf("noPermits", "Shared", true, true), "noPermits")
    assert.strictEqual(stateOf("noPermits", "Exclusive", true, false), "unknown")
    assert.strictEqual(stateOf("notDelivering", "Shared", true, false), "unknown")
    assert.strictEqual(stateOf("notAcknowledging", "Key_Shared", true, true), "notAcknowledging")
  })

  it("reads the ids that it writes", () => {
    for (const text of ["1:2:-1@0", "1:2:-1:3@12", "1:0:-1;1:2:-1@4"]) assert.strictEqual(String(parseId(text)), text)
    for (const text of ["1:2:-1@", "1:2:-1@-1", "1:2@3@4", "@3"]) assert.isUndefined(parseId(text))
    assert.deepStrictEqual(["1:2", "1:2@3", "1:2@4"].map((it) => isMeant(parseId(it)!, parseId("1:2@3")!)), [
      true,
      true,
      false
    ])
  })
})
