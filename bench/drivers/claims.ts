/**
 * The worker of `bench/claims.ts` and of the suite `s3`. Its argument is a `Job` as JSON. It handles a backlog of claims or sends some, and prints
 * one JSON line, whose times run from the end of the warm-up to the last message.
 */
import { Deferred, Effect, Layer, Stream } from "effect"
import { ClaimCheck, Codec, Consumer, type Message, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import * as Promises from "effect-pulsar/promises"
import * as S3ClaimStore from "effect-pulsar/S3ClaimStore"
import assert from "node:assert/strict"
import { createHash, randomBytes } from "node:crypto"
import { readFileSync, writeSync } from "node:fs"
import { createRequire } from "node:module"
import { crc32 } from "node:zlib"

export interface Job {
  readonly way: "run" | "promises" | "by hand" | "sink" | "sending by hand"
  readonly serviceUrl: string
  readonly topic: string
  readonly subscription: string
  readonly bucketUrl: string
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string }
  /** The messages of the backlog. Each has its index in the property `index`. */
  readonly count: number
  readonly warmUp?: number
  /** Prints each message's index and CRC-32. The first message may then be any. */
  readonly isListing?: boolean
  readonly options?: { readonly decodeConcurrency?: number }
  /** The size of the values to send. */
  readonly size?: number
  /** The most requests of a job by hand. Default 16. */
  readonly atOnce?: number
  /** The folder in which the AWS SDK is installed. */
  readonly sdk?: string
}

const job: Job = JSON.parse(process.argv[2])
const { bucketUrl, count, credentials, serviceUrl, subscription, warmUp = 0 } = job

let next = job.isListing ? undefined : 0
/** The heap and the buffers, including garbage. Unlike the RSS, it leaves out what the allocator keeps of freed memory. */
let peak_allocated_mb = 0
const now = () => ({ at: performance.now(), cpu: process.cpuUsage() })
let start = now()

/** Checks the order. Returns whether this is the last message. */
const handle = ({ properties }: Pick<Message.Message<unknown>, "properties">, value: Uint8Array): boolean => {
  const index = Number(properties["index"])
  assert.equal(index, next ?? index)
  next = index + 1
  if (job.isListing) {
    writeSync(1, `${index} ${crc32(value)}\n`)
    globalThis.gc?.()
    const { external, heapUsed } = process.memoryUsage()
    peak_allocated_mb = Math.max(peak_allocated_mb, (external + heapUsed) / 2 ** 20)
  }
  if (next === warmUp) start = now()
  if (next === count) report()
  return next === count
}

const report = () => {
  const { system, user } = process.cpuUsage(start.cpu)
  // `maxRSS` begins at the size of the parent process, which has written the objects.
  const peak_rss_mb = Number(/VmHWM:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))![1]) / 1024
  const msgs_per_s = (count - warmUp) / (performance.now() - start.at) * 1000
  console.log(JSON.stringify({ msgs_per_s, cpu_s: (system + user) / 1e6, peak_rss_mb, peak_allocated_mb }))
}

const services = () =>
  Layer.merge(
    Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer),
    S3ClaimStore.layer({ bucketUrl, credentials })
  )

const withEffect = () =>
  Effect.gen(function*() {
    const topic = Topic.make(job.topic, { codec: ClaimCheck.wrap(Codec.bytes) })
    const consumer = yield* Consumer.make({ topic, subscription, ...job.options })
    const done = yield* Deferred.make<void>()
    const loop = consumer.run((message) =>
      Effect.suspend(() => handle(message, message.value) ? Deferred.succeed(done, undefined) : Effect.void)
    )
    yield* Effect.raceFirst(loop, Deferred.await(done))
  }).pipe(Effect.scoped, Effect.provide(services()), Effect.runPromise)

const withPromises = async () => {
  const store = await Promises.ClaimCheck.s3Store({ bucketUrl, credentials })
  const client = new Promises.Client({ serviceUrl })
  const topic = Topic.make(job.topic, { codec: Promises.ClaimCheck.wrap(Codec.bytes, { store }) })
  const consumer = await client.subscribe({ topic, subscription, ...job.options })
  await consumer.run((message) => void (handle(message, message.value) && client.close()))
}

