/** A batch that waits for as long as its sends may take would let them time out unsent. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, Producer, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"

const topic = Topic.make("t", { codec: Codec.string })

it.effect.each([
  { maxDelay: 1000, sendTimeout: 1000, isRefused: true },
  { maxDelay: 60_000, sendTimeout: undefined, isRefused: true },
  { maxDelay: 999, sendTimeout: 1000, isRefused: false },
  { maxDelay: 60_000, sendTimeout: 0, isRefused: false },
  { maxDelay: 60_000, sendTimeout: Infinity, isRefused: false },
  { maxDelay: undefined, sendTimeout: 1, isRefused: false }
])(
  "a producer is refused if batching.maxDelay reaches its sendTimeout: %j",
  ({ isRefused, maxDelay, sendTimeout }) =>
    Effect.gen(function*() {
      const options = { batching: { maxDelay }, sendTimeout }
      for (
        const make of [Producer.make({ ...options, topic }), Producer.makeMulti({ ...options, codec: topic.codec })]
      ) {
        const outcome = yield* Effect.match(make as Effect.Effect<unknown, Error, Effect.Services<typeof make>>, {
          onSuccess: () => "opened",
          onFailure: ({ message }) => message
        })
        assert.match(outcome, isRefused ? /batching.maxDelay .* shorter than sendTimeout/ : /^opened$/)
      }
    }).pipe(Effect.provide(TestBroker.layer()))
)
