/** A codec's errors and warnings name the right cause. */
import { assert, it } from "@effect/vitest"
import { Option, Schema } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { program } from "../Warnings/support.ts"
import { whyNotEncoded } from "./golden.ts"

it("an unfit value doesn't blame another copy of Effect", () => {
  const struct = Schema.Struct({ n: Schema.Int })
  const schemas: Array<Schema.Codec<any>> = [struct, Schema.NullOr(struct), Schema.Literal("a"), Schema.Array(struct)]
  for (const codec of [...schemas.map((it) => Codec.json(it)), Codec.avro(struct)]) {
    assert.match(whyNotEncoded(codec, { n: "x" }), /^the value doesn't fit its schema: /)
  }
})

it.effect(
  "a JSON codec with an Option names the topic, what follows, and the cure",
  program(function*({ lines }) {
    const topic = () =>
      Topic.make("orders", { codec: Codec.json(Schema.Struct({ note: Schema.Option(Schema.String) })) })
    const consumer = yield* Consumer.make({ topic: topic(), subscription: "s" })
    yield* (yield* Producer.make({ topic: topic(), batching: false })).send({ note: Option.none() })
    yield* consumer.receive
    assert.lengthOf(lines, 2)
    for (const { text } of lines) {
      assert.match(text, /orders: Codec.json: .*note: .*OptionFromNullOr.*the broker can't check.*definition: false/)
      assert.notInclude(text, "Avro")
    }
  })
)
