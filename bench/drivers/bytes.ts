/**
 * The byte workloads with this client, through its public API. bench/README.md has the arguments and the output.
 */
import { Codec, Consumer, type Message, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Layer from "effect/Layer"
import * as Stream from "effect/Stream"
import { closeSync, openSync, readFileSync, readSync, writeSync } from "node:fs"
import { parseArgs } from "node:util"

const { values: args } = parseArgs({
  options: {
    url: { type: "string", default: "pulsar://127.0.0.1:6650" },
    topic: { type: "string", default: "" },
    mode: { type: "string", default: "" },
    size: { type: "string", default: "1024" },
    count: { type: "string", default: "1" },
    warmup: { type: "string", default: "0" },
    payload: { type: "string", default: "" },
    subscription: { type: "string", default: "bench" },
    "max-pending": { type: "string", default: "1000" },
    compression: { type: "string", default: "none" },
    chunking: { type: "boolean", default: false },
    variant: { type: "string", default: "sendAll" }
  }
})
const mode = args.mode
const size = Number(args.size)
const warmup = Number(args.warmup)
const count = mode === "startup" ? 1 : Number(args.count)
const maxPending = Number(args["max-pending"])
const chunked = mode.startsWith("chunked")
/** A stub broker makes up the messages of such a topic, without their index. */
const isMadeUp = /nb-size\d/.test(args.topic)

const base = Buffer.alloc(size)
if (args.payload !== "") {
  const file = openSync(args.payload, "r")
  if (readSync(file, base) !== size) throw new Error("payload file too short")
  closeSync(file)
}
const message = (i: number): Uint8Array => {
  const bytes = Buffer.allocUnsafe(size)
  base.copy(bytes)
  bytes.writeUInt32BE(0, 0)
  bytes.writeUInt32BE(i, 4)
  return bytes
}

let startedAt = 0n
let startedCpu = process.cpuUsage()
const begin = () => {
  startedCpu = process.cpuUsage()
  startedAt = process.hrtime.bigint()
}
const start = Effect.sync(begin)
const report = (latencies?: Float64Array) => {
  const seconds = Number(process.hrtime.bigint() - startedAt) / 1e9
  const cpu = process.cpuUsage(startedCpu)
  latencies?.sort()
  const percentile = (p: number) => latencies === undefined ? null : latencies[Math.floor(latencies.length * p)]
  const peak = Number(/VmHWM:\s*(\d+)/.exec(readFileSync("/proc/self/status", "latin1"))![1]) / 1024
  writeSync(
    1,
    JSON.stringify({
      peer: "effect-pulsar",
      mode,
      size,
      count,
      seconds,
      msgs_per_s: count / seconds,
      mb_per_s: count * size / seconds / 1e6,
      p50_ms: percentile(0.5),
      p99_ms: percentile(0.99),
      peak_rss_mb: Math.round(peak * 10) / 10,
      cpu_s: (cpu.user + cpu.system) / 1e6
    }) + "\n"
  )
}

const topic = Topic.make(args.topic, { codec: Codec.bytes })

const producer = Producer.make({
  topic,
  compression: args.compression as "none",
  maxPendingMessages: maxPending,
  ...(chunked || args.chunking
    ? { sending: "chunk" as const }
    : { batching: mode === "produce" || mode === "e2e" ? {} : false as const })
})

/** Messages in one `sendAll`: several calls are under way, together never more than max-pending without a receipt. */
const arraySize = Math.max(1, Math.min(2000, maxPending >> 1))

const produce = (p: Producer.Producer<Uint8Array>, from: number, n: number) => {
  if (chunked) {
    return Effect.forEach(Array.from({ length: n }), () => p.send(base), { concurrency: 2, discard: true })
  }
  if (args.variant === "sink") return Stream.run(Stream.map(Stream.range(from, from + n - 1, 100), message), p.sink)
  if (args.variant === "send") {
    let next = from
    const worker = Effect.whileLoop({
      while: () => next < from + n,
      body: () => p.send(message(next++)),
      step: () => {}
    })
    return Effect.forEach(Array.from({ length: Math.min(n, maxPending) }), () => worker, {
      concurrency: "unbounded",
      discard: true
    })
  }
  let next = from
  const worker = Effect.whileLoop({
    while: () => next < from + n,
    body: () => {
      const array: Array<Uint8Array> = []
      while (array.length < arraySize && next < from + n) array.push(message(next++))
      return p.sendAll(array)
    },
    step: () => {}
  })
  return Effect.forEach([0, 1], () => worker, { concurrency: "unbounded", discard: true })
}

const consume = Effect.gen(function*() {
  const consumer = yield* Consumer.make({
    topic,
    subscription: args.subscription,
    type: "exclusive",
    initialPosition: "earliest",
    poolMessages: args.variant === "poolMessages"
  })
  const total = warmup + count
  let i = 0
  const check = (m: Message.Message<Uint8Array>) => {
    const bytes = m.value
    const index = () => (bytes[4] << 24 | bytes[5] << 16 | bytes[6] << 8 | bytes[7]) >>> 0
    if (bytes.length !== size || (!isMadeUp && (chunked ? !base.equals(bytes) : index() !== i))) {
      throw new Error(`wrong message ${i}: ${bytes.length} bytes`)
    }
    if (++i === warmup) begin()
  }
  const done = yield* Latch.make()
  if (warmup === 0) yield* start
  const endIfAll = () => i >= total ? done.open : Effect.void
  const taking = args.variant === "run"
    ? consumer.run((m) =>
      Effect.promise(async () => {
        check(m)
        if (i >= total) done.openUnsafe()
      })
    )
    : args.variant === "receiveBatch"
    ? Effect.forever(
      Effect.flatMap(consumer.receiveBatch({ maxMessages: 500 }), (messages) => {
        messages.forEach(check)
        return Effect.andThen(consumer.ackAll(messages), endIfAll)
      }),
      { disableYield: true }
    )
    : Stream.runForEachArray(
      consumer.messages,
      Effect.fnUntraced(function*(messages) {
        for (const m of messages) {
          check(m)
          yield* consumer.ack(m)
        }
        yield* endIfAll()
      })
    )
  yield* Effect.raceFirst(taking, done.await)
  report()
})

const program = Effect.gen(function*() {
  if (mode.endsWith("consume")) return yield* consume
  const p = yield* producer
  switch (mode) {
    case "startup":
      yield* start
      yield* p.send(base)
      return report()
    case "latency": {
      const latencies = new Float64Array(count)
      for (let i = 0; i < warmup + count; i++) {
        if (i === warmup) yield* start
        const m = message(i)
        const t = process.hrtime.bigint()
        yield* p.send(m)
        if (i >= warmup) latencies[i - warmup] = Number(process.hrtime.bigint() - t) / 1e6
      }
      return report(latencies)
    }
    case "produce":
    case "produce-nobatch":
    case "chunked-produce":
      if (warmup > 0) yield* produce(p, 0, warmup)
      yield* start
      yield* produce(p, warmup, count)
      return report()
    case "e2e":
      return yield* Effect.all([consume, produce(p, 0, warmup + count)], { concurrency: "unbounded", discard: true })
    default:
      yield* Effect.sync(() => console.log("unsupported", mode))
  }
})

await program.pipe(
  Effect.scoped,
  Effect.provide(PulsarClient.layer({ serviceUrl: args.url }).pipe(Layer.provide(NodeTransport.layer))),
  Effect.runPromise
).then(() => process.exit(0), (error) => {
  console.error(error)
  process.exit(1)
})
