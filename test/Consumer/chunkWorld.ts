/** Tests of chunked messages on the test clock, with a TestBroker that follows the rule of Pulsar 4.0.8 for Shared subscriptions. */
import { assert, it } from "@effect/vitest"
import { Duration, Effect, Exit, Random, Scope, Stream } from "effect"
import { Codec, Consumer, type PulsarAdmin, type PulsarClient, Topic } from "../../src/index.ts"
import type { MessageMetadataInput } from "../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic } from "../support/memoryClient.ts"
import { runToEnd } from "../sweep/time.ts"
import { type Log, logged } from "../Warnings/support.ts"

export type Options = Partial<Consumer.Options<string>>
export type Metadata = Partial<MessageMetadataInput>

export const files = Topic.make(topic.name, { codec: Codec.bytes })
export const deadLetter = { topic: `${topic.name}-dead`, initialSubscription: "s" }

const topicFull = `Exceed the maximum number of subscriptions of the topic: ${topic.name}`

const worldOf = (broker: TestBroker.TestBroker, log: Log) => {
  broker.createSubscription(topic.name, "s", "earliest")
  const handled: Array<string> = []
  /** Stores the chunks from `from` up to `to` of a message of six, or of `count`. Its value begins with its name. */
  const put = (
    name: string,
    from = 0,
    to = 6,
    { count = 6, size = 10, ...more }: { count?: number; size?: number } & Metadata = {}
  ) => {
    for (let chunkId = from; chunkId < to; chunkId++) {
      const metadata = { uuid: name, sequenceId: 0, chunkId, numChunksFromMsg: count, totalChunkMsgSize: count * size }
      broker.publishRaw(topic.name, { ...metadata, ...more }, (chunkId === 0 ? name : "").padEnd(size))
    }
  }
  const open = Effect.fnUntraced(function*(options: Options = {}) {
    const scope = yield* Scope.fork(yield* Effect.scope)
    const consumer = yield* Scope.provide(
      Consumer.make({ topic, subscription: "s", type: "shared", ...options }),
      scope
    )
    yield* Effect.sleep(1)
    const close = Effect.map(Effect.timed(Scope.close(scope, Exit.void)), ([took]) => Duration.toMillis(took))
    return { close, consumer, scope }
  })
  const worker = (options?: Options) =>
    Effect.tap(
      open(options),
      ({ consumer, scope }) =>
        Effect.forkIn(
          consumer.run((it) => Effect.sync(() => handled.push(`${it.value.trim()}:${it.redeliveryCount}`))),
          scope
        )
    )
  /** A streaming worker. Its result lists the uuids for which the handler was called. */
  const streamer = Effect.fnUntraced(function*(options: Pick<Options, "type" | "chunks" | "nackDelay">) {
    const { run } = yield* Consumer.make({ topic: files, subscription: "s", assembly: "stream", ...options })
    const calls: Array<string | undefined> = []
    yield* Effect.forkScoped(run(({ chunk, redeliveryCount, value }) => {
      calls.push(chunk?.uuid)
      return Effect.map(
        Stream.mkString(Stream.decodeText(value)),
        (text) => handled.push(`${text.trim()}:${redeliveryCount}`)
      )
    }))
    return calls
  })
  /** Opens a consumer that never reads. The result removes it from the broker without a close of its own. */
  const victim = (options?: Options) =>
    Effect.map(open({ ...options, consumerName: "victim" }), ({ close }) =>
      Effect.suspend(() => {
        broker.closeConsumer({ name: "victim" })
        return Effect.delay(close, 1)
      }))
  /** Leaves out the subscriptions and void acknowledgements that check an idle topic. They read nothing, and `ClosedTopic.test.ts` counts them. */
  const count = (type: TestBroker.CommandName) =>
    broker.commands.filter((it) =>
      it.type === type && !it.command.subscribe?.subscription.includes("-idle-") &&
      it.command.ack?.messageId[0]?.entryId.low !== -1
    ).length
  const subscriptions = () => Object.keys(broker.stats(topic.name).subscriptions)
  return {
    broker,
    count,
    handled,
    open,
    put,
    streamer,
    victim,
    worker,
    small: (value: string, metadata: Metadata = {}) => broker.publishRaw(topic.name, metadata, value),
    subscriptions,
    limitSubscriptions: (most: number) =>
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", topicFull), {
        where: ({ command }) =>
          subscriptions().length >= most && !subscriptions().includes(command.subscribe!.subscription)
      }),
    names: () => handled.map((it) => it.split(":")[0]),
    backlog: () => broker.backlog(topic.name, "s"),
    deadLetters: broker.messages(Topic.make(deadLetter.topic, { codec: Codec.string })),
    restarts: () => count("REDELIVER_UNACKNOWLEDGED_MESSAGES"),
    warnings: (code: string) => log.lines.filter((line) => line.code === code).map(({ text }) => text),
    granted: () => broker.stats(topic.name).subscriptions["s"].consumers[0].permits.granted
  }
}

export type World = ReturnType<typeof worldOf>
export type Step = Effect.Effect<unknown, unknown, PulsarAdmin.PulsarAdmin | PulsarClient.PulsarClient | Scope.Scope>

export const test = (
  title: string,
  body: (world: World) => Generator<Step>,
  version = "4.0.8",
  limitMinutes?: number
) =>
  it(title, async () => {
    const layer = TestBroker.layer({ serverVersion: `Pulsar Server${version}`, quirks: { strandsChunks: true } })
    const exit = await runToEnd(
      logged((log) =>
        TestBroker.TestBroker.use((broker) => Effect.gen(() => body(worldOf(broker, log)))).pipe(
          Effect.scoped,
          Effect.provide(layer),
          Random.withSeed(title)
        )
      ),
      limitMinutes
    )
    assert.isDefined(exit, "the test never ends")
    await Effect.runPromise(exit)
  })
