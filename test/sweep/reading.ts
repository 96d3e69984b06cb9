/** The sweep's programs with readers and table views. */
import { Clock, Effect, Stream } from "effect"
import type { Reader } from "../../src/index.ts"
import type { Program, World } from "./program.ts"
import {
  batched,
  chunked,
  fill,
  fillAborted,
  fillOverlapping,
  five,
  note,
  openReader,
  readToEnd,
  roomForOne,
  scalable,
  send,
  storedTopic,
  subscribe,
  terminateIdle,
  untilResults
} from "./steps.ts"

const oldBroker = { serverVersion: "Pulsar Server2.10.5", scalableTopics: false, quirks: { namesMarkers: true } }
const compacted = { readCompacted: true }

const reads = (expected: string, prepare: Program["run"], options?: Partial<Reader.Options<string>>): Program => ({
  expected,
  *run(world) {
    yield* prepare(world)
    yield* readToEnd(world, options)
  }
})

const terminated: Program["run"] = function*(world) {
  yield* fill(world, five, batched)
  terminateIdle(world)
}

const endsInMarker: Program["run"] = function*(world) {
  yield* fill(world, "a1 a2")
  world.broker.unload(world.topic.name)
  yield* Effect.andThen(fill(world, "a3 a4 a5"), fillAborted(world))
}

const terminatedAfterMarker: Program["run"] = function*(world) {
  yield* endsInMarker(world)
  terminateIdle(world)
}

const endsInTombstone: Program["run"] = function*(world) {
  yield* fill(world, "a1 b1 a2 c1 d1 c")
  storedTopic(world).compact()
}

/** Gives a time between the two groups of messages. */
const fillAroundTime = Effect.fnUntraced(function*(world: World, before: string, after: string) {
  yield* Effect.andThen(fill(world, before), Effect.sleep("1 minute"))
  const time = yield* Clock.currentTimeMillis
  yield* fill(world, after)
  return time
})

