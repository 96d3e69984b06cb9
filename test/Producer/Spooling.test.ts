/**
 * `sendStream` with `spool`.
 */
import { assert, describe, it } from "@effect/vitest"
import { type Cause, Deferred, Duration, Effect, Fiber, Queue, Stream } from "effect"
import { TestClock } from "effect/testing"
import { spawnSync } from "node:child_process"
import { existsSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  Producer,
  PulsarClient,
  Topic,
  Transaction
} from "../../src/index.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { assertSame, bytesTopic, filled, noise, sends, start, stored } from "../support/producing.ts"
import { because } from "../support/skipping.ts"

const spool = { spool: true } as const
const block = 256 * 1024
const isNotLinux = () => because(process.platform !== "linux", "only Linux shows a file that has no name")

const setUp = Effect.fnUntraced(function*(options: Partial<Producer.Options<Uint8Array>> = {}) {
  const folder = yield* Effect.acquireRelease(
    Effect.sync(() => mkdtempSync(join(tmpdir(), "spool-"))),
    (path) => Effect.sync(() => rmSync(path, { recursive: true }))
  )
  const { broker, client, producer } = yield* start({ client: { memoryLimit: 200_000 } })
  const all = {
    topic: bytesTopic,
    sending: "chunk",
    maxMessageSize: 100_000,
    ...options,
    spooling: { folder, ...options.spooling }
  }
  const withClient = Effect.provideService(PulsarClient.PulsarClient, client)
  return {
    broker,
    folder,
    withClient,
    producer: yield* producer(all as Producer.Options<Uint8Array>),
    subscribe: (more?: Partial<Consumer.Options<Uint8Array>>) =>
      withClient(Consumer.make({ topic: all.topic, subscription: "s", initialPosition: "earliest", ...more })),
    openFiles: () =>
      readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`)
        .filter((path) => existsSync(path) && readlinkSync(path).startsWith(folder))
  }
})

/** Starts an upload, and returns when its first bytes are spooled. It goes on with what `rest` gets. */
const begin = Effect.fnUntraced(
  function*({ sendStream }: Pick<Producer.Producer<Uint8Array>, "sendStream">, first: Uint8Array) {
    const rest = yield* Queue.unbounded<Uint8Array, string | Cause.Done>()
    const spooled = yield* Deferred.make<void>()
    const later = Stream.unwrap(Effect.as(Deferred.succeed(spooled, undefined), Stream.fromQueue(rest)))
    const fiber = yield* Effect.forkChild(sendStream(Stream.concat(Stream.succeed(first), later), spool))
    yield* Deferred.await(spooled)
    return { fiber, rest, finish: Effect.andThen(Queue.end(rest), Fiber.join(fiber)) }
  }
)

describe("Producer: a spooled stream", () => {
  it.effect.each(["none", "lz4", "zlib", "zstd"] as const)(
    "needs no length, with compression %s",
    (compression) =>
      Effect.gen(function*() {
        const { broker, producer, subscribe } = yield* setUp({ compression })
        const consumer = yield* subscribe()
        for (const size of [0, 1, block - 1, block, block + 1, 2 * block, 900_001]) {
          const bytes = noise(size).fill(0, size / 2)
          yield* producer.sendStream(Stream.make(bytes.subarray(0, 7), bytes.subarray(7)), spool)
          assertSame((yield* consumer.receive).value, bytes)
        }
        const wire = stored(broker).at(-1)!
        assert.strictEqual(wire.length < 500_000, compression === "zlib" || compression === "zstd")
        if (compression === "zstd") assert.strictEqual(wire.readUInt32LE(5), 900_001, "the frame's content size")
      })
  )

  it.effect("holds up no other send, and may pause for longer than sendTimeout", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* setUp()
      const slow = yield* begin(producer, noise(600_000))
      yield* producer.send(filled(1))
      yield* producer.sendStream(Stream.succeed(filled(2)), spool)
      yield* producer.flush
      yield* TestClock.adjust("2 minutes")
      yield* slow.finish
      assert.deepStrictEqual(stored(broker).map(({ length }) => length), [1, 2, 600_000])
    }))

  it.effect.skipIf(isNotLinux())(
    "has a file without a name, and leaves nothing when it fails or is cancelled",
    () =>
      Effect.gen(function*() {
        const { broker, folder, openFiles, producer } = yield* setUp()
        const [failing, cancelled] = yield* Effect.replicateEffect(begin(producer, noise(600_000)), 2)
        assert.deepStrictEqual([openFiles().length, readdirSync(folder)], [2, []])
        yield* Queue.fail(failing.rest, "broken")
        assert.strictEqual(yield* Effect.flip(Fiber.join(failing.fiber)), "broken")
        yield* Fiber.interrupt(cancelled.fiber)
        for (const length of [599_999, 600_001]) {
          const { reason } = yield* Effect.flip(
            producer.sendStream(Stream.succeed(noise(600_000)), { ...spool, length })
          )
          assert.strictEqual(reason._tag, "StreamError")
        }
        assert.deepStrictEqual([openFiles(), sends(broker)], [[], []])
      })
  )

  it.effect.skipIf(isNotLinux())(
    "of an encrypting producer has no plain text in its file",
    () =>
      Effect.gen(function*() {
        const keys = sourceOf({ a: makePair("P-256") })
        const secret = Buffer.alloc(600_000, "top secret ")
        for (const encryption of [undefined, { keys, keyNames: ["a"] as const }]) {
          const { openFiles, producer, subscribe } = yield* setUp({ encryption, compression: "zstd" })
          const upload = yield* begin(producer, secret)
          assert.strictEqual(readFileSync(openFiles()[0]).includes("top secret"), encryption === undefined)
          yield* upload.finish
          assertSame((yield* (yield* subscribe({ encryption: { keys } })).receive).value, secret)
          assert.isEmpty(openFiles())
        }
      })
  )

  it.effect("is withdrawn by a cancellation while it waits, and finished after its first chunk", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* setUp()
      broker.withholdReceipts()
      const begun = yield* Effect.forkChild(producer.sendStream(Stream.succeed(noise(900_000)), spool))
      yield* broker.received("SEND", { count: 2 })
      const waiting = yield* Effect.forkChild(producer.sendStream(Stream.succeed(noise(200_000)), spool))
      yield* TestClock.adjust("1 second")
      yield* Fiber.interruptAll([begun, waiting])
      broker.releaseReceipts()
      yield* producer.flush
      assert.lengthOf(sends(broker), 9)
      assertSame(stored(broker)[0], noise(900_000))
    }))

  it.effect("and the sends behind it wait while receipts come, and time out when they stop", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* setUp({ sendTimeout: "10 seconds" })
      broker.withholdReceipts()
      const fibers = yield* Effect.forEach(
        [
          producer.send(noise(900_000)),
          producer.sendStream(Stream.succeed(filled(1)), spool),
          producer.send(filled(2))
        ],
        (send) => Effect.tap(Effect.forkChild(Effect.flip(send)), TestClock.adjust(1))
      )
      for (let i = 0; i < 4; i++) {
        broker.releaseReceipts(1)
        broker.withholdReceipts()
        yield* TestClock.adjust("8 seconds")
      }
      assert.isEmpty(fibers.filter((fiber) => fiber.pollUnsafe() !== undefined))
      yield* TestClock.adjust("4 seconds")
      for (const error of yield* Fiber.joinAll(fibers)) assert.include(error.message, "no receipt within 10000 ms")
    }))

  it.effect.each(["spooled", "chunked"])(
    "in an outage, gives a %s message behind it no second sendTimeout",
    (kind) =>
      Effect.gen(function*() {
        const { broker, producer } = yield* setUp({ sendTimeout: "12 seconds" })
        yield* broker.stop
        yield* Effect.forkChild(Effect.flip(producer.sendStream(Stream.succeed(noise(block)), spool)))
        yield* TestClock.adjust("2 seconds")
        const send = kind === "spooled"
          ? producer.sendStream(Stream.succeed(filled(1000)), spool)
          : producer.send(noise(150_000))
        const behind = yield* Effect.forkChild(Effect.timed(Effect.flip(send)))
        yield* TestClock.adjust("30 seconds")
        assert.closeTo(Duration.toSeconds((yield* Fiber.join(behind))[0]), 12.5, 0.5)
      })
  )

  it.effect("has a limit of its own, and shares one with all topics of its producer", () =>
    Effect.gen(function*() {
      const { withClient } = yield* setUp()
      const multi = yield* withClient(
        Producer.makeMulti({ codec: Codec.bytes, spooling: { maxBytes: "1 kB", maxTotalBytes: "1500 B" } })
      )
      const send = (size: number) => multi.sendStream("a", Stream.succeed(filled(size)), spool)
      for (const tooLong of [send(1001), multi.sendStream("a", Stream.never, { ...spool, length: 1001 })]) {
        assert.include((yield* Effect.flip(tooLong)).reason, { _tag: "MessageTooLargeError", limit: 1000 })
      }
      const open = yield* begin({ sendStream: (...rest) => multi.sendStream("b", ...rest) }, filled(1000))
      const full = yield* Effect.flip(send(501))
      assert.isTrue(full.isRetryable)
      assert.include(full.message, "spooling.maxTotalBytes")
      yield* send(500)
      yield* open.finish
      yield* send(1000)
    }))

  it.effect("takes none of maxOpen, holds up no flush, and fails at the close of a producer for many topics", () =>
    Effect.gen(function*() {
      const { withClient } = yield* setUp()
      const { fiber } = yield* Effect.scoped(Effect.gen(function*() {
        const multi = yield* withClient(Producer.makeMulti({ codec: Codec.bytes, maxOpen: 1 }))
        const slow = yield* begin({ sendStream: (...rest) => multi.sendStream("a", ...rest) }, filled(1))
        assert.strictEqual(yield* multi.openTopics, 0)
        yield* multi.sendStream("b", Stream.succeed(noise(600_000)), spool)
        yield* multi.flush
        return slow
      }))
      assert.include(`${yield* Effect.flip(Fiber.join(fiber))}`, "the producer is closed")
    }))

  it.effect("takes no sequenceId, which a later send would make a duplicate", () =>
    Effect.gen(function*() {
      const { producer } = yield* setUp()
      const { reason } = yield* Effect.flip(producer.sendStream(Stream.empty, { ...spool, sequenceId: 1 }))
      assert.strictEqual(reason._tag, "InvalidConfigError")
    }))

  it.effect("is sent uncompressed if its compressed copy has no room", () =>
    Effect.gen(function*() {
      const { producer, subscribe } = yield* setUp({ compression: "zlib", spooling: { maxTotalBytes: 1000 } })
      yield* producer.sendStream(Stream.succeed(filled(1000)), spool)
      assertSame((yield* (yield* subscribe()).receive).value, filled(1000))
    }))

  it.effect("needs no folder while it is small, and names one that can't be written", () =>
    Effect.gen(function*() {
      const { producer } = yield* setUp({ spooling: { folder: join(import.meta.filename, "none") } })
      yield* producer.sendStream(Stream.succeed(filled(block)), spool)
      const { reason } = yield* Effect.flip(producer.sendStream(Stream.succeed(filled(block + 1)), spool))
      assert.strictEqual(reason._tag, "InvalidConfigError")
      assert.match(reason.message, /none \(E\w+\); set spooling.folder/)
    }))

  it.skipIf(isNotLinux())("says when the system refuses more bytes", () => {
    const program = `
      import { Effect, Stream } from "effect"
      import { Spool } from "./src/Producer/spool/spool.ts"
      const reading = new Spool({ maxBytes: 1e9, maxTotalBytes: 1e9 }).read(Stream.succeed(new Uint8Array(3e6)), "t")
      const { isRetryable, message } = await Effect.runPromise(Effect.scoped(Effect.flip(reading)))
      console.log(isRetryable + message)`
    const { stdout } = spawnSync("sh", [
      "-c",
      `ulimit -f 1000; exec "$0" --input-type=module -e "$1"`,
      process.execPath,
      program
    ])
    assert.match(`${stdout}`, /^true.*the disk of .* is full/)
  })

  it.effect("fails when its producer closes", () =>
    Effect.gen(function*() {
      const { withClient } = yield* setUp()
      const { fiber } = yield* Effect.scoped(
        Effect.flatMap(withClient(Producer.make({ topic: bytesTopic })), (it) => begin(it, filled(1)))
      )
      assert.include(`${yield* Effect.flip(Fiber.join(fiber))}`, "the producer is closed")
    }))

  it.effect("can be retried only if it begins again", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* setUp({ spooling: { maxTotalBytes: 1000 } })
      const pieces = [noise(100, 2), noise(100, 4), noise(100, 6)]
      const unread = [...pieces]
      const once = Stream.unfold(
        0,
        () => Effect.sync(() => unread.length > 0 ? [unread.shift()!, 0] as const : undefined)
      )
      const [body, file] = [once, Stream.fromArray(pieces)].map((stream) => producer.sendStream(stream, spool))
      const other = yield* begin(producer, filled(1000))
      yield* Effect.forEach([body, file], Effect.flip)
      yield* Fiber.interrupt(other.fiber)
      for (let i = 0; i < 2; i++) assert.include((yield* Effect.flip(body)).message, "can be read only once")
      yield* file
      assert.deepStrictEqual(stored(broker), [Buffer.concat(pieces)])
    }))

  it.effect("gives a claim check its length", () =>
    Effect.gen(function*() {
      const codec = ClaimCheck.wrap(Codec.bytes, { store: yield* ClaimCheckStore.makeMemory })
      const { broker, producer, subscribe } = yield* setUp({
        topic: Topic.make(bytesTopic.name, { codec }),
        compression: "zstd"
      })
      const consumer = yield* subscribe()
      for (const bytes of [noise(900_000), filled(50_000)]) {
        yield* producer.sendStream(Stream.succeed(bytes), spool)
        assertSame((yield* consumer.receive).value, bytes)
        assert.isBelow(stored(broker).at(-1)!.length, 500)
      }
    }))
})

describe.each(["a spool", "a claim check"])("a forked send whose stream %s is reading", (reader) => {
  describe.each(["one topic", "many topics"])("for %s", (topics) => {
    it.effect.each(
      [
        ["is awaited by the commit", "2 seconds", Effect.void, true],
        ["fails at an abort", "1 day", Effect.fail("no"), false],
        ["aborts the transaction if it stands still", "1 day", Effect.void, false]
      ] as const
    )("$0", ([, pause, work, isCommitted]) =>
      Effect.gen(function*() {
        const spool = reader === "a spool"
        const codec = spool ? Codec.bytes : ClaimCheck.wrap(Codec.bytes, { store: yield* ClaimCheckStore.makeMemory })
        const { broker, producer, withClient } = yield* setUp({ topic: Topic.make(bytesTopic.name, { codec }) })
        const multi = yield* withClient(Producer.makeMulti({ codec }))
        const args = [Stream.fromEffect(Effect.as(Effect.sleep(pause), filled(200_000))), {
          spool,
          length: 200_000
        }] as const
        const send = topics === "one topic" ? producer.sendStream(...args) : multi.sendStream(bytesTopic.name, ...args)
        let isSent: boolean | undefined
        const forked = Effect.forkScoped(Effect.map(Effect.isSuccess(send), (it) => isSent = it), {
          startImmediately: true
        })
        const ended = yield* Effect.andThen(forked, work).pipe(
          (all) => Transaction.withTransaction(all, { timeout: "10 seconds" }),
          withClient,
          Effect.isSuccess,
          Effect.forkChild
        )
        while (ended.pollUnsafe() === undefined) yield* TestClock.adjust("1 second")
        assert.deepStrictEqual([yield* Fiber.join(ended), isSent, sends(broker).length > 0], Array(3).fill(isCommitted))
      }))
  })
})
