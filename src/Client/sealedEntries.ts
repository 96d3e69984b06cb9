/**
 * Reads the metadata of a sealed segment's last entries: for a producer whose receipts were lost, and for a consumer that waits for a
 * last chunk.
 */
import * as Effect from "effect/Effect"
import { Completion } from "../internal/completion.ts"
import { CommandType, decodeEntry } from "../Protocol/frame.ts"
import {
  type MessageIdData,
  type MessageIdDataInput,
  type MessageMetadata,
  pulsar
} from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import { subscribeBriefly } from "./briefSubscription.ts"
import type { Connection } from "./connection.ts"
import type { ConsumerHandler } from "./handlers.ts"

interface Options {
  readonly topic: string
  readonly consumerId: number
  /** The beginning of the subscription's name. A role may be authorized only for some. */
  readonly prefix: string
  readonly from: MessageIdDataInput | undefined
}

const { CommandAck, CommandSubscribe } = pulsar.proto
const permits = 1000

/**
 * Shows `visit` each entry from `from` on, until it returns true or the segment ends. The broker tells the end only when all is
 * acknowledged, and no transaction is open there. Its answer to GET_LAST_MESSAGE_ID can be outdated.
 */
export const readSealed = Effect.fnUntraced(
  function*(
    connection: Connection,
    { consumerId, from, prefix, topic }: Options,
    visit: (metadata: MessageMetadata, id: MessageIdData) => boolean
  ) {
    const done = new Completion<void, PulsarError.PulsarError>()
    const fail = (error: PulsarError.PulsarError) => done.resolve(Effect.fail(error))
    const onClosed = () =>
      fail(
        PulsarError.make("receive", new PulsarError.ServiceNotReadyError({ message: "the segment has moved" }), topic)
      )
    const grant = (messagePermits: number) =>
      connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits } })
    let last: MessageIdData | undefined
    let used = 0
    const handler: ConsumerHandler = {
      reader: {
        onMessage: ({ messageId }, body) => {
          const entry = decodeEntry(body, false)
          last = messageId
          used += entry._tag === "Success" ? Math.max(1, entry.success.metadata.numMessagesInBatch) : 1
          if (entry._tag === "Success" && visit(entry.success.metadata, messageId)) done.resolve(Effect.void)
        }
      },
      buffer: {
        onReadEnd: () => {
          if (done.isDone) return
          const messageId = [{ ledgerId: last!.ledgerId, entryId: last!.entryId }]
          connection.send({
            type: CommandType.ACK,
            ack: { consumerId, ackType: CommandAck.AckType.Cumulative, messageId }
          })
          grant(used)
          used = 0
        }
      },
      onEndOfTopic: () => done.resolve(Effect.void),
      onActiveChange: () => {},
      onClosed,
      onMigrated: onClosed,
      onConnectionLost: fail
    }
    const start = from === undefined
      ? { initialPosition: CommandSubscribe.InitialPosition.Earliest }
      : { startMessageId: { ledgerId: from.ledgerId, entryId: from.entryId } }
    yield* subscribeBriefly(connection, { consumerId, prefix, topic, ...start }, handler)
    grant(permits)
    yield* done.await
  },
  Effect.scoped
)
