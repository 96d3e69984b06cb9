/**
 * Answers to PRODUCER, SEND and CLOSE_PRODUCER.
 */
import { fromPairs } from "../../internal/properties.ts"
import { CommandType } from "../../Protocol/frame.ts"
import type { CommandSend, Long, MessageMetadata, U64Input } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { ProducerPlace } from "./broker.ts"
import type { Connection, Handler, Handlers } from "./connection.ts"
import { codeOf, type ServerErrorName } from "./refusal.ts"
import { takesSchema } from "./requests.ts"
import { noRequest } from "./script.ts"
import { accessModes, type Producer, type ProducerOptions } from "./topic.ts"

const sendProducerSuccess = (
  connection: Connection,
  requestId: Long,
  producer: Pick<Producer, "name">,
  fields: {
    readonly lastSequenceId?: number
    readonly topicEpoch?: number | undefined
    readonly schemaVersion?: Uint8Array | undefined
    readonly producerReady?: boolean
  } = {}
): void =>
  connection.send({
    type: CommandType.PRODUCER_SUCCESS,
    producerSuccess: {
      requestId,
      producerName: producer.name,
      lastSequenceId: fields.lastSequenceId ?? -1,
      schemaVersion: fields.schemaVersion ?? new Uint8Array(),
      topicEpoch: fields.topicEpoch,
      producerReady: fields.producerReady ?? true
    }
  })

const onProducer: Handler = (connection, command) => {
  const request = command.producer!
  const { requestId } = request
  const id = Uint64.toNumber(request.producerId)
  const { broker } = connection
  const live = connection.producers.get(id)
  if (live !== undefined) return sendProducerSuccess(connection, requestId, live.producer)

  if (broker.sendAway(connection, "producer", id, request.topic)) return
  const topic = broker.topicFor(request.topic, true)
  if ("_tag" in topic) return connection.sendError(requestId, topic.error, topic.message)
  if (broker.options.encryptionRequired && !request.encrypted) {
    return connection.sendError(requestId, "MetadataError", `Encryption is required in ${topic.name}`)
  }
  if (!takesSchema(connection, request.schema)) return
  const schemaVersion = broker.cluster.schemas.admitProducer(topic.name, request.schema)
  if ("_tag" in schemaVersion) {
    return connection.sendError(requestId, schemaVersion.error, schemaVersion.message)
  }
  const creation = connection.begin(`producer ${id}`, () => topic.removeProducer(connection, id))
  if (creation === undefined) {
    return connection.sendError(requestId, "ServiceNotReady", "Producer is already present on the connection")
  }
  if (request.initialSubscriptionName !== "") {
    topic.subscription(request.initialSubscriptionName, true, () => topic.log.first - 1)
  }

  const options: ProducerOptions = {
    link: connection,
    id,
    name: request.producerName === "" ? broker.cluster.nextProducerName() : request.producerName,
    epoch: Uint64.toNumber(request.epoch),
    accessMode: accessModes[request.producerAccessMode] ?? "Shared",
    topicEpoch: Object.hasOwn(request, "topicEpoch") ? Uint64.toNumber(request.topicEpoch) : undefined,
    metadata: fromPairs(request.metadata)
  }
  const open = (topicEpoch: number | undefined): void => {
    connection.creating.delete(`producer ${id}`)
    connection.producers.set(id, { producer: topic.producers.get(options.name)!, topic })
    connection.producerOpened(id)
    const lastSequenceId = topic.lastSequenceId(options.name)
    sendProducerSuccess(connection, requestId, options, { lastSequenceId, topicEpoch, schemaVersion })
  }
  const refuse = (error: ServerErrorName | number, message: string): void => {
    connection.creating.delete(`producer ${id}`)
    connection.sendError(requestId, error, message)
  }
  const add = (): void => {
    if (creation.isCancelled) return
    const added = topic.addProducer(
      options,
      (outcome) => typeof outcome === "number" ? open(outcome) : refuse(outcome.error, outcome.message)
    )
    switch (added._tag) {
      case "Added":
        return open(added.topicEpoch)
      case "Waiting":
        return sendProducerSuccess(connection, requestId, options, { schemaVersion, producerReady: false })
      case "Refusal":
        return refuse(added.error, added.message)
      case "Held": {
        const busy = () =>
          refuse(
            "ProducerBusy",
            "org.apache.pulsar.broker.service.BrokerServiceException$NamingException: " +
              `Producer with name '${options.name}' is already connected to topic '${topic.name}'`
          )
        // Check liveness only if the conflicting producer is on another connection. The current connection is clearly alive.
        if (added.by.link === connection) return busy()
        return added.by.link.checkLiveness((alive) => alive ? creation.isCancelled || busy() : add())
      }
    }
  }
  add()
}

const sendError = ({ producerId }: CommandSend, sequenceId: number, error: ServerErrorName, message: string) => ({
  type: CommandType.SEND_ERROR,
  sendError: { producerId, sequenceId, error: codeOf(error), message }
})

/**
 * The first send to a sealed segment fences it. The sends behind it are refused at once, and so before the first one, whose
 * error follows the CLOSE_PRODUCER.
 */
