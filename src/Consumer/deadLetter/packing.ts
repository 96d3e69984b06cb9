/**
 * The ways to fit a dead letter into a topic's own size limit. Pure.
 *
 * The original may have passed the same limit compressed, in chunks, or without the dead letter's properties. A broker
 * doesn't announce that limit, so each way is tried after the one before is refused.
 */
import type * as Producer from "../../Producer.ts"

export type Packing = Pick<Producer.Options<unknown>, "compression" | "maxMessageSize">

/**
 * Compression comes before chunks, which some clients can't read. A broker applies the topic's limit to no chunk. The chunk
 * size is a power of two, so that letters of similar size share a producer.
 */
export const packingsOf = (size: number): ReadonlyArray<Packing> =>
  size < 2 ? [{}] : [{}, { compression: "zlib" }, { maxMessageSize: 2 ** Math.floor(Math.log2(size - 1)) }]
