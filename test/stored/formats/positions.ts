/**
 * Message ids, checkpoints, and the partitions of keys.
 */
import { Effect, Result, Stream } from "effect"
import assert from "node:assert/strict"
import * as Today from "../../../src/index.ts"
import type * as TestBroker from "../../../src/testing/TestBroker.ts"
import type { Release } from "../../released/history.ts"
import { type Build, format } from "../sample.ts"
import { name, reading, textOf, writing } from "../topics.ts"

const { Checkpoint, MessageId } = Today
const scalable = "topic://public/default/t"

const entryOf = ({ entryId, ledgerId }: Today.MessageId.EntryId) => ({ ledgerId, entryId })

/** The first releases had no segments. */
const fieldsOf = (id: Today.MessageId.MessageId) => ({
  ...entryOf(id),
  partition: id.partition,
  batchIndex: id.batchIndex,
  firstChunk: id.firstChunk === undefined ? null : entryOf(id.firstChunk),
  segment: id.segment ?? -1
})

const topicOf = ({ Codec, Topic }: typeof Today, name: string) => Topic.make(name, { codec: Codec.string })

/** The ids of batched, single and chunked messages, as a consumer gets them. */
const ids = (since: Release, topicName: string, create: (broker: TestBroker.TestBroker) => void) =>
  format({
    since,
    write: (build: Build) =>
      writing(build, function*(broker) {
        create(broker)
        const topic = topicOf(build, topicName)
        const consumer = yield* build.Consumer.make({ topic, subscription: "s" })
        yield* (yield* build.Producer.make({ topic })).sendAll(["a", "b"], () => ({ key: "a" }))
        const producer = yield* build.Producer.make({ topic, sending: "chunk", maxMessageSize: 400 })
        for (const value of ["c", textOf(900)]) yield* producer.send(value, { key: "a" })
        return (yield* Effect.replicateEffect(consumer.receive, 4)).map(({ messageId }) => ({
          fields: fieldsOf(messageId),
          bytes: build.MessageId.toBytes(messageId),
          text: String(messageId)
        }))
      }),
    open: (ids) =>
      Effect.sync(() => {
        for (const { bytes, fields, text } of ids) {
          assert.deepEqual(fieldsOf(Result.getOrThrow(MessageId.fromBytes(bytes))), fields)
          assert.deepEqual(fieldsOf(Result.getOrThrow(MessageId.fromString(text))), fields)
        }
      })
  })

const keys = ["", "a", "order-17", "exactly8", "é", "日本語のキー", textOf(70)]

const checkpoint = format({
  since: "c7c8f2d",
  write: (build) =>
    writing(build, function*(broker) {
      broker.createScalableTopic(scalable, 2)
      const topic = topicOf(build, scalable)
      const producer = yield* build.Producer.make({ topic, batching: false })
      for (const key of keys) yield* producer.send("", { key })
      const reader = yield* build.Reader.make({ topic, start: "earliest" })
      yield* Stream.runDrain(reader.messagesToEnd)
      const last = broker.segments(scalable).map(({ id, topic }) => [id, entryOf(broker.entries(topic).at(-1)!)])
      return { bytes: build.Checkpoint.toBytes(yield* reader.checkpoint), last: Object.fromEntries(last) }
    }),
  open: ({ bytes, last }) =>
    Effect.sync(() => {
      const { positions } = Result.getOrThrow(Checkpoint.fromBytes(bytes))
      assert.ok(typeof positions !== "string")
      assert.deepEqual(Object.fromEntries(Array.from(positions, ([segment, id]) => [segment, entryOf(id)])), last)
    })
})

/** Reads a batch to its middle on one partition, and a chunked message on another. A third stays empty. */
const classicCheckpoint = format({
  since: { after: "8a2b87d2" },
  write: (build) =>
    writing(build, function*(broker) {
      broker.createPartitionedTopic(name, 3)
      const [first, second] = [0, 1].map((index) => topicOf(build, `${name}-partition-${index}`))
      const reader = yield* build.Reader.make({ topic: topicOf(build, name), start: "earliest" })
      yield* (yield* build.Producer.make({ topic: second, sending: "chunk", maxMessageSize: 400 })).send(textOf(900))
      const chunked = yield* reader.readNext
      yield* (yield* build.Producer.make({ topic: first })).sendAll(["a", "b", "c"])
      const batched = yield* Effect.andThen(reader.readNext, reader.readNext)
      const checkpoint = yield* reader.checkpoint
      return {
        bytes: build.Checkpoint.toBytes(checkpoint),
        text: build.Checkpoint.toText(checkpoint),
        last: [batched, chunked].map(({ messageId }) => ({ ...entryOf(messageId), batchIndex: messageId.batchIndex }))
      }
    }),
  open: ({ bytes, last, text }) =>
    Effect.sync(() => {
      for (const parsed of [Checkpoint.fromText(text), Checkpoint.fromBytes(bytes)]) {
        const { partitions } = Result.getOrThrow(parsed)
        const ids = [0, 1, 2].map((index) => partitions!.get(`${name}-partition-${index}`)!)
        assert.deepEqual(ids.slice(0, 2).map((id) => ({ ...entryOf(id), batchIndex: id.batchIndex })), last)
        assert.deepEqual([ids[0].batchSize, MessageId.isEntry(ids[2]), partitions!.size], [3, false, 3])
      }
    })
})

const scalableText = format({
  since: { after: "8a2b87d2" },
  write: (build) =>
    Effect.map(checkpoint.write(build), ({ bytes, last }) => ({
      text: build.Checkpoint.toText(Result.getOrThrow(build.Checkpoint.fromBytes(bytes))),
      last
    })),
  open: ({ last, text }, release) =>
    checkpoint.open({ bytes: Checkpoint.toBytes(Result.getOrThrow(Checkpoint.fromText(text))), last }, release)
})

/** A key must stay on the partition that has its stored messages. */
const partitions = (since: Release, hashingScheme?: Today.Producer.HashingScheme) => {
  const route = (from: typeof Today) =>
    function*(broker: TestBroker.TestBroker) {
      broker.createPartitionedTopic(name, 13)
      const producer = yield* from.Producer.make({ topic: topicOf(from, name), hashingScheme })
      for (const key of keys) yield* producer.send("", { key })
      return Array.from({ length: 13 }, (_, i) => broker.entries(`${name}-partition-${i}`))
        .map((entries) => entries.map(({ metadata }) => keys.indexOf(metadata.partitionKey)))
    }
  return format({
    since,
    write: (build) => writing(build, route(build)),
    open: (stored) => Effect.map(reading(route(Today)), (today) => assert.deepEqual(today, stored))
  })
}

export const positions = {
  "ids": ids("5104725", name, (broker) => broker.createTopic(name)),
  "ids of a partition": ids("5104725", name, (broker) => broker.createPartitionedTopic(name, 3)),
  "ids of a segment": ids("c7c8f2d", scalable, (broker) => broker.createScalableTopic(scalable, 8)),
  "a checkpoint": checkpoint,
  "a checkpoint of partitions": classicCheckpoint,
  "a checkpoint of segments as text": scalableText,
  "partitions by default": partitions("5104725"),
  "partitions by murmur3": partitions("5104725", "murmur3"),
  "partitions by boostHash": partitions("203e16d", "boostHash"),
  "partitions by utf8StringHash": partitions("203e16d", "utf8StringHash")
}
