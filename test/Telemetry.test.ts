import { assert, describe, it } from "@effect/vitest"
import { Context, Deferred, Effect, Layer, Metric, Stream } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, type PulsarError, Telemetry, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { recordsChunkEvents } from "./conformance/observing.ts"
import { logs } from "./support/logs.ts"

const topic = Topic.make("t", { codec: Codec.bytes })

/** Twelve events of the producer's chunks, beside those of its connection. */
const sendChunks = Effect.scoped(Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic, subscription: "s" })
  const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
  yield* producer.send(new Uint8Array(1000))
  const message = yield* consumer.receive
  assert.lengthOf(message.value, 1000)
  yield* consumer.ack(message)
}))

/** Runs the program on a new broker. Gives the counts of dropped events by reason, and the log. */
const observe = Effect.fnUntraced(function*(telemetry: Layer.Layer<never, PulsarError.PulsarError>) {
  const log = logs()
  const dropped = yield* sendChunks.pipe(
    Effect.provide(Layer.provideMerge(TestBroker.layer(), telemetry)),
    Effect.andThen(Metric.snapshot),
    Effect.provideService(Metric.MetricRegistry, new Map()),
    log.within,
    Effect.map((metrics) =>
      Object.fromEntries(
        metrics.flatMap((metric) =>
          metric.id === "pulsar_telemetry_dropped_events" && metric.type === "Counter" && metric.state.count
            ? [[metric.attributes!.reason, Number(metric.state.count)]]
            : []
        )
      )
    )
  )
  return { dropped, lines: log.lines }
})

const allTags = Effect.gen(function*() {
  const tags: Array<string> = []
  const { dropped, lines } = yield* observe(Telemetry.layer(({ _tag }) => Effect.sync(() => tags.push(_tag))))
  assert.deepStrictEqual([dropped, lines], [{}, []])
  return tags
})

describe("Telemetry.layer", () => {
  it.effect("a handler that needs a service records a chunked message in order, under TestClock", () =>
    Effect.provide(recordsChunkEvents, TestBroker.layer()))

  it("Telemetry.layer has the handler's requirements in its type", () => {
    class Pager extends Context.Service<Pager, Effect.Effect<void>>()("test/Pager") {}
    const layer: Layer.Layer<never, PulsarError.PulsarError, Pager> = Telemetry.layer(() => Effect.flatten(Pager))
    // @ts-expect-error Pager is missing.
    const without: Layer.Layer<never, PulsarError.PulsarError> = layer
    assert.isTrue(Layer.isLayer(without))
  })

  it.effect("a hung handler blocks neither messages nor shutdown, and dropped events are counted", () =>
    Effect.gen(function*() {
      const { length } = yield* allTags
      let calls = 0
      const hang = () => Effect.andThen(Effect.sync(() => calls++), Effect.sleep("1 hour"))
      const { dropped, lines } = yield* observe(Telemetry.layer(hang, { bufferSize: 5, drainTimeout: 10 }))
      assert.strictEqual(calls, 1)
      assert.deepStrictEqual(dropped, { buffer_full: length - 6, closed: 5 })
      assert.lengthOf(lines, 2)
      assert.include(lines[0], "the telemetry buffer of 5 events is full")
      assert.include(lines[1], "events left: 5")
    }))

  it.effect("an uninterruptible handler doesn't block shutdown", () =>
    Effect.map(
      observe(Telemetry.layer(() => Effect.uninterruptible(Effect.never), { drainTimeout: 0 })),
      ({ lines }) => assert.include(lines[0], "did not finish")
    ))

  it.effect("shutdown waits for a slow telemetry handler", () =>
    Effect.gen(function*() {
      const expected = yield* allTags
      const tags: Array<string> = []
      const isSent = yield* Deferred.make<void>()
      const slow = Telemetry.layer(({ _tag }) =>
        Deferred.await(isSent).pipe(
          Effect.andThen(TestClock.withLive(Effect.sleep(1))),
          Effect.map(() => tags.push(_tag))
        )
      )
      yield* Effect.provide(sendChunks, TestBroker.layer()).pipe(
        Effect.andThen(Deferred.succeed(isSent, undefined)),
        Effect.provide(slow)
      )
      assert.deepStrictEqual(tags, expected)
    }))

  it.effect.each(
    [
      ["fails", () => Effect.fail("no")],
      ["dies", () => Effect.die("no")],
      ["interrupts itself", () => Effect.interrupt],
      ["returns no Effect", (() => {}) as () => never],
      ["throws", () => assert.fail("no")]
    ] as const
  )("a handler that %s gets every event, with one warning", ([, handler]) =>
    Effect.gen(function*() {
      const { dropped, lines } = yield* observe(Telemetry.layer(handler))
      assert.deepStrictEqual(dropped, { handler_failed: (yield* allTags).length })
      assert.lengthOf(lines, 1)
    }))

  it.effect("a Stream gets all events and ends, beside a handler and a plain listener", () =>
    Effect.gen(function*() {
      const [ofStream, ofHandler, ofListener]: Array<Array<string>> = [[], [], []]
      yield* observe(
        Telemetry.layerStream((events) =>
          Effect.map(Stream.runCollect(events), (all) => ofStream.push(...all.map((it) => it._tag)))
        ).pipe(
          Layer.provideMerge(Telemetry.layer(({ _tag }) => Effect.sync(() => ofHandler.push(_tag)))),
          Layer.merge(Layer.succeed(Telemetry.Telemetry, ({ _tag }) => void ofListener.push(_tag)))
        )
      )
      assert.include(ofStream, "ConsumerPermitsGranted")
      assert.deepStrictEqual(ofStream, yield* allTags)
      assert.deepStrictEqual(ofHandler, ofStream)
      assert.deepStrictEqual(ofListener, ofStream)
    }))

  it.effect("the resources of an event Stream's reader stay open for its last events", () =>
    Effect.gen(function*() {
      const seen: Array<string> = []
      yield* observe(Telemetry.layerStream(Effect.fnUntraced(function*(events) {
        yield* Effect.yieldNow
        yield* Effect.addFinalizer(() => Effect.sync(() => seen.push("closed")))
        yield* Stream.runDrain(events)
        seen.push("drained")
      })))
      assert.deepStrictEqual(seen, ["drained", "closed"])
    }))

  it.effect("a failing reader of events is logged, and the remaining events count as dropped", () =>
    Effect.gen(function*() {
      const { dropped, lines } = yield* observe(Telemetry.layerStream(Stream.runForEach(() => Effect.fail("no"))))
      assert.deepStrictEqual(dropped, { closed: (yield* allTags).length - 1 })
      assert.match(lines.join(), /^Error: the reader of the telemetry Stream failed/)
    }))
})

describe("a plain listener", () => {
  it.effect("an Effect that a listener returns is run", () =>
    Effect.gen(function*() {
      const sent: Array<number> = []
      yield* observe(
        Layer.succeed(
          Telemetry.Telemetry,
          (event) =>
            Effect.map(
              Effect.yieldNow,
              () => event._tag === "ProducerChunkSent" && sent.push(event.measurements.chunk_id)
            )
        )
      )
      assert.deepStrictEqual(sent, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
    }))

  it.effect("slow listener effects delay shutdown once, not per producer or consumer", () =>
    Effect.map(
      observe(Layer.succeed(Telemetry.Telemetry, () => Effect.never)),
      ({ lines }) => assert.lengthOf(lines, 1)
    ))

  it.effect("without any listener there is no emitter, so no event is made", () =>
    Effect.map(Telemetry.emitter, (emit) => assert.isUndefined(emit)))
})
