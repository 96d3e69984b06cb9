/** A function as `onUndecodable` chooses for each message, and a mistake in it drops nothing. */
import { assert, describe } from "@effect/vitest"
import { Cause, Effect, Schema } from "effect"
import { Codec, type Consumer, PulsarError } from "../../src/index.ts"
import { logs } from "../support/logs.ts"
import { texts, ways } from "./receivingWays.ts"
import { fork, pass, storedOn, test } from "./support.ts"

const codec = Codec.make<string>({
  encode: Codec.string.encode,
  decode: (bytes) =>
    Effect.filterOrFail(
      Codec.string.decode(bytes),
      (text) => text === "good",
      (text) => new PulsarError.DecodeError({ message: "not good", unknownCase: text })
    )
})

describe("a function as onUndecodable", () => {
  for (const [name, way] of Object.entries(ways).filter(([name]) => !name.endsWith("deliveries"))) {
    test(`chooses for each message of ${name}`, function*({ broker }) {
      const handled: Array<string> = []
      yield* way(broker, {
        topic: texts("t", codec),
        subscription: "s",
        type: "shared",
        nackDelay: "1 minute",
        deadLetter: {},
        onUndecodable: ({ error }) => error.unknownCase as Consumer.UndecodableAction
      }, ({ value }) => handled.push(value))
      for (const text of ["ack", "deadLetter", "nack", "good"]) broker.publishRaw("t", {}, text)
      yield* pass(3)
      assert.deepStrictEqual([handled, storedOn(broker, "t-s-DLQ")], [["good"], ["deadLetter"]])
      assert.strictEqual(broker.backlog("t", "s"), 1)
    })
  }

  const mistakes: Record<string, () => unknown> = {
    "onUndecodable threw RangeError: no list": () => {
      throw new RangeError("no list")
    },
    "onUndecodable returned a promise": () => Promise.reject(new Error("late")),
    "onUndecodable returned an object, which is no action": () => Effect.succeed("ack"),
    "onUndecodable returned undefined, which is no action": () => undefined,
    "onUndecodable returned \"skip\", which is no action": () => "skip",
    "onUndecodable returned \"deadLetter\", which needs the option deadLetter": () => "deadLetter"
  }
  for (const [text, choose] of Object.entries(mistakes)) {
    test(`nacks, and says: ${text}`, function*({ broker, consumeAs, plain }) {
      const [{ lines, within }, handled] = [logs(), [] as Array<string>]
      let calls = 0
      const onUndecodable = () => (calls++, choose() as "ack")
      const consumer = yield* within(consumeAs(codec, { type: "shared", nackDelay: "1 second", onUndecodable }))
      yield* fork(consumer.run(({ value }) => Effect.sync(() => handled.push(value))))
      plain("bad")
      plain("good")
      yield* pass(3)
      assert.deepStrictEqual([handled, broker.backlog("t", "s")], [["good"], 1])
      assert.isAbove(calls, 1)
      assert.include(lines[0], `it is nacked (${text}`)
    })
  }

  test("is refused at the start if it is async", function*({ consumeAs }) {
    const error = yield* Effect.flip(consumeAs(codec, { onUndecodable: (async () => "ack") as never }))
    assert.include(error.message, "or a function that is not async")
  })

  test("doesn't drop a message whose step couldn't run", function*({ broker, consumeAs, plain }) {
    const cause = new Cause.AsyncFiberError(yield* fork(Effect.void))
    const waiting = Codec.make<string>({
      ...Codec.json(Schema.String),
      decode: () => Effect.fail(new PulsarError.DecodeError({ message: "waits", cause }))
    })
    yield* fork((yield* consumeAs(waiting, { onUndecodable: () => "ack" })).receive)
    plain("a")
    yield* pass(2)
    assert.strictEqual(broker.backlog("t", "s"), 1)
  })
})
