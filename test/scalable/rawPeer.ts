/**
 * A connection that speaks the commands of scalable topics by hand, and gives the answers as short texts.
 */
import * as NodeSocket from "@effect/platform-node/NodeSocket"
import { Effect } from "effect"
import { CommandType as type } from "../../src/Protocol/frame.ts"
import type {
  BaseCommand,
  BaseCommandInput,
  CommandSendInput,
  CommandSubscribeInput,
  MessageMetadataInput,
  ScalableConsumerAssignment,
  ScalableTopicDAG
} from "../../src/Protocol/PulsarApiGenerated.js"
import { toNumber } from "../../src/Protocol/uint64.ts"
import * as Raw from "../testing/RawClient.ts"

const hex = (hash: number) => hash.toString(16).padStart(4, "0")

export const segmentOf = (topic: string, id = 0, range = "0000-ffff") =>
  `${topic.replace("topic:", "segment:")}/${range}-${id}`

/** Like `2 0000-7fff of 0,1 in 4 sealed`: the id, the range, the parents and the number of buckets. */
export const segmentsIn = (dag: ScalableTopicDAG | null | undefined): ReadonlyArray<string> =>
  dag!.segments.toSorted((a, b) => toNumber(a.segmentId) - toNumber(b.segmentId)).map((it) =>
    [
      toNumber(it.segmentId),
      `${hex(it.hashStart)}-${hex(it.hashEnd)}`,
      it.parentIds.length > 0 && `of ${it.parentIds.map(toNumber)}`,
      `in ${it.entryBucketSplits.length + 1}`,
      it.state === 1 && "sealed",
      it.legacyTopicName !== "" && "legacy"
    ].filter((word) => word !== false).join(" ")
  )

/** Like `0 1/2`: all of segment 0, and a part of the two buckets of segment 1. */
const shareIn = (assignment: ScalableConsumerAssignment | null | undefined): string =>
  assignment!.segments.map(({ bucketRanges: { length }, segmentId }) =>
    toNumber(segmentId) + (length > 0 ? `/${length}` : "")
  )
    .join(" ")

/** The error of an answer. 0 is one too. */
export const errorIn = (answer: { readonly error: number } | null | undefined): number | undefined =>
  answer != null && Object.hasOwn(answer, "error") ? answer.error : undefined

