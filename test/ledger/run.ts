/**
 * A count by ledger: so many messages through one producer with `sendAll` while the topic is unloaded and the broker is
 * killed, then everything that the topic holds is read and counted. What is counted is the topic, not what a consumer
 * happened to get: it is read when all is over.
 *
 * Deduplication on: every message once. Off: at least once. In both cases the first copies are in the order of the sends,
 * and a send that said it is done is there.
 */
import { Duration, Effect, Fiber, Layer, Schedule } from "effect"
import { randomUUID } from "node:crypto"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"

export interface Options {
  readonly serviceUrl: string
  readonly adminUrl: string
  readonly messages: number
  /** Of a message, in bytes; at least 8. */
  readonly size: number
  readonly deduplication: boolean
  /** How often the topic is unloaded, evenly over the run. */
  readonly unloads: number
  /** How often `kill` is called, evenly over the run. */
  readonly kills: number
  /** Kills the broker and starts it again. */
  readonly kill?: (() => Promise<void>) | undefined
  readonly log?: ((line: string) => void) | undefined
}

export interface Report {
  /** Sends that failed, by reason. */
  readonly failures: ReadonlyMap<string, number>
  /** Messages on the topic. */
  readonly stored: number
  /** Of the sent ones, those that are not on the topic. */
  readonly lost: number
  /** Those that are there more than once. */
  readonly twice: number
  /** First copies that lie behind one that was sent later. */
  readonly outOfOrder: number
  /** Unloads and kills that happened. */
  readonly faults: number
  /** What stayed taken: 0 and 0. */
  readonly pendingAtEnd: number
  readonly memoryAtEnd: number
}

/** Messages of one `sendAll`. */
const blockSize = 1000
/** So many of them are under way at once. */
const concurrentBlocks = 4

