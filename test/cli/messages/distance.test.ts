/** `read` and `produce` on a distant broker: few round trips in turn, with bounded memory. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Queue, Stream } from "effect"
import { readAhead } from "../../../src/cli/messages/readAhead.ts"
import { type Share, sideBySide } from "../../../src/cli/messages/sideBySide.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { distantBroker } from "../roundTrips.ts"
import { run } from "../runCli.ts"

const MiB = 2 ** 20
const times = <A>(length: number, make: (index: number) => A) => Array.from({ length }, (_, index) => make(index))
const stored = (broker: TestBroker.TestBroker) =>
  broker.entries("t").map(({ payload }) => Buffer.from(payload).toString())

describe("read of 64 partitions", () => {
  const texts = times(257, String)
  const filled = Effect.tap(distantBroker(), ({ broker }) =>
    Effect.sync(() => {
      // A cluster that has run for years has high ledger ids, and `--last` searches backwards through them.
      Object.assign(broker.broker.cluster, { ledgers: 10_000_000 })
      broker.createPartitionedTopic("t", 64)
      texts.forEach((text, i) => broker.publishRaw(`t-partition-${i % 64}`, { publishTime: 1000 + i }, text))
    }))

  it.live("takes at most 60 round trips, and keeps each partition's order", () =>
    Effect.gen(function*() {
      const { code, lines, roundTrips, stderr } = yield* (yield* filled).cli("read t")
      const byPartition = (all: Array<string>) => all.toSorted((a, b) => Number(a) % 64 - Number(b) % 64)
      assert.deepStrictEqual([code, stderr, byPartition(lines)], [0, "", byPartition(texts)])
      assert.isAtMost(roundTrips, 60)
    }))

  it.live.each([10, 1000])("with --last %i takes at most 60, and prints by time", (count) =>
    Effect.gen(function*() {
      const { code, lines, roundTrips, stderr } = yield* (yield* filled).cli(`read t --last ${count}`)
      assert.deepStrictEqual([code, stderr, lines], [0, "", texts.slice(-count)])
      assert.isAtMost(roundTrips, 60)
    }))
})

it.live.each([5, 100, 1000])(
  "read --last %i finds messages in older ledgers, in few round trips",
  (count) =>
    Effect.gen(function*() {
      const { broker, cli } = yield* distantBroker({ maxEntriesPerLedger: 2 })
      Object.assign(broker.broker.cluster, { ledgers: 10_000_000 })
      const texts = times(301, String)
      for (const text of texts) broker.publishRaw("t", {}, text)
      const { lines, roundTrips } = yield* cli(`read t --last ${count}`)
      assert.deepStrictEqual(lines, texts.slice(-count))
      assert.isAtMost(roundTrips, 60)
    })
)

describe("read of large messages", () => {
  it.live.each(["read t", "read t --last 1"])(
    "%s assembles them on few partitions at once",
    (command) =>
      Effect.gen(function*() {
        const { broker, cli } = yield* distantBroker()
        broker.createPartitionedTopic("t", 24)
        for (let i = 0; i < 24; i++) {
          for (let chunkId = 0; chunkId < 8; chunkId++) {
            const chunk = { uuid: `${i}`, sequenceId: 0, chunkId, numChunksFromMsg: 8, totalChunkMsgSize: 8 }
            broker.publishRaw(`t-partition-${i}`, { ...chunk, publishTime: 1000 + i }, String.fromCharCode(97 + i))
          }
        }
        const permits = new Map<number, number>()
        let most = 0
        broker.on(
          "FLOW",
          "always",
          TestBroker.run(({ handle, received }) => {
            const { consumerId, messagePermits } = received.command.flow!
            permits.set(Number(consumerId), (permits.get(Number(consumerId)) ?? 0) + messagePermits)
            // The first 24 consumers are those of the whole topic's reader.
            const own = [...permits.keys()].slice(24)
            const open = broker.connections.flatMap(({ consumers }) => consumers)
            most = Math.max(most, open.filter((id) => own.includes(id) && permits.get(id)! >= 8).length)
            handle()
          })
        )
        const { code, lines, stderr } = yield* cli(command)
        assert.deepStrictEqual([code, stderr, lines.sort().at(-1)], [0, "", "xxxxxxxx"])
        assert.lengthOf(lines, command === "read t" ? 24 : 1)
        // The check for compacted messages has two readers on each partition.
        assert.strictEqual(most, command === "read t" ? 16 : 8)
      })
  )
})

it.effect("once 64 MiB are read, the unfinished partitions begin again, eight at a time", () =>
  Effect.gen(function*() {
    const done: Array<number> = []
    const most = { withShare: 0, without: 0 }
    let running = 0
    const read = Effect.fnUntraced(function*(partition: number, { onBytes }: Share) {
      const kind = onBytes === undefined ? "without" : "withShare"
      most[kind] = Math.max(most[kind], ++running)
      yield* Effect.yieldNow
      if (partition >= 10) onBytes?.(5 * MiB)
      if (partition >= 10 && onBytes !== undefined) yield* Effect.never
      done.push(partition)
    }, Effect.ensuring(Effect.sync(() => running--)))
    yield* sideBySide(times(100, Number), read)
    assert.deepStrictEqual([most, done], [{ withShare: 64, without: 8 }, times(100, Number)])
  }))

describe("produce", () => {
  const texts = times(6000, (i) => String(i).padEnd(1000, "."))
  const inputs = {
    "--lines": (all: ReadonlyArray<string>) => all.join("\n"),
    "--json": (all: ReadonlyArray<string>) => all.map((text) => JSON.stringify({ text })).join("\n")
  }

  it.live.each(["--lines", "--json"] as const)(
    "%s takes at most 45 round trips for 6,000 lines of 1 kB",
    (flag) =>
      Effect.gen(function*() {
        const { broker, cli } = yield* distantBroker()
        const { code, lines, roundTrips } = yield* cli(`produce t ${flag} --summary`, { stdin: inputs[flag](texts) })
        assert.deepStrictEqual([code, JSON.parse(lines[0]).messageIds.length], [0, 6000])
        const { stdout } = yield* run(["read", "t", "--url", broker.serviceUrl])
        assert.isTrue(`${stdout}` === `${texts.join("\n")}\n`)
        assert.isAtMost(roundTrips, 45)
      })
  )

  it.live("sends all lines before an invalid one, and none after it", () =>
    Effect.gen(function*() {
      const { broker, cli } = yield* distantBroker()
      const stdin = [inputs["--json"](texts.slice(0, 200)), "{", inputs["--json"](texts.slice(200, 400))].join("\n")
      const { code, stderr } = yield* cli("produce t --json", { stdin })
      assert.match(stderr, /line 201: .*; the lines before it are sent\n$/)
      assert.deepStrictEqual([code, stored(broker)], [1, texts.slice(0, 200)])
    }))

  it.live.each([["--lines", 201], ["--json", 202]] as const)(
    "%s sends all lines before one that is too large, and none after it",
    ([flag, number]) =>
      Effect.gen(function*() {
        const { broker, cli } = yield* distantBroker({ maxMessageSize: 20_000 })
        const input = inputs[flag](texts.slice(0, 400).with(200, "x".repeat(30_000)))
        const stdin = flag === "--json" ? `\n${input}` : input
        const { code, stderr } = yield* cli(`produce t ${flag} --sending batch`, { stdin })
        assert.match(stderr, new RegExp(`30000 bytes.*; that is line ${number}, and the lines before it are sent\n$`))
        const { stdout } = yield* run(["read", "t", "--url", broker.serviceUrl])
        assert.deepStrictEqual([code, `${stdout}`], [1, `${texts.slice(0, 200).join("\n")}\n`])
      })
  )

  it.live("sends all lines before one whose schema the topic refuses, and none after it", () =>
    Effect.gen(function*() {
      const { broker, cli } = yield* distantBroker()
      const stdin = texts.slice(0, 300)
        .map((text, i) => JSON.stringify({ text, schema: { type: i === 200 ? "INT32" : "STRING" } })).join("\n")
      const { code, stderr } = yield* cli("produce t --json", { stdin })
      assert.match(stderr, /; that is line 201, and the lines before it are sent\n$/)
      assert.deepStrictEqual([code, stored(broker)], [1, texts.slice(0, 200)])
    }))

  it.live("names the lines that may be stored when the broker rejects one", () =>
    Effect.gen(function*() {
      const { broker, cli } = yield* distantBroker()
      broker.createTopic("t")
      broker.setMaxMessageSize("t", 20_000)
      const stdin = inputs["--json"](texts.with(5000, "x".repeat(30_000)))
      const { code, stderr } = yield* cli("produce t --json", { stdin })
      const [first, last] = /the lines before line (\d+) are sent, and any up to line (\d+) may be\n$/.exec(stderr)!
        .slice(1).map(Number)
      const numbers = stored(broker).map((text) => parseInt(text) + 1)
      assert.deepStrictEqual([code, numbers.slice(0, first - 1)], [1, times(first - 1, (i) => i + 1)])
      assert.isAtMost(numbers.at(-1)!, last)
      assert.deepStrictEqual(numbers, [...new Set(numbers)].sort((a, b) => a - b))
    }))
})

describe("reading standard input ahead", () => {
  const settle = Effect.repeat(Effect.yieldNow, { times: 200 })

  it.effect("holds at most 4 MiB, and one piece that waits for room", () =>
    Effect.gen(function*() {
      let read = 0
      const endless = Stream.fromEffectRepeat(Effect.sync(() => (read++, new Uint8Array(MiB))))
      const pull = yield* Stream.toPull(readAhead(endless))
      const taken = (yield* pull).length
      yield* settle
      assert.strictEqual(read, taken + 5)
      assert.lengthOf(yield* pull, 4)
    }))

  it.effect("never waits for more input, passes a larger piece, and fails after what it has read", () =>
    Effect.gen(function*() {
      const input = yield* Queue.unbounded<Uint8Array, string>()
      const pull = Effect.map(
        yield* Stream.toPull(readAhead(Stream.fromQueue(input))),
        (all) => all.map((it) => it.length)
      )
      for (const size of [1, 5 * MiB]) {
        yield* Queue.offer(input, new Uint8Array(size))
        assert.deepStrictEqual(yield* pull, [size])
      }
      yield* Queue.offerAll(input, [new Uint8Array(2), new Uint8Array(3)])
      yield* Queue.fail(input, "broken")
      yield* settle
      assert.deepStrictEqual(yield* pull, [2, 3])
      assert.strictEqual(yield* Effect.flip(pull), "broken")
    }))
})
