/**
 * A non-durable subscription without a session, for one question. It never reconnects.
 */
import * as Effect from "effect/Effect"
import { randomUUID } from "node:crypto"
import { CommandType } from "../Protocol/frame.ts"
import { type CommandSubscribeInput, pulsar } from "../Protocol/PulsarApiGenerated.js"
import type { Connection } from "./connection.ts"
import type { ConsumerHandler } from "./handlers.ts"

interface Options
  extends Pick<CommandSubscribeInput, "initialPosition" | "readCompacted" | "startMessageId" | "topic">
{
  readonly consumerId: number
  /** The beginning of the subscription's name. A role may be authorized only for some. */
  readonly prefix: string
}

/** Subscribes until the scope closes, and grants no permits. */
export const subscribeBriefly = Effect.fnUntraced(
  function*(connection: Connection, { prefix, ...fields }: Options, handler: ConsumerHandler) {
    const { consumerId, topic } = fields
    yield* Effect.acquireRelease(
      Effect.sync(() => connection.handlers.addConsumer(consumerId, handler)),
      () =>
        Effect.sync(() => {
          connection.handlers.removeConsumer(consumerId, handler)
          const closeConsumer = { consumerId, requestId: connection.takeRequestId() }
          connection.send({ type: CommandType.CLOSE_CONSUMER, closeConsumer })
        })
    )
    yield* connection.request("subscribe", topic, (requestId) => ({
      type: CommandType.SUBSCRIBE,
      subscribe: {
        ...fields,
        subscription: `${prefix}-${randomUUID().slice(0, 8)}`,
        subType: pulsar.proto.CommandSubscribe.SubType.Exclusive,
        durable: false,
        forceTopicCreation: false,
        requestId
      }
    }))
  }
)
