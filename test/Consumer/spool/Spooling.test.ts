/** Parked chunks with `chunks.spooling`, on a disk in memory. test/large/spooling.broker.test.ts has real files. */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { OpenFile } from "../../../src/Chunking/namelessFile.ts"
import { isTemporary } from "../../../src/Client/inquiry/temporarySubscription.ts"
import { Consumer, Producer, Reader, TableView } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { receive, valuesOf } from "../../support/consuming.ts"
import { makePair, sourceOf } from "../../support/keys.ts"
import { topic } from "../../support/memoryClient.ts"
import { until } from "../../sweep/steps.ts"
import { numbered } from "../../Warnings/support.ts"
import { MemoryDisk } from "../memoryDisk.ts"
import { bytes, from, roomForOne, type Step, test as onBroker, textOf, thrice } from "../overlapWorld.ts"

type World = Parameters<Parameters<typeof onBroker>[1]>[0] & { readonly disk: MemoryDisk }

const test = (title: string, body: (world: World) => Generator<Step>) =>
  onBroker(title, function*(world) {
    const disk = new MemoryDisk()
    yield* Effect.provideService(Effect.gen(() => body({ ...world, disk })), OpenFile, disk.open)
  })

const chunks = { maxPendingChunkedMessages: 1, spooling: true }
const streaming = {
  ...from,
  topic: bytes,
  assembly: "stream",
  maxReceiveBytes: 1000,
  chunks: { maxPendingChunkBytes: 1000, spooling: true }
} as const
const names = numbered(12)
const untilFiles = (disk: MemoryDisk, count: number) =>
  Effect.timeout(until(() => disk.files.size === count), "3 minutes")

/** The chunks of a file differ, so one in the wrong place shows. */
const chunkOf = (name: string, chunkId: number, size = 5000) => Buffer.alloc(size, `${name}.${chunkId} `)
const fileOf = (name: string) => [0, 1, 2].map((chunkId) => chunkOf(name, chunkId)).join("")
const putFiles = (
  { broker }: World,
  uuids: Iterable<string>,
  { chunkIds = [0, 1, 2], size = 5000, to = topic.name } = {}
) => {
  for (const chunkId of chunkIds) {
    for (const uuid of uuids) {
      const metadata = { uuid, partitionKey: uuid, chunkId, numChunksFromMsg: 3, totalChunkMsgSize: 3 * size }
      broker.publishRaw(to, metadata, chunkOf(uuid, chunkId, size))
    }
  }
}

/** Each way opens, and then gives the effect that reads all files. */
const ways = {
  "a consumer": Effect.map(Consumer.make({ ...from, chunks }), (it) => Effect.map(receive(it, names.length), valuesOf)),
  "a streaming consumer": Effect.map(
    Consumer.make({ ...streaming, maxReceiveBytes: 40_000, chunks: { maxPendingChunkBytes: 40_000, spooling: true } }),
    (it) => Effect.replicateEffect(Effect.flatMap(it.receive, ({ value }) => textOf(value)), names.length)
  ),
  "a reader": Effect.map(
    Reader.make({ topic, start: "earliest", chunks }),
    (it) => Effect.map(Stream.runCollect(it.messagesToEnd), valuesOf)
  ),
  "a view": Effect.map(
    TableView.make({ topic, chunks }),
    (it) => Effect.map(Effect.andThen(it.refresh, it.entries), (entries) => [...entries.values()])
  )
}

/** The last chunks come later, so that the others have reached the disk. */
const assertAllArrive = Effect.fnUntraced(function*(world: World, way: keyof typeof ways) {
  const readAll = yield* ways[way]
  putFiles(world, names, { chunkIds: [0, 1] })
  yield* Effect.sleep(100)
  putFiles(world, names, { chunkIds: [2] })
  assert.deepStrictEqual(yield* readAll, names.map(fileOf))
})

