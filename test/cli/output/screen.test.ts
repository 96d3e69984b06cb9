/** What people see of other people's names, and the hints for what they have probably meant. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { escapeControls } from "../../../src/cli/output/output.ts"
import { cut, table, widthOf } from "../../../src/cli/output/table.ts"
import type { Report } from "../../../src/cli/topics/report.ts"
import { screenOf } from "../../../src/cli/topics/top.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { jsonLines, run, runOk } from "../runCli.ts"

const reportOf = (topic: string, name: string, state: string) =>
  ({
    topic,
    findings: [],
    rateIn: 120_000,
    subscriptions: [{
      name,
      state,
      cause: null,
      rateOut: 110_000,
      backlog: 98_765_432,
      backlogRate: 10_000,
      unacknowledged: 50_000,
      rateRedelivered: 7,
      consumerCount: 12
    }]
  }) as unknown as Report

describe("the screen of top", () => {
  const reports = [
    reportOf("persistent://shop/production/orders-from-the-web-shop", "billing-and-invoicing", "redelivering"),
    reportOf("注文の受付と確認のトピック", "請求書の発行サービス", "noConsumer")
  ]

  it.each([50, 60, 80, 100, 200])("shows the whole state and backlog in %i columns", (width) => {
    const lines = screenOf("a title ".repeat(30), reports, width, 24)
    for (const line of lines) assert.isBelow(widthOf(line), width)
    assert.match(lines[3], /98765432 .* not acknowledging$|98765432 +not acknowledging$/)
    assert.match(lines[4], /no consumer$/)
    const startOf = (line: string, text: string) => widthOf(line.slice(0, line.indexOf(text)))
    assert.strictEqual(startOf(lines[4], "no consumer"), startOf(lines[2], "STATE"))
  })

  it("leaves no column out of a wide screen", () => {
    assert.include(screenOf("", reports, 140, 24)[2], "REDLV/S")
  })
})

describe("names", () => {
  it("take two columns for each wide character, and none for an accent", () => {
    assert.deepStrictEqual(["abc", "注文", "한글", "e\u0301", "👩‍👩‍👧"].map(widthOf), [3, 4, 4, 1, 2])
    assert.deepStrictEqual([cut("注文の受付", 6, "start"), cut("注文の受付", 6, "end")], ["注文…", "…受付"])
  })

  it("have their bidirectional overrides escaped", () => {
    assert.strictEqual(table(["NAME"], [["a\u202eb"]])[1], "a\\u202eb")
    assert.strictEqual(escapeControls(JSON.stringify("a\u202eb")), "\"a\\u202eb\"")
  })
})

describe("hints", () => {
  it.live("explain that a time needs its date, and name a topic's dead letter topics", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0 })
      broker.createSubscription("orders", "billing", "earliest")
      broker.publishRaw("orders-billing-DLQ", {}, "x")
      const url = ["--url", broker.serviceUrl]
      const read = yield* run(["read", "orders", "--from", "11:30:15", ...url])
      assert.include(read.stderr, "a time needs its date")
      const { code, stderr, stdout } = yield* run(["letters", "orders", ...url, "--admin-url", broker.adminUrl!])
      assert.deepStrictEqual([code, `${stdout}`], [0, "no letters\n"])
      assert.include(stderr, "the dead letters of orders are in orders-billing-DLQ")
    }))

  it.live("don't include notes on TestBroker, which obeys no TTL and no retention", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0 })
      const dlq = "orders-billing-DLQ"
      broker.publishRaw(dlq, {}, "x")
      const env = { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl! }
      yield* runOk(["policies", dlq, "--set", "ttl=1h", "--yes", "--quiet"], { env })
      const [{ notes }] = jsonLines(yield* runOk(["stats", dlq, "--interval", "0", "--json"], { env }))
      assert.deepStrictEqual(notes, [])
      yield* runOk(["letters", dlq], { env })
    }))
})
