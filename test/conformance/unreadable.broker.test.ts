/**
 * An entry that the broker can't read any more. The test restarts a broker of its own and waits for more than a minute, so it
 * runs only in `npm run verify -- brokers`, on one version.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Consumer, NodeTransport, Producer, PulsarClient } from "../../src/index.ts"
import { pulsarVersion, type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { eventually } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { because } from "../support/skipping.ts"
import { bytesTopic, noise } from "./support.ts"

const start = (options: Parameters<typeof startBroker>[0]) =>
  Effect.acquireRelease(Effect.promise(() => startBroker(options)), (broker) => Effect.promise(() => broker.stop()))

const on = <A, E, R>({ serviceUrl }: RunningBroker, body: Effect.Effect<A, E, R>) =>
  Effect.provide(Effect.scoped(body), Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer))

const cases = (["exclusive", "shared"] as const).flatMap((type) =>
  [[8_000_000, 10], [8_000_000]].map((sizes) => ({ type, sizes, topic: bytesTopic() }))
)

const store = Effect.fnUntraced(function*({ sizes, topic }: (typeof cases)[number]) {
  const producer = yield* Producer.make({ topic, initialSubscription: "s" })
  for (const size of sizes) yield* producer.send(noise(size))
})

const warns = Effect.fnUntraced(function*({ topic, type }: (typeof cases)[number]) {
  const log = logs()
  yield* log.within(Consumer.make({ topic, type, subscription: "s" }))
  yield* eventually("warnings", async () => log.lines, (lines) => lines.length > 0, 180)
  assert.match(log.lines[0], /^Warn: .* that the broker does not deliver.*maxMessageSize/)
})

const isLongRun = process.env["PULSAR_TEST_VERSION"] === pulsarVersion

it.live.skipIf(because(!isLongRun, "it waits for minutes; `npm run verify -- brokers` runs it"))(
  "a consumer warns of an entry above the broker's lowered limit, as the first entry and as the last",
  () =>
    Effect.gen(function*() {
      const dataDir = yield* Effect.acquireRelease(
        Effect.sync(() => mkdtempSync(join(tmpdir(), "effect-pulsar-"))),
        (dir) => Effect.sync(() => rmSync(dir, { recursive: true, force: true }))
      )
      const { port, webPort } = yield* Effect.scoped(
        Effect.tap(start({ dataDir, maxMessageSize: 10 << 20 }), (broker) => on(broker, Effect.forEach(cases, store)))
      )
      const lowered = yield* start({ dataDir, port, webPort })
      yield* on(lowered, Effect.forEach(cases, warns, { concurrency: "unbounded" }))
    }),
  400_000
)
