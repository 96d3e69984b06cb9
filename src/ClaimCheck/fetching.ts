/**
 * Fetches a claim's object and checks it against its key, at the message's turn or ahead of it. `Consumer/delivery/readAhead.ts`
 * decides what is fetched ahead.
 */
import * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { asPlain } from "../internal/bytes.ts"
import * as Content from "./content.ts"
import { type ClaimCheckError, ClaimDigestError, ClaimLengthError, ClaimNotFoundError } from "./errors.ts"
import { shown } from "./framing.ts"
import { fetchJudged } from "./refusals.ts"
import type { Store } from "./store.ts"
import * as StoreCalls from "./storeCalls.ts"

/** Is told of a fetch that fails, if that failure must decide nothing because the fetch runs before its turn or beside others. */
export const OnTentativeFailure = Context.Reference<(() => void) | undefined>(
  "effect-pulsar/ClaimCheck/OnTentativeFailure",
  { defaultValue: () => undefined }
)

/** An object that was fetched ahead. It is a service, so that it reaches the claim check through the codecs around it. */
const Fetched = Context.Reference<{ store: Store; key: string; object: Uint8Array } | undefined>(
  "effect-pulsar/ClaimCheck/Fetched",
  { defaultValue: () => undefined }
)

/** The `get` functions of this package's S3 and file stores. A wrapper around such a store has another. */
const builtIn = new WeakSet<Store["get"]>()

/** Lets consumers read ahead from a store by default. */
export const asBuiltIn = (store: Store): Store => {
  builtIn.add(store.get)
  return store
}

const notFound = (key: string) =>
  new ClaimNotFoundError({
    key,
    message: `the object ${shown(key)} is not in the store: removed, stored elsewhere, or not there yet`
  })

/** Checks an object's length and SHA-256 against its key. Keys in another format carry neither, and always pass. */
export const mismatch = (key: string, actual: Content.Content): ClaimLengthError | ClaimDigestError | undefined => {
  const expected = Content.parse(key)
  if (expected === undefined) return undefined
  if (actual.length !== expected.length) {
    return new ClaimLengthError({
      key,
      message: `the object ${shown(key)} has ${actual.length} bytes, not ${expected.length}`,
      expected: expected.length,
      actual: actual.length
    })
  }
  return actual.sha256 === expected.sha256 ? undefined : new ClaimDigestError({
    key,
    message: `the object ${shown(key)} has the SHA-256 ${actual.sha256}: it was changed or damaged`,
    expected: expected.sha256,
    actual: actual.sha256
  })
}

const bytesPerTurn = 2 * 1024 * 1024

/** Hashes in turns of the event loop. Hashing on another thread would first copy the object, and so double its memory. */
const contentOf = Effect.fnUntraced(function*(object: Uint8Array) {
  const meter = new Content.Meter()
  for (let at = 0; at < object.length; at += bytesPerTurn) {
    if (at > 0) yield* Effect.yieldNow
    meter.add(object.subarray(at, at + bytesPerTurn))
  }
  return meter.content()
})

export const fetchObject = Effect.fnUntraced(
  function*(store: Store, key: string, timeout: Duration.Duration): Effect.fn.Return<Uint8Array, ClaimCheckError> {
    const fetched = yield* Fetched
    if (fetched?.store === store && fetched.key === key) return fetched.object
    const onFailure = yield* OnTentativeFailure
    const get = (key: string) => StoreCalls.once({ operation: "get", key, timeout }, () => store.get(key))
    const fetch = Effect.gen(function*() {
      const object = yield* fetchJudged(store, key, get, onFailure !== undefined)
      if (object === undefined) return yield* notFound(key)
      const wrong = mismatch(key, yield* contentOf(object))
      return wrong === undefined ? asPlain(object) : yield* wrong
    })
    if (onFailure !== undefined) return yield* Effect.tapError(fetch, () => Effect.sync(onFailure))
    // The bytes may have been damaged only on their way, so wrong ones are fetched once more.
    return yield* Effect.catchTag(fetch, ["ClaimLengthError", "ClaimDigestError"], () => fetch)
  }
)

/** Implements `Claim.fetchAhead`. */
export const fetchAhead = (store: Store | undefined, key: string, timeout: Duration.Duration) =>
  store === undefined || !builtIn.has(store.get)
    ? undefined
    : Effect.map(fetchObject(store, key, timeout), (object) => Context.make(Fetched, { store, key, object }))
