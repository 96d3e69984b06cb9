/**
 * Traces with the application's own OpenTelemetry.
 */
import * as api from "@opentelemetry/api"
import { SamplingDecision } from "@opentelemetry/sdk-trace"
import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { assert, describe, expect, it, vi } from "vitest"
import { Auth, ClaimCheck, PulsarAdmin } from "../../src/promises.ts"
import { activeHeaders, headersOf, inRequest, inSpan, startSdk, traceIdOf } from "./openTelemetry.ts"
import { input, output, rejectionOf, rejects, setUp, work } from "./support.ts"

describe("tracing", () => {
  it.each(["a producer", "a producer for many topics"])(
    "100 concurrent requests each reach their handler, with sampling, state and baggage: %s",
    async (kind) => {
      const { pathsTo } = startSdk()
      const { client } = await setUp({ tracing: api })
      const seen: Array<object> = []
      const consumer = await client.subscribe(work)
      void inSpan(
        "start",
        () =>
          consumer.run(({ value }) => inSpan("child", async () => seen[Number(value)] = activeHeaders()), {
            concurrency: 8
          })
      )
      const send = kind === "a producer"
        ? (await client.createProducer({ topic: input })).send
        : (await client.createMultiProducer({ codec: input.codec })).send.bind(undefined, input.name)
      const requests = Array.from({ length: 100 }, (_, i) => headersOf(i + 1, i % 2 === 0))
      await Promise.all(requests.map((headers, i) => inRequest(headers, () => send(`${i}`))))
      await vi.waitUntil(() => Object.keys(seen).length === 100, 30_000)
      await client.close()
      assert.deepStrictEqual(seen, requests)
      assert.deepStrictEqual(pathsTo("child"), Array(50).fill("request > send > process > child"))
    }
  )

  it("the events and the status of a span don't quote the payload", async () => {
    const { spans } = startSdk()
    const { client, fill } = await setUp({ tracing: api })
    await fill("pay DE02120300000000202051")
    void (await client.subscribe(work)).run(({ value }) => {
      throw new Error(`cannot ${value}`)
    }, { retry: { times: 1, min: 1 } })
    await vi.waitUntil(() => spans("process").length === 2, 30_000)
    const [{ events, status }] = spans("process")
    assert.deepStrictEqual([events.length, status.message], [1, "cannot …"])
    assert.notInclude(JSON.stringify(events), "DE0212")
  })

  it("retries, a redelivery and the retry topic stay in the trace, and each call is a span", async () => {
    const { pathsTo, spans } = startSdk()
    const { client, fill } = await setUp({ tracing: api })
    const consumer = await client.subscribe({
      ...work,
      nackDelay: 1,
      deadLetter: { maxRedeliverCount: 5, retryTopic: true }
    })
    await inRequest(headersOf(1), () => fill("a"))
    const seen: Array<object> = []
    void consumer.run(() => {
      if (seen.push(activeHeaders()) < 6) throw new Error("not yet")
    }, { retry: { times: 1, min: 1 }, onFailure: () => seen.length === 2 ? "nack" : { reconsumeLater: 1 } })
    await vi.waitUntil(() => spans("process").length === 6, 30_000)
    assert.deepStrictEqual(seen, Array(6).fill(headersOf(1)))
    assert.deepStrictEqual(pathsTo("process"), Array(6).fill("request > send > process"))
    const { ERROR, UNSET } = api.SpanStatusCode
    assert.deepStrictEqual(spans("process").map((it) => [it.events.length, it.status.code]), [
      ...Array.from({ length: 5 }, () => [1, ERROR]),
      [0, UNSET]
    ])
    assert.deepStrictEqual(
      [spans("send")[0].kind, spans("process")[0].kind],
      [api.SpanKind.PRODUCER, api.SpanKind.CONSUMER]
    )
  })

  it("a transaction is the parent of its sends, and a group links to its messages", async () => {
    const { pathsTo, spans } = startSdk()
    const { client } = await setUp({ tracing: api })
    const producer = await client.createProducer({ topic: input })
    await inRequest(headersOf(1), () => client.withTransaction(() => producer.send("a")))
    assert.deepStrictEqual(pathsTo("send"), ["request > transaction > send"])
    const consumer = await client.subscribe(work)
    void inSpan("start", () => consumer.runBatches(() => inSpan("child", async () => {})))
    await vi.waitUntil(() => spans("process").length === 1, 30_000)
    await client.close()
    assert.deepStrictEqual(pathsTo("child"), ["process > child"])
    assert.deepStrictEqual(spans("process")[0].links.map(({ context }) => context.traceId), [traceIdOf(1)])
  })

  it("a sampler sees the destination, the operation and the subscription", async () => {
    const seen: Array<object> = []
    startSdk({
      sampler: {
        shouldSample: (_context, _id, _name, _kind, attributes) => {
          seen.push({ ...attributes })
          return { decision: SamplingDecision.NOT_RECORD }
        }
      }
    })
    const { client, fill } = await setUp({ tracing: api })
    await fill("a")
    void (await client.subscribe(work)).run(() => {})
    await vi.waitUntil(() => seen.length === 2, 30_000)
    const common = { "messaging.system": "pulsar", "messaging.destination.name": "persistent://public/default/input" }
    expect(seen).toMatchObject([
      { ...common, "messaging.operation.name": "send" },
      { ...common, "messaging.operation.name": "process", "messaging.destination.subscription.name": "work" }
    ])
  })

  describe.each(["runBatches", "runTransactions"] as const)("a group of %s", (method) => {
    it.each([
      { users: ["a"], common: "a" },
      { users: ["a", "a"], common: "a" },
      { users: ["a", "b"], common: undefined }
    ])("has the common baggage of $users, and links with their tracestate", async ({ common, users }) => {
      const { spans } = startSdk()
      const { client } = await setUp({ tracing: api })
      const producer = await client.createProducer({ topic: input })
      await producer.sendAll(users, (user, i) => ({ properties: { ...headersOf(i + 1), baggage: `user=${user}` } }))
      const seen = new Set<unknown>()
      void (await client.subscribe(work))[method](() =>
        seen.add(api.propagation.getActiveBaggage()?.getEntry("user")?.value)
      )
      await vi.waitUntil(() => spans("process").length === 1, 30_000)
      assert.deepStrictEqual([...seen], [common])
      assert.isUndefined(spans("process")[0].parentSpanContext)
      for (const { links } of [...spans("send"), ...spans("process")]) {
        assert.deepStrictEqual(
          links.map(({ context }) => context.traceState?.serialize()),
          users.map((_, i) => `vendor=${i + 1}`)
        )
      }
    })
  })

  it("requests to the admin API, S3 and an issuer carry no invented trace", async () => {
    const headers: Array<string> = []
    await using server = createServer((request, response) => {
      headers.push(...Object.keys(request.headers).filter((name) => /^(host|traceparent|b3)$/.test(name)))
      response.writeHead(400, { connection: "close" }).end()
    })
    await once(server.listen(0, "127.0.0.1"), "listening")
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    await using admin = await PulsarAdmin.make({ adminUrl: url })
    const store = await ClaimCheck.s3Store({
      bucketUrl: `${url}/bucket`,
      region: "here",
      credentials: { accessKeyId: "a", secretAccessKey: "b" }
    })
    const { client } = await setUp({ auth: Auth.oauth2({ issuerUrl: url, clientId: "a", clientSecret: "b" }) })
    for (const call of [admin.tenants.list, () => store.get("a"), () => client.partitions("a")]) {
      await rejectionOf(call())
      expect.soft([...new Set(headers.splice(0))]).toEqual(["host"])
    }
  })

  it("without an SDK a message gets no property", async () => {
    const { broker, fill } = await setUp({ tracing: api })
    await fill("a")
    assert.isEmpty((await broker.messages(input))[0].properties)
  })

  it("true and a tracer are refused", async () => {
    for (const tracing of [true, api.trace.getTracer("a")]) {
      const { client } = await setUp({ tracing: tracing as never })
      await rejects(client.createProducer({ topic: output }), "InvalidConfigError", /import \* as api/)
    }
  })
})
