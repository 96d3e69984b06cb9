/** A new member of an Avro union, as Pulsar 4.0.8 judges it. `unionChanges.broker.test.ts` compares many more with the broker. */
import { assert, it } from "@effect/vitest"
import { Codec, TopicSchema } from "../../../src/index.ts"
import { recordOf } from "../golden.ts"

const members = [recordOf({ id: "string" }, "Placed"), recordOf({ cents: "long" }, "Paid")]

const checkWith = (member: object) => {
  const codec = Codec.avro(recordOf({ event: [...members, member] }))
  const { canWrite, findings } = TopicSchema.checkDefinitions(codec, [recordOf({ event: members })])
  return { canWrite, said: findings.map((it) => `${it.severity} ${it.path}: ${it.message}`).join("\n") }
}

it("a new member whose fields fit an old one can be written, and the check says as which Java reads it", () => {
  const { canWrite, said } = checkWith(recordOf({ id: "string", parcel: "int" }, "Sent"))
  assert.isTrue(canWrite)
  assert.match(said, /warning event: .*Sent.* read it as Placed/)
})

it("a new member that fits no old one gives one finding", () => {
  assert.deepStrictEqual(checkWith(recordOf({ parcel: "int" }, "Sent")), {
    canWrite: false,
    said: "error event: the topic's union lacks the member Sent"
  })
})
