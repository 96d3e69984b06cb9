/** Runs two loops on an Effect in which the private field of the first argument has another name. Prints the codes of their warnings as JSON. */
import { registerHooks } from "node:module"

const field = new RegExp(`\\b${process.argv[2]}\\b`, "g")

registerHooks({
  load: (url, context, next) => {
    const loaded = next(url, context)
    return url.endsWith("/effect/dist/internal/effect.js")
      ? { ...loaded, source: String(loaded.source).replace(field, "renamedField") }
      : loaded
  }
})

const Effect = await import("effect/Effect")
const Logger = await import("effect/Logger")
const Codec = await import("../../../src/Codec.ts")
const Consumer = await import("../../../src/Consumer.ts")
const TestBroker = await import("../../../src/testing/TestBroker.ts")
const Topic = await import("../../../src/Topic.ts")
const { Recent } = await import("../../../src/Warnings/log.ts")

const codesOf = Effect.fnUntraced(function*(ordering: "key" | "none") {
  const broker = yield* TestBroker.TestBroker
  const topic = Topic.make(ordering, { codec: Codec.string })
  broker.publishRaw(topic.name, {}, "a")
  const consumer = yield* Consumer.make({ topic, subscription: "s", initialPosition: "earliest" })
  const { promise, resolve } = Promise.withResolvers<void>()
  const recent: typeof Recent.Service = new Map()
  const loop = consumer.run(() => Effect.sync(resolve), { ordering })
  yield* Effect.raceFirst(Effect.provideService(loop, Recent, recent), Effect.promise(() => promise))
  return [...recent.values()].map(({ code }) => code)
}, Effect.scoped)

const program = Effect.all({ ordered: codesOf("key"), unordered: codesOf("none") })
console.log(JSON.stringify(await Effect.runPromise(Effect.provide(program, [TestBroker.layer(), Logger.layer([])]))))
