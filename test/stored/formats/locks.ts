/**
 * The names of the subscriptions that serve as locks. Consumers of two releases must agree on them while a deploy rolls.
 */
import { Effect, References, type Scope } from "effect"
import assert from "node:assert/strict"
import * as Today from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { runToEnd } from "../../sweep/time.ts"
import { format } from "../sample.ts"
import { name } from "../topics.ts"

const put = (broker: TestBroker.TestBroker, uuid: string, chunkIds: ReadonlyArray<number>, count = 3, size = 1) => {
  const metadata = { uuid, sequenceId: 0, numChunksFromMsg: count, totalChunkMsgSize: count * size }
  for (const chunkId of chunkIds) broker.publishRaw(name, { ...metadata, chunkId }, "x".repeat(size))
}

type Services = Today.PulsarClient.PulsarClient | Scope.Scope
type Scene = (
  broker: TestBroker.TestBroker,
  subscribe: (consumerName: string) => Effect.Effect<Today.Consumer.Consumer<string>, unknown, Services>
) => Effect.Effect<unknown, unknown, Services>

/** Plays the scene on the release's own test broker, and gives the names that were subscribed with one of these purposes. */
const lock = (purposes: ReadonlyArray<string>, scene: Scene) => {
  const play = ({ Codec, Consumer, Topic }: typeof Today, { layer, TestBroker: service }: typeof TestBroker) =>
    Effect.gen(function*() {
      const broker = yield* service
      broker.createSubscription(name, "s", "earliest")
      const topic = Topic.make(name, { codec: Codec.string })
      yield* scene(broker, (consumerName) => Consumer.make({ topic, subscription: "s", type: "shared", consumerName }))
      yield* Effect.sleep("5 minutes")
      const names = broker.commands.flatMap(({ command }) => command.subscribe?.subscription ?? [])
      return purposes.map((purpose) =>
        names.find((it) => it.includes(`-${purpose}-`)) ?? assert.fail(`no ${purpose} in ${names}`)
      )
    }).pipe(
      Effect.scoped,
      Effect.provide(layer({ serverVersion: "Pulsar Server4.0.8", quirks: { strandsChunks: true } })),
      Effect.provideService(References.MinimumLogLevel, "None"),
      (program) => Effect.flatMap(Effect.promise(() => runToEnd(program)), (exit) => exit ?? Effect.die("endless"))
    )
  return format({
    since: "1900dd74",
    write: (build) => Effect.flatMap(build.load<typeof TestBroker>("testing/TestBroker"), (it) => play(build, it)),
    open: (names) => Effect.map(play(Today, TestBroker), (today) => assert.deepEqual(today, names))
  })
}

/** The broker keeps a message for a killed consumer, and another consumer survives. */
const withheld = (count: number, size: number): Scene =>
  Effect.fnUntraced(function*(broker, subscribe) {
    put(broker, "m", [0], count, size)
    yield* Effect.scoped(Effect.gen(function*() {
      yield* Effect.andThen(subscribe("killed"), Effect.sleep(1))
      broker.closeConsumer({ name: "killed" })
    }))
    put(broker, "m", Array.from({ length: count - 1 }, (_, i) => i + 1), count, size)
    yield* Effect.forkScoped((yield* subscribe("a")).run(() => Effect.void))
  })

export const locks = {
  "of a held message, and of a search behind it": lock(
    ["held", "search"],
    Effect.fnUntraced(function*(broker, subscribe) {
      for (let i = 0; i < 80; i++) put(broker, `m${i}`, [0, 1, 2])
      yield* Effect.andThen(subscribe("slow"), Effect.sleep(1))
      yield* Effect.forkScoped((yield* subscribe("a")).run(() => Effect.void))
    })
  ),
  "of a rescue": lock(["rescue"], withheld(3, 1)),
  "of the long reading of a stalled message": lock(["stalled"], withheld(6, 4 * 2 ** 20))
}
