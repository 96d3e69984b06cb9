/**
 * The memory of a process whose handler is slower than its backlog of large messages, on a real broker.
 *
 * At the small sizes of support.ts, Node's own memory would hide the messages. So they count the live buffers in place of the RSS.
 */
import { NodeServices } from "@effect/platform-node"
import { assert, beforeAll, describe } from "@effect/vitest"
import { Effect, FileSystem } from "effect"
import { join } from "node:path"
import { ClaimCheck, ClaimCheckStore, Codec, Topic } from "../../src/index.ts"
import { run } from "../pulsar/cache.ts"
import type { Digest } from "./digest.ts"
import type { Job, Report } from "./slowConsumer.ts"
import { bothLimits, broker, byKey, isFull, limits, newTopic, onPulsar, scaled, sender } from "./support.ts"

/** The buffers are both limits of 64 MiB, and four messages of 20 MB that are being read or handled. */
const bounds = { rss: 400e6, buffers: scaled(215e6) }

/** The consumer fills up during its first calls. The later calls are quicker, so that the whole backlog can be checked. */
const millisOfCall = (call: number) => isFull ? (call < 4 ? 5000 : 200) : (call === 0 ? 100 : 0)

const root = join(import.meta.dirname, "../..")
const [source, compiled] = [join(import.meta.dirname, "slowConsumer.ts"), join(root, ".cache/large/slowConsumer.js")]
/** Loading TypeScript adds tens of megabytes to the RSS, so the full size runs JavaScript and the built package. */
const program = isFull ? [compiled] : ["--import", join(root, "scripts/from-sources.ts"), source]

beforeAll(async () => {
  if (!isFull) return
  await run("npm", ["run", "-s", "build"], { cwd: root })
  const { build } = await import("rolldown")
  await build({ input: source, external: /^(node:|@?effect)/, output: { file: compiled } })
})

const assertBounded = Effect.fnUntraced(function*(
  sent: ReadonlyArray<Digest>,
  options: Pick<Job, "topic" | "measure"> & Partial<Job>
) {
  const firstLarge = sent.findIndex(({ size }) => size >= scaled(1e6))
  const handlerMillis = sent.map((_, i) => i < firstLarge ? 0 : millisOfCall(i - firstLarge))
  const job: Job = { serviceUrl: broker().serviceUrl, limits, handlerMillis, ...options }
  const args = [...program, JSON.stringify(job)]
  const { stdout } = yield* Effect.promise(() => run(process.execPath, args, { timeoutMs: isFull ? 400_000 : 200_000 }))
  const { handled, peakBytes }: Report = JSON.parse(stdout.split("\n").findLast((line) => line.startsWith(`{"`))!)
  if (isFull) console.log(`peak ${job.measure}: ${Math.round(peakBytes / 1e6)} MB`)
  assert.deepStrictEqual(byKey(handled), byKey(sent))
  assert.isBelow(peakBytes, bounds[job.measure], `the peak of ${job.measure}`)
})

const write = Effect.fnUntraced(function*(topic: Topic.Topic<Uint8Array>, count: number, bytes: number, key = "key") {
  const send = yield* sender(topic)
  return yield* Effect.replicateEffect(send(key, scaled(bytes)), count)
}, Effect.scoped)

describe("the memory for a backlog of 20 MB messages follows the limits", { concurrent: !isFull }, () => {
  const measure = isFull ? "rss" : "buffers"

  for (const small of isFull ? [0, 100] : [100]) {
    onPulsar(
      `on 1 partition, after ${small} messages of 50 kB`,
      Effect.fnUntraced(function*() {
        const topic = yield* newTopic()
        const sent = [...yield* write(topic, small, 50e3), ...yield* write(topic, 24, 20e6)]
        yield* assertBounded(sent, { topic: topic.name, measure })
      })
    )
  }

  const rows = [
    { name: "16 partitions", partitions: 16, each: 2, limits },
    { name: "16 partitions, with limits of 1 MB", partitions: 16, each: 2, limits: bothLimits(1e6) },
    { name: "64 partitions", partitions: 64, each: 1, limits }
  ]
  for (const { each, limits, name, partitions } of isFull ? rows : rows.slice(0, 1)) {
    onPulsar(
      `on ${name}`,
      Effect.fnUntraced(function*() {
        const topic = yield* newTopic({ partitions })
        const sent: Array<Digest> = []
        for (let i = 0; i < partitions; i++) {
          const partition = Topic.make(`${topic.name}-partition-${i}`, { codec: Codec.bytes })
          sent.push(...yield* write(partition, each, 20e6, `key-${i}`))
        }
        yield* assertBounded(sent, { topic: topic.name, limits, measure })
      })
    )
  }
})

describe("the memory for 45 messages of 6 MB behind one key follows the limits", { concurrent: !isFull }, () => {
  // All 45 messages nearly fit into the bound of the RSS, so the full size counts the buffers too.
  const assertBoundedByKey = (sent: ReadonlyArray<Digest>, options: Pick<Job, "topic" | "folder">) =>
    Effect.forEach(
      isFull ? ["buffers", "rss"] as const : ["buffers"] as const,
      (measure) => assertBounded(sent, { ...options, measure, run: { ordering: "key", concurrency: 2 } })
    )

  onPulsar(
    "with chunks",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      yield* assertBoundedByKey(yield* write(topic, 45, 6e6), { topic: topic.name })
    })
  )

  onPulsar(
    "with claim checks",
    Effect.fnUntraced(function*() {
      const { name } = yield* newTopic()
      const folder = yield* (yield* FileSystem.FileSystem).makeTempDirectoryScoped()
      const topic = Topic.make(name, { codec: ClaimCheck.wrap(Codec.bytes) })
      const sent = yield* Effect.provide(write(topic, 45, 6e6), ClaimCheckStore.layerFileSystem({ folder }))
      yield* assertBoundedByKey(sent, { topic: name, folder })
    }, Effect.provide(NodeServices.layer))
  )
})
