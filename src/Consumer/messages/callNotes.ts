/**
 * What the client's own wrappers of a handler tell the loop about a call, beside its error. A note is attached to the call's message objects,
 * so it arrives however the application wraps the error.
 */

export type CallNote =
  /** An inbox has not reached its database, so it has not called the handler. */
  | { readonly _tag: "NoDatabase" }
  /** The option `retry` wants another call after this pause. */
  | { readonly _tag: "Retry"; readonly millis: number }

const notes = new WeakMap<object, CallNote>()

export const setNote = (messages: Iterable<object>, note: CallNote | undefined): void => {
  for (const message of messages) {
    if (note === undefined) notes.delete(message)
    else notes.set(message, note)
  }
}

/** A note is read once, because a half of a group is called with the same objects. */
export const takeNote = (message: object): CallNote | undefined => {
  const note = notes.get(message)
  notes.delete(message)
  return note
}
