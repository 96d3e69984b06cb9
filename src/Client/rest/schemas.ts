/**
 * Reads a schema from an answer of the REST API. Pure.
 *
 * That API gives a definition as text, and rewrites those of key/value schemas. A producer may have to send the stored
 * bytes back, so whatever isn't exact is left to the broker's connection.
 */
import type * as Effect from "effect/Effect"
import * as Predicate from "effect/Predicate"
import { Buffer } from "node:buffer"
import { pulsar, type Schema } from "../../Protocol/PulsarApiGenerated.js"
import * as TopicName from "../../TopicName.ts"

/** Undefined if the broker has no such schema, and `"unknown"` if the REST API can't tell. */
export type SchemaByRest = { readonly schema: Schema; readonly version: bigint } | undefined | "unknown"

export type SchemasByRest = (topic: string, version: bigint | undefined) => Effect.Effect<SchemaByRest>

/** The routes for schemas decode a topic's name twice, so an escaped name could reach another topic's schema. */
export const hasPlainName = (topic: string): boolean => /^[-\w.]+$/.test(topic.replace(/^.*\//s, ""))

/** The API writes `LOCAL_DATE` for the protocol's `LocalDate`. */
const types: ReadonlyMap<string, number> = new Map(
  Object.entries(pulsar.proto.Schema.Type).map((
    [name, number]
  ) => [name.replace(/^Bool$/, "Boolean").toUpperCase(), number])
)

export const readSchema = (
  topic: string,
  { data, properties, type, version }: Readonly<Record<string, unknown>>
): SchemaByRest => {
  const number = type === "KEY_VALUE" ? undefined : types.get(String(type).replaceAll("_", ""))
  const isExact = Predicate.isString(data) && !data.includes("\ufffd") && Number.isSafeInteger(version)
  if (number === undefined || !isExact || !Predicate.isObject(properties)) return "unknown"
  return {
    version: BigInt(Number(version)),
    schema: {
      name: TopicName.baseOf(topic).split("/").slice(2).join("/"),
      type: number,
      schemaData: Buffer.from(data),
      properties: Object.entries(properties).map(([key, value]) => ({ key, value: String(value) }))
    }
  }
}
