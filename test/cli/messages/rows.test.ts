/** What `read` and `consume` make of a message with a schema or a claim check. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Schema } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, NodeTransport, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertFailure, filesIn, folder, jsonLines, run, runOk } from "../runCli.ts"

const avro = Codec.avro(Schema.Struct({ id: Schema.Int, more: Schema.Int, text: Schema.String }))
const [small, large] = [{ id: 7, more: 1, text: "small" }, { id: 8, more: 2, text: "x".repeat(200) }]
const claims = Effect.map(ClaimCheckStore.makeMemory, (store) => ClaimCheck.wrap(avro, { store, threshold: 100 }))

const topicWith = Effect.fnUntraced(function*(codec: typeof avro, ...values: Array<typeof small>) {
  const broker = yield* TestBroker.make()
  broker.createSubscription("t", "s", "earliest")
  yield* Effect.flatMap(
    Producer.make({ topic: Topic.make("t", { codec }), batching: false }),
    (it) => it.sendAll(values)
  ).pipe(
    Effect.scoped,
    Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: broker.serviceUrl }), NodeTransport.layer))
  )
  const options = { env: { PULSAR_URL: broker.serviceUrl } }
  return { broker, options, json: (line: string) => Effect.map(runOk(`${line} --json`.split(" "), options), jsonLines) }
})

it.live("read --last gives the last lines of read", () =>
  Effect.gen(function*() {
    const { json } = yield* topicWith(avro, large, small)
    const last = yield* json("read t --last 1")
    assert.deepStrictEqual([last, last[0].value], [(yield* json("read t")).slice(1), small])
  }))

it.live("Avro that only begins like a frame keeps its value", () =>
  Effect.gen(function*() {
    const lookalike = { id: 86, more: 0, text: "abc" }
    assert.deepStrictEqual((yield* (yield* topicWith(avro, lookalike)).json("read t"))[0].value, lookalike)
  }))

describe("on a topic with a claim check", () => {
  it.live.each(["read t", "read t --last 2", "consume t -s s -n2"])(
    "%s shows the value in the frame, or the key",
    (line) =>
      Effect.gen(function*() {
        const [inline, claim] = yield* (yield* topicWith(yield* claims, small, large)).json(line)
        assert.deepStrictEqual([inline.value, claim.value, claim.valueError], [small, undefined, undefined])
        assert.strictEqual(claim.claim, ClaimCheck.keyOf(Buffer.from(claim.base64, "base64")))
        assert.isString(claim.claim)
      })
  )

  it.live.each([small, large])("consume --output saves and acknowledges no frame", (value) =>
    Effect.gen(function*() {
      const [{ broker, options }, path] = [yield* topicWith(yield* claims, value), yield* folder]
      assertFailure(yield* run(["consume", "t", "-s", "s", "-n1", "--output", path], options), 1, /ClaimCheck\.wrap/)
      assert.deepStrictEqual([filesIn(path), broker.backlog("t", "s")], [{}, 1])
    }))
})
