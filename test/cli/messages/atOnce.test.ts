/** What bounds the work that the commands do at once, and where `produce` stops at a failure. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Queue, Stream } from "effect"
import { TestClock } from "effect/testing"
import { pacedInput } from "../../../src/cli/messages/pacedInput.ts"
import { type Share, sideBySide } from "../../../src/cli/messages/sideBySide.ts"
import type * as TestBroker from "../../../src/testing/TestBroker.ts"
import { distantBroker } from "../roundTrips.ts"
import { run } from "../runCli.ts"

const MiB = 2 ** 20
const times = <A>(length: number, make: (index: number) => A) => Array.from({ length }, (_, index) => make(index))
const stored = (broker: TestBroker.TestBroker) =>
  broker.entries("t").map(({ payload }) => Buffer.from(payload).toString())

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

it.effect.each(
  [
    ["small messages, however far away", 100, 3000, 64],
    ["large messages on a fast link", 250_000, 400, 64],
    ["large messages on a slower link", 250_000, 2000, 20],
    ["large messages on a narrow link", 250_000, 8000, 8]
  ] as const
)(
  "the first partitions show how many can be read at once: %s",
  ([, bytes, millis, expected]) =>
    Effect.gen(function*() {
      let [running, most, done] = [0, 0, 0]
      const reading = yield* Effect.forkChild(sideBySide(
        times(100, Number),
        Effect.fnUntraced(function*(_, { onBytes }) {
          most = Math.max(most, ++running)
          yield* Effect.sleep(millis)
          onBytes?.(bytes)
          running--
          done++
        })
      ))
      while (reading.pollUnsafe() === undefined) yield* TestClock.adjust(millis)
      assert.deepStrictEqual([most, done], [expected, 100])
    })
)

describe("produce", () => {
  const texts = times(6000, (i) => String(i).padEnd(1000, "."))
  const inputs = {
    "--lines": (all: ReadonlyArray<string>) => all.join("\n"),
    "--json": (all: ReadonlyArray<string>) => all.map((text) => JSON.stringify({ text })).join("\n")
  }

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
      const pull = yield* Stream.toPull(pacedInput(endless))
      const taken = (yield* pull).length
      yield* settle
      assert.strictEqual(read, taken + 5)
      assert.lengthOf(yield* pull, 4)
    }))

  it.effect.each(
    [
      ["a fast link", 10_000, [64, 256, 1024, 4096, 4096]],
      ["a narrow link", 128, [64, 256, 640, 640, 640]],
      ["a link that needs a while for one piece", 8, [64, 64, 64, 64, 64]]
    ] as const
  )("gives no more than %s passes in five seconds", ([, kibPerSecond, expected]) =>
    Effect.gen(function*() {
      const piece = new Uint8Array(64 * 1024)
      const pull = yield* Stream.toPull(pacedInput(Stream.fromEffectRepeat(Effect.succeed(piece))))
      const groups: Array<number> = []
      while (groups.length < expected.length) {
        const kib = 64 * (yield* pull).length
        groups.push(kib)
        yield* settle
        yield* TestClock.adjust(1000 * kib / kibPerSecond)
      }
      assert.deepStrictEqual(groups, [...expected])
    }))

  it.effect("never waits for more input, passes a larger piece, and fails after what it has read", () =>
    Effect.gen(function*() {
      const input = yield* Queue.unbounded<Uint8Array, string>()
      const pull = Effect.map(
        yield* Stream.toPull(pacedInput(Stream.fromQueue(input))),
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