describe("a spool", () => {
  for (const way of Object.keys(ways) as Array<keyof typeof ways>) {
    test(`spares ${way} the second readings, and is empty afterwards`, function*(world) {
      world.disk.faultOf = () => "short"
      yield* assertAllArrive(world, way)
      yield* untilFiles(world.disk, 0)
      assert.isAbove(world.disk.mostBytes, 20_000)
      assert.deepStrictEqual([world.readings(), world.log.codes()], [0, []])
    })
  }

  test("is off by default", function*({ disk, put }) {
    put(names, [0, 1])
    yield* Effect.andThen(Consumer.make({ ...from, ...roomForOne }), Effect.sleep(100))
    assert.strictEqual(disk.files.size, 0)
  })

  test("keeps a message that another partition has parked", function*(world) {
    world.broker.createPartitionedTopic(topic.name, 2)
    const consumer = yield* Consumer.make({ ...from, chunks: { maxPendingChunkBytes: 20_000, spooling: true } })
    for (const chunkIds of [[0, 1], [2]]) {
      for (const name of "01") putFiles(world, name, { chunkIds, to: `${topic.name}-partition-${name}` })
      yield* Effect.sleep(100)
    }
    assert.sameMembers([...valuesOf(yield* receive(consumer, 2))], ["0", "1"].map(fileOf))
    assert.deepStrictEqual([world.readings(), world.disk.mostBytes > 0], [0, true])
  })

  test("keeps all chunks of a slow stream", function*(world) {
    const consumer = yield* Consumer.make({ ...streaming, type: "keyShared" })
    putFiles(world, "a")
    const { value } = yield* consumer.receive
    yield* Effect.sleep("20 seconds")
    const trials = world.readings()
    assert.deepStrictEqual([world.disk.bytes, yield* textOf(value), world.readings()], [15_000, fileOf("a"), trials])
    yield* untilFiles(world.disk, 0)
  })

  test("makes the broker wait for its disk only beyond 4 MiB, and not for long", function*(world) {
    world.disk.faultOf = () => new Promise(() => {})
    putFiles(world, names, { size: 300_000 })
    const consumer = yield* Consumer.make({ ...from, chunks, maxReceiveBytes: 600_000 })
    yield* Effect.sleep(500)
    assert.closeTo(world.broker.stats(topic.name).subscriptions["s"].consumers[0].permits.spent, 16, 2)
    yield* Effect.timeout(receive(consumer, names.length), "4 seconds")
    assert.deepStrictEqual(world.log.codes(), ["chunks_not_spooled"])
  })

  test("holds no decrypted text", function*({ disk, readings }) {
    const keys = sourceOf({ a: makePair("P-256") })
    const consumer = yield* Consumer.make({ ...from, chunks, encryption: { keys } })
    let seen = ""
    const look = Effect.delay(Effect.sync(() => disk.files.forEach((it) => seen += it.bytes.toString("latin1"))), 100)
    const upload = Effect.fnUntraced(function*(name: string) {
      const encryption = { keyNames: ["a"], keys } as const
      const producer = yield* Producer.make({ topic: bytes, sending: "chunk", maxMessageSize: 2001, encryption })
      const pieces = Stream.mapEffect(Stream.range(0, 2), (chunkId) => Effect.as(look, chunkOf(name, chunkId)))
      yield* producer.sendStream(pieces, { length: 15_000 })
    })
    const secrets = ["secret-a", "secret-b", "secret-c"]
    yield* Effect.forEach(secrets, upload, { concurrency: 3 })
    assert.sameMembers([...valuesOf(yield* receive(consumer, 3))], secrets.map(fileOf))
    assert.deepStrictEqual([seen.length > 10_000, seen.includes("secret"), readings()], [true, false, 0])
  })
})

describe("a spool's files are freed", () => {
  test("one by one as their messages finish, and at an expiry", function*({ disk, put }) {
    const consumer = yield* Consumer.make({ ...from, chunks })
    put("abc", [0, 1])
    yield* untilFiles(disk, 2)
    put("a", [2])
    yield* Effect.andThen(consumer.receive, Effect.sleep(100))
    assert.strictEqual(disk.files.size, 1)
    yield* untilFiles(disk, 0)
    put("b", [2])
    assert.strictEqual((yield* consumer.receive).value, "bbb")
  })

  for (const end of ["seek", "close"]) {
    test(`at a ${end}, whether their messages are complete or not`, function*({ disk, put }) {
      const assertEmpty = Effect.delay(Effect.sync(() => assert.strictEqual(disk.files.size, 0)), 100)
      disk.faultOf = (operation) => operation === "read" ? new Promise(() => {}) : undefined
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ ...from, chunks })
        put("abc", [0, 1])
        yield* untilFiles(disk, 2)
        put("a", [2])
        yield* Effect.sleep(100)
        if (end === "seek") yield* Effect.andThen(consumer.seek("latest"), assertEmpty)
      }))
      yield* assertEmpty
    })
  }

  test("when a stream is acknowledged unread", function*(world) {
    const consumer = yield* Consumer.make({ ...streaming, type: "keyShared" })
    putFiles(world, "a")
    const message = yield* Effect.tap(consumer.receive, untilFiles(world.disk, 1))
    yield* Effect.andThen(consumer.ack(message), untilFiles(world.disk, 0))
  })
})

