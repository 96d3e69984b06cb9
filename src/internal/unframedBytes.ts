/**
 * The hook by which a claim check reports a value's own bytes to the consumer. Memory limits must count a fetched value, and an
 * error's text must not quote it.
 */

export const unframed = Symbol("unframed")

/** The member of the consumer's decode context that collects those bytes. */
export interface KeepsUnframed {
  readonly [unframed]: Array<Uint8Array>
}

/** The list to which a codec adds a value's bytes. Undefined if no consumer has made the context. */
export const unframedOf = (context: object | undefined): Array<Uint8Array> | undefined =>
  (context as Partial<KeepsUnframed> | undefined)?.[unframed]
