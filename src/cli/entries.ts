/**
 * Reads the metadata of a partition's entries, for the plan of a cursor move. The admin API counts markers, aborted messages and
 * chunks as messages, and never answers a peek at a compressed chunk. A reader would assemble whole messages in memory.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Queue from "effect/Queue"
import * as Stream from "effect/Stream"
import { randomUUID } from "node:crypto"
import { isChunk } from "../Chunking/reducer.ts"
import type { ConsumerHandler } from "../Client/handlers.ts"
import { findHiddenLast } from "../Consumer/session/subscription/storedEntries.ts"
import { comparePositions, entryFromProto, type EntryId, entryToProto, fromProto, isEntry } from "../MessageId.ts"
import { CommandType, decodeEntry } from "../Protocol/frame.ts"
import { pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import { type Internals, PulsarClient } from "../PulsarClient.ts"
import type { PulsarError } from "../PulsarError.ts"
import { isScalable } from "../TopicName.ts"
import * as Client from "./client.ts"
import * as Errors from "./errors.ts"
import type { AdminConnection } from "./flags.ts"

/** An entry that consumers get. */
export interface Entry extends EntryId {
  readonly size: number
  /** The number of messages: those of a batch, or else 1. */
  readonly messages: number
  readonly chunk: { readonly uuid: string; readonly index: number } | undefined
}

type Failure = PulsarError | Errors.Failure

/** Streams the entries from a position up to the last one that a consumer can get now. */
export type ReadEntries = (partition: string, subscription: string, from: EntryId) => Stream.Stream<Entry, Failure>

const readWith = (client: Internals): ReadEntries =>
  Effect.fnUntraced(function*(topic, subscription, from) {
    const connection = yield* client.pool.get(yield* client.lookup.broker(topic))
    const consumerId = client.nextConsumerId()
    const entries = yield* Queue.make<Entry, Failure | Cause.Done>()
    const grant = (messagePermits: number) =>
      connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits } })
    const brokenOff = Errors.failure(`could not read the entries of ${topic}`)
    const breakOff = () => void Queue.failCauseUnsafe(entries, Cause.fail(brokenOff))
    const onMessage: ConsumerHandler["reader"]["onMessage"] = ({ messageId }, body) => {
      const decoded = decodeEntry(body)
      if (decoded._tag === "Failure") return breakOff()
      const { metadata, payload } = decoded.success
      const messages = Math.max(1, metadata.numMessagesInBatch)
      const chunk = isChunk(metadata) ? { uuid: metadata.uuid, index: metadata.chunkId } : undefined
      grant(messages)
      Queue.offerUnsafe(entries, { ...entryFromProto(messageId), size: payload.length, messages, chunk })
    }
    const handler: ConsumerHandler = {
      reader: { onMessage },
      buffer: { onReadEnd: () => {} },
      onEndOfTopic: () => {},
      onActiveChange: () => {},
      onClosed: breakOff,
      onMigrated: breakOff,
      onConnectionLost: breakOff
    }
    // Wait for the close, because the change that follows may need a topic without consumers.
    const close = connection.request("close", topic, (requestId) => ({
      type: CommandType.CLOSE_CONSUMER,
      closeConsumer: { consumerId, requestId }
    }))
    yield* Effect.acquireRelease(
      Effect.sync(() => connection.handlers.addConsumer(consumerId, handler)),
      () => Effect.map(Effect.ignore(close), () => connection.handlers.removeConsumer(consumerId, handler))
    )
    yield* connection.request("subscribe", topic, (requestId) => ({
      type: CommandType.SUBSCRIBE,
      subscribe: {
        topic,
        // Begin with the subscription's name, because a role may be authorized only for names with that prefix.
        subscription: `${subscription}-plan-${randomUUID().slice(0, 8)}`,
        subType: pulsar.proto.CommandSubscribe.SubType.Exclusive,
        durable: false,
        forceTopicCreation: false,
        startMessageId: entryToProto(from),
        consumerId,
        requestId
      }
    }))
    const { getLastMessageIdResponse } = yield* connection.request("lastMessageIds", topic, (requestId) => ({
      type: CommandType.GET_LAST_MESSAGE_ID,
      getLastMessageId: { consumerId, requestId }
    }))
    const named = fromProto(getLastMessageIdResponse!.lastMessageId, -1)
    const settings = { topic, subscribe: { subscription }, partition: -1, segment: -1 }
    const asker = { connection, settings, nextConsumerId: client.nextConsumerId }
    const last = isEntry(named) ? named : (yield* findHiddenLast(asker, named, false))?.last ?? named
    if (comparePositions(last, from) < 0) return Stream.empty
    grant(100)
    return Stream.fromQueue(entries).pipe(
      Stream.timeoutOrElse({ duration: client.operationTimeout, orElse: () => Stream.fail(brokenOff) }),
      Stream.takeUntil((entry) => comparePositions(entry, last) >= 0),
      Stream.filter((entry) => comparePositions(entry, from) >= 0)
    )
  }, Stream.unwrap)

/** The binary address of the admin API's cluster. A variable may name another cluster than `--admin-url`. */
const brokerUrlOf = Effect.fnUntraced(function*(input: AdminConnection, topic: string) {
  const named = Option.isSome(input.adminUrl) && Option.isNone(input.url) ? undefined : yield* Client.urlOf(input)
  if (named !== undefined) return named
  const { adminUrl, topics } = yield* PulsarAdmin.PulsarAdmin
  const [owner] = Object.values(yield* topics.lookup(topic))
  return (/^https:/i.test(adminUrl) ? owner?.brokerUrlTls : owner?.brokerUrl) ?? ""
})

/** Makes a plan with a reader of entries. If that fails, it makes the plan without, because the change needs only the admin API. */
export const withEntries = <A, E, R>(
  input: AdminConnection,
  topic: string,
  plan: (read: ReadEntries | undefined) => Effect.Effect<A, E, R>
) =>
  isScalable(topic) ? plan(undefined) : brokerUrlOf(input, topic).pipe(
    Effect.flatMap((url) =>
      Client.run("plan", { ...input, url: Option.some(url) }, () =>
        PulsarClient.use(({ internals }) =>
          plan(readWith(internals))
        ))
    ),
    Effect.catch(({ message }) =>
      Effect.andThen(Effect.logDebug(`the plan is made without reading entries: ${message}`), plan(undefined))
    )
  )
