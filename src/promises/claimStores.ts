/**
 * Converts between a claim check store of `async` functions and one of the Effect API.
 */
import * as Effect from "effect/Effect"
import { ClaimStoreError } from "../ClaimCheck/errors.ts"
import { shown } from "../ClaimCheck/framing.ts"
import * as Core from "../ClaimCheckStore.ts"
import { withoutCredentials } from "../internal/errors/errorText.ts"
import { thrownText } from "../internal/unwrapUnknown.ts"
import { rejection } from "./callerStack.ts"
import { consoleContext } from "./logging.ts"
import { fromAsync } from "./userCode.ts"

/** The last argument of a store's functions. */
export interface StoreContext {
  /** Aborts when the claim check stops waiting. */
  readonly signal: AbortSignal
}

/** A store of your own. Anyone who can write to the topic chooses the keys that `get` is called with. */
export interface Store {
  /**
   * Stores an object atomically. The same key always has the same bytes.
   *
   * To keep the bytes after the call has ended, copy them, because a sender may then refill its buffer.
   */
  put(key: string, bytes: Uint8Array, context: StoreContext): unknown
  /** Fetches an object, or gives nothing if it doesn't exist. */
  get(key: string, context: StoreContext): Uint8Array | null | undefined | PromiseLike<Uint8Array | null | undefined>
  /** Removes an object. Only `onSendFailed: "remove"` needs it. */
  remove?(key: string, context: StoreContext): unknown
}

/** A store of this package. It moves streams without holding them in memory. */
export interface BuiltInStore extends Store {
  /** Stores an object. */
  put(key: string, bytes: Uint8Array): Promise<void>
  /** Fetches an object, if it exists. */
  get(key: string): Promise<Uint8Array | undefined>
  /** Removes an object, if it exists. */
  remove(key: string): Promise<void>
}

/** The codecs of one store share its counterpart, and so what it has served and refused. */
const counterparts = new WeakMap<Store, Core.Store>()

const failedIn = (operation: ClaimStoreError["operation"], key: string) =>
  Effect.mapError((cause: unknown) => {
    const message = `${operation} of ${shown(key)}: ${withoutCredentials(thrownText(cause))}`
    return new ClaimStoreError({ key, operation, message, cause })
  })

export const toPlainStore = (core: Core.Store): BuiltInStore => {
  const run = Effect.runPromiseWith(consoleContext())
  const plain: BuiltInStore = {
    put: (key, bytes) => run(core.put(key, bytes)).catch(rejection),
    get: (key) => run(core.get(key)).catch(rejection),
    remove: (key) => run(core.remove(key)).catch(rejection)
  }
  counterparts.set(plain, core)
  return plain
}

export const toEffectStore = (store: Store): Core.Store => {
  if (typeof store?.put !== "function" || typeof store.get !== "function") {
    throw new TypeError("ClaimCheck: store must be an awaited fileStore or s3Store, or have the functions put and get")
  }
  const get = (key: string) =>
    failedIn("get", key)(fromAsync(async (call) => {
      const bytes = await store.get(key, call) ?? undefined
      if (bytes === undefined || bytes instanceof Uint8Array) return bytes
      throw new TypeError("the store must give a Uint8Array, or undefined for a missing object")
    }))
  const core = counterparts.get(store) ?? Core.make({
    put: (key, bytes) => failedIn("put", key)(fromAsync((call) => store.put(key, bytes, call))),
    get,
    has: (key) => Effect.map(get(key), (bytes) => bytes !== undefined),
    remove: (key) => failedIn("remove", key)(fromAsync((call) => store.remove!(key, call)))
  })
  counterparts.set(store, core)
  return core
}
