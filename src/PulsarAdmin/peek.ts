/**
 * The messages of one peeked entry. The broker sends the decompressed payload as the body and the metadata as headers. Pure.
 */
import * as Option from "effect/Option"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { wordless } from "../Client/rest/status.ts"
import { fromPairs } from "../internal/properties.ts"
import { MessageId } from "../MessageId.ts"
import { readBatch } from "../Protocol/batchView.ts"
import * as Uint64 from "../Protocol/uint64.ts"
import * as PulsarError from "../PulsarError.ts"
import type { PeekedMessage } from "./admin.ts"
import type { Target } from "./names.ts"
import { headersTooLarge } from "./refusals.ts"
import type { Answer } from "./rest.ts"

const parseProperties = Schema.decodeUnknownOption(Schema.fromJsonString(Schema.Record(Schema.String, Schema.String)))

/** Old brokers send one header for each property, so the names arrive in lower case. */
const propertiesOf = (headers: Answer["headers"]): Readonly<Record<string, string>> => {
  const prefix = "x-pulsar-property-"
  return Option.getOrElse(parseProperties(headers["x-pulsar-property"]), () =>
    Object.fromEntries(
      Object.entries(headers)
        .filter(([name]) => name.startsWith(prefix))
        .map(([name, value = ""]) => [name.slice(prefix.length), value])
    ))
}

/** Adds the likely cause to a failure that comes from the entry itself, for which a broker gives no reason. */
export const explainPeek = (reason: PulsarError.Reason): PulsarError.Reason => {
  const withCause = (cause: string) => `${reason.message}; ${cause}; a Reader or the command read gets such a message`
  const inHeaders = "a message's key and properties travel in headers"
  if (reason._tag === "TimeoutError") {
    const message = withCause("a broker may never answer for a chunk of a compressed message")
    return new PulsarError.TimeoutError({ message, afterMillis: reason.afterMillis })
  }
  if (reason._tag === "ServerError" && reason.code === 500 && reason.message.startsWith(wordless)) {
    return new PulsarError.ServerError({ message: withCause(`${inHeaders}, which a broker limits to 8 KB`), code: 500 })
  }
  return reason.message === headersTooLarge ? new PulsarError.ProtocolError({ message: withCause(inHeaders) }) : reason
}

export const messagesOf = (
  { partition, topic: name }: Target,
  { body, headers }: Answer
): Result.Result<ReadonlyArray<PeekedMessage>, string> => {
  const header = (name: string) => headers[`x-pulsar-${name}`]
  const id = /^(\d+):(\d+)/.exec(header("message-id") ?? "")
  if (id === null) return Result.fail("the answer has no message id")
  // Markers of transactions and of replicated subscriptions are not messages.
  if (header("marker-type") !== undefined || header("txn-aborted") === "true") return Result.succeed([])
  const [ledgerId, entryId] = [BigInt(id[1]), BigInt(id[2])]
  const chunks = Number(header("num-chunks-from-msg") ?? header("property-total-chunks") ?? 1)
  const entry: PeekedMessage = {
    topic: name,
    messageId: new MessageId(ledgerId, entryId, partition),
    payload: header("null-value") === "true" ? null : body,
    key: header("partition-key"),
    properties: propertiesOf(headers),
    publishTime: Date.parse(header("publish-time") ?? "") || 0,
    eventTime: Date.parse(header("event-time") ?? "") || undefined,
    deliverAt: Date.parse(header("deliver-at-time") ?? "") || undefined,
    chunk: chunks > 1 ? { index: Number(header("chunk-id") ?? header("property-chunk-id")), count: chunks } : undefined,
    ...(chunks > 1 && { chunkUuid: header("uuid") }),
    isEncrypted: header("is-encrypted") === "true" || header("base64-encryption-param") !== undefined
  }
  const size = header("num-batch-message")
  if (size === undefined || entry.isEncrypted) return Result.succeed([entry])
  return Result.map(readBatch(body, Number(size)), (batch) =>
    batch.map(({ metadata, payload }, index) => ({
      ...entry,
      messageId: new MessageId(ledgerId, entryId, partition, index, batch.length),
      payload: metadata?.nullValue ? null : payload,
      key: metadata !== undefined && Object.hasOwn(metadata, "partitionKey") ? metadata.partitionKey : undefined,
      properties: fromPairs(metadata?.properties ?? []),
      eventTime: (metadata && Uint64.toNumber(metadata.eventTime)) || undefined
    })))
}
