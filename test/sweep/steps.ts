/** The steps that the sweep's programs share. */
import { Effect, Schedule, Stream } from "effect"
import type { Consumer, Producer, Reader } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import { fullName } from "../../src/testing/internal/cluster.ts"
import * as Polling from "../support/eventually.ts"
import type { Step, World } from "./program.ts"

type SendOptions = Partial<Producer.Options<string>>

export const five = "a1 a2 a3 a4 a5"
export const batched = { batching: { maxMessages: 3, mixKeys: true } } satisfies SendOptions
export const chunked = { sending: "chunk", maxMessageSize: 500 } satisfies SendOptions

/** Sends values under their first letters. A letter alone is a tombstone. */
export const send = ({ api, topic }: World, values: string, options: SendOptions = { batching: false }) => {
  const all = values.split(" ")
  const payloads = all.map((value) => value.length === 1 ? "" : value.padEnd(options.sending === "chunk" ? 900 : 0))
  return Effect.flatMap(
    api.Producer.make({ topic, ...options }),
    (producer) => producer.sendAll(payloads, (_, i) => ({ key: all[i][0] }))
  )
}

export const fill = (world: World, values: string, options?: SendOptions) => world.aside(send(world, values, options))

export const roomForOne = { chunks: { maxPendingChunkedMessages: 1 } }

/** Stores values of two letters as two chunks each, all first chunks before the second ones. */
export const fillOverlapping = ({ broker, topic }: World, values: string) =>
  Effect.sync(() => {
    for (const chunkId of [0, 1]) {
      for (const uuid of values.split(" ")) {
        broker.publishRaw(topic.name, { uuid, chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 }, uuid[chunkId])
      }
    }
  })

/** Stores an entry that no consumer gets, as a marker is. */
export const fillAborted = (world: World) =>
  world.aside(Effect.flip(world.api.Transaction.withTransaction(Effect.andThen(send(world, "x1"), Effect.fail("no")))))

export const subscribe = ({ api, topic }: World, options: Partial<Consumer.Options<string>> = {}) =>
  api.Consumer.make({ topic, subscription: "s", initialPosition: "earliest", receiverQueueSize: 4, ...options })

export const openReader = ({ api, topic }: World, options: Partial<Reader.Options<string>> = {}) =>
  api.Reader.make({ topic, start: "earliest", receiverQueueSize: 2, ...options })

export const note = ({ results }: World) => ({ value }: { readonly value: string }) =>
  Effect.sync(() => void results.push(value.trim()))

export const noteStored = (world: World, name = world.topic.name) =>
  Effect.flatMap(world.broker.messages(on(world, name).topic), Effect.forEach(note(world)))

export const readToEnd = (world: World, options?: Partial<Reader.Options<string>>) =>
  Effect.flatMap(openReader(world, options), (reader) => Stream.runForEach(reader.messagesToEnd, note(world)))

const growingPauses = Schedule.min([Schedule.exponential("100 millis"), Schedule.spaced("10 seconds")])

export const until = (isSo: () => boolean) => Effect.asVoid(Polling.until(Effect.sync(isSo), Boolean, growingPauses))

export const untilResults = ({ results }: World, count: number) => until(() => new Set(results).size >= count)

/** Runs a loop until the broker has all acknowledgements. */
export const drain = ({ broker, topic }: World, loop: Step) =>
  Effect.raceFirst(loop, until(() => broker.backlog(topic.name, "s") === 0))

/** The same world with another topic. */
export const on = (world: World, name: string): World => ({
  ...world,
  topic: world.api.Topic.make(name, { codec: world.api.Codec.string })
})

export const scalable = (world: World): World => {
  const name = "topic://public/default/t"
  world.broker.createSubscription(name, "s", "earliest")
  return on(world, name)
}

export const storedTopic = ({ broker, topic }: World) => broker.broker.cluster.topics.get(fullName(topic.name))!

/** Terminates the topic so that the broker loses its last message id. */
export const terminateIdle = ({ broker, topic }: World): void => {
  for (const step of [broker.unload, broker.terminate, broker.unload]) step(topic.name)
}

/** Announces the end as a broker does that is still completing writes. */
export const announceEnd = ({ broker }: World) => {
  const { consumers: [consumerId], send } = broker.connections.find(({ consumers }) => consumers.length > 0)!
  send({ type: CommandType.REACHED_END_OF_TOPIC, reachedEndOfTopic: { consumerId } })
}
