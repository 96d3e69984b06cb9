/**
 * Lets a socket read straight into the buffer of the frame that is being received. Effect's `Socket` has no API for
 * that.
 *
 * The map's key is the `pull` effect of the socket's reader. A transport that wraps a socket has a different `pull`, so
 * the inner socket finds no buffer here. That is intended, because the wrapper may hold bytes back.
 */
export const readTargets = new WeakMap<object, { readonly room: Uint8Array | undefined }>()
