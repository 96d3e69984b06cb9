import { assert, describe, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import { setImmediate } from "node:timers/promises"
import { MessageId } from "../../src/MessageId.ts"
import { type Item, SingleSends } from "../../src/Producer/pipeline/pendingSend.ts"
import * as PulsarError from "../../src/PulsarError.ts"
import { collect } from "../support/memory.ts"

const itemOf = (payload: Uint8Array): Item => ({ payload, fields: undefined, alone: undefined })

describe("single sends in a batch", () => {
  it("keep no payload, caller or receipt alive after their answer", async () => {
    const weak = new Map<string, WeakRef<object>>()
    const watched = <A extends object>(name: string, value: A) => {
      weak.set(name, new WeakRef(value))
      return value
    }
    const finish = () => {
      const item = itemOf(watched("payload", new Uint8Array(8)))
      const group = new SingleSends(0, item, watched("caller", () => {}))
      group.releaseBytes(0)
      group.receipts[0] = watched("receipt", new MessageId(1n, 2n))
      group.answerFor({ group, start: 0, count: 1 })()
      return [item, group]
    }
    // To a minor collection, all of the old generation is alive.
    const oldGeneration = finish()
    await setImmediate()
    collect()
    assert.deepStrictEqual([...weak].filter(([, ref]) => ref.deref() !== undefined).map(([name]) => name), [])
    oldGeneration.length = 0
  })

  it("fail only the callers that have no answer yet", () => {
    const answers: Array<unknown> = []
    const caller = (name: string) => (answer: unknown) => answers.push([name, answer])
    const [id, error] = [new MessageId(1n, 2n), PulsarError.alreadyClosed("send", "the producer is closed", "orders")]
    const group = new SingleSends(0, itemOf(new Uint8Array(1)), caller("first"))
    group.add(itemOf(new Uint8Array(1)), caller("second"))
    group.receipts[0] = id
    group.answerFor({ group, start: 0, count: 1 })()
    group.answerFor({ group, start: 0, count: 2 }, error)()
    assert.deepStrictEqual(answers, [["first", Effect.succeed(id)], ["second", Effect.fail(error)]])
  })
})
