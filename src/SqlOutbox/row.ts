/**
 * The stored format of the outbox: from a message to its row, and back. Pure.
 *
 * Options and schema are JSON in columns of the type `text`. JSON escapes U+0000, which `jsonb` would refuse. Bytes are base64.
 */
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import type { SchemaInfo } from "../Codec.ts"
import type { EncodedMessage } from "../Producer.ts"
import type { Layout } from "../Sql/table.ts"

/** The version of a row. A relay sends no row of another version. */
const format = 1

export const layout: Layout = {
  module: "SqlOutbox",
  columns: {
    id: "bigint GENERATED ALWAYS AS IDENTITY",
    topic: "text NOT NULL",
    format: "smallint NOT NULL",
    created_at: "timestamptz NOT NULL DEFAULT clock_timestamp()",
    options: "text NOT NULL",
    schema: "text",
    payload: "bytea"
  },
  keys: ["PRIMARY KEY (topic, id)"]
}

/** Makes the compiler ask for each option of a send, so that a row can't leave out a new one. */
type EachOption = Record<Exclude<keyof EncodedMessage["options"], "deliverAfter" | "sequenceId">, unknown>

export type Row = {
  readonly format: number
  readonly options: string
  readonly schema: string | null
  readonly payload: Uint8Array | null
}

/**
 * Says why a broker will refuse a row, if its options are too large. Only a payload can be chunked. The size of the JSON stands
 * in for that of the metadata.
 */
export const metadataProblem = ({ options }: Pick<Row, "options">): string | undefined => {
  const bytes = Buffer.byteLength(options)
  return bytes <= 5 * 1024 * 1024
    ? undefined
    : `its keys and properties have about ${bytes} bytes, and by default a broker refuses metadata above 5 MiB`
}

const toBase64 = (bytes: Uint8Array) => Buffer.from(bytes).toString("base64")
const fromBase64 = (text: string | undefined) => text === undefined ? undefined : Buffer.from(text, "base64")

export const storedSchemaOf = (schema: SchemaInfo | undefined): Row["schema"] =>
  schema === undefined ? null : JSON.stringify({ ...schema, data: toBase64(schema.data) })

/** A caller that has the message's schema in its stored form can pass that. */
export const rowOf = (message: EncodedMessage, schema = storedSchemaOf(message.schema)): Row => {
  const { deliverAt, eventTime, key, nullKey, orderingKey, properties, replicateTo } = message.options
  const isBinary = key instanceof Uint8Array
  const options = JSON.stringify(
    {
      key: isBinary ? undefined : key,
      keyBytes: isBinary ? toBase64(key) : undefined,
      orderingKey: orderingKey && toBase64(orderingKey),
      nullKey,
      properties,
      eventTime,
      deliverAt,
      replicateTo
    } satisfies EachOption & { keyBytes: unknown }
  )
  return { format, options, schema, payload: message.payload }
}

/**
 * Converts rows to messages, or fails with the reason why a row can't be read. Consecutive rows with the same schema share
 * one schema object, so that the producer checks it only once.
 */
export const messagesOf = (rows: ReadonlyArray<Row>): Result.Result<ReadonlyArray<EncodedMessage>, Error> => {
  const unknown = rows.find((row) => row.format !== format)
  if (unknown !== undefined) {
    return Result.fail(
      new Error(`the row has format ${unknown.format}, and this relay knows format ${format}; update the relay`)
    )
  }
  let last: { readonly text: string; readonly schema: SchemaInfo } | undefined
  const schemaOf = (text: string): SchemaInfo => {
    if (text !== last?.text) {
      const stored = JSON.parse(text)
      last = { text, schema: { ...stored, data: fromBase64(stored.data) } }
    }
    return last.schema
  }
  return Result.try({
    try: () =>
      rows.map(({ options, payload, schema }) => {
        const stored = JSON.parse(options)
        return {
          payload,
          schema: schema === null ? undefined : schemaOf(schema),
          options: {
            key: stored.key ?? fromBase64(stored.keyBytes),
            nullKey: stored.nullKey,
            orderingKey: fromBase64(stored.orderingKey),
            properties: stored.properties,
            eventTime: stored.eventTime,
            deliverAt: stored.deliverAt,
            replicateTo: stored.replicateTo
          } satisfies EachOption
        }
      }),
    catch: (cause) => new Error(`the row is damaged: ${cause}`)
  })
}
