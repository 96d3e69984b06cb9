/**
 * Chunking of messages that exceed the broker's size limit: the consumer's options, and the pure splitter and reducer.
 *
 * Applications need only {@link ChunkOptions} and {@link IncompleteReason}. The splitter and the reducer are public for
 * tools and tests: they work without a client, a broker or a clock.
 *
 * `examples/splitter.test.ts` has a property test with both.
 */

/**
 * The limits and policies with which a consumer or reader assembles chunked messages.
 *
 * @category options
 */
export type { ChunkOptions, SpoolingOptions } from "./Chunking/chunkAssembler.ts"

/**
 * Why a consumer gave up assembling a chunked message.
 *
 * @category models
 */
export type { IncompleteReason } from "./Chunking/reducer.ts"

/**
 * The telemetry events of chunked messages, for a `Telemetry` handler.
 *
 * @category models
 */
export type { ChunkEvent, ConsumerChunkEvent, DiscardReason, ProducerChunkEvent } from "./Chunking/chunkTelemetry.ts"

/**
 * The error for a message that can't be split into chunks.
 *
 * @category errors
 */
export { ChunkSplitError } from "./Chunking/chunkSplitter.ts"

/**
 * The pure reducer that assembles chunks into messages.
 *
 * @category modules
 */
export * as Assembly from "./Chunking/reducer.ts"

/**
 * The pure functions that split a message into chunks.
 *
 * @category modules
 */
export * as Splitter from "./Chunking/chunkSplitter.ts"
