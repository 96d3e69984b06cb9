/**
 * Tells an Avro payload from a frame. Avro begins with `AC 01` if its first field is the number 86, or a text of 86 bytes.
 */
import { makeSkipper } from "../Codec/avro/reader.ts"
import { parseType } from "../Codec/avro/type.ts"
import { Doubts } from "../Codec/doubts.ts"
import { Budget } from "../Codec/memory/decodeLimit.ts"
import { perSchema, type SchemaInfo } from "../Codec/schemaInfo.ts"
import type { Framed } from "./framing.ts"

const skipperOf = perSchema(({ data }) => makeSkipper(parseType(data), new Doubts("ClaimCheck")))

const parses = (bytes: Uint8Array, writer: SchemaInfo): boolean => {
  try {
    skipperOf(writer)(bytes, new Budget(bytes, undefined))
    return true
  } catch {
    return false
  }
}

/** Whether the writer's schema shows that a payload which begins like a frame was written without a claim check. */
export const isBareAvro = (payload: Uint8Array, framed: Framed, writer: SchemaInfo | undefined): boolean =>
  writer?.type === "AVRO" &&
  (framed._tag === "Foreign" || (framed._tag === "Inline" && !parses(framed.bytes, writer))) && parses(payload, writer)
