/** Retrying a read after which the reader has gone on would skip a message without a word. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Producer,
  type PulsarError,
  Reader,
  TableView,
  Topic
} from "../src/index.ts"
import { program } from "./Warnings/support.ts"

const busy = Object.assign(new Error("the service is busy"), { isRetryable: true })
const empty = ClaimCheckStore.make({
  put: () => Effect.void,
  get: () => Effect.undefined,
  has: () => Effect.succeed(false),
  remove: () => Effect.void
})

/** Each can't decode "bad", for a reason that may pass. */
const codecs: Record<string, Codec.Codec<string>> = {
  "a step that dies of a retryable error": Codec.make({
    ...Codec.string,
    decode: (bytes) => Effect.tap(Codec.string.decode(bytes), (it) => it === "bad" ? Effect.die(busy) : Effect.void)
  }),
  "a missing object": ClaimCheck.wrap(Codec.string, { store: empty, threshold: 3 })
}

const reads: Record<string, (reader: Reader.Reader<string>) => Effect.Effect<unknown, PulsarError.PulsarError>> = {
  readNext: (reader) => reader.readNext,
  messages: (reader) => Stream.runDrain(reader.messages),
  messagesToEnd: (reader) => Stream.runDrain(reader.messagesToEnd)
}

describe.each(Object.entries(codecs))("after %s", (_, codec) => {
  const topic = Topic.make("t", { codec })
  const fill = Effect.flatMap(Producer.make({ topic }), ({ sendAll }) => sendAll(["bad", "ok"], { key: "k" }))

  for (const [name, read] of Object.entries(reads)) {
    it.effect(
      `${name} goes on, so its error is not retryable, though the codec's is`,
      program(function*() {
        yield* fill
        const reader = yield* Reader.make({ topic, start: "earliest" })
        const { isRetryable, reason } = yield* Effect.flip(read(reader))
        assert.deepStrictEqual([reason._tag, isRetryable, reason.isRetryable], ["DecodeError", false, false])
        assert.isTrue((reason.cause as PulsarError.DecodeError).isRetryable)
        assert.strictEqual((yield* reader.readNext).value, "ok")
      })
    )
  }

  it.effect(
    "a table view's error stays retryable, because a new view reads the message again",
    program(function*() {
      yield* fill
      assert.isTrue((yield* Effect.flip(TableView.make({ topic, onUndecodable: "fail" }))).isRetryable)
    })
  )
})
