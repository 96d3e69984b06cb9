/** Topics as people give them. */
import { assert, describe } from "@effect/vitest"
import { Effect, Schema, type Scope } from "effect"
import { Codec, Consumer, Producer, type PulsarClient, Reader, TableView, Topic } from "../../src/index.ts"
import { logs } from "../support/logs.ts"
import { texts } from "./receivingWays.ts"
import { test } from "./support.ts"

const common = { topic: texts("t"), subscription: "s", type: "shared", initialPosition: "earliest" } as const
const codec = Codec.string

const users: Record<
  string,
  (name: string) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>
> = {
  "a producer": (name) => Producer.make({ topic: texts(name) }),
  "a consumer": (name) => Consumer.make({ ...common, topic: texts(name) }),
  "a list": (name) => Consumer.make({ ...common, topic: [texts("t"), texts(name)] }),
  "a pattern": (name) => Consumer.make({ ...common, topic: Topic.matching(name, { codec }) }),
  "a dead letter topic": (topic) => Consumer.make({ ...common, deadLetter: { topic } }),
  "a retry topic": (retryTopic) => Consumer.make({ ...common, deadLetter: { retryTopic, maxRedeliverCount: 1 } }),
  "a reader": (name) => Reader.make({ topic: texts(name), start: "earliest" }),
  "a table view": (name) => TableView.make({ topic: texts(name) })
}

describe("a blank around a topic's name", () => {
  for (const [user, make] of Object.entries(users)) {
    test(`is shown once for ${user}`, function*() {
      const { lines, within } = logs()
      // TestBroker refuses a line end, which needs the warning just as much.
      yield* within(Effect.forEach(["a\r", "a\r", " b", "\ufeffc", "d e"], (name) => Effect.ignore(make(name))))
      const shown = lines.flatMap((line) => /([^"/]+)": the name begins or ends/.exec(line)?.[1] ?? [])
      assert.deepStrictEqual(shown, ["a\\r", " b", "\\ufeffc"])
    })
  }

  test("stays in the name", function*({ broker }) {
    yield* Producer.make({ topic: texts("a ") })
    assert.deepStrictEqual(broker.topics(), ["persistent://public/default/a "])
  })
})

test("a list warns of a topic with two codecs, and not of one that is only repeated", function*() {
  const { lines, within } = logs()
  const wide = Codec.json(Schema.Struct({ id: Schema.String, note: Schema.String }))
  const narrow = Codec.json(Schema.Struct({ id: Schema.String }))
  const topic = [
    Topic.make("public/default/b", { codec: wide }),
    ...["a", "a", "b"].map((name) => Topic.make(name, { codec: narrow }))
  ]
  yield* within(Consumer.make({ ...common, topic }))
  assert.lengthOf(lines, 1)
  assert.include(lines[0], "default/b: the list names this topic with several codecs")
})
