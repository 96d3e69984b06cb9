/**
 * A trace goes on from the sender to the handler, and through what letters and handlers send.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, References, Stream, Tracer } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../src/Codec.ts"
import * as Consumer from "../src/Consumer.ts"
import * as Producer from "../src/Producer.ts"
import * as PulsarClient from "../src/PulsarClient.ts"
import * as Topic from "../src/Topic.ts"
import * as Tracing from "../src/Tracing.ts"
import { settle } from "./support/consuming.ts"
import { start, topic } from "./support/memoryClient.ts"

/** Spans in the order in which they were begun. */
const recorder = () => {
  const spans: Array<Tracer.Span> = []
  const tracer = Tracer.make({
    span: (options) => {
      const span = new Tracer.NativeSpan(options)
      spans.push(span)
      return span
    }
  })
  return { spans, within: Effect.provideService(Tracer.Tracer, tracer) }
}

const parentOf = ({ parent }: Tracer.Span) => Option.getOrUndefined(parent)?.spanId
const named = (spans: ReadonlyArray<Tracer.Span>, name: string) =>
  spans.filter((span) => span.name === `${name} ${topic.name}`)

const stage = Effect.fnUntraced(function*(tracing?: boolean) {
  const { broker, client } = yield* start({}, { tracing })
  const use = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
    Effect.provideService(effect, PulsarClient.PulsarClient, client)
  const propertiesOn = (name: string) =>
    broker.entries(name).map(({ metadata }) =>
      Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value]))
    )
  return { broker, use, propertiesOn }
})

const consumerOptions = { topic, subscription: "s", type: "shared", initialPosition: "earliest" } as const

