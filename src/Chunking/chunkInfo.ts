/**
 * The chunks of a message as the application sees them. A type only, public as `Message.ChunkInfo`.
 */
import type { IncompleteReason } from "./model.ts"

/**
 * How a chunked message was assembled.
 *
 * @category models
 */
export interface ChunkInfo {
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /** The number of chunks that the producer split the message into. */
  readonly numChunks: number
  /** The number of chunks that have arrived. */
  readonly receivedChunks: number
  /** Whether all chunks have arrived. */
  readonly complete: boolean
  /** Why the message was given up. Absent for a complete message. */
  readonly reason?: IncompleteReason | undefined
}
