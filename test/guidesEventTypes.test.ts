/** The consumers of "Several event types on one topic", as they stand on the page, beside a producer that is deployed too early. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { Codec, NodeTransport, Producer, PulsarClient, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { eventually } from "./support/eventually.ts"
import { startProgram, stepsOf } from "./support/guides.ts"

const [withEffect, withZod] = stepsOf("schema-evolution", "Several event types on one topic", "ts")

const programs = [{
  api: "Effect",
  tag: "_tag",
  code: `${withEffect}
    import { Effect } from "effect"
    import { NodeTransport, PulsarClient } from "effect-pulsar"
    Effect.flatMap(billing, (consumer) => consumer.run(({ value }) => Effect.sync(() => console.log(value._tag + " " + value.id)))).pipe(
      Effect.scoped,
      Effect.provide(PulsarClient.layer({ serviceUrl: process.env.PULSAR_URL })),
      Effect.provide(NodeTransport.layer),
      Effect.runFork
    )`
}, {
  api: "zod",
  tag: "type",
  code: withZod.replace("type Client", "Client")
    .replace("declare const client: Client", "const client = new Client({ serviceUrl: process.env.PULSAR_URL })")
}]

describe("a consumer that knows only some event types", () => {
  it.live.each(programs)(
    "passes over Viewed, and holds the key of any other type, with $api",
    ({ code, tag }) =>
      Effect.gen(function*() {
        const broker = yield* TestBroker.make()
        const client = yield* Effect.provide(PulsarClient.make({ serviceUrl: broker.serviceUrl }), NodeTransport.layer)
        const worker = startProgram(code, { PULSAR_URL: broker.serviceUrl })
        yield* broker.received("FLOW")
        const codec = Codec.json(Schema.Record(Schema.String, Schema.String), { definition: false })
        const producer = yield* Producer.make({ topic: Topic.make("orders", { codec }) }).pipe(
          Effect.provideService(PulsarClient.PulsarClient, client)
        )
        const events = [["Refunded", "1"], ["Paid", "1"], ["Viewed", "2"], ["Paid", "2"]]
        for (const [type, id] of events) yield* producer.send({ [tag]: type, id }, { key: id })
        assert.notInclude(yield* Effect.promise(() => worker.printed(/[^]*Paid 2/)), "Paid 1")
        yield* eventually("only the first key's messages are left", () => broker.backlog("orders", "billing") === 2)
      }),
    60_000
  )
})