describe("tracing", () => {
  it.effect("spans name the server and a defect's type, and a send links to an existing context", () =>
    Effect.gen(function*() {
      const { spans, within } = recorder()
      const { broker, use } = yield* stage(true)
      const producer = yield* use(Producer.make({ topic, batching: false }))
      const consumer = yield* use(Consumer.make(consumerOptions))
      const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`
      yield* within(producer.sendAll(["a", "b"], { properties: { traceparent } }))
      yield* consumer.run(() => Effect.die(new RangeError("bug"))).pipe(
        within,
        Effect.provideService(References.MinimumLogLevel, "None"),
        Effect.forkScoped
      )
      yield* settle
      const [[send], [process]] = [named(spans, "send"), named(spans, "process")]
      assert.deepStrictEqual(send.links.map(({ span }) => span.spanId), ["b".repeat(16)])
      assert.strictEqual(process.attributes.get("error.type"), "RangeError")
      for (const { attributes } of [send, process]) {
        assert.strictEqual(
          `pulsar://${attributes.get("server.address")}:${attributes.get("server.port")}`,
          broker.serviceUrl
        )
      }
    }))

  it.effect("a handler's span is a child of the send, and the parent of the handler's own sends", () =>
    Effect.gen(function*() {
      const { spans, within } = recorder()
      const { broker, propertiesOn, use } = yield* stage(true)
      const next = Topic.make("next", { codec: Codec.string })
      const producer = yield* use(Producer.make({ topic, batching: false }))
      const forwarding = yield* use(Producer.make({ topic: next, batching: false }))
      const consumer = yield* use(Consumer.make(consumerOptions))
      const id = yield* producer.send("order", { properties: { a: "b" } }).pipe(Effect.withSpan("request"), within)
      yield* Effect.forkScoped(
        consumer.run((message) => forwarding.send(message.value)).pipe(Effect.withSpan("app"), within)
      )
      yield* settle
      const request = spans.find(({ name }) => name === "request")!
      const [send] = named(spans, "send")
      const [process] = named(spans, "process")
      const forward = spans.find(({ name }) => name.endsWith("/next"))!
      assert.deepStrictEqual(spans.map(parentOf), [undefined, request.spanId, undefined, send.spanId, process.spanId])
      assert.deepStrictEqual(
        new Set([send, process, forward].map(({ traceId }) => traceId)),
        new Set([request.traceId])
      )
      assert.deepStrictEqual([send.kind, process.kind], ["producer", "consumer"])
      assert.deepStrictEqual(propertiesOn("t"), [{ a: "b", traceparent: `00-${send.traceId}-${send.spanId}-01` }])
      const { hostname, port } = new URL(broker.serviceUrl)
      const common = {
        "server.address": hostname,
        "server.port": Number(port),
        "messaging.system": "pulsar",
        "messaging.destination.name": topic.name
      }
      assert.deepStrictEqual(Object.fromEntries(send.attributes), {
        ...common,
        "messaging.operation.name": "send",
        "messaging.operation.type": "send",
        "messaging.message.id": String(id)
      })
      assert.deepStrictEqual(Object.fromEntries(process.attributes), {
        ...common,
        "messaging.operation.name": "process",
        "messaging.operation.type": "process",
        "messaging.destination.subscription.name": "s",
        "messaging.message.id": String(id)
      })
      assert.deepStrictEqual(spans.filter(({ status }) => status._tag === "Started").map(({ name }) => name), ["app"])
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog("t", "s"), 0)
    }))

  it.effect("other tracers' state and a forwarded message's trace context are preserved", () =>
    Effect.gen(function*() {
      const { spans, within } = recorder()
      const { broker, propertiesOn, use } = yield* stage(true)
      const parent = { traceparent: `00-${"a".repeat(32)}-${"b".repeat(16)}-00`, tracestate: "rojo=00f067aa0ba902b7" }
      const properties = Object.entries(parent).map(([key, value]) => ({ key, value }))
      broker.publishRaw("t", { properties }, "foreign")
      broker.publishRaw("t", { properties: [{ key: "traceparent", value: "nonsense" }] }, "without")
      const consumer = yield* use(Consumer.make(consumerOptions))
      const next = yield* use(Producer.make({ topic: Topic.make("next", { codec: Codec.string }), batching: false }))
      yield* Effect.forkScoped(
        within(
          consumer.run((message) =>
            Effect.andThen(next.send(message.value), next.send(message.value, Consumer.sentWith(message)))
          )
        )
      )
      yield* settle
      const [foreign, without] = named(spans, "process")
      assert.deepStrictEqual(
        [foreign.traceId, parentOf(foreign), foreign.sampled],
        ["a".repeat(32), "b".repeat(16), false]
      )
      assert.isUndefined(parentOf(without))
      const [own, same] = propertiesOn("next")
      assert.deepStrictEqual(own, {
        traceparent: `00-${foreign.traceId}-${spans[1].spanId}-00`,
        tracestate: parent.tracestate
      })
      assert.deepStrictEqual(same, parent)
    }))

  it.effect("sendAll is one span, a failure records its kind, and dead letters keep their context", () =>
    Effect.gen(function*() {
      const { spans, within } = recorder()
      const { broker, propertiesOn, use } = yield* stage()
      const producer = yield* use(Producer.make({ topic, batching: false, tracing: true }))
      const deadLetter = { retryTopic: true, maxRedeliverCount: 1, initialSubscription: "d" } as const
      const consumer = yield* use(Consumer.make({ ...consumerOptions, tracing: true, deadLetter }))
      yield* within(producer.sendAll(["later", "dead"], (value) => ({ key: value })))
      yield* Effect.forkScoped(within(consumer.run((message) => Effect.fail(message.value), {
        onFailure: (error) => error === "dead" ? "deadLetter" : { reconsumeLater: "1 second" }
      })))
      yield* TestClock.adjust("10 seconds")
      const [send, ...others] = named(spans, "send")
      assert.deepStrictEqual(others, [])
      assert.strictEqual(send.attributes.get("messaging.batch.message_count"), 2)
      const traceparent = `00-${send.traceId}-${send.spanId}-01`
      const on = [topic.name, `${topic.name}-s-RETRY`, `${topic.name}-s-DLQ`].map(propertiesOn)
      assert.deepStrictEqual(on.map((all) => all.map((properties) => properties["traceparent"])), [
        [traceparent, traceparent],
        [traceparent],
        [traceparent, traceparent]
      ])
      const handled = spans.filter(({ kind }) => kind === "consumer")
      assert.deepStrictEqual(handled.map(parentOf), [send.spanId, send.spanId, send.spanId])
      assert.strictEqual(handled[0].attributes.get("error.type"), "_OTHER")
      broker.terminate("t")
      yield* TestClock.adjust("1 second")
      yield* Effect.flip(within(producer.send("too late")))
      assert.strictEqual(spans.at(-1)!.attributes.get("error.type"), "TopicTerminatedError")
    }))

  it.effect("with tracing off, the default, no span is created and no context is sent", () =>
    Effect.gen(function*() {
      const { spans, within } = recorder()
      for (const tracing of [undefined, true]) {
        const { propertiesOn, use } = yield* stage(tracing)
        const producer = yield* use(Producer.make({ topic, batching: false }))
        const send = within(producer.send("a"))
        yield* tracing === true ? Effect.provideService(send, References.TracerEnabled, false) : send
        const consumer = yield* use(Consumer.make({ ...consumerOptions, tracing: false }))
        yield* Effect.forkScoped(within(consumer.run(() => Effect.void)))
        yield* settle
        assert.deepStrictEqual(propertiesOn("t"), [{}])
      }
      assert.deepStrictEqual(spans, [])
    }))

  it("Tracing.parentOf takes only version 00 with lowercase hexadecimal digits, and no id that is zero", () => {
    const isTaken = (traceparent: string) => Tracing.parentOf({ properties: { traceparent } }) !== undefined
    const [trace, span] = ["0123456789abcdef".repeat(2), "fedcba9876543210"]
    const valid = `00-${trace}-${span}-01`
    assert.isTrue(isTaken(valid))
    for (let at = 0; at < valid.length; at++) {
      for (const other of ["", "/", ":", "`", "g", "A", "\n", "\u00e1", "\u0161", "00"]) {
        const changed = valid.slice(0, at) + other + valid.slice(at + 1)
        assert.isFalse(isTaken(changed), changed)
      }
    }
    const zeros = [valid.replace(trace, "0".repeat(32)), valid.replace(span, "0".repeat(16))]
    assert.deepStrictEqual([...zeros, `01${valid.slice(2)}`, `${valid}\n`].filter(isTaken), [])
  })

  it.effect("Tracing.parentOf gives the send span of a message that is received outside run", () =>
    Effect.gen(function*() {
      const { spans, within } = recorder()
      const { use } = yield* stage(true)
      const producer = yield* use(Producer.make({ topic, batching: false }))
      const consumer = yield* use(Consumer.make(consumerOptions))
      yield* within(producer.sendAll(["a", "b"]))
      const messages = yield* Stream.runCollect(Stream.take(consumer.messages, 2))
      assert.deepStrictEqual(messages.map((message) => Tracing.parentOf(message)?.spanId), [
        spans[0].spanId,
        spans[0].spanId
      ])
    }))
})

describe("tracing groups of messages", () => {
  for (const loop of ["runBatches", "runTransactions"] as const) {
    it.effect(`${loop} handles a group in one span that links to each send`, () =>
      Effect.gen(function*() {
        const { spans, within } = recorder()
        const { use } = yield* stage(true)
        const producer = yield* use(Producer.make({ topic, batching: false }))
        for (const value of ["a", "b"]) yield* within(producer.send(value))
        const consumer = yield* use(Consumer.make(consumerOptions))
        const handler = () => Effect.withSpan(Effect.void, "insert")
        const running = loop === "runBatches" ? consumer.runBatches(handler) : consumer.runTransactions(handler)
        yield* Effect.forkScoped(running.pipe(Effect.withSpan("app"), within))
        yield* Effect.all([settle, TestClock.adjust(100), settle])
        const [process] = named(spans, "process")
        assert.isUndefined(parentOf(process))
        assert.deepStrictEqual(
          process.links.map(({ span }) => span.spanId),
          named(spans, "send").map(({ spanId }) => spanId)
        )
        assert.strictEqual(process.attributes.get("messaging.batch.message_count"), 2)
        assert.strictEqual(spans.find(({ name }) => name === "insert")!.traceId, process.traceId)
      }))
  }
})
