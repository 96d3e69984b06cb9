/** Tests of overlapping chunked messages on the test clock. */
import { assert, it } from "@effect/vitest"
import { Effect, type Scope, Stream } from "effect"
import { isTemporary } from "../../src/Client/inquiry/temporarySubscription.ts"
import { Codec, type Consumer, type PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic } from "../support/memoryClient.ts"
import { until } from "../sweep/steps.ts"
import { runToEnd } from "../sweep/time.ts"
import { type Log, logged } from "../Warnings/support.ts"

export const from = { topic, subscription: "s", initialPosition: "earliest" } as const
export const bytes = Topic.make(topic.name, { codec: Codec.bytes })
export const roomForOne = { chunks: { maxPendingChunkedMessages: 1 } }
export const temporary = {
  where: ({ command }: TestBroker.ReceivedCommand) => isTemporary(command.subscribe?.subscription ?? "")
}
export const thrice = (name: string) => name.repeat(3)

const worldOf = (broker: TestBroker.TestBroker, log: Log) => {
  /** Stores these chunks of each message in turn. A message is its name three times. */
  const put = (names: Iterable<string>, chunkIds = [0, 1, 2]) => {
    for (const chunkId of chunkIds) {
      for (const uuid of names) {
        const metadata = { uuid, partitionKey: uuid, chunkId, numChunksFromMsg: 3, totalChunkMsgSize: 3 * uuid.length }
        broker.publishRaw(topic.name, metadata, uuid)
      }
    }
  }
  return {
    broker,
    log,
    put,
    readings: () => broker.commands.filter(temporary.where).length,
    refuse: () => broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "too many"), temporary),
    holdUp: () => broker.on("SUBSCRIBE", 1, TestBroker.delay("5 seconds"), temporary),
    cleared: until(() => broker.backlog(topic.name, "s") === 0)
  }
}

export type Step = Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>

export const test = (
  title: string,
  body: (world: ReturnType<typeof worldOf>) => Generator<Step>,
  options?: TestBroker.Options
) =>
  it(title, async () => {
    const exit = await runToEnd(
      logged((log) =>
        TestBroker.TestBroker.use((broker) => Effect.gen(() => body(worldOf(broker, log)))).pipe(
          Effect.scoped,
          Effect.provide(TestBroker.layer(options))
        )
      )
    )
    assert.isDefined(exit, "the test never ends")
    await Effect.runPromise(exit)
  })

export const textOf = (stream: Consumer.ByteStream) =>
  Effect.map(Stream.runCollect(stream), (all) => Buffer.concat(all).toString())
