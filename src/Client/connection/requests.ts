/**
 * The table of request commands. Each row gives the response type, the field that holds the response, and how that
 * response signals a failure. Sending a request that has no row is a compile error.
 *
 * The table is only data: `connection.ts` sends the requests. An ERROR can reject any request, and has no row.
 */
import { CommandType } from "../../Protocol/frame.ts"
import { type BaseCommand, type BaseCommandInput, type Long, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"

/** A response other than success: an error, or `"queued"`, after which the final response follows without a timeout. */
type Objection = { readonly error: number; readonly message: string } | "queued"

export interface Answer {
  readonly requestId: number
  readonly objection: Objection | undefined
}

type AnswerField = {
  [F in keyof BaseCommand]-?: NonNullable<BaseCommand[F]> extends { readonly requestId: Long } ? F : never
}[keyof BaseCommand]

const row = <R extends keyof typeof CommandType, F extends AnswerField>(
  request: R,
  answer: keyof typeof CommandType,
  field: F,
  objectionOf?: (body: NonNullable<BaseCommand[F]>) => Objection | false
) => ({
  request: CommandType[request],
  answer: CommandType[answer] as number,
  read: (command: BaseCommand): Answer => {
    const body = command[field]!
    return { requestId: Uint64.toNumber(body.requestId), objection: objectionOf?.(body) || undefined }
  }
})

// A lookup result code that this client doesn't know counts as a failure.
const { Connect, Redirect } = pulsar.proto.CommandLookupTopicResponse.LookupType
const { Success } = pulsar.proto.CommandPartitionedTopicMetadataResponse.LookupType

const errorIn = (body: Exclude<Objection, "queued">) => Object.hasOwn(body, "error") && body
const errorCodeIn = (body: { readonly errorCode: number; readonly errorMessage: string }) =>
  Object.hasOwn(body, "errorCode") && { error: body.errorCode, message: body.errorMessage }

const { ServiceNotReady, TopicNotFound } = pulsar.proto.ServerError

/** Pulsar 5.0.1 reports each failure to make a layout as a missing topic, also a segment without a broker. Only the text tells them apart. */
const layoutErrorIn: typeof errorIn = (body) =>
  body.error === TopicNotFound && !/^$|(topic|namespace) not found|individual partition/i.test(body.message)
    ? { error: ServiceNotReady, message: body.message } :
    errorIn(body)

/** The row of a request that the broker answers again at each change. The id of the watch serves as the request id. */
const watchRow = <R extends keyof typeof CommandType, B extends Exclude<Objection, "queued">>(
  request: R,
  answer: keyof typeof CommandType,
  bodyOf: (command: BaseCommand) => B,
  idOf: (body: B) => Long,
  objectionOf = errorIn
) => ({
  request: CommandType[request],
  answer: CommandType[answer] as number,
  read: (command: BaseCommand): Answer => {
    const body = bodyOf(command)
    return { requestId: Uint64.toNumber(idOf(body)), objection: objectionOf(body) || undefined }
  }
})

// dprint-ignore
const rows = [
  row("LOOKUP", "LOOKUP_RESPONSE", "lookupTopicResponse", (it) => it.response !== Connect && it.response !== Redirect && it),
  row("PARTITIONED_METADATA", "PARTITIONED_METADATA_RESPONSE", "partitionMetadataResponse", (it) => it.response !== Success && it),
  row("GET_TOPICS_OF_NAMESPACE", "GET_TOPICS_OF_NAMESPACE_RESPONSE", "getTopicsOfNamespaceResponse"),
  row("WATCH_TOPIC_LIST", "WATCH_TOPIC_LIST_SUCCESS", "watchTopicListSuccess"),
  row("GET_SCHEMA", "GET_SCHEMA_RESPONSE", "getSchemaResponse", errorCodeIn),
  row("GET_OR_CREATE_SCHEMA", "GET_OR_CREATE_SCHEMA_RESPONSE", "getOrCreateSchemaResponse", errorCodeIn),
  row("PRODUCER", "PRODUCER_SUCCESS", "producerSuccess", (it) => it.producerReady === false && "queued"),
  row("CLOSE_PRODUCER", "SUCCESS", "success"),
  row("SUBSCRIBE", "SUCCESS", "success"),
  row("ACK", "ACK_RESPONSE", "ackResponse", errorIn),
  row("GET_LAST_MESSAGE_ID", "GET_LAST_MESSAGE_ID_RESPONSE", "getLastMessageIdResponse"),
  row("CONSUMER_STATS", "CONSUMER_STATS_RESPONSE", "consumerStatsResponse", errorCodeIn),
  row("SEEK", "SUCCESS", "success"),
  row("UNSUBSCRIBE", "SUCCESS", "success"),
  row("CLOSE_CONSUMER", "SUCCESS", "success"),
  row("TC_CLIENT_CONNECT_REQUEST", "TC_CLIENT_CONNECT_RESPONSE", "tcClientConnectResponse", errorIn),
  row("NEW_TXN", "NEW_TXN_RESPONSE", "newTxnResponse", errorIn),
  row("ADD_PARTITION_TO_TXN", "ADD_PARTITION_TO_TXN_RESPONSE", "addPartitionToTxnResponse", errorIn),
  row("ADD_SUBSCRIPTION_TO_TXN", "ADD_SUBSCRIPTION_TO_TXN_RESPONSE", "addSubscriptionToTxnResponse", errorIn),
  row("END_TXN", "END_TXN_RESPONSE", "endTxnResponse", errorIn),
  row("SCALABLE_TOPIC_SUBSCRIBE", "SCALABLE_TOPIC_SUBSCRIBE_RESPONSE", "scalableTopicSubscribeResponse", errorIn),
  row("SCALABLE_TOPIC_UNSUBSCRIBE", "SUCCESS", "success"),
  watchRow("SCALABLE_TOPIC_LOOKUP", "SCALABLE_TOPIC_UPDATE", (it) => it.scalableTopicUpdate!, (it) => it.sessionId, layoutErrorIn),
  watchRow("WATCH_SCALABLE_TOPICS", "WATCH_SCALABLE_TOPICS_UPDATE", (it) => it.watchScalableTopicsUpdate!, (it) => it.watchId),
  watchRow("WATCH_TC_ASSIGNMENTS", "WATCH_TC_ASSIGNMENTS_UPDATE", (it) => it.watchTcAssignmentsUpdate!, (it) => it.watchId)
]

/** A command that the broker answers with a response of the same request id. */
export type Request = BaseCommandInput & { readonly type: (typeof rows)[number]["request"] }

const answerTypes = new Map(rows.map(({ answer, request }) => [request, answer]))
const readers = new Map(rows.map(({ answer, read }) => [answer, read]))

/** The type of the command that answers a request. */
export const answerTypeOf = (request: Request): number => answerTypes.get(request.type)!

/** Extracts the request id and the outcome from a response. Undefined for a command that is not a response. */
export const readAnswer = (command: BaseCommand): Answer | undefined => readers.get(command.type)?.(command)
