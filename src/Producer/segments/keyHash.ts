/**
 * Where a message belongs on a scalable topic. The high 16 bits of its key's hash choose the segment, and the low 16 the bucket.
 */
import { Buffer } from "node:buffer"
import type { Fields } from "../pipeline/pendingSend.ts"
import { murmur3Bits, murmur3BitsOfText } from "../router.ts"

/** A binary key is hashed by its bytes, as the broker does, and not by the base64 that carries them. */
const hashOf = (fields: Fields, key: string): number =>
  fields.keyHash ??= fields.partitionKeyB64Encoded ? murmur3Bits(Buffer.from(key, "base64")) : murmur3BitsOfText(key)

/** The key decides, as in Java, or else the ordering key. Undefined for a message with neither, which may go to any segment. */
export const segmentHashOf = (fields: Fields | undefined): number | undefined =>
  fields?.partitionKey !== undefined
    ? hashOf(fields, fields.partitionKey) >>> 16
    : fields?.orderingKey && murmur3Bits(fields.orderingKey) >>> 16

/** The broker routes a chunk by its ordering key, or else by its key. Batches must do the same, or one key would reach two consumers. */
export const bucketHashOf = (fields: Fields | undefined): number =>
  fields?.orderingKey !== undefined
    ? murmur3Bits(fields.orderingKey) & 0xffff
    : fields?.partitionKey !== undefined
    ? hashOf(fields, fields.partitionKey) & 0xffff
    : 0
