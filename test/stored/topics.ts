/**
 * Saves the entries that a release has stored on a topic, and puts them on a topic again.
 */
import { Effect, Layer, type Scope } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, type PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type { Build } from "./sample.ts"

export const name = "persistent://public/default/t"

type Entry = Pick<TestBroker.StoredEntry, "metadata" | "payload">
type Body<A> = (
  broker: TestBroker.TestBroker
) => Generator<Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>, A, never>

/** Runs a program with the release's client, beside a new broker. */
export const writing = <A>({ NodeTransport, PulsarClient }: Build, body: Body<A>) =>
  Effect.flatMap(TestBroker.make(), (broker) =>
    Effect.provide(
      Effect.scoped(Effect.gen(() => body(broker))),
      Layer.provide(PulsarClient.layer({ serviceUrl: broker.serviceUrl }), NodeTransport.layer)
    ))

/** Runs a program with today's client, in memory and on the test's clock. */
export const reading = <A>(body: Body<A>) =>
  TestBroker.TestBroker.use((broker) => Effect.scoped(Effect.gen(() => body(broker)))).pipe(
    Effect.provide(Layer.provideMerge(TestBroker.layer(), TestClock.layer()))
  )

export const entriesOf = (broker: TestBroker.TestBroker, topic = name): ReadonlyArray<Entry> =>
  broker.entries(topic).map(({ metadata, payload }) => ({ metadata, payload }))

/** Stores the entries, and subscribes before the first. */
export const subscribeTo = Effect.fnUntraced(function*<A>(
  broker: TestBroker.TestBroker,
  entries: ReadonlyArray<Entry>,
  codec: Codec.Codec<A, any>,
  options?: Pick<Consumer.Options<A>, "encryption">
) {
  broker.createSubscription(name, "s", "earliest")
  for (const { metadata, payload } of entries) broker.publishRaw(name, metadata, payload)
  return yield* Consumer.make({ topic: Topic.make(name, { codec }), subscription: "s", ...options })
})

/** Makes this the topic's first schema version. */
export const register = (schemaInfo: Codec.SchemaInfo | undefined) =>
  Effect.scoped(Producer.make({
    topic: Topic.make(name, {
      codec: Codec.make({ schemaInfo, encode: Codec.bytes.encode, decode: Codec.bytes.decode })
    })
  }))

/** Text in which no piece equals another, so that a wrong order shows. */
export const textOf = (length: number): string =>
  Array.from({ length }, (_, i) => (i * 7919 % 1009).toString(36)).join(" ").slice(0, length)
