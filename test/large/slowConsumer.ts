/**
 * The process whose memory memory.broker.test.ts measures. It takes a `Job` as JSON, handles a backlog, and prints a `Report`.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import * as NodePath from "@effect/platform-node/NodePath"
import { Effect, Latch, Layer } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, NodeTransport, PulsarClient, Topic } from "effect-pulsar"
import { readFileSync } from "node:fs"
import { heldMemory } from "../support/memory.ts"
import { type Digest, digestOf } from "./digest.ts"
import type { Limits } from "./support.ts"

export interface Job {
  readonly serviceUrl: string
  readonly topic: string
  readonly limits: Limits
  readonly run?: { readonly ordering: "key"; readonly concurrency: number }
  /** The folder of a claim check's store. */
  readonly folder?: string
  /** How long each call of the handler takes. The process ends after the last call. */
  readonly handlerMillis: ReadonlyArray<number>
  /** `"buffers"` are those that survive a collection at the end of a slow call. The collections would lower the RSS. */
  readonly measure: "rss" | "buffers"
}

export interface Report {
  readonly handled: ReadonlyArray<Digest>
  readonly peakBytes: number
}

/** On Linux, `maxRSS` begins at the size of the parent process, which has written the messages. */
const peakRss = (): number =>
  1024 * (process.platform === "linux"
    ? Number(/VmHWM:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))![1])
    : process.resourceUsage().maxRSS)

const { folder, handlerMillis, limits, measure, run, serviceUrl, topic }: Job = JSON.parse(process.argv[2])

await Effect.gen(function*() {
  const before = heldMemory().buffers
  const consumer = yield* Consumer.make({
    topic: Topic.make(topic, { codec: folder === undefined ? Codec.bytes : ClaimCheck.wrap(Codec.bytes) }),
    subscription: measure,
    initialPosition: "earliest",
    ...limits
  })
  const handled: Array<Digest> = []
  const isDone = yield* Latch.make()
  let buffers = 0
  /** On a busy machine the consumer fills up slowly, so the call lasts until its buffers have stopped growing. */
  const countBuffers = Effect.gen(function*() {
    for (let unchanged = 0; unchanged < 2; unchanged++) {
      yield* Effect.sleep("100 millis")
      const held = heldMemory().buffers - before
      if (held > buffers) [buffers, unchanged] = [held, -1]
    }
  })
  const handle = Effect.fnUntraced(function*(message: Parameters<typeof digestOf>[0]) {
    const millis = handlerMillis[handled.length]
    yield* Effect.sleep(millis)
    if (measure === "buffers" && millis > 0) yield* countBuffers
    if (handled.push(digestOf(message)) === handlerMillis.length) yield* isDone.open
  })
  yield* Effect.raceFirst(consumer.run(handle, run), isDone.await)
  console.log(JSON.stringify({ handled, peakBytes: measure === "rss" ? peakRss() : buffers } satisfies Report))
}).pipe(
  Effect.scoped,
  Effect.provide([
    PulsarClient.layer({ serviceUrl }),
    folder === undefined ? Layer.empty : ClaimCheckStore.layerFileSystem({ folder })
  ]),
  Effect.provide([NodeTransport.layer, NodeFileSystem.layer, NodePath.layer]),
  Effect.runPromise
)
