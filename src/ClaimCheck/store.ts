/**
 * The interface that every claim-check store implements.
 */
import type * as Effect from "effect/Effect"
import type * as Stream from "effect/Stream"
import type { StoreError } from "./errors.ts"

/**
 * An entry in the listing of a store.
 *
 * @category models
 */
export interface StoredObject {
  /** The object's key. */
  readonly key: string
  /** The object's size in bytes, or `undefined` if the store can't tell without fetching it. */
  readonly size: number | undefined
  /** The time of the object's last put, in milliseconds since 1970, or `undefined` if the store doesn't record it. */
  readonly putAt: number | undefined
}

/**
 * The operations of a claim-check store.
 *
 * @category models
 */
export interface Store {
  /**
   * Stores an object atomically. Putting an existing object again leaves its bytes the same and renews its put time.
   */
  readonly put: (key: string, bytes: Uint8Array) => Effect.Effect<void, StoreError>
  /** Fetches an object. Returns `undefined` if it doesn't exist. */
  readonly get: (key: string) => Effect.Effect<Uint8Array | undefined, StoreError>
  /** Tells whether an object exists. */
  readonly has: (key: string) => Effect.Effect<boolean, StoreError>
  /** Removes the object, if it is there. */
  readonly remove: (key: string) => Effect.Effect<void, StoreError>
  /** Returns an object's size in bytes, or `undefined` if it doesn't exist. */
  readonly size: (key: string) => Effect.Effect<number | undefined, StoreError>
  /** Stores a stream under the key that `keyOf` derives from the stream's digest and length, and returns that key. */
  readonly putStream: <E, R>(
    bytes: Stream.Stream<Uint8Array, E, R>,
    keyOf: (content: { readonly sha256: string; readonly length: number }) => string
  ) => Effect.Effect<string, StoreError | E, R>
  /** Fetches an object as a stream. Fails with a `ClaimNotFoundError` if it doesn't exist. */
  readonly getStream: (key: string) => Stream.Stream<Uint8Array, StoreError>
  /** Lists all objects in the store. */
  readonly list: Stream.Stream<StoredObject, StoreError>
  /**
   * Removes the object unless it was put after `putBefore` (milliseconds since 1970), and returns whether it was
   * removed. It is safe while other processes put the same key. A store that records no put times removes nothing.
   */
  readonly removeUnused: (key: string, putBefore: number) => Effect.Effect<boolean, StoreError>
}
