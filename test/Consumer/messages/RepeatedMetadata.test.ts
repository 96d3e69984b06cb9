/** Consecutive messages share equal parts of their metadata, which the application must never notice. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { receive, stage } from "../../support/consuming.ts"

it.effect.each(["unbatched", "batched"])(
  "each %s message has its own properties, also where they repeat",
  (form) =>
    Effect.gen(function*() {
      const { batch, consume, plain } = yield* stage()
      const consumer = yield* consume()
      const sent = ["a", "a", "a", "b", "a", "a", "b", "b", "b"]
      const fieldsAt = (i: number) => ({ properties: [{ key: "__proto__", value: "p" }, { key: "k", value: sent[i] }] })
      if (form === "batched") batch(sent, {}, fieldsAt)
      else sent.forEach((value, i) => plain(value, fieldsAt(i)))
      for (const { properties, value } of yield* receive(consumer, sent.length)) {
        assert.deepStrictEqual(Object.entries(properties), [["__proto__", "p"], ["k", value]])
        Object.assign(properties, { k: "changed", more: "" })
      }
    })
)
