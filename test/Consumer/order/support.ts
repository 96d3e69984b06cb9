/** A topic whose messages are named by their key and their number, as `a1`, and a loop that records its calls. `-1` has no key. */
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import type { Consumer } from "../../../src/Consumer.ts"
import type { Message } from "../../../src/Message.ts"
import type * as TestBroker from "../../../src/testing/TestBroker.ts"
import { settle, stage } from "../../support/consuming.ts"

const keyOf = (name: string) => name[0] === "-" ? {} : { partitionKey: name[0] }

export const keyed = Effect.fnUntraced(function*(options?: TestBroker.Options) {
  const staged = yield* stage(options)
  return {
    ...staged,
    send: (...names: ReadonlyArray<string>) => names.forEach((name) => staged.plain(name, keyOf(name))),
    sendBatch: (...names: ReadonlyArray<string>) => staged.batch(names, {}, (index) => keyOf(names[index]))
  }
})

/** Moves the test clock in steps, so that each pause that ends meanwhile has its attempt. */
export const after = (millis: number, steps = 1) =>
  Effect.andThen(settle, Effect.repeat(Effect.andThen(TestClock.adjust(millis / steps), settle), { times: steps - 1 }))

/** Fails each message as often as `failures` says. `calls` has a failed attempt as `a1!`. */
export const script = (failures: Record<string, number> = {}) => {
  const calls: Array<string> = []
  const counts: Array<string> = []
  const handler = ({ redeliveryCount, value }: Message<string>): Effect.Effect<void, string> => {
    const fails = failures[value]-- > 0
    calls.push(fails ? `${value}!` : value)
    counts.push(`${value}:${redeliveryCount}`)
    return fails ? Effect.fail("down") : Effect.void
  }
  return { calls, counts, failures, handler }
}

export const heldOf = <A>(consumer: Consumer<A>) =>
  Effect.map(consumer.heldKeys, (held) => held.map(({ attempts, key, waiting }) => ({ attempts, key, waiting })))
