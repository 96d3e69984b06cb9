/** A payload's data reaches neither a span nor the log through an error. */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Effect, Exit, Schema, Tracer } from "effect"
import { inspect } from "node:util"
import { Codec, Consumer, Producer, Topic, Transaction } from "../../src/index.ts"
import { settle } from "../support/consuming.ts"
import { topic } from "../support/memoryClient.ts"
import { minutes, program } from "../Warnings/support.ts"

const iban = "DE02120300000000202051"

/** The errors with which spans have ended, as an exporter prints them. */
const recorder = () => {
  const failures: Array<readonly [name: string, text: string]> = []
  const tracer = Tracer.make({
    span: (options) =>
      new class extends Tracer.NativeSpan {
        override end(time: bigint, exit: Exit.Exit<unknown, unknown>) {
          super.end(time, exit)
          if (Exit.isSuccess(exit)) return
          failures.push([options.name.split(" ")[0], Cause.pretty(exit.cause) + inspect(exit, { depth: 9 })])
        }
      }(options)
  })
  return { failures, within: Effect.provideService(Tracer.Tracer, tracer) }
}

describe("a span has the cleaned copy of an error", () => {
  const error = new Error(`no account ${iban}`)
  type Loop = (
    consumer: Consumer.Consumer<string>,
    onFailure: (error: unknown) => "ack"
  ) => Effect.Effect<unknown, unknown, any>
  const loops: ReadonlyArray<readonly [string, ReadonlyArray<string>, Loop]> = [
    ["run", ["process"], (it, onFailure) => it.run(() => Effect.fail(error), { onFailure })],
    ["runBatches", ["process"], (it, onFailure) => it.runBatches(() => Effect.fail(error), { onFailure })],
    [
      "runTransactions",
      ["transaction", "process"],
      (it, note) => it.runTransactions(() => Effect.tapError(Effect.fail(error), (it) => Effect.succeed(note(it))))
    ],
    [
      "a transaction in a handler",
      ["transaction", "process"],
      (it, onFailure) => it.run(() => Transaction.withTransaction(Effect.fail(error)), { onFailure })
    ]
  ]
  for (const [name, spans, loop] of loops) {
    it.effect(
      `${name}, and the application gets the original`,
      program(function*() {
        const { failures, within } = recorder()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* (yield* Producer.make({ topic })).send(`pay ${iban}`)
        const seen = new Set<unknown>()
        yield* Effect.forkScoped(within(loop(consumer, (it) => (seen.add(it), "ack"))))
        yield* settle
        yield* minutes(1)
        assert.deepStrictEqual([...new Set(failures.map(([name]) => name))], spans)
        for (const [, text] of failures) assert.match(text, /^(?![^]*DE0212)[^]*no account/)
        assert.isTrue(seen.has(error))
      }, { client: { tracing: true } }) as () => Effect.Effect<void, unknown>
    )
  }
})

describe("the log has * for the key of a record", () => {
  const schema = Schema.Struct({ balances: Schema.Record(Schema.String, Schema.Struct({ at: Schema.Date })) })
  for (const [what, at] of [["a wrong type", "true"], ["a time without its unit", "5"]]) {
    it.effect(
      what,
      program(function*(log) {
        const json = Topic.make("t", { codec: Codec.json(schema, { definition: false }) })
        const consumer = yield* Consumer.make({ topic: json, subscription: "s" })
        const producer = yield* Producer.make({ topic: Topic.make("t", { codec: Codec.bytes }) })
        yield* producer.send(Buffer.from(`{"balances":{"${iban}":{"at":${at}}}}`))
        yield* Effect.forkScoped(consumer.run(() => Effect.void))
        yield* settle
        assert.match(log.lines[0].text, /balances\W+\*\W+at/)
        assert.notInclude(JSON.stringify(log.lines), iban)
      })
    )
  }
})