export const rawPeer = Effect.fnUntraced(function*({ serviceUrl }: { readonly serviceUrl: string }) {
  const { hostname, port } = new URL(serviceUrl)
  const client = yield* Raw.make(yield* NodeSocket.makeNet({ host: hostname, port: Number(port) }))
  const seen: Array<Raw.Received> = []
  let lastId = 0

  /** Takes the first frame for which `pick` gives something. The others stay for later. */
  const take = Effect.fnUntraced(
    function*<A>(pick: (command: BaseCommand, frame: Raw.Received) => A | false | null | undefined) {
      for (let at = 0;; at++) {
        if (at === seen.length) seen.push(yield* client.next)
        const { command } = seen[at]
        if (command.ping != null) yield* client.send({ type: type.PONG, pong: {} })
        const picked = pick(command, seen[at])
        if (picked !== false && picked != null) {
          seen.splice(at, 1)
          return picked
        }
        if (command.ping != null) seen.splice(at--, 1)
      }
    }
  )
  const request = (command: (id: number) => BaseCommandInput) =>
    Effect.suspend(() => {
      const id = ++lastId
      const answers = (body: unknown) =>
        typeof body === "object" && body !== null &&
        Object.entries(body).some(([name, value]) => /^(request|session|watch)Id$/.test(name) && toNumber(value) === id)
      const answer = take((answer) => Object.values(answer).some(answers) && answer)
      return Effect.map(Effect.andThen(client.send(command(id)), answer), (answer) => ({ id, answer }))
    })
  const ask = (command: (id: number) => BaseCommandInput) => Effect.map(request(command), ({ answer }) => answer)

  yield* client.send(Raw.connect())
  const { featureFlags } = yield* take(({ connected }) => connected)

  const producer = Effect.fnUntraced(function*(topic: string, fields?: Parameters<typeof Raw.producer>[3]) {
    const { answer, id: producerId } = yield* request((id) => Raw.producer(topic, id, id, fields))
    let sequenceId = 0
    return {
      error: errorIn(answer.error),
      success: answer.producerSuccess,
      /** Gives the error, if the broker refuses the message. */
      send: Effect.fnUntraced(
        function*(value: string, metadata?: Partial<MessageMetadataInput>, send?: Partial<CommandSendInput>) {
          const { txnidLeastBits, txnidMostBits } = send ?? {}
          const all = { txnidLeastBits, txnidMostBits, ...metadata }
          yield* client.sendEntry({ producerId, sequenceId: sequenceId++, ...send }, all, value)
          return errorIn((yield* take((it) => (it.sendReceipt ?? it.sendError) && it)).sendError)
        }
      ),
      closed: take(({ closeProducer }) => closeProducer && toNumber(closeProducer.producerId) === producerId)
    }
  })

  const consumer = Effect.fnUntraced(
    function*(topic: string, subscription: string, fields?: Partial<CommandSubscribeInput>) {
      const { answer, id: consumerId } = yield* request((id) => Raw.subscribe(topic, subscription, id, id, fields))
      if (answer.success != null) yield* client.send(Raw.flow(consumerId, 100))
      const isOwn = (body: Pick<NonNullable<BaseCommand["message"]>, "consumerId"> | null | undefined) =>
        body != null && toNumber(body.consumerId) === consumerId
      const receive = take(({ message }, frame) => isOwn(message) && frame)
      return {
        error: errorIn(answer.error),
        receive,
        values: (count: number) => Effect.replicateEffect(Effect.map(receive, ({ payload }) => payload), count),
        ack: (message: Raw.Received, transaction?: Pick<CommandSendInput, "txnidLeastBits" | "txnidMostBits">) =>
          ask((requestId) => ({
            type: type.ACK,
            ack: { consumerId, requestId, ackType: 0, messageId: [Raw.idOf(message)], ...transaction }
          })),
        last: Effect.map(
          ask((requestId) => ({ type: type.GET_LAST_MESSAGE_ID, getLastMessageId: { consumerId, requestId } })),
          ({ getLastMessageIdResponse: it }) => ({
            entry: toNumber(it!.lastMessageId.entryId),
            mark: toNumber(it!.consumerMarkDeletePosition!.entryId)
          })
        ),
        ended: take(({ reachedEndOfTopic }) => isOwn(reachedEndOfTopic)),
        closed: take(({ closeConsumer }) => isOwn(closeConsumer)),
        close: ask((requestId) => ({ type: type.CLOSE_CONSUMER, closeConsumer: { consumerId, requestId } }))
      }
    }
  )

  const member = Effect.fnUntraced(
    function*(topic: string, subscription: string, consumerName: string, consumerType = 0) {
      const { answer, id: consumerId } = yield* request((id) => ({
        type: type.SCALABLE_TOPIC_SUBSCRIBE,
        scalableTopicSubscribe: { requestId: id, consumerId: id, topic, subscription, consumerName, consumerType }
      }))
      const response = answer.scalableTopicSubscribeResponse!
      const nextShare = take(({ scalableTopicAssignmentUpdate: it }) =>
        it && toNumber(it.consumerId) === consumerId && shareIn(it.assignment)
      )
      return {
        error: errorIn(response),
        firstShare: response.assignment && shareIn(response.assignment),
        nextShare,
        gets: (share: string) => Effect.repeat(nextShare, { until: (it) => it === share }),
        leave: ask((requestId) => ({
          type: type.SCALABLE_TOPIC_UNSUBSCRIBE,
          scalableTopicUnsubscribe: { requestId, consumerId }
        }))
      }
    }
  )

  const layout = Effect.fnUntraced(function*(topic: string, createIfMissing = false) {
    const { answer, id } = yield* request((sessionId) => ({
      type: type.SCALABLE_TOPIC_LOOKUP,
      scalableTopicLookup: { sessionId, topic, createIfMissing }
    }))
    const { dag } = answer.scalableTopicUpdate!
    return {
      error: errorIn(answer.scalableTopicUpdate),
      dag,
      when: (holds: (dag: ScalableTopicDAG) => boolean) =>
        take(({ scalableTopicUpdate: it }) => it?.dag && toNumber(it.sessionId) === id && holds(it.dag) && it.dag)
    }
  })

  const transaction = Effect.fnUntraced(function*(scalable: boolean) {
    if (!scalable) {
      yield* ask((requestId) => ({
        type: type.TC_CLIENT_CONNECT_REQUEST,
        tcClientConnectRequest: { requestId, tcId: 0 }
      }))
    }
    const begun = yield* ask((requestId) => ({
      type: type.NEW_TXN,
      newTxn: { requestId, tcId: 0, txnTtlSeconds: 60_000, scalable }
    }))
    const { txnidLeastBits, txnidMostBits } = begun.newTxnResponse!
    const id = { txnidLeastBits, txnidMostBits }
    const end = (txnAction: number) =>
      Effect.map(
        ask((requestId) => ({ type: type.END_TXN, endTxn: { requestId, ...id, txnAction, scalable } })),
        ({ endTxnResponse }) => errorIn(endTxnResponse)
      )
    return { id, commit: end(0), abort: end(1) }
  })

  /** The names of the frames that come within a time, beside those that have come and were not taken. */
  const others = (millis: number) =>
    Effect.map(Effect.delay(client.collect, millis), (more) => [...seen.splice(0), ...more].map(({ name }) => name))

  return { featureFlags, ask, take, others, producer, consumer, member, layout, transaction }
})
