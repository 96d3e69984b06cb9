/** The runbook's steps for correcting a dead letter, with the commands that the page gives. */
import { assert, it } from "@effect/vitest"
import { Effect, Layer, Schema } from "effect"
import { readFileSync } from "node:fs"
import { z } from "zod"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import * as NodeTransport from "../../../src/NodeTransport.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { jsonLines, runOk } from "../runCli.ts"

const runbook = readFileSync(`${import.meta.dirname}/../../../docs/operations.md`, "utf8")
const Order = Schema.Struct({ total: Schema.Int })

const cases: ReadonlyArray<readonly [title: string, row: string, codec: Codec.Codec<any>]> = [
  ["Codec.standard", "no schema", Codec.standard(z.object({ total: z.number() }))],
  ["Codec.json", "a schema", Codec.json(Order)],
  ["Codec.avro", "a schema", Codec.avro(Order)]
]

for (const [title, row, codec] of cases) {
  it.live(`a dead letter of ${title} is corrected as the runbook says`, () =>
    Effect.gen(function*() {
      const [, field, command] = new RegExp(`^\\| ${row}[^|]*\\| \`(\\w+)\`.*\`effect-pulsar (.*)\` \\|$`, "m").exec(
        runbook
      )!
      const { serviceUrl } = yield* TestBroker.make()
      const url = ["--url", serviceUrl]
      yield* Effect.gen(function*() {
        const topic = Topic.make("orders", { codec })
        const deadLetter = { maxRedeliverCount: 1 }
        const consumer = yield* Consumer.make({ topic, subscription: "billing", deadLetter })
        yield* (yield* Producer.make({ topic })).send({ total: -5 }, { key: "k" })
        yield* consumer.deadLetter(yield* consumer.receive)
        const [line] = jsonLines(yield* runOk(["read", "orders-billing-DLQ", "-n1", "--json", ...url]))
        const edited = { ...line, [field]: JSON.parse(JSON.stringify(line[field]).replace("-5", "5")) }
        yield* runOk([...command.split(" "), ...url], { stdin: JSON.stringify(edited) })
        assert.deepInclude(yield* consumer.receive, { key: "k", value: { total: 5 } })
      }).pipe(
        Effect.scoped,
        Effect.provide(PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer)))
      )
    }))
}
