/**
 * A non-durable subscription without a session, for one reading or lock. It never reconnects.
 */
import * as Effect from "effect/Effect"
import { constVoid } from "effect/Function"
import { createHash, randomUUID } from "node:crypto"
import { type EntryId, entryToProto } from "../../MessageId.ts"
import { CommandType } from "../../Protocol/frame.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import { keepsRefusedSubscriptions } from "../brokerVersion.ts"
import type { Connection } from "../connection/connection.ts"
import type { ConsumerHandler } from "../connection/handlers.ts"
import { orUnknown, Unknown } from "./answer.ts"
import { lastOf, viewOf } from "./consumerQuestions.ts"
import { subscribeAfterLeftovers } from "./leftovers.ts"

export interface Asker {
  readonly connection: Connection
  readonly topic: string
  /** The beginning of the temporary subscription's name, because a role may be authorized only for some prefixes. */
  readonly subscription: string
  readonly nextConsumerId: () => number
}

export interface Place {
  /** A word for the subscription's name, so that operators can tell what it is for. */
  readonly purpose: string
  /** The end of the name. By default it is random. */
  readonly id?: string
  /** The first entry to read. By default the subscription starts at the topic's end. */
  readonly from?: EntryId | undefined
  readonly readCompacted?: boolean | undefined
  /** By default the subscription is Exclusive. */
  readonly isShared?: boolean
}

/** The subscription by which a consumer of a scalable topic reserves its name. */
export const claimOf = (name: string): Place => ({
  purpose: "name-claim",
  id: createHash("sha256").update(name).digest("hex").slice(0, 16)
})

/** A subscription that only one consumer can have at a time, for this subject. */
export const lockOf = (purpose: string, subject: string): Place => ({
  purpose,
  id: `effect-pulsar-temporary-${createHash("sha256").update(subject).digest("hex").slice(0, 8)}`
})

/** The admin client hides these names, so they have words that no application would choose. */
export const temporaryName = (subscription: string, { id, purpose }: Place): string =>
  `${subscription}-${purpose}-${id ?? `effect-pulsar-temporary-${randomUUID().slice(0, 8)}`}`

/** Whether a subscription has a `temporaryName`, to which a session may have added its generation. */
export const isTemporary = (subscription: string): boolean =>
  /-name-claim-[0-9a-f]{16}$|-effect-pulsar-temporary-[0-9a-f]{8}(-\d+)?$/.test(subscription)

interface Listener {
  readonly onMessage?: ConsumerHandler["reader"]["onMessage"]
  readonly onReadEnd?: () => void
  readonly onEndOfTopic?: () => void
  readonly onLost?: (unknown: Unknown) => void
}

const { CommandAck, CommandSubscribe } = pulsar.proto

/** Subscribes until the scope closes, and grants no permits. */
export const subscribeTemporarily = (asker: Asker, place: Place, listener?: Listener) =>
  Effect.suspend(() => {
    const name = temporaryName(asker.subscription, place)
    const subscribe = subscribeAs(name, asker, place, listener)
    // A fixed name stays behind only once, and its removal would take a lock.
    if (place.id !== undefined || !keepsRefusedSubscriptions(asker.connection.serverVersion)) return subscribe
    const remove = (leftover: string) =>
      Effect.scoped(Effect.flatMap(subscribeAs(leftover, asker, {}), ({ close }) => close))
    return subscribeAfterLeftovers(asker, name, subscribe, remove)
  })

const subscribeAs = Effect.fnUntraced(function*(
  subscription: string,
  { connection, nextConsumerId, topic }: Asker,
  { from, isShared = false, readCompacted }: Pick<Place, "from" | "isShared" | "readCompacted">,
  { onEndOfTopic = constVoid, onLost = constVoid, onMessage = constVoid, onReadEnd = constVoid }: Listener = {}
) {
  const consumerId = nextConsumerId()
  const onConnectionLost = (error: PulsarError.PulsarError) => onLost(new Unknown(error))
  const onClosed = () =>
    onConnectionLost(
      PulsarError.make("receive", new PulsarError.ServiceNotReadyError({ message: "the topic has moved" }), topic)
    )
  const handler: ConsumerHandler = {
    reader: { onMessage },
    buffer: { onReadEnd },
    onEndOfTopic,
    onActiveChange: constVoid,
    onClosed,
    onMigrated: onClosed,
    onConnectionLost
  }
  const close = (requestId: number) => ({ type: CommandType.CLOSE_CONSUMER, closeConsumer: { consumerId, requestId } })
  let isClosed = false
  yield* Effect.acquireRelease(
    Effect.sync(() => connection.handlers.addConsumer(consumerId, handler)),
    () =>
      Effect.sync(() => {
        connection.handlers.removeConsumer(consumerId, handler)
        if (!isClosed) connection.send(close(connection.takeRequestId()))
      })
  )
  yield* orUnknown(connection.request("subscribe", topic, (requestId) => ({
    type: CommandType.SUBSCRIBE,
    subscribe: {
      topic,
      consumerId,
      readCompacted,
      startMessageId: from && entryToProto(from),
      subscription,
      subType: isShared ? CommandSubscribe.SubType.Shared : CommandSubscribe.SubType.Exclusive,
      durable: false,
      forceTopicCreation: false,
      requestId
    }
  })))
  return {
    last: lastOf(connection, { consumerId, topic }),
    view: viewOf(connection, { consumerId, topic }),
    grant: (messagePermits: number): void =>
      connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits } }),
    acknowledgeUpTo: (entry: EntryId): void =>
      connection.send({
        type: CommandType.ACK,
        ack: { consumerId, ackType: CommandAck.AckType.Cumulative, messageId: [entryToProto(entry)] }
      }),
    /** Closes the subscription and waits for the broker, which the end of the scope doesn't. */
    close: Effect.map(Effect.ignore(connection.request("close", topic, close)), () => void (isClosed = true))
  }
})
