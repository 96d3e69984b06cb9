/** A default worker gets through a backlog of batches on many topics, although it is restarted again and again. */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect } from "effect"
import { inject } from "vitest"
import { Consumer, Producer } from "../../../src/index.ts"
import { clientsOf } from "../../PulsarAdmin/real.ts"
import { tester, texts } from "../../PulsarAdmin/suite.ts"
import { until } from "../../support/eventually.ts"
import { times } from "./support.ts"

const broker = inject("broker")

describe.skipIf("missing" in broker)("a backlog of 7,200 messages on 12 topics", () => {
  const test = tester(clientsOf("missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker))

  for (const type of ["exclusive", "failover", "keyShared", "shared"] as const) {
    test(`ends with a restart after each 1,000 calls: ${type}`, function*({ subscriptions }, name) {
      const names = times(12, (i) => `${name}-${i}`)
      const options = { topic: names.map(texts), subscription: "s", type }
      yield* Effect.scoped(Consumer.make(options))
      for (const name of names) {
        const producer = yield* Producer.make({ topic: texts(name), batching: { maxMessages: 100, maxDelay: 100 } })
        yield* producer.sendAll(times(600, (i) => `${name}/${i}`), () => ({ key: "k" }))
      }
      const done = new Set<string>()
      let calls = 0
      const serve = Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make(options)
        const stop = yield* Deferred.make<void>()
        const work = Effect.callback<void>((resume) => void setImmediate(resume, Effect.void))
        const handler = ({ value }: { readonly value: string }) =>
          Effect.andThen(
            done.add(value).size === 7200 || ++calls % 1000 === 0 ? Deferred.succeed(stop, undefined) : Effect.void,
            work
          )
        yield* Effect.raceFirst(consumer.run(handler), Deferred.await(stop))
      }))
      while (done.size < 7200 && calls < 9000) yield* serve
      assert.strictEqual(done.size, 7200)
      for (const name of names) yield* until(subscriptions.backlog(name, "s"), (left) => left === 0)
    })
  }
})
