/**
 * Splits a round into waves, so that no row overtakes an earlier one of its key that the broker refuses. Pure.
 *
 * A broker refuses one entry, and stores the next. So the rows that follow a doubtful row of their key go into a later wave,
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

/** What a topic's policies can refuse a message for. */
export interface Demand {
  /** Payload and metadata. */
  readonly bytes: number
  readonly delaySeconds: number
}

export const noDemand: Demand = { bytes: 0, delaySeconds: 0 }

/** The broker's own limit also ends a batch, and counts metadata. This is well below its default. */
const maxBytesWithMetadata = 2 * 1024 * 1024

/** In whole seconds, or each row of a constant `deliverAfter` would demand more than the one before. */
export const demandOf = ({ options, payload }: EncodedMessage, metadataBytes: number, now: number): Demand => ({
  bytes: (payload?.length ?? 0) + metadataBytes,
  delaySeconds: Math.ceil((Number(options.deliverAt ?? now) - now) / 1000)
})

export const larger = (a: Demand, b: Demand): Demand => ({
  bytes: Math.max(a.bytes, b.bytes),
  delaySeconds: Math.max(a.delaySeconds, b.delaySeconds)
})

const keyOf = ({ options: { key, orderingKey } }: EncodedMessage): string | undefined => {
  const ordered = orderingKey ?? key
  return ordered instanceof Uint8Array ? Buffer.from(ordered).toString("base64") : ordered
}

/**
 * The index behind the wave that begins at `start`. A row is doubtful if it demands more than the broker has `accepted`. Without
 * `accepted` every row is.
 */
export const endOfWave = (
  messages: ReadonlyArray<EncodedMessage>,
  demands: ReadonlyArray<Demand>,
  start: number,
  limits: BatchLimits,
  accepted: Demand | undefined
): number => {
  const doubtfulKeys = new Set<string>()
  let [isOneBatch, payloadBytes, allBytes] = [true, 0, 0]
  for (let end = start; end < messages.length; end++) {
    const [{ options, payload, schema }, { bytes, delaySeconds }] = [messages[end], demands[end]]
    const [key, size] = [keyOf(messages[end]), payload?.length ?? 0]
    payloadBytes += size
    allBytes += bytes
    isOneBatch &&= options.deliverAt === undefined && options.replicateTo === undefined &&
      schema === messages[start].schema && end - start < limits.maxMessages && size <= limits.maxMessageSize &&
      payloadBytes < limits.maxBytes && allBytes <= maxBytesWithMetadata
    if (key === undefined) continue
    if (doubtfulKeys.has(key) && !isOneBatch) return end
    if (accepted === undefined || bytes > accepted.bytes || delaySeconds > accepted.delaySeconds) doubtfulKeys.add(key)
  }
  return messages.length
}
