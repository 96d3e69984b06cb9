/**
 * Tells a claim check that its producer encrypts, where another codec hides it from the check at the producer's start.
 */
import * as Context from "effect/Context"
import type { Codec } from "../Codec.ts"

export const Encrypting = Context.Reference("effect-pulsar/ClaimCheck/Encrypting", { defaultValue: () => false })

export const notCovered = "the option encryption doesn't cover the values that the claim check stores; " +
  "encrypt them in the store or in the wrapped codec, and then give ClaimCheck.wrap the option encrypted: true"

/** The services with which a producer's codec runs. */
export const underEncryption = (
  services: Context.Context<never>,
  { storesValues }: Pick<Codec<unknown>, "storesValues">,
  isEncrypted: boolean
): Context.Context<never> =>
  isEncrypted && storesValues === undefined ? Context.add(services, Encrypting, true) : services
