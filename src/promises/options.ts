/**
 * Converts the options that take an Effect in the Effect API, and a plain function here.
 */
import * as Effect from "effect/Effect"
import * as Redacted from "effect/Redacted"
import { invalidConfig } from "../PulsarError.ts"
import type { KeySource, PrivateKeys, PublicKeys } from "./encryption.ts"
import { fromAsync } from "./userCode.ts"

/** Properties for every message, or a function that gives them for each call of `send`, in its caller's async context. */
export type MessageProperties<Properties = Readonly<Record<string, string>>> =
  | Properties
  | ((topic: string) => Properties | PromiseLike<Properties>)

/**
 * Options of the Effect API, with plain functions in `messageProperties` and `encryption.keys`, and without `tracing`.
 */
export type Plain<Options> = {
  readonly [K in keyof Options as Exclude<K, "tracing">]: K extends "messageProperties" ? MessageProperties | undefined
    : K extends "encryption" | "deadLetter" ? Plain<Options[K]>
    : K extends "keys" ? (Options[K] extends { readonly publicKey: unknown } ? PublicKeys : PrivateKeys)
    : Options[K]
}

interface WithFunctions {
  readonly messageProperties?: unknown
  readonly deadLetter?: WithFunctions | undefined
  readonly encryption?: { readonly keys?: Partial<KeySource> } | undefined
}

const toEffectKeys = (keys: Partial<KeySource>) => ({
  publicKey: keys.publicKey && ((name: string) => fromAsync(() => keys.publicKey!(name))),
  privateKey: keys.privateKey &&
    ((name: string, metadata: Readonly<Record<string, string>>) =>
      Effect.map(fromAsync(() => keys.privateKey!(name, metadata)), (pem) => Redacted.make(pem)))
})

/** Java and the addon give this name to different hashes. */
const ambiguousHash =
  `the hashingScheme "JavaStringHash" of pulsar-client differs from Java's for keys outside ASCII; ` +
  `write "utf8StringHash" for that of pulsar-client, or "javaStringHash" for Java's`

/** The reverse of {@link Plain}. What is invalid stays as it is, so that the Effect API refuses it in its own words. */
export const toEffectOptions = <Options>(given: object): Options => {
  if (Reflect.get(Object(given), "hashingScheme") === "JavaStringHash") throw invalidConfig("options", ambiguousHash)
  const { deadLetter, encryption, messageProperties }: WithFunctions = given ?? {}
  return {
    ...given,
    ...deadLetter?.encryption != null && { deadLetter: toEffectOptions(deadLetter) },
    ...encryption?.keys != null && { encryption: { ...encryption, keys: toEffectKeys(encryption.keys) } },
    ...typeof messageProperties === "function" &&
      { messageProperties: (topic: string) => fromAsync(() => messageProperties(topic)) }
  } as Options
}