const refuseSealed = (connection: Connection, place: ProducerPlace, send: CommandSend, sequenceId: number) => {
  const { broker } = connection
  const fail = (error: ServerErrorName, message: string) =>
    broker.receipts.sendBehind(connection, place.topic, sendError(send, sequenceId, error, message))
  if (place.isFenced) return fail("PersistenceError", "Attempted to use a fenced managed ledger")
  place.isFenced = true
  connection.afterFlush(() => {
    broker.closeSealed(connection, place.producer.id, place.topic)
    fail("TopicTerminatedError", "Managed ledger was already terminated")
  })
}

const onSend: Handler = (connection, command, { body, entry }) => {
  const send = command.send!
  const id = Uint64.toNumber(send.producerId)
  const place = connection.producers.get(id)
  if (place === undefined) {
    // Ignore a SEND for a producer that the broker has just closed, because the client may not have read the CLOSE_PRODUCER
    // yet.
    if (connection.isRecentlyClosed(id)) return
    return connection.hangUp("SendToUnknownProducer", `SEND for producer ${id}`)
  }
  const { producer, topic } = place
  const sequenceId = Uint64.toNumber(send.sequenceId)
  const isRange = Object.hasOwn(send, "highestSequenceId") && sequenceId <= Uint64.toNumber(send.highestSequenceId)
  const highest = isRange ? Uint64.toNumber(send.highestSequenceId) : sequenceId
  const highestField = isRange ? send.highestSequenceId : noRequest
  const fail = (error: ServerErrorName, message: string) => connection.send(sendError(send, highest, error, message))

  if (entry?._tag !== "Success" || body === undefined) {
    const reason = entry?._tag === "Failure" ? entry.failure.message : "no entry"
    if (entry?._tag === "Failure" && entry.failure.reason === "ChecksumMismatch") {
      connection.violation("ChecksumMismatch", reason)
      return fail("ChecksumError", "Checksum failed on the broker")
    }
    return connection.hangUp("MalformedFrame", reason)
  }
  const { metadata, payload } = entry.success
  check(connection, send, metadata)
  if (topic.isTerminated) return refuseSealed(connection, place, send, highest)
  const transaction = connection.broker.cluster.transactionOf(send, topic)
  if (topic.isSegment && transaction?.isOpen === false) return fail("NotAllowedError", "The transaction is not open")
  if (topic.maxMessageSize !== undefined && body.length > topic.maxMessageSize && !send.isChunk) {
    return fail("NotAllowedError", "Exceed maximum message size")
  }
  const receipt = (ledgerId: U64Input, entryId: U64Input) => ({
    type: CommandType.SEND_RECEIPT,
    sendReceipt: {
      producerId: send.producerId,
      sequenceId: send.sequenceId,
      messageId: { ledgerId, entryId },
      highestSequenceId: highestField
    }
  })
  switch (topic.judge(producer.name, sequenceId, highest, metadata, send.isChunk)) {
    case "duplicate":
      // The receipt of a duplicate doesn't wait for the receipts of earlier sends, as on a real broker.
      return connection.send(receipt(noRequest, noRequest))
    case "undecided":
      return fail(
        "PersistenceError",
        `[${topic.name}][${producer.name}]Cannot determine whether the message is a duplicate at this time`
      )
    case "new": {
      const { entryId, index, ledgerId } = topic.append(metadata, body, payload.length)
      connection.broker.cluster.stored(body.length)
      if (transaction !== undefined) topic.transactions.add(transaction, index)
      producer.messagesIn += send.numMessages
      const isMiddleChunk = send.isChunk && metadata.chunkId !== metadata.numChunksFromMsg - 1
      connection.broker.receipts.send({
        connection,
        topic,
        command: topic.isPersistent ? receipt(ledgerId, entryId) : receipt(0, 0),
        stored: () => isMiddleChunk || topic.persisted(producer.name, highest)
      })
      topic.dispatch()
    }
  }
}

/** Records violations in a SEND that a real broker would accept, but no client should send. */
const check = (connection: Connection, send: CommandSend, metadata: MessageMetadata): void => {
  if (Object.hasOwn(metadata, "numMessagesInBatch") && metadata.numMessagesInBatch !== send.numMessages) {
    const counts = `${send.numMessages}, its metadata ${metadata.numMessagesInBatch}`
    connection.violation("BatchSizeMismatch", `SEND ${Uint64.toNumber(send.sequenceId)} counts ${counts}`)
  }
  if (metadata.uuid !== "" && metadata.numChunksFromMsg > 1 && !send.isChunk) {
    connection.violation("ChunkNotMarked", `SEND ${Uint64.toNumber(send.sequenceId)} is a chunk without is_chunk`)
  }
}

export const producing: Handlers = {
  PRODUCER: onProducer,
  SEND: onSend,

  CLOSE_PRODUCER: (connection, { closeProducer }) => {
    const { producerId, requestId } = closeProducer!
    const id = Uint64.toNumber(producerId)
    connection.creating.get(`producer ${id}`)?.cancel()
    const place = connection.producers.get(id)
    connection.producers.delete(id)
    place?.topic.removeProducer(connection, id)
    connection.sendSuccess(requestId)
  }
}
