/**
 * Finds out whether a topic is terminated. The protocol has no question for that: a broker tells only a consumer without a
 * backlog. So a subscription without a cursor stands at the topic's end for a moment, and listens.
 */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import { randomUUID } from "node:crypto"
import type { Connection } from "../../Client/connection.ts"
import type { ConsumerHandler } from "../../Client/handlers.ts"
import { resolve } from "../../internal/callUserCode.ts"
import { CommandType } from "../../Protocol/frame.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import type { Settings } from "../settings.ts"

const listenMillis = 1000

export const isTerminated = Effect.fnUntraced(
  function*(connection: Connection, consumerId: number, { subscribe, topic }: Settings) {
    const answer = Deferred.makeUnsafe<boolean>()
    const no = () => resolve(answer, Effect.succeed(false))
    const listener: ConsumerHandler = {
      reader: { onMessage: no },
      buffer: { onReadEnd: () => {} },
      onEndOfTopic: () => resolve(answer, Effect.succeed(true)),
      onActiveChange: () => {},
      onClosed: no,
      onMigrated: no,
      onConnectionLost: no
    }
    yield* Effect.acquireRelease(
      Effect.sync(() => connection.handlers.addConsumer(consumerId, listener)),
      () =>
        Effect.sync(() => {
          connection.handlers.removeConsumer(consumerId, listener)
          connection.send({
            type: CommandType.CLOSE_CONSUMER,
            closeConsumer: { consumerId, requestId: connection.takeRequestId() }
          })
        })
    )
    yield* connection.request("subscribe", topic, (requestId) => ({
      type: CommandType.SUBSCRIBE,
      subscribe: {
        topic,
        // A role may be limited to subscriptions that begin with its name.
        subscription: `${subscribe.subscription}-end-${randomUUID().slice(0, 8)}`,
        subType: pulsar.proto.CommandSubscribe.SubType.Exclusive,
        durable: false,
        forceTopicCreation: false,
        consumerId,
        requestId
      }
    }))
    connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits: 1 } })
    return yield* Effect.timeoutOrElse(Deferred.await(answer), {
      duration: listenMillis,
      orElse: () => Effect.succeed(false)
    })
  },
  Effect.scoped
)