export const reading: Record<string, Program> = {
  "read": reads(five, function*(world) {
    yield* fill(world, five, batched)
  }),
  "read-chunks": reads("a1 a2 a3", function*(world) {
    yield* fill(world, "a1 a2 a3", chunked)
  }),
  "read-chunks-short-expiry": reads("a1 a2", function*(world) {
    yield* fill(world, "a1 a2", chunked)
  }, { chunks: { expireIncompleteAfter: "3 seconds", cleanupInterval: "1 second" } }),
  "read-parked-chunks": reads("a1 a2 a3", function*(world) {
    yield* fillOverlapping(world, "a1 a2 a3")
  }, roomForOne),
  "read-compacted": reads("b1 a2 d1", endsInTombstone, compacted),
  "read-marker-old-broker": { ...reads(five, endsInMarker), broker: oldBroker },
  "read-terminated": reads(five, terminated),
  "read-terminated-compacted": reads(five, terminated, compacted),
  "read-terminated-partitions": reads("a1 a2 a3 b1 b2 b3", function*(world) {
    world.broker.createPartitionedTopic(world.topic.name, 2)
    yield* fill(world, "a1 a2 a3 b1 b2 b3", batched)
    terminateIdle(world)
  }),
  "read-terminated-last": reads("a5", terminated, { start: "latest", inclusive: true }),
  "read-terminated-last-marker": reads("a5", terminatedAfterMarker, { start: "latest", inclusive: true }),
  "read-terminated-marker": reads(five, terminatedAfterMarker, compacted),
  "read-terminated-old-broker": { ...reads(five, terminatedAfterMarker), broker: oldBroker },
  "read-terminated-tombstone": reads("b1 a2 d1", function*(world) {
    yield* endsInTombstone(world)
    terminateIdle(world)
  }, compacted),

  "read-terminated-latest": {
    expected: "end",
    *run(world) {
      yield* terminated(world)
      yield* readToEnd(world, { start: "latest" })
      world.results.push("end")
    }
  },

  "has-next": {
    expected: five,
    *run(world) {
      yield* terminated(world)
      const reader = yield* openReader(world)
      while (yield* reader.hasNext) yield* note(world)(yield* reader.readNext)
    }
  },

  "read-from-time": {
    expected: "a3 a4 a5",
    *run(world) {
      const start = yield* fillAroundTime(world, "a1 a2", "a3 a4 a5")
      yield* readToEnd(world, { start })
    }
  },

  "read-from-time-inside-upload": {
    expected: "a2 a3",
    *run(world) {
      const put = (value: string, metadata: object) => world.broker.publishRaw(world.topic.name, metadata, value)
      const upload = { publishTime: 2, uuid: "u", numChunksFromMsg: 2, totalChunkMsgSize: 2 }
      put("a1", { publishTime: 1 })
      put("u", { ...upload, chunkId: 0 })
      put("a2", { publishTime: 6 })
      for (const chunkId of [1, 1]) put("1", { ...upload, chunkId })
      put("a3", { publishTime: 7 })
      yield* readToEnd(world, { start: new Date(5) })
    }
  },

  "read-after-seek-to-time": {
    expected: "a3 a4 a5",
    *run(world) {
      const time = yield* fillAroundTime(world, "a1 a2", "a3 a4 a5")
      const reader = yield* openReader(world, { start: "latest" })
      yield* reader.seek(time)
      yield* Stream.runForEach(reader.messagesToEnd, note(world))
    }
  },

  "read-after-seek-in-backlog": {
    expected: "a3 a4 a5",
    *run(world) {
      const time = yield* fillAroundTime(world, "a1 a2", "a3 a4 a5")
      const reader = yield* openReader(world, { receiverQueueSize: 1 })
      yield* Effect.andThen(reader.readNext, reader.seek(time))
      yield* Stream.runForEach(reader.messagesToEnd, note(world))
    }
  },

  "read-from-time-across-split": {
    expected: "a3 a4 a5",
    *run(classic) {
      const world = scalable(classic)
      const start = yield* fillAroundTime(world, "a1 a2", "a3 a4")
      world.broker.splitSegment(world.topic.name, 0)
      yield* fill(world, "a5")
      yield* readToEnd(world, { start })
    }
  },

  "read-replaced-topic": {
    expected: "a1 a2 a3 b1 b2",
    mayRepeat: true,
    *run(world) {
      const { broker, standby } = world
      yield* fill(world, "a1 a2 a3")
      yield* world.aside(send(world, "b1 b2"), standby)
      const reader = yield* openReader(world)
      yield* Stream.runForEach(reader.messagesToEnd, note(world))
      // The address now leads to a topic whose ids name other messages.
      broker.dropConnections()
      broker.broker.cluster.topics.set(storedTopic(world).name, storedTopic({ ...world, broker: standby }))
      yield* Effect.raceFirst(Stream.runForEach(reader.messages, note(world)), untilResults(world, 5))
    }
  },

  "view": {
    expected: "a2 b1 d1 a3 d1 e1",
    *run(world) {
      yield* endsInTombstone(world)
      const view = yield* world.api.TableView.make({ topic: world.topic })
      const noteValues = Effect.map(view.entries, (all) => world.results.push(...new Map(all).values()))
      yield* Effect.all([noteValues, fill(world, "a3 b e1"), view.refresh, noteValues])
    }
  },

  "switch-clusters": {
    expected: "a1 b1 a2 b2 a3 b3 a4 b4 A1 B1 A2 B2 A3 B3 A4 B4 =a4 =b4",
    mayRepeat: true,
    *run(world) {
      const { api: { Codec, PulsarClient, TableView, Topic }, broker, standby, topic } = world
      for (const one of [broker, standby]) one.createPartitionedTopic(topic.name, 2)
      yield* fill(world, "a1 b1 a2 b2")
      const reader = yield* openReader(world)
      const view = yield* TableView.make({ topic })
      const pattern = Topic.matching("persistent://public/default/t.*", { codec: Codec.string })
      const consumer = yield* subscribe(world, { topic: pattern })
      const client = yield* PulsarClient.PulsarClient
      yield* Effect.raceAllFirst([
        Stream.runForEach(reader.messages, note(world)),
        consumer.run(({ value }) => note(world)({ value: value.toUpperCase() })),
        Effect.all([
          untilResults(world, 8),
          client.switchTo({ serviceUrl: standby.serviceUrl }),
          send(world, "a3 b3 a4 b4"),
          untilResults(world, 16)
        ])
      ])
      yield* view.refresh
      for (const key of "ab") world.results.push(`=${yield* view.get(key)}`)
    }
  }
}
