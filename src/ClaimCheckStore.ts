/**
 * Stores for claim-checked values. A store maps keys to bytes with `put`, `get`, `has` and `remove`.
 *
 * A store never exposes a partly written object. Any number of processes may share a store.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as FileSystem from "effect/FileSystem"
import * as Layer from "effect/Layer"
import type * as Path from "effect/Path"
import type * as KeyValueStore from "effect/persistence/KeyValueStore"
import type * as PlatformError from "effect/PlatformError"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import * as Content from "./ClaimCheck/content.ts"
import { ClaimNotFoundError, ClaimStoreError } from "./ClaimCheck/errors.ts"
import * as FileSystemStore from "./ClaimCheck/fileSystemStore.ts"
import { shown } from "./ClaimCheck/framing.ts"
import type { Store } from "./ClaimCheck/store.ts"
import { ownPieces } from "./Codec/memory/callerBytes.ts"
import { serviceKeys } from "./internal/effectInternals.ts"

export type { StoreError } from "./ClaimCheck/errors.ts"

export type { Store, StoredObject } from "./ClaimCheck/store.ts"

/**
 * The service that provides the store in which claim-check codecs keep large values.
 *
 * @category services
 */
export class ClaimCheckStore extends Context.Service<ClaimCheckStore, Store>()("effect-pulsar/ClaimCheckStore") {}

/**
 * Creates a store from `put`, `get`, `has` and `remove`. The other operations are optional. Without `putStream` and
 * `getStream`, streams are buffered in memory. Without `list` and `removeUnused`, orphaned objects can't be found or
 * removed.
 *
 * - `put` must be atomic. If it keeps the bytes after its end, it must copy them, because a sender may then refill its
 *   buffer.
 * - `get` gives `undefined` for a missing object. The client takes an unknown error for an outage, and readers and
 *   table views then wait for that object. `ClaimStoreError` lists the errors that it knows.
 * - **Don't trust keys**, because any producer of the topic can send any key. Refuse a key that points outside the
 *   store with a `ClaimKeyError`.
 *
 * @example A store over a Map
 * ```ts
 * import { Effect } from "effect"
 * import { ClaimCheckStore } from "effect-pulsar"
 *
 * const objects = new Map<string, Uint8Array>()
 * const store = ClaimCheckStore.make({
 *   put: (key, bytes) => Effect.sync(() => void objects.set(key, new Uint8Array(bytes))),
 *   get: (key) => Effect.sync(() => objects.get(key)),
 *   has: (key) => Effect.sync(() => objects.has(key)),
 *   remove: (key) => Effect.sync(() => void objects.delete(key))
 * })
 * ```
 *
 * @category constructors
 */
export const make = (
  functions: Pick<Store, "put" | "get" | "has" | "remove"> & Partial<Store>
): Store => ({
  size: (key) => Effect.map(functions.get(key), (bytes) => bytes?.length),
  putStream: (stream, keyOf) =>
    Effect.gen(function*() {
      const bytes = Buffer.concat(yield* Stream.runCollect(ownPieces(stream)))
      const key = keyOf(yield* Content.of(bytes))
      yield* functions.put(key, bytes)
      return key
    }),
  getStream: (key) =>
    Stream.fromEffect(Effect.flatMap(
      functions.get(key),
      (bytes) =>
        bytes === undefined
          ? Effect.fail(new ClaimNotFoundError({ key, message: `the store has no object ${shown(key)}` }))
          : Effect.succeed(bytes)
    )),
  list: Stream.fail(
    new ClaimStoreError({ key: "", operation: "list", message: "this store can't list its objects" })
  ),
  removeUnused: () => Effect.succeed(false),
  ...functions
})

/**
 * Creates an in-memory store for tests. Its objects are lost when the process ends.
 *
 * @category constructors
 */
