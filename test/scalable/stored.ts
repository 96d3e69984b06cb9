/**
 * What the segments of a topic hold, read without this client's consumer, and ways to disturb a producer's connection.
 */
import { Effect, Result } from "effect"
import { randomUUID } from "node:crypto"
import { PulsarClient, PulsarError } from "../../src/index.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import { CommandType, decodeEntry, type Entry } from "../../src/Protocol/frame.ts"
import {
  type BaseCommand,
  type BaseCommandInput,
  type CommandSend,
  pulsar
} from "../../src/Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import * as TopicName from "../../src/TopicName.ts"
import { eventually } from "../support/eventually.ts"
import type { ScalableBroker } from "./broker.ts"

/** The connection that the client uses for the topic. The brokers of these tests are single ones. */
export const connectionOf = Effect.fnUntraced(function*(topic: string) {
  const { lookup, pool } = (yield* PulsarClient.PulsarClient).internals
  const connection = yield* pool.get(yield* lookup.broker(topic))
  const { handlers, outbox } = connection
  const writeEntry = outbox.writeEntry.bind(outbox)
  const dispatch = handlers.dispatch.bind(handlers)
  return {
    connection,
    /** Keeps some of the broker's commands from the client, and returns them. */
    swallow: (isSwallowed: (command: BaseCommand) => boolean) => {
      const swallowed: Array<BaseCommand> = []
      handlers.dispatch = (command, body) =>
        isSwallowed(command) ? void swallowed.push(command) : dispatch(command, body)
      return swallowed
    },
    /** Gives the client a command as if it came from the broker. */
    tell: (command: BaseCommandInput) =>
      dispatch(pulsar.proto.BaseCommand.decode(pulsar.proto.BaseCommand.encode(command).finish()), undefined),
    /** Lets some more entries reach the broker, and then loses all of one session. Returns their commands. */
    loseEntries: (after = 0) => {
      const lost: Array<CommandSend> = []
      outbox.writeEntry = (frame, onWritable, mayWait) => {
        const { send } = pulsar.proto.BaseCommand.decode(
          frame.head.subarray(8),
          Buffer.from(frame.head).readUInt32BE(4)
        )
        const isLost = after-- <= 0 && `${send!.producerId}` === `${(lost[0] ?? send).producerId}`
        return isLost ? lost.push(send!) > 0 : writeEntry(frame, onWritable, mayWait)
      }
      return lost
    },
    cut: () => connection.die(PulsarError.make("connection", new PulsarError.ConnectionError({ message: "cut" })))
  }
})

/** The entries of all segments, parents first. */
export const storedEntries = Effect.fnUntraced(function*(broker: ScalableBroker, name: string) {
  const { internals } = yield* PulsarClient.PulsarClient
  const all: Array<Entry & { readonly segment: number }> = []
  for (const segment of yield* Effect.promise(() => broker.segments(name))) {
    const topic = TopicName.segmentOf(name, segment)
    const { connection } = yield* connectionOf(topic)
    const consumerId = internals.nextConsumerId()
    const ignore = () => {}
    let at = "-1"
    connection.handlers.addConsumer(consumerId, {
      reader: {
        onMessage: ({ messageId }, body) => {
          all.push({ ...Result.getOrThrow(decodeEntry(Buffer.from(body!))), segment: segment.id })
          at = `${messageId.ledgerId}:${messageId.entryId}`
        }
      },
      buffer: { onReadEnd: ignore },
      onActiveChange: ignore,
      onClosed: ignore,
      onConnectionLost: ignore,
      onEndOfTopic: ignore,
      onMigrated: ignore
    })
    yield* connection.request("subscribe", topic, (requestId) => ({
      type: CommandType.SUBSCRIBE,
      subscribe: {
        topic,
        subscription: randomUUID(),
        subType: 0,
        durable: false,
        initialPosition: 1,
        consumerId,
        requestId
      }
    }))
    connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits: 100_000_000 } })
    const { getLastMessageIdResponse } = yield* connection.request("last", topic, (requestId) => ({
      type: CommandType.GET_LAST_MESSAGE_ID,
      getLastMessageId: { consumerId, requestId }
    }))
    const { entryId, ledgerId } = getLastMessageIdResponse!.lastMessageId
    if (!Uint64.isMax(entryId)) {
      yield* eventually("the last entry", async () => at, (it) => it === `${ledgerId}:${entryId}`, 60)
    }
    yield* connection.request("close", topic, (requestId) => ({
      type: CommandType.CLOSE_CONSUMER,
      closeConsumer: { consumerId, requestId }
    }))
  }
  return all
})

/** The texts in an entry that is neither compressed nor encrypted. */
export const textsOf = ({ metadata, payload }: Entry): ReadonlyArray<string> =>
  (Object.hasOwn(metadata, "numMessagesInBatch")
    ? Result.getOrThrow(readBatch(payload, metadata.numMessagesInBatch)).map(({ payload }) => payload)
    : [payload]).map((bytes) => Buffer.from(bytes).toString())

export const storedTexts = (broker: ScalableBroker, name: string) =>
  Effect.map(storedEntries(broker, name), (entries) => entries.flatMap(textsOf))
