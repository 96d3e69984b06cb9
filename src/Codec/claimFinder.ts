/**
 * How a consumer learns, without running a codec, which stored object a payload refers to.
 *
 * The knowledge belongs to the codec's `decode` function. So a copy of the codec with another `decode` has none, because the
 * application's wrapper may refuse or change a payload before the claim check sees it.
 */
import type * as Context from "effect/Context"
import type * as Effect from "effect/Effect"

export interface Claim {
  /** The length in the object's key, if it has one. */
  readonly length: number | undefined
  /**
   * The effect that fetches the object, and gives the services with which the codec finds it fetched. Undefined if the store is the
   * application's own.
   */
  fetchAhead(services: Context.Context<never>): Effect.Effect<Context.Context<never>, unknown> | undefined
}

export type FindClaim = (payload: Uint8Array) => Claim | undefined

const finders = new WeakMap<object, FindClaim>()

export const claimFinderOf = (codec: { readonly decode: object }): FindClaim | undefined => finders.get(codec.decode)

export const withClaimFinder = <Decode extends object>(find: FindClaim | undefined, decode: Decode): Decode => {
  if (find !== undefined) finders.set(decode, find)
  return decode
}
