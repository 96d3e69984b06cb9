/**
 * Subscriptions that are created while their topic is closed. A broker leaves some of those consumers on the closed topic. The race needs
 * hundreds of attempts, so it runs only in `npm run verify -- brokers`.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Option } from "effect"
import { inject } from "vitest"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Reader, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { because } from "../support/skipping.ts"
import { topicName } from "./support.ts"

const given = inject("broker")
const isSkipped = because(!process.env["PULSAR_TEST_VERSION"], "it repeats a race; `npm run verify -- brokers` runs it")

const kinds = ["exclusive", "failover", "shared", "keyShared", "reader"] as const
const rounds = 30

/** Succeeds with the effect that takes the next message. A deletion can take the first message before a reader gets it. */
const subscribe = (topic: Topic.Topic<string>, type: typeof kinds[number], subscription: string) =>
  type === "reader"
    ? Effect.map(Reader.make({ topic, subscription, start: "earliest", onMissed: "skip" }), ({ readNext }) => readNext)
    : Effect.map(Consumer.make({ topic, type, subscription, initialPosition: "earliest" }), ({ receive }) => receive)

const send = (topic: Topic.Topic<string>, value: string) =>
  Effect.scoped(Effect.flatMap(Producer.make({ topic }), (producer) => producer.send(value)))

describe.skipIf("missing" in given || isSkipped)("a subscription that is created", () => {
  if ("missing" in given) return
  const ask = admin(given.adminUrl)
  const client = Layer.provide(PulsarClient.layer({ serviceUrl: given.serviceUrl }), NodeTransport.layer)
  const closings = {
    "an unload": (topic: string) => ask.unload(topic),
    "a deletion": (topic: string) => ask.deleteTopic(topic, true)
  }

  for (const [closing, close] of Object.entries(closings)) {
    const race = Effect.fnUntraced(function*(round: number) {
      const topic = Topic.make(topicName(), { codec: Codec.withoutSchema(Codec.string) })
      yield* Effect.promise(() => ask.createSubscription(topic.name, "keeper", "earliest"))
      if (round % 2 === 0) yield* send(topic, "before")
      const subscribes = [...kinds, ...kinds].map((kind, i) =>
        Effect.delay(subscribe(topic, kind, `s${i}`), (4 * i + 7 * round) % 40)
      )
      // The broker can refuse a deletion because of a cursor that is being opened.
      const closed = eventually(closing, () => close(topic.name).then(() => "done", String), (it) => it === "done")
      const [takes] = yield* Effect.all(
        [Effect.all(subscribes, { concurrency: "unbounded" }), Effect.delay(closed, 15)],
        { concurrency: 2 }
      )
      yield* send(topic, "after")
      return takes.map((take) => Effect.repeat(take, { until: ({ value }) => value === "after" }))
    })

    it.live(`during ${closing} gets the next message`, ({ annotate }) =>
      Effect.gen(function*() {
        const log = logs()
        const takes = yield* log.within(Effect.all(Array.from({ length: rounds }, (_, round) => race(round))))
        const got = yield* Effect.forEach(takes.flat(), (take) => Effect.timeoutOption(take, "150 seconds"), {
          concurrency: "unbounded"
        })
        assert.strictEqual(got.filter(Option.isNone).length, 0, "silent consumers")
        const warnings = log.lines.filter((line) => line.includes("without closing the consumer"))
        yield* Effect.promise(() => annotate(`${warnings.length} consumers were left behind`))
      }).pipe(Effect.scoped, Effect.provide(client)), 400_000)
  }
})
