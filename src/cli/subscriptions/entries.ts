/**
 * Reads the metadata of a partition's entries, for the plan of a cursor move. The admin API counts markers, aborted messages and
 * chunks as messages, and never answers a peek at a compressed chunk. A reader would assemble whole messages in memory.
 */
import * as Cause from "effect/Cause"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Queue from "effect/Queue"
import * as Stream from "effect/Stream"
import { isChunk } from "../../Chunking/reducer.ts"
import type { ConsumerHandler } from "../../Client/connection/handlers.ts"
import { orFail } from "../../Client/inquiry/answer.ts"
import { findHiddenLast } from "../../Client/inquiry/storedEntries.ts"
import { subscribeTemporarily } from "../../Client/inquiry/temporarySubscription.ts"
import { comparePositions, entryFromProto, type EntryId, isEntry } from "../../MessageId.ts"
import { decodeEntry } from "../../Protocol/frame.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { SurveyClient } from "../../PulsarAdmin/backlog/survey.ts"
import { type Internals, PulsarClient } from "../../PulsarClient.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { isScalable } from "../../TopicName.ts"
import * as Client from "../client.ts"
import type { AdminConnection } from "../input/flags.ts"
import * as Errors from "../output/errors.ts"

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
    const entries = yield* Queue.make<Entry, Failure | Cause.Done>()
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
    const asker = { connection, topic, subscription, nextConsumerId: client.nextConsumerId }
    const { close, grant, last: askForLast } = yield* orFail(
      subscribeTemporarily(asker, { from, purpose: "plan" }, { onMessage, onLost: breakOff })
    )
    // Wait for the close, because the change that follows may need a topic without consumers.
    yield* Effect.addFinalizer(() => close)
    const { last: named } = yield* orFail(askForLast)
    const last = isEntry(named) ? named : (yield* orFail(findHiddenLast(asker, named))) ?? named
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

const useClient = <A, E, R>(
  input: AdminConnection,
  topic: string,
  use: (client: Internals) => Effect.Effect<A, E, R>
) =>
  Effect.flatMap(
    brokerUrlOf(input, topic),
    (url) =>
      Client.run("plan", { ...input, url: Option.some(url) }, PulsarClient.use(({ internals }) => use(internals)))
  )

/** Gives a diagnosis a client for reading chunks. The client is made at its first use, which most topics never need. */
export const withSurveyClient = Effect.fnUntraced(
  function*<A, E, R>(diagnosis: Effect.Effect<A, E, R>, input: AdminConnection, topic: string) {
    const wanted = yield* Deferred.make<void>()
    const client = yield* Deferred.make<Internals, unknown>()
    const lend = useClient(
      input,
      topic,
      (internals) => Effect.andThen(Deferred.succeed(client, internals), Effect.never)
    )
    yield* Effect.forkScoped(Deferred.into(Effect.andThen(Deferred.await(wanted), lend), client))
    const borrow = Effect.andThen(Deferred.succeed(wanted, undefined), Deferred.await(client))
    return yield* Effect.provideService(diagnosis, SurveyClient, borrow)
  },
  Effect.scoped
)

/** Makes a plan with a reader of entries. If that fails, it makes the plan without, because the change needs only the admin API. */
export const withEntries = <A, E, R>(
  input: AdminConnection,
  topic: string,
  plan: (read: ReadEntries | undefined) => Effect.Effect<A, E, R>
) =>
  isScalable(topic) ? plan(undefined) : useClient(input, topic, (client) => plan(readWith(client))).pipe(
    Effect.catch(({ message }) =>
      Effect.andThen(Effect.logDebug(`the plan is made without reading entries: ${message}`), plan(undefined))
    )
  )