describe("the second reading takes over", () => {
  const assertWarning = ({ log, readings }: World, text: string) => {
    assert.deepStrictEqual([log.codes(), readings() > 0], [["chunks_not_spooled"], true])
    assert.include(log.lines[0].text, text)
  }

  for (const way of ["a consumer", "a streaming consumer"] as const) {
    for (
      const [failing, fault, text] of [
        ["open", "error", "EIO"],
        ["write", "error", "EIO"],
        ["write", "wrong", "its bytes have changed"],
        ["read", "error", "EIO"],
        ["read", new Promise(() => {}), "doesn't keep up"]
      ] as const
    ) {
      test(`for ${way} when each ${failing} fails: ${text}`, function*(world) {
        world.disk.faultOf = (operation) => operation === failing ? fault : undefined
        yield* Effect.timeout(assertAllArrive(world, way), "8 seconds")
        assertWarning(world, text)
        yield* untilFiles(world.disk, 0)
      })
    }
  }

  test("until a slow read has ended", function*(world) {
    const { promise, resolve } = Promise.withResolvers()
    world.disk.faultOf = (operation) => operation === "read" ? promise : undefined
    const consumer = yield* Consumer.make({ ...from, chunks })
    const readingsFor = Effect.fnUntraced(function*(names: string) {
      const before = world.readings()
      for (const chunkIds of [[0, 1], [2]]) yield* Effect.delay(Effect.sync(() => world.put(names, chunkIds)), 100)
      yield* receive(consumer, names.length)
      return world.readings() - before
    })
    assert.isAbove(yield* readingsFor("ab"), 0)
    resolve(undefined)
    assert.strictEqual(yield* readingsFor("cd"), 0)
  })

  test("when 64 MiB wait for a write", function*(world) {
    world.disk.faultOf = () => new Promise(() => {})
    const size = 3.3e6
    putFiles(world, names, { chunkIds: [0, 1], size })
    const consumer = yield* Consumer.make({ ...from, topic: bytes, chunks })
    const sent = Buffer.concat([0, 1, 2].map((chunkId) => chunkOf(names[10], chunkId, size)))
    yield* Effect.andThen(until(() => world.log.lines.length > 0), Effect.sleep(100))
    putFiles(world, [names[10]], { chunkIds: [2], size })
    assert.isTrue(sent.equals((yield* consumer.receive).value))
    assertWarning(world, "doesn't keep up")
  })

  test("beyond maxTotalBytes, until there is space again", function*(world) {
    const consumer = yield* Consumer.make({ ...from, chunks: { ...chunks, spooling: { maxTotalBytes: "20 kB" } } })
    putFiles(world, names)
    assert.deepStrictEqual(valuesOf(yield* receive(consumer, names.length)), names.map(fileOf))
    assertWarning(world, "20000 bytes of chunks.spooling.maxTotalBytes")
    const before = yield* Effect.map(untilFiles(world.disk, 0), world.readings)
    putFiles(world, "ab")
    yield* receive(consumer, 2)
    assert.deepStrictEqual([world.disk.mostBytes, world.readings()], [20_000, before])
  })

  test("beyond 256 files", function*(world) {
    world.put(numbered(260), [0, 1])
    const consumer = yield* Effect.tap(Consumer.make({ ...from, chunks }), Effect.sleep(100))
    assert.strictEqual(world.disk.files.size, 256)
    world.put(numbered(260), [2])
    assert.deepStrictEqual(valuesOf(yield* receive(consumer, 260)), numbered(260).map(thrice))
    assertWarning(world, "more than 256 messages")
  })
})

describe("the warning", () => {
  test("of a missing folder comes at the start", function*({ log }) {
    yield* Consumer.make({ ...from, chunks: { spooling: { folder: `${import.meta.dirname}/missing` } } })
    assert.deepStrictEqual(log.codes(), ["spool_folder_unusable"])
    assert.include(log.lines[0].text, "(ENOENT); set chunks.spooling.folder")
  })

  for (const [pause, warnings] of [["1 second", 1], ["1 minute", 0]] as const) {
    test(`of slow second readings comes ${warnings} times with pauses of ${pause}`, function*({ broker, log, put }) {
      broker.on("SUBSCRIBE", "always", TestBroker.delay("3 seconds"), {
        where: ({ command }) => isTemporary(command.subscribe!.subscription)
      })
      const consumer = yield* Consumer.make({ ...from, ...roomForOne })
      for (const name of names) {
        put([`${name}a`, `${name}b`])
        yield* Effect.andThen(consumer.ackAll(yield* receive(consumer, 2)), Effect.sleep(pause))
      }
      assert.deepStrictEqual(log.codes(), Array(warnings).fill("second_readings_slow"))
      for (const { text } of log.lines) assert.include(text, "set chunks.spooling")
    })
  }
})
