/**
 * Lets a socket read straight into the buffer of the frame that is being received. Effect's `Socket` has no API for
 * that.
 *
 * The key is the reader's `pull`. A transport that wraps another has a `pull` of its own and may hold bytes back, so
 * the socket inside it finds no target.
 */
export const readTargets = new WeakMap<object, { readonly room: Uint8Array | undefined }>()
