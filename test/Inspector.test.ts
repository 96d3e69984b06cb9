/**
 * The inspector's data, the chunk metrics, and the page in headless Chromium. `SCREENSHOTS=folder` keeps pictures of the page.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Metric, Scope } from "effect"
import { PrometheusMetrics } from "effect/observability"
import { TestClock } from "effect/testing"
import { get } from "node:http"
import { join } from "node:path"
import { serveOnLoopback } from "../src/cli/topics/loopback.ts"
import { Consumer, Inspector, Producer, Reader, Telemetry } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { Recent } from "../src/Warnings/log.ts"
import { start } from "./cli/runCli.ts"
import { texts } from "./PulsarAdmin/suite.ts"
import { chromiumPath, launchChromium } from "./support/chromium.ts"
import { until } from "./support/eventually.ts"
import { numberOf, one, ownRegistry, states } from "./support/metrics.ts"
import { isMissing } from "./support/skipping.ts"

const publishChunks = (broker: TestBroker.TestBroker, topic: string, uuid: string, ids: ReadonlyArray<number>) => {
  for (const chunkId of ids) {
    broker.publishRaw(topic, { uuid, chunkId, sequenceId: 0, numChunksFromMsg: 8, totalChunkMsgSize: 48 }, "SECRET")
  }
}

describe("the inspector's counters", () => {
  it.effect("chunked messages are counted while pending, when complete, and when dropped", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.createPartitionedTopic("t", 2)
      const consumer = yield* Consumer.make({ topic: texts("t"), subscription: "s", chunks: { onIncomplete: "ack" } })
      for (const partition of ["t-partition-0", "t-partition-1"]) {
        publishChunks(broker, partition, "u", [0, 1, 4])
        broker.publishRaw(partition, {}, "behind the chunks")
        yield* consumer.receive
      }
      yield* TestClock.adjust("2 seconds")
      assert.deepInclude((yield* Inspector.snapshot).consumers[0].assemblies[0], {
        missing: [[2, 3], [5, 7]],
        ageMillis: 2000
      })
      assert.strictEqual(yield* numberOf("pulsar_consumer_assembling_messages"), 2)
      assert.isAtLeast(Number(yield* numberOf("pulsar_consumer_assembling_bytes")), 36)
      assert.strictEqual(yield* numberOf("pulsar_consumer_assembling_age_seconds"), 2)

      publishChunks(broker, "t-partition-0", "u", [2, 3, 5, 6, 7])
      yield* consumer.receive
      assert.strictEqual(yield* numberOf("pulsar_consumer_assemblies_completed"), 1)
      assert.include(one(yield* states("pulsar_consumer_assembly_duration_seconds")), { count: 1, sum: 2 })
      yield* TestClock.adjust("90 seconds")
      const givenUp = (yield* states("pulsar_consumer_assemblies_given_up")).filter(({ count }) => count !== 0)
      assert.include(one(givenUp), { reason: "expired", count: 1 })
      assert.strictEqual(yield* numberOf("pulsar_consumer_assembling_bytes"), 0)
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()), ownRegistry))

  it.effect("the tail of a chunked message that began before a reader's start is not an incident", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const reader = yield* Reader.make({ topic: texts("t"), start: "latest" })
      const incidentsAfter = Effect.fnUntraced(function*(uuid: string, chunkIds: ReadonlyArray<number>) {
        publishChunks(broker, "t", uuid, chunkIds)
        broker.publishRaw("t", {}, "behind the chunks")
        yield* reader.readNext
        yield* TestClock.adjust("90 seconds")
        return (yield* Inspector.snapshot).incidents.length
      })
      assert.strictEqual(yield* incidentsAfter("began before", [5, 6, 7]), 0)
      assert.strictEqual(yield* incidentsAfter("has a gap", [0, 1, 7]), 1)
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer())))

  it.effect("failure counters start at zero, and disappear when their owner closes", () =>
    Effect.gen(function*() {
      const names = ["pulsar_consumer_letters", "pulsar_consumer_handler_failures", "pulsar_producer_failures"]
      const counts = Effect.forEach(
        names,
        (name) => Effect.map(states(name), (all) => [...new Set(all.map(({ count }) => count))])
      )
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: texts("t"), subscription: "s", deadLetter: {} })
        const producer = yield* Producer.make({ topic: texts("t"), batching: false })
        assert.deepStrictEqual(yield* counts, [[0], [0], [0]])
        yield* producer.send("a")
        yield* consumer.deadLetter(yield* consumer.receive)
        assert.sameMembers((yield* counts)[0], [0, 1])
      }))
      assert.deepStrictEqual(yield* counts, [[], [], []])
    }).pipe(Effect.provide(TestBroker.layer()), ownRegistry))

  it.effect("unacknowledged messages are counted, and a closed consumer leaves nothing", () =>
    Effect.gen(function*() {
      const unacknowledged = Effect.map(
        Inspector.snapshot,
        ({ consumers }) => consumers.map((one) => one.unacknowledged)
      )
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: texts("t"), subscription: "s" })
        yield* (yield* Producer.make({ topic: texts("t") })).sendAll(["a", "b", "c"])
        const [a, b] = [yield* consumer.receive, yield* consumer.receive]
        yield* consumer.ackAll([a, a])
        assert.deepStrictEqual(yield* unacknowledged, [2])
        yield* consumer.nack(b)
        assert.deepStrictEqual(yield* unacknowledged, [1], "c is still queued")
        yield* consumer.ackCumulative(b)
        assert.deepStrictEqual(yield* unacknowledged, [null])
      }))
      assert.deepInclude(yield* Inspector.snapshot, { producers: [], consumers: [], connections: [] })
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live.each(["compatible", "prometheus", "opentelemetry"] as const)(
    "metrics follow the convention %s",
    (convention) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: texts("t"), subscription: "s", deadLetter: {} })
        yield* Effect.forkScoped(
          consumer.run(() => Effect.delay(Effect.fail("no"), 20), { onFailure: () => "deadLetter" })
        )
        yield* (yield* Producer.make({ topic: texts("t") })).send("a")
        const all = yield* until(
          Metric.snapshot,
          (all) => all.some(({ id, state }) => id.includes("letters") && "count" in state && state.count === 1)
        )
        for (
          const { attributes, id, type } of all.filter(({ id }) => id.startsWith("pulsar_"))
        ) {
          assert.strictEqual(id.endsWith("_total"), convention === "prometheus" && type === "Counter", id)
          assert.strictEqual(attributes?.["unit"] !== undefined, convention === "opentelemetry", id)
        }
        const text = yield* PrometheusMetrics.format()
        assert.match(
          text,
          /handler_duration_seconds_bucket.*le="0.01"} 0\n[^]*handler_duration_seconds_bucket.*le="10"} 1\n/
        )
      }).pipe(
        Effect.scoped,
        Effect.provide(TestBroker.layer()),
        Effect.provideService(Telemetry.MetricConvention, convention),
        ownRegistry
      )
  )
})

it.live("effect-pulsar inspect listens only on localhost, and leaves no subscription", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.make({ adminPort: 0 })
    broker.createSubscription("t", "s", "earliest")
    const running = yield* start([
      "inspect",
      "t",
      "--json",
      "--url",
      broker.serviceUrl,
      "--admin-url",
      broker.adminUrl!
    ])
    yield* until(() => running.written().endsWith("\n"))
    const { data } = JSON.parse(running.written())
    publishChunks(broker, "t", "u", [0])
    yield* until(async () => /"missing":\[\[1,7\]\].*s: no consumer/.test(await (await fetch(data)).text()))
    const status = yield* Effect.callback<unknown>((resume) =>
      void get(data, { headers: { host: "other.example" } }, ({ statusCode }) => resume(Effect.succeed(statusCode)))
    )
    assert.strictEqual(status, 403)
    yield* running.kill("SIGINT")
    const { code, stderr } = yield* running.ended
    assert.strictEqual(code, 130)
    // A busy machine causes this one warning.
    assert.strictEqual(stderr.replace(/^.*the event loop was blocked.*\n/gm, ""), "")
    assert.hasAllKeys(broker.stats("t").subscriptions, ["s"])
  }))

const { SCREENSHOTS } = process.env
const isSkipped = isMissing(chromiumPath, "the inspector's page needs Chromium on the PATH, or its path in CHROMIUM")

it.live.skipIf(isSkipped)(
  "the inspector page updates live, escapes text, and works by keyboard and on a phone",
  () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const markup = "<img src=x onerror=alert(1)>"
      const topics = ["orders", "videos", "invoices"]
      broker.createPartitionedTopic("orders", 8)
      broker.createSubscription("orders-partition-0", "audit", "earliest")
      yield* Consumer.make({ topic: texts("invoices"), subscription: "back\u202ewards" })
      const invoices = yield* Producer.make({ topic: texts("invoices") })
      yield* Effect.forkScoped(Effect.forever(Effect.delay(invoices.send("SECRET"), 50)))
      yield* Producer.make({ topic: texts("videos") })
      const billing = yield* Consumer.make({ topic: texts("orders"), subscription: "billing", type: "shared" })
      yield* Effect.forkScoped(billing.run(() => Effect.fail(new RangeError("SECRET"))))
      yield* Consumer.make({ topic: texts("videos"), subscription: markup, properties: { a: "SECRET" } })
      yield* (yield* Producer.make({ topic: texts("orders"), name: "shop" })).sendAll(
        Array(64).fill("SECRET"),
        (_, i) => ({ key: `SECRET ${i}` })
      )
      publishChunks(broker, "videos", "camera-7-0", [0, 1, 4])
      const server = yield* Scope.fork(yield* Effect.scope)
      const url = `${yield* Scope.provide(
        serveOnLoopback(Inspector.layer({ topics }), 0),
        server
      )}pulsar`

      const browser = yield* Effect.acquireRelease(
        Effect.promise(launchChromium),
        (browser) => Effect.promise(() => browser.close())
      )
      const page = yield* Effect.promise(() => browser.newPage())
      yield* Effect.promise(async () => {
        const errors: Array<string> = []
        page.on("pageerror", ({ message }) => errors.push(message)).on("console", (line) => errors.push(line.text()))
        const see = (text: string) => page.getByText(text).first().waitFor()
        await page.goto(url)
        for (
          const text of ["2–3, 5–7 of 8", markup, "a handler failed with RangeError", "audit: no consumer"]
        ) await see(text)
        await see("back\\u202ewards")
        await see("handler_failed")
        assert.deepStrictEqual((await page.locator("h2").allTextContents()).slice(0, 2), [
          "Standing still",
          "Incidents"
        ])
        const cells = (table: string, label: string) =>
          page.locator(`[aria-label='${table}'] td[data-label='${label}']`)
        assert.deepStrictEqual(await cells("Consumers", "Partitions").allTextContents(), ["1", "8", "1"])
        assert.deepStrictEqual(await cells("Producers", "Partitions").allTextContents(), ["1", "8", "1"])
        assert.notInclude(await cells("Subscriptions on the broker", "Consumers").allTextContents(), "8")
        await cells("Producers", "Sent/s").filter({ hasText: /[1-9]/, has: page.locator("polyline[points*=' ']") })
          .waitFor()
        assert.strictEqual(await page.locator("img").count(), 0)
        assert.notInclude(await (await fetch(`${url}?json`)).text(), "SECRET")

        for (const [width, colorScheme] of [[1280, "light"], [360, "dark"]] as const) {
          await page.setViewportSize({ width, height: 740 })
          await page.emulateMedia({ colorScheme })
          assert.strictEqual(await page.evaluate("document.documentElement.scrollWidth"), width)
          // A busy machine adds a warning and an incident, which are not part of this scene.
          const height = await page.locator("html").evaluate((html) =>
            [...html.querySelectorAll("tbody tr")]
              .filter((row) => /event.loop/.test(row.textContent))
              .reduce((left, row) => left - row.offsetHeight, html.scrollHeight)
          )
          assert.isAtMost(height, 3 * 740)
          if (SCREENSHOTS) await page.screenshot({ path: join(SCREENSHOTS, `${width}.png`), fullPage: true })
        }

        for (const key of ["Tab", "Enter"]) await page.keyboard.press(key)
        await see("Page paused")
        for (const key of ["Enter", "Tab", "Enter"]) await page.keyboard.press(key)
        publishChunks(broker, "videos", "camera-7-0", [2])
        await page.locator("[role=progressbar][aria-valuenow='4']").waitFor()
        assert.strictEqual(await page.locator("details:not([open]) > summary:focus").count(), 1)
        assert.deepStrictEqual(errors, [])
      })
      yield* Scope.close(server, Exit.void)
      yield* Effect.promise(() => page.getByText("The application does not answer").waitFor())
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()), Effect.provideService(Recent, new Map())),
  90_000
)
