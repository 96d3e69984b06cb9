/**
 * Where claim-checked values are kept: four functions over keys and bytes, and what can be made of them.
 *
 * A store never shows half an object: what `get` gives was put whole. It may be shared by any number of processes.
 *
 * @since 0.1.0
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
import { ClaimNotFoundError, ClaimStoreError, type StoreError } from "./ClaimCheck/errors.ts"
import * as FileSystemStore from "./ClaimCheck/fileSystemStore.ts"
import { shown } from "./ClaimCheck/framing.ts"

export type {
  /**
   * @category errors
   * @since 0.1.0
   */
  StoreError
} from "./ClaimCheck/errors.ts"

/**
 * An object as a store lists it.
 *
 * @category models
 * @since 0.1.0
 */
export interface StoredObject {
  readonly key: string
  /** In bytes; undefined where the store doesn't know it without fetching. */
  readonly size: number | undefined
  /** When it was last put, in milliseconds since 1970; undefined where the store doesn't know. */
  readonly putAt: number | undefined
}

/**
 * @category models
 * @since 0.1.0
 */
export interface Store {
  /** Stores an object whole, or not at all. One that is there already is the same afterwards, and counts as put now. */
  readonly put: (key: string, bytes: Uint8Array) => Effect.Effect<void, StoreError>
  /** The object; undefined when it isn't there. */
  readonly get: (key: string) => Effect.Effect<Uint8Array | undefined, StoreError>
  readonly has: (key: string) => Effect.Effect<boolean, StoreError>
  /** Removes the object, if it is there. */
  readonly remove: (key: string) => Effect.Effect<void, StoreError>
  /** The object's size in bytes; undefined when it isn't there. */
  readonly size: (key: string) => Effect.Effect<number | undefined, StoreError>
  /** Stores what a stream brings, under a key that is made from all of it, and gives the key. */
  readonly putStream: <E, R>(
    bytes: Stream.Stream<Uint8Array, E, R>,
    keyOf: (content: { readonly sha256: string; readonly length: number }) => string
  ) => Effect.Effect<string, StoreError | E, R>
  /** The object's bytes, in pieces; a `ClaimNotFoundError` when it isn't there. */
  readonly getStream: (key: string) => Stream.Stream<Uint8Array, StoreError>
  /** All objects. */
  readonly list: Stream.Stream<StoredObject, StoreError>
  /**
   * Removes the object unless it was put after this time (milliseconds since 1970), and says whether it did. Safe beside
   * others that put the same key. A store that doesn't know the times removes nothing.
   */
  readonly removeUnused: (key: string, putBefore: number) => Effect.Effect<boolean, StoreError>
}

/**
 * The store that claim-checked topics use.
 *
 * @category services
 * @since 0.1.0
 */
export class ClaimCheckStore extends Context.Service<ClaimCheckStore, Store>()("effect-pulsar/ClaimCheckStore") {}

/**
 * A store from its four functions. What else is given replaces what is made of them: without `putStream` and `getStream`
 * a stream is gathered in memory, and without `list` and `removeUnused` nobody can look for orphans in it.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = (
  functions: Pick<Store, "put" | "get" | "has" | "remove"> & Partial<Store>
): Store => ({
  size: (key) => Effect.map(functions.get(key), (bytes) => bytes?.length),
  putStream: (stream, keyOf) =>
    Effect.gen(function*() {
      const bytes = Buffer.concat(yield* Stream.runCollect(stream))
      const content = Content.of(bytes)
      const key = keyOf(content instanceof Promise ? yield* Effect.promise(() => content) : content)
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
    new ClaimStoreError({ key: "", operation: "list", message: "this store can't say what it holds" })
  ),
  removeUnused: () => Effect.succeed(false),
  ...functions
})

/**
 * A store in memory, gone with the process. For tests.
 *
 * @category constructors
 * @since 0.1.0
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
 * @category layers
 * @since 0.1.0
 */
export const layerMemory: Layer.Layer<ClaimCheckStore> = Layer.effect(ClaimCheckStore, makeMemory)

/**
 * A store in a folder: a file an object, written under another name, synced and renamed, in subfolders by the first
 * digits of a digest. The folder is made where it is missing; several processes may share it, also over a network file
 * system whose renames are atomic. Leftovers of writes that a crash has cut off are removed when it is opened, once they
 * are a day old.
 *
 * Keys are those that `ClaimCheck` makes, and others of lower-case letters, digits, dots, hyphens and underscores, up
 * to 200, that begin and end with a letter or digit. Every other key is a `ClaimKeyError`: none leads out of the folder.
 *
 * @category layers
 * @since 0.1.0
 */
export const layerFileSystem = (options: {
  readonly folder: string
}): Layer.Layer<ClaimCheckStore, PlatformError.PlatformError, FileSystem.FileSystem | Path.Path> =>
  Layer.effect(ClaimCheckStore, Effect.map(FileSystemStore.make(options), make))

/** Effect's service, by its key. Its module would load Effect's SQL client at every start. */
const keyValueStore = Context.Service<KeyValueStore.KeyValueStore>("effect/persistence/KeyValueStore")
const keyPrefix = "claim-check/"

/**
 * Any `KeyValueStore` of Effect as a store. Its keys there begin with `claim-check/`, and nothing else in it is ever
 * looked at: whoever may write to a topic chooses the keys that readers ask for.
 *
 * Whether it shows half of a value after a crash, and whether others see what is put, is that store's doing; half a value
 * is a `ClaimLengthError`. It knows no times: `claim orphans` can't remove anything from it.
 *
 * @category layers
 * @since 0.1.0
 */
export const layerKeyValueStore: Layer.Layer<ClaimCheckStore, never, KeyValueStore.KeyValueStore> = Layer.effect(
  ClaimCheckStore,
  Effect.map(keyValueStore, (store) => {
    const failed = (key: string, operation: ClaimStoreError["operation"]) =>
      Effect.mapError((cause: KeyValueStore.KeyValueStoreError) =>
        new ClaimStoreError({ key, operation, message: `${operation} of ${shown(key)}: ${cause.message}`, cause })
      )
    return make({
      put: (key, bytes) => failed(key, "put")(store.set(keyPrefix + key, bytes)),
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
