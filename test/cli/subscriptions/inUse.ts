/** Topics of each kind with a connected consumer, for the tests of the changing commands. */
import { Effect, Stream } from "effect"
import { Consumer, Producer, PulsarAdmin } from "../../../src/index.ts"
import { compactTopic } from "../../pulsar/compaction.ts"
import { texts } from "../../PulsarAdmin/suite.ts"

export const kinds = ["batched", "chunked", "partitioned", "compacted"] as const

/** The subscription `s` has a consumer that takes nothing yet, and `other` has none. Six messages wait: a to f. */
export const stage = Effect.fnUntraced(
  function*(kind: typeof kinds[number], name: string, type: Consumer.SubscriptionType = "shared") {
    const { subscriptions, topics } = yield* PulsarAdmin.PulsarAdmin
    yield* topics.create(name, { partitions: kind === "partitioned" ? 2 : 0 })
    yield* subscriptions.create(name, "other")
    const consumer = yield* Consumer.make({ topic: texts(name), subscription: "s", type, startPaused: true })
    const producer = yield* Producer.make({
      topic: texts(name),
      ...kind === "batched" ? {} : { sending: "chunk", maxMessageSize: 2000 }
    })
    const sendLetters = (letters: string) =>
      producer.sendAll(
        Array.from(letters, (letter) => letter.repeat(kind === "chunked" ? 3000 : 1)),
        kind === "compacted" ? { key: "k" } : {}
      )
    for (const letters of ["ab", "cd", "ef"]) yield* sendLetters(letters)
    if (kind === "compacted") yield* compactTopic(topics, name)
    return { consumer, sendLetters }
  }
)

export const initialsOf = (values: ReadonlyArray<string>) => values.map((value) => value[0]).sort().join("")

/** Takes so many messages, and acknowledges each. */
export const take = (consumer: Consumer.Consumer<string>, count: number) =>
  consumer.resume.pipe(
    Effect.andThen(Stream.runCollect(Stream.tap(Stream.take(consumer.messages, count), consumer.ack))),
    Effect.map((messages) => initialsOf(messages.map(({ value }) => value)))
  )
