/**
 * Lets a socket read straight into the buffer of the frame that is being received, and pass its bytes on without resuming a fiber. Effect's
 * `Socket` has no API for either.
 *
 * The map's key is the `pull` effect of the socket's reader. A transport that wraps a socket has a different `pull`, so
 * the inner socket finds no target here. That is intended, because the wrapper may hold bytes back.
 */
export const readTargets = new WeakMap<object, ReadTarget>()

/** A socket may use its target only while a pull waits. */
export interface ReadTarget {
  /** Where the next bytes belong, if they continue a large frame. */
  readonly room: Uint8Array | undefined
  /** Takes the bytes in place of the pull, which goes on waiting. After `false`, the pull must return, with no bytes. */
  onRead(chunks: ReadonlyArray<Uint8Array>): boolean
}
