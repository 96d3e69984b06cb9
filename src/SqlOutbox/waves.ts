/**
 * Splits a round into waves, so that no row overtakes an earlier one of its key that the broker refuses. Pure.
 *
 * A broker refuses one entry, and stores the next. So the rows that follow another of their key go into a later wave,
 * which is sent after the receipts. They needn't if the wave fits one batch, because they then share that row's entry.
 */
import { Buffer } from "node:buffer"
import type { EncodedMessage } from "../Producer.ts"

/** The limits up to which the producer puts messages into one batch. */
export interface BatchLimits {
  readonly maxMessages: number
  /** For the sum of the payloads. */
  readonly maxBytes: number
  /** For one payload. A larger one is chunked. */
  readonly maxMessageSize: number
}

/** The broker's own limit also ends a batch, and counts metadata. This is well below its default. */
const maxBytesWithMetadata = 2 * 1024 * 1024

const keyOf = ({ options: { key, orderingKey } }: EncodedMessage): string | undefined => {
  const ordered = orderingKey ?? key
  return ordered instanceof Uint8Array ? Buffer.from(ordered).toString("base64") : ordered
}

/** The index behind the wave that begins at `start`. `metadataBytes` has an estimate for each message. */
export const endOfWave = (
  messages: ReadonlyArray<EncodedMessage>,
  metadataBytes: ReadonlyArray<number>,
  start: number,
  limits: BatchLimits
): number => {
  const keys = new Set<string>()
  let [isOneBatch, payloadBytes, allBytes] = [true, 0, 0]
  for (let end = start; end < messages.length; end++) {
    const { options, payload, schema } = messages[end]
    const [key, size] = [keyOf(messages[end]), payload?.length ?? 0]
    payloadBytes += size
    allBytes += size + metadataBytes[end]
    isOneBatch &&= options.deliverAt === undefined && options.replicateTo === undefined &&
      schema === messages[start].schema && end - start < limits.maxMessages && size <= limits.maxMessageSize &&
      payloadBytes < limits.maxBytes && allBytes <= maxBytesWithMetadata
    if (key === undefined) continue
    if (keys.has(key) && !isOneBatch) return end
    // Later messages overtake a delayed one anyway, so none waits for its receipt.
    if (options.deliverAt === undefined) keys.add(key)
  }
  return messages.length
}