export const runLedger = (options: Options): Promise<Report> => {
  const { adminUrl, deduplication, messages, serviceUrl, size } = options
  const api = admin(adminUrl)
  const log = options.log ?? (() => {})
  const namespace = `public/ledger-${randomUUID()}`
  const topic = Topic.make(`persistent://${namespace}/t`, { codec: Codec.bytes })
  const subscription = "ledger"
  const client = () => PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer))

  const valueOf = (n: number): Uint8Array => {
    const bytes = Buffer.alloc(size, n & 0xff)
    bytes.writeDoubleBE(n, 0)
    return bytes
  }

  let done = 0
  const failures = new Map<string, number>()

  /** Something that happens evenly over the run, so many times; `offset` messages later than that. */
  const evenly = (times: number, offset: number, what: string, act: Effect.Effect<void>) =>
    Array.from({ length: times }, (_, i) => ({
      after: Math.floor((i + 1) * messages / (times + 1) + offset),
      name: `${what} ${i + 1} of ${times}`,
      act
    }))

  /** One after the other, and each when the one before is over: messages that were sent behind it have their receipts. */
  const inTurn = (faults: ReturnType<typeof evenly>) =>
    Effect.gen(function*() {
      let count = 0
      let sound = 0
      for (const { act, after, name } of faults.sort((a, b) => a.after - b.after)) {
        while (done < Math.min(messages, Math.max(after, sound))) yield* Effect.sleep("2 millis")
        log(`${name} after ${done} receipts`)
        const begin = Date.now()
        yield* act
        log(`${name} took ${Date.now() - begin} ms`)
        count++
        sound = done + (concurrentBlocks + 1) * blockSize
      }
      return count
    })

  const send = Effect.gen(function*() {
    const client = yield* PulsarClient.PulsarClient
    const producer = yield* Producer.make({ topic, name: "ledger", sendTimeout: 0, maxPendingMessages: 10_000 })
    // A broker that was just started again may not have the topic yet.
    const unload = Effect.orDie(Effect.retry(Effect.tryPromise(() => api.unload(topic.name)), {
      times: 200,
      schedule: Schedule.spaced("500 millis")
    }))
    // Some seconds after the last unload: a bookie that is killed just after it made a ledger may not be able to open that
    // ledger again, and then the topic is lost to everybody.
    const kill = Effect.delay(Effect.promise(options.kill ?? (async () => {})), "5 seconds")
    const faults = yield* Effect.forkScoped(inTurn([
      ...evenly(options.unloads, 0, "unload", unload),
      // Between two unloads.
      ...evenly(options.kills, messages / (options.unloads + 1) / 2, "kill", kill)
    ]))
    const blocks = Array.from({ length: Math.ceil(messages / blockSize) }, (_, i) => i * blockSize)
    yield* Effect.forEach(blocks, (from) =>
      Effect.gen(function*() {
        const values = Array.from({ length: Math.min(blockSize, messages - from) }, (_, i) => valueOf(from + i))
        const result = yield* Effect.result(producer.sendAll(values))
        done += values.length
        if (result._tag === "Failure") {
          const { _tag } = result.failure.reason
          failures.set(_tag, (failures.get(_tag) ?? 0) + values.length)
        }
      }), { concurrency: concurrentBlocks, discard: true })
    const happened = yield* Fiber.join(faults)
    return {
      faults: happened,
      pendingAtEnd: yield* producer.pendingMessages,
      memoryAtEnd: yield* client.memoryUsed
    }
  })

  const read = Effect.gen(function*() {
    const consumer = yield* Consumer.make({ topic, subscription })
    const copies = new Uint8Array(messages)
    let stored = 0
    let highest = -1
    let outOfOrder = 0
    while (true) {
      const got = yield* consumer.receiveBatch({ maxMessages: 1000, maxWait: "100 millis" })
      if (got.length === 0) {
        // The end is what the broker says it is.
        const backlog = yield* Effect.promise(() => api.backlog(topic.name, subscription))
        if (backlog === 0) break
        continue
      }
      for (const { value } of got) {
        const n = Buffer.from(value.buffer, value.byteOffset, value.byteLength).readDoubleBE(0)
        stored++
        if (copies[n] === 0) {
          if (n < highest) outOfOrder++
          highest = Math.max(highest, n)
        }
        copies[n] = Math.min(255, copies[n] + 1)
      }
      yield* consumer.ackAll(got)
      yield* consumer.flushAcks
    }
    return {
      stored,
      outOfOrder,
      lost: copies.reduce((count, n) => count + (n === 0 ? 1 : 0), 0),
      twice: copies.reduce((count, n) => count + (n > 1 ? 1 : 0), 0)
    }
  })

  return Effect.runPromise(Effect.gen(function*() {
    yield* Effect.promise(async () => {
      await api.createNamespace(namespace)
      await api.setDeduplication(namespace, deduplication)
      await api.createTopic(topic.name)
      await api.createSubscription(topic.name, subscription, "earliest")
    })
    const begin = Date.now()
    const sent = yield* Effect.scoped(send).pipe(Effect.provide(client()))
    log(`sent ${messages} in ${Duration.format(Duration.millis(Date.now() - begin))}; reading`)
    const counted = yield* Effect.scoped(read).pipe(Effect.provide(client()))
    yield* Effect.promise(() => api.deleteNamespace(namespace, true).catch(() => {}))
    return { ...sent, ...counted, failures }
  }))
}

/** What the report has that can't be, in words. */
export const faultsOf = (report: Report, deduplication: boolean): ReadonlyArray<string> => {
  const faults: Array<string> = []
  const say = (count: number, what: string) => count > 0 ? faults.push(`${count} ${what}`) : 0
  for (const [reason, count] of report.failures) say(count, `sends failed with ${reason}`)
  say(report.lost, "messages are lost")
  if (deduplication) say(report.twice, "messages are there twice")
  say(report.outOfOrder, "messages are out of order")
  say(report.pendingAtEnd, "messages stayed pending")
  say(report.memoryAtEnd, "bytes of the memory limit stayed taken")
  return faults
}
