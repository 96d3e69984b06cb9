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

/** An object that was fetched ahead. It is a service, so that it reaches the claim check through the codecs around it. */
const Fetched = Context.Reference<{ store: Store; key: string; object: Uint8Array } | undefined>(
  "effect-pulsar/ClaimCheck/Fetched",
  { defaultValue: () => undefined }
)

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

const fetchOnce = Effect.fnUntraced(
  function*(store: Store, key: string, timeout: Duration.Duration, isAhead: boolean) {
    const get = (key: string) =>
      StoreCalls.once({ operation: "get", key, timeout }, store, Content.parse(key)?.length ?? 0, () => store.get(key))
    const object = yield* fetchJudged(store, key, get, isAhead)
    if (object === undefined) return yield* notFound(key)
    const wrong = mismatch(key, yield* Content.of(object))
    return wrong === undefined ? asPlain(object) : yield* wrong
  }
)

export const fetchObject = (
  store: Store,
  key: string,
  timeout: Duration.Duration
): Effect.Effect<Uint8Array, ClaimCheckError> =>
  Fetched.use((fetched) => {
    if (fetched?.store === store && fetched.key === key) return Effect.succeed(fetched.object)
    const fetch = fetchOnce(store, key, timeout, false)
    // The bytes may have been damaged only on their way, so wrong ones are fetched once more.
    return Effect.catchTag(fetch, ["ClaimLengthError", "ClaimDigestError"], () => fetch)
  })

/** Implements `Claim.fetchAhead`. */
export const fetchAhead = (store: Store | undefined, key: string, timeout: Duration.Duration) =>
  store === undefined || !StoreCalls.hasQueue(store.get)
    ? undefined
    : Effect.map(fetchOnce(store, key, timeout, true), (object) => Context.make(Fetched, { store, key, object }))
