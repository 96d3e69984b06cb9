/**
 * The ways to fit a dead letter into a topic's own size limit.
 *
 * The original may have passed the same limit compressed, in chunks, or without the dead letter's properties. A broker
 * doesn't announce that limit, so each way is tried after the one before is refused.
 */
import * as Effect from "effect/Effect"
import type * as Producer from "../../Producer.ts"
import { wasOverTopicLimit } from "../../Producer/failures.ts"
import type { PulsarError } from "../../PulsarError.ts"

export type Packing = Pick<Producer.Options<unknown>, "compression" | "maxMessageSize">

/**
 * Compression comes before chunks, which some clients can't read. A broker applies the topic's limit to no chunk. The chunk
 * size is a power of two, so that letters of similar size share a producer.
 */
const packingsOf = (size: number): ReadonlyArray<Packing> =>
  size < 2 ? [{}] : [{}, { compression: "zlib" }, { maxMessageSize: 2 ** Math.floor(Math.log2(size - 1)) }]

/** Sends a payload in the first packing that its topic accepts. */
export const sendFitting = <A, R>(
  payload: { readonly length: number } | null,
  send: (packing: Packing) => Effect.Effect<A, PulsarError, R>
): Effect.Effect<A, PulsarError, R> =>
  packingsOf(payload?.length ?? 0)
    .map((packing) => Effect.suspend(() => send(packing)))
    .reduce((tried, next) => Effect.catchIf(tried, wasOverTopicLimit, () => next))
