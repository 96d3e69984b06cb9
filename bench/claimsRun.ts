/**
 * A backlog of claims, and workers that reach its broker and its bucket over a link. The benchmark and the suite `s3` share them.
 */
import { Effect } from "effect"
import { randomBytes, randomUUID } from "node:crypto"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { crc32 } from "node:zlib"
import { ClaimCheck, Client, Codec, Topic } from "../src/promises.ts"
import { admin } from "../test/pulsar/admin.ts"
import type { S3Server } from "../test/servers/s3.ts"
import type { Job } from "./drivers/claims.ts"
import { startByteLink, startLink } from "./link.ts"
import type { Command } from "./table.ts"

const root = join(import.meta.dirname, "..")
const roundTripMillis = 40

export interface Servers {
  readonly broker: { readonly serviceUrl: string; readonly adminUrl: string }
  readonly bucket: S3Server
}

export type Backlog = Awaited<ReturnType<typeof fill>>

/** Stores an object of each size, and sends `count` claims that name them in turn. */
export const fill = async ({ broker, bucket }: Servers, sizes: ReadonlyArray<number>, count: number) => {
  const credentials = bucket.accounts.service
  const store = await ClaimCheck.s3Store({ bucketUrl: `${bucket.endpoint}/claims`, credentials })
  const objects: Array<{ claim: Uint8Array; size: number; checksum: number }> = []
  const topic = `claims-${randomUUID()}`
  await admin(broker.adminUrl).createTopic(topic)
  await admin(broker.adminUrl).createSubscription(topic, "keep", "earliest")
  const client = new Client({ serviceUrl: broker.serviceUrl })
  try {
    for (const size of sizes) {
      const value = randomBytes(size)
      const claim = await Effect.runPromise(ClaimCheck.wrap(Codec.bytes, { store }).encode(value))
      objects.push({ claim: claim!, size, checksum: crc32(value) })
    }
    const messages = Array.from({ length: count }, (_, index) => objects[index % objects.length])
    const producer = await client.createProducer({ topic: Topic.make(topic, { codec: Codec.bytes }), batching: false })
    await producer.sendAll(messages.map(({ claim }) => claim), (_, index) => ({ properties: { index: `${index}` } }))
    return { topic, messages, bytes: messages.reduce((sum, { size }) => sum + size, 0) }
  } finally {
    await client.close()
  }
}

/** `megabits` limits the link to the bucket. */
export const atDistance = async ({ broker, bucket }: Servers, megabits?: number) => {
  const toBroker = await startLink(Number(new URL(broker.serviceUrl).port), roundTripMillis)
  const toBucket = await startByteLink(bucket.endpoint, roundTripMillis, megabits)
  const bucketUrl = `http://127.0.0.1:${toBucket.port}/claims`
  return {
    bucketUrl,
    counts: toBucket.counts,
    /** Makes a subscription to the whole backlog, and gives the command of a worker for it. */
    workerOf: async ({ messages, topic }: Backlog, job: Partial<Job> = {}): Promise<Command> => {
      const subscription = randomUUID()
      await admin(broker.adminUrl).createSubscription(topic, subscription, "earliest")
      const servers = { serviceUrl: toBroker.url, bucketUrl, credentials: bucket.accounts.service }
      const whole: Job = { way: "run", ...servers, topic, subscription, count: messages.length, ...job }
      const hook = pathToFileURL(join(root, "scripts/from-sources.ts")).href
      return [process.execPath, "--import", hook, join(root, "bench/drivers/claims.ts"), JSON.stringify(whole)]
    },
    [Symbol.dispose]: () => [toBroker, toBucket].forEach(({ close }) => close())
  }
}
