/**
 * The chunks of a message as the application sees them. A type only, public as `Message.ChunkInfo`.
 */
import type { IncompleteReason } from "./reducer.ts"

/**
 * How a message that travelled in chunks was put together.
 *
 * @category models
 * @since 0.1.0
 */
export interface ChunkInfo {
  readonly uuid: string
  readonly numChunks: number
  readonly receivedChunks: number
  readonly complete: boolean
  /** Why it is not complete. */
  readonly reason?: IncompleteReason | undefined
}
