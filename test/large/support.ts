/**
 * The sizes, topics and judges of the tests of large messages.
 *
 * With `FULL_SIZE=1` the messages have the sizes in the tests' titles, and the consumers have their default limits. Otherwise
 * messages, chunks and byte limits all have a fiftieth of their size.
 */
import { assert, it } from "@effect/vitest"
import { type Cause, Effect, Layer, Logger, Queue, References, type Scope, Stream } from "effect"
import { randomBytes, randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Codec, NodeTransport, Producer, PulsarClient, Topic, Warnings } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { type Digest, digestOf } from "./digest.ts"
import type { Shape } from "./uploads.ts"

export const isFull = process.env["FULL_SIZE"] === "1"

export const scaled = (bytes: number): number => isFull ? bytes : Math.round(bytes / 50)

export const mebibyte = 2 ** 20

const chunkSize = isFull ? undefined : scaled(5 * mebibyte)

export const megabytes = (count: number): Shape => ({ size: scaled(count * 1e6), chunkSize })

/** Messages that only the limit of their number can affect. */
export const tiny: Shape = { size: 4000, chunkSize: 1000 }

export interface Limits {
  readonly maxReceiveBytes?: number
  readonly chunks?: { readonly maxPendingChunkBytes: number }
}

export const bothLimits = (bytes: number): Limits => ({
  maxReceiveBytes: scaled(bytes),
  chunks: { maxPendingChunkBytes: scaled(bytes) }
})

export const limits: Limits = isFull ? {} : bothLimits(64 * mebibyte)

/** It is below the default `nackDelay`, so a message that waits for a redelivery fails its test. */
export const patienceMillis = 55_000

const given = inject("broker")

export const broker = () => "missing" in given ? assert.fail(given.missing) : given

/** A test with a client of its own. `warnings` gathers the codes that the client logs. */
export const onPulsar = <E>(
  title: string,
  body: (warnings: ReadonlyArray<unknown>) => Effect.Effect<void, E, PulsarClient.PulsarClient | Scope.Scope>
) =>
  it.live.skipIf("missing" in given)(title, () => {
    const warnings: Array<unknown> = []
    const logger = Logger.make(({ fiber }) => {
      warnings.push(fiber.getRef(References.CurrentLogAnnotations)[Warnings.annotation])
    })
    return body(warnings).pipe(
      Effect.scoped,
      Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: broker().serviceUrl }), NodeTransport.layer)),
      Effect.provideService(References.CurrentLoggers, new Set([logger])),
      Effect.onError(() => Effect.sync(() => console.log("The client has logged:", ...new Set(warnings))))
    )
  }, isFull ? 900_000 : 300_000)

interface TopicOptions {
  readonly partitions?: number | undefined
  /** Policies of the namespace, by their names in the REST API. */
  readonly policies?: Readonly<Record<string, number | object>>
}

/** A topic that keeps its messages without a subscription, until the scope deletes it. */
export const newTopic = Effect.fnUntraced(function*({ partitions, policies = {} }: TopicOptions = {}) {
  const api = admin(broker().adminUrl)
  const namespace = `public/large-${randomUUID()}`
  const name = `persistent://${namespace}/files`
  yield* Effect.acquireRelease(
    Effect.promise(async () => {
      await api.request("PUT", `namespaces/${namespace}`, { bundles: { numBundles: 1 } })
      await api.setRetention(namespace, -1, -1)
      for (const [policy, value] of Object.entries(policies)) {
        await api.request("POST", `namespaces/${namespace}/${policy}`, value)
      }
      await (partitions === undefined ? api.createTopic(name) : api.createPartitionedTopic(name, partitions))
    }),
    () => Effect.promise(() => api.deleteTopic(name, true))
  )
  return Topic.make(name, { codec: Codec.bytes })
})

/** Opens a producer, and returns a function that sends random bytes. With a size of 0 it sends a tombstone. */
export const sender = Effect.fnUntraced(function*(topic: Topic.Topic<Uint8Array>) {
  const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: chunkSize })
  return (key: string, size = 100) =>
    Effect.suspend(() => {
      const value = randomBytes(size)
      return Effect.as(producer.send(value, { key }), digestOf({ key, value }))
    })
})

/** Runs `read` in the background. It passes each message to `record`. */
export const recording = Effect.fnUntraced(function*<E, R>(
  read: (record: (digest: Digest) => Effect.Effect<unknown>) => Effect.Effect<unknown, E, R>
) {
  const queue = yield* Queue.unbounded<Digest, E | Cause.Done>()
  yield* Effect.forkScoped(Queue.into(read((digest) => Queue.offer(queue, digest)), queue))
  return Stream.fromQueue(queue)
})

/** Collects a Stream that must end. If it doesn't, the failure names the messages that came. */
export const collect = <E>(digests: Stream.Stream<Digest, E>, millis = patienceMillis) => {
  const all: Array<Digest> = []
  return Stream.runForEach(digests, (digest) => Effect.sync(() => all.push(digest))).pipe(
    Effect.timeoutOrElse({
      duration: millis,
      orElse: (): Effect.Effect<never> =>
        assert.fail(`no end after ${millis} ms and ${all.length} messages: ${all.map((it) => it.key).join(" ")}`)
    }),
    Effect.as(all)
  )
}

/** Asserts that the Stream begins with the sent messages, in their order. */
export const assertArrive = <E>(digests: Stream.Stream<Digest, E>, sent: ReadonlyArray<Digest>) =>
  Effect.map(collect(Stream.take(digests, sent.length)), (all) => assert.deepStrictEqual(all, sent))

/** For comparisons in which only the order within each key counts. */
export const byKey = (digests: ReadonlyArray<Digest>) => ({ ...Object.groupBy(digests, ({ key }) => String(key)) })