export const makeMemory: Effect.Effect<Store> = Effect.map(Clock.Clock, (clock) => {
  const objects = new Map<string, { readonly bytes: Uint8Array; readonly putAt: number }>()
  return make({
    put: (key, bytes) =>
      Effect.sync(() => {
        objects.set(key, { bytes: new Uint8Array(bytes), putAt: clock.currentTimeMillisUnsafe() })
      }),
    get: (key) =>
      Effect.sync(() => {
        const object = objects.get(key)
        return object && new Uint8Array(object.bytes)
      }),
    has: (key) => Effect.sync(() => objects.has(key)),
    remove: (key) => Effect.sync(() => void objects.delete(key)),
    size: (key) => Effect.sync(() => objects.get(key)?.bytes.length),
    list: Stream.suspend(() =>
      Stream.fromIterable([...objects].map(([key, { bytes, putAt }]) => ({ key, size: bytes.length, putAt })))
    ),
    removeUnused: (key, putBefore) =>
      Effect.sync(() => {
        const found = objects.get(key)
        return found !== undefined && found.putAt <= putBefore && objects.delete(key)
      })
  })
})

/**
 * Provides an in-memory store for tests.
 *
 * @category layers
 */
export const layerMemory: Layer.Layer<ClaimCheckStore> = Layer.effect(ClaimCheckStore, makeMemory)

/**
 * Provides a store in a folder, with one file per object. Each file is written under a temporary name, synced and
 * renamed, into subfolders named after the first digits of a digest. The folder is created if it is missing. Several
 * processes may share it, also over a network file system whose renames are atomic. Opening the store removes temporary
 * files that a crash left behind more than a day ago.
 *
 * The store accepts the keys that `ClaimCheck` makes. It also accepts other keys of up to 200 lower-case letters,
 * digits, dots, hyphens and underscores that begin and end with a letter or digit. Any other key fails with a
 * `ClaimKeyError`, so no key can escape the folder.
 *
 * Processes of different users need a common group and a umask of 002. A folder that is gone or wholly empty, as after
 * an unmount, counts as an outage of the store.
 *
 * The client can recognise an unmounted volume only if its bare mount point is empty. So keep no file there, and open
 * no store there.
 *
 * @category layers
 */
export const layerFileSystem = (options: {
  readonly folder: string
}): Layer.Layer<ClaimCheckStore, PlatformError.PlatformError, FileSystem.FileSystem | Path.Path> =>
  Layer.effect(ClaimCheckStore, FileSystemStore.make(options))

/**
 * Refers to Effect's `KeyValueStore` by its key, because importing its module would load Effect's SQL client at
 * startup.
 */
const keyValueStore = Context.Service<KeyValueStore.KeyValueStore>(serviceKeys.keyValueStore)
const keyPrefix = "claim-check/"

/**
 * Provides a store on top of any Effect `KeyValueStore`. It touches only keys that begin with `claim-check/`, because
 * anyone who can write to a topic chooses the keys that consumers fetch.
 *
 * Atomic writes and visibility to other processes depend on the underlying store. A partly written value fails with a
 * `ClaimLengthError`. This store doesn't record when an object was put, so the command `claim orphans` can't remove
 * anything from it.
 *
 * @category layers
 */
export const layerKeyValueStore: Layer.Layer<ClaimCheckStore, never, KeyValueStore.KeyValueStore> = Layer.effect(
  ClaimCheckStore,
  Effect.map(keyValueStore, (store) => {
    const failed = (key: string, operation: ClaimStoreError["operation"]) =>
      Effect.mapError((cause: KeyValueStore.KeyValueStoreError) =>
        new ClaimStoreError({ key, operation, message: `${operation} of ${shown(key)}: ${cause.message}`, cause })
      )
    return make({
      // A `KeyValueStore` in memory keeps the array itself, which the sender may refill after its receipt.
      put: (key, bytes) => failed(key, "put")(store.set(keyPrefix + key, new Uint8Array(bytes))),
      get: (key) => failed(key, "get")(store.getUint8Array(keyPrefix + key)),
      has: (key) => failed(key, "has")(store.has(keyPrefix + key)),
      remove: (key) => failed(key, "remove")(store.remove(keyPrefix + key)),
      list: Stream.flattenIterable(Stream.fromEffect(Effect.map(
        failed("", "list")(store.keys),
        (keys) =>
          keys.flatMap((key) => key.startsWith(keyPrefix) ? key.slice(keyPrefix.length) : []).filter((key) =>
            Content.parse(key) !== undefined
          ).map((key) => ({
            key,
            size: undefined,
            putAt: undefined
          }))
      )))
    })
  })
)