/** The bytes are the default of `maxReceiveBytes` and of `memoryLimit`. */
const ahead = { messages: job.atOnce ?? 16, bytes: 64 * 1024 * 1024 }

const { origin, pathname } = new URL(bucketUrl)

const openSdk = () => {
  const sdk = createRequire(`${job.sdk}/`)("@aws-sdk/client-s3")
  const requestHandler = { httpAgent: { maxSockets: ahead.messages } }
  const options = { endpoint: origin, region: "us-east-1", forcePathStyle: true, credentials, requestHandler }
  return { ...sdk, s3: new sdk.S3Client(options) }
}

const byHand = async () => {
  const { GetObjectCommand, s3 } = openSdk()
  const get = async (Key: string): Promise<Uint8Array> => {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket: pathname.slice(1), Key }))
    const value = await Body.transformToByteArray()
    assert.equal(createHash("sha256").update(value).digest("hex"), Key.split("-")[1])
    return value
  }
  const client = new Promises.Client({ serviceUrl })
  const consumer = await client.subscribe({ topic: Topic.make(job.topic, { codec: ClaimCheck.frames }), subscription })
  const fetching: Array<{ message: Message.Message<Uint8Array>; value: Promise<Uint8Array>; length: number }> = []
  const handleOldest = async () => {
    const { message, value } = fetching.shift()!
    handle(message, await value)
    await consumer.ack(message)
  }
  for (let i = 0; i < count; i++) {
    const message = await consumer.receive()
    const key = ClaimCheck.keyOf(message.value)!
    const length = Number(key.split("-")[2])
    // As in `run`, the message whose turn has come doesn't count against the bytes.
    const bytes = () => fetching.slice(1).reduce((sum, it) => sum + it.length, length)
    while (fetching.length >= ahead.messages || (fetching.length > 0 && bytes() > ahead.bytes)) await handleOldest()
    fetching.push({ message, length, value: get(key) })
  }
  while (fetching.length > 0) await handleOldest()
  await client.close()
  s3.destroy()
}

const noise = randomBytes(job.way === "sink" || job.way === "sending by hand" ? job.size! : 0)

/** Each value is another, so that no two puts can be joined. */
const valueAt = (index: number): Uint8Array => {
  const value = Buffer.from(noise)
  value.writeUInt32BE(index)
  return value
}

const withSink = () =>
  Effect.gen(function*() {
    const { sink } = yield* Producer.make({ topic: Topic.make(job.topic, { codec: ClaimCheck.wrap(Codec.bytes) }) })
    const send = (from: number, to: number) => Stream.run(Stream.map(Stream.range(from, to - 1, 1), valueAt), sink)
    yield* send(0, warmUp)
    start = now()
    yield* send(warmUp, count)
    report()
  }).pipe(Effect.scoped, Effect.provide(services()), Effect.runPromise)

const sendByHand = async () => {
  const { PutObjectCommand, s3 } = openSdk()
  const client = new Promises.Client({ serviceUrl })
  const producer = await client.createProducer({ topic: Topic.make(job.topic, { codec: ClaimCheck.frames }) })
  const put = async (Body: Uint8Array) => {
    const Key = `sha256-${createHash("sha256").update(Body).digest("hex")}-${Body.length}`
    await s3.send(new PutObjectCommand({ Bucket: pathname.slice(1), Key, Body }))
    return Buffer.concat([Buffer.of(0xac, 1, 1), Buffer.from(Key)])
  }
  const send = async (from: number, to: number) => {
    const [storing, sending] = [[] as Array<Promise<Uint8Array>>, [] as Array<Promise<unknown>>]
    const sendOldest = async () => void sending.push(producer.send(await storing.shift()!))
    for (let index = from; index < to; index++) {
      while (storing.length >= ahead.messages || storing.length * noise.length >= ahead.bytes) await sendOldest()
      storing.push(put(valueAt(index)))
    }
    while (storing.length > 0) await sendOldest()
    await Promise.all(sending)
  }
  await send(0, warmUp)
  start = now()
  await send(warmUp, count)
  report()
  await client.close()
  s3.destroy()
}

await {
  "run": withEffect,
  "promises": withPromises,
  "by hand": byHand,
  "sink": withSink,
  "sending by hand": sendByHand
}[job.way]()
