/**
 * End-to-end encryption: producers encrypt what they send for the owners of public keys, consumers decrypt it with their
 * private keys, and the broker sees neither values nor keys. Compatible with the Java client.
 *
 * Keys have names, and a key source knows the keys behind the names: PEM texts, files, or whatever asks a key management
 * service. A message tells the names of its recipients' keys. Keys, ordering keys, properties and times of messages are
 * not encrypted: brokers and other clients work with them. In a batch those of single messages are.
 *
 * @since 0.1.0
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Redacted from "effect/Redacted"
import { readCredentialFile } from "./internal/credentialFile.ts"
import { decodePemFile } from "./internal/credentialText.ts"
import * as O from "./internal/options.ts"
import * as PulsarError from "./PulsarError.ts"

/**
 * A recipient's public key: RSA, or EC on the curves P-256, P-384, P-521 and secp256k1.
 *
 * @category models
 * @since 0.1.0
 */
export interface PublicKey {
  /** PEM: a public key or a certificate. */
  readonly pem: string
  /** Travels with every message, for whoever looks for the private key: its version, say. */
  readonly metadata?: Readonly<Record<string, string>> | undefined
}

/**
 * Knows public keys by name. Asked when a producer is made, and each time it renews its data key.
 *
 * @category models
 * @since 0.1.0
 */
export interface PublicKeys {
  readonly publicKey: (name: string) => Effect.Effect<PublicKey, unknown>
}

/**
 * Knows private keys (in PEM) by name. Asked for each data key that a consumer meets for the first time, which is once
 * a producer and renewal, for each partition; fails for a key it hasn't got. `metadata` is what the producer's key
 * source said of the public key.
 *
 * @category models
 * @since 0.1.0
 */
export interface PrivateKeys {
  readonly privateKey: (
    name: string,
    metadata: Readonly<Record<string, string>>
  ) => Effect.Effect<Redacted.Redacted, unknown>
}

/**
 * @category models
 * @since 0.1.0
 */
export interface KeySource extends PublicKeys, PrivateKeys {}

/**
 * How a producer encrypts.
 *
 * @category models
 * @since 0.1.0
 */
export interface ProducerOptions {
  /** The recipients: whoever has one of these keys can read the messages. */
  readonly keyNames: readonly [string, ...Array<string>]
  readonly keys: PublicKeys
  /**
   * What becomes of sends when the data key has to be renewed and a public key can't be had: they fail with an
   * `EncryptionError` (`"fail"`, the default; the next ones ask again), or are **sent in plain text** (`"send"`), with a
   * warning. Making the producer fails in any case.
   */
  readonly onFailure?: "fail" | "send" | undefined
  /** How long one data key is used. Default 4 hours, as in Java. */
  readonly renewAfter?: Duration.Input | undefined
  /** How long the key source may take for all keys together. Default 10 seconds. */
  readonly timeout?: Duration.Input | undefined
}

/**
 * How a consumer or reader decrypts.
 *
 * @category models
 * @since 0.1.0
 */
export interface ConsumerOptions {
  readonly keys: PrivateKeys
  /**
   * What becomes of a message that can't be decrypted, because none of its keys can be had, or because its bytes were
   * changed:
   *
   * - `"fail"`, the default: it isn't handed over. It is asked for again after `nackDelay` or `nackBackoff` (a second
   *   at least), and comes when the key is there, here or at another consumer.
   * - `"discard"`: it is acknowledged. It is lost.
   * - `"consume"`: `deliveries` hands it over as it is, as an `Undecodable` with an {@link EncryptionContext}; for
   *   everything else `onUndecodable` decides.
   */
  readonly onFailure?: "fail" | "discard" | "consume" | undefined
  /**
   * How long the key source may take for one data key. What comes behind the message waits as long. Default 10 seconds.
   */
  readonly timeout?: Duration.Input | undefined
}

/**
 * A data key, encrypted for one recipient.
 *
 * @category models
 * @since 0.1.0
 */
export interface EncryptedKey {
  readonly name: string
  readonly value: Uint8Array
  /** What the producer's key source said of the public key. */
  readonly metadata: Readonly<Record<string, string>>
}

/**
 * How one entry was encrypted: a message, a batch, or a chunk.
 *
 * @category models
 * @since 0.1.0
 */
export interface EncryptedPart {
  /** The data key, once for each recipient. */
  readonly keys: ReadonlyArray<EncryptedKey>
  readonly iv: Uint8Array
  /** The bytes of the encrypted payload, its tag included. */
  readonly size: number
}

/**
 * How a message was encrypted. A message that still is can be decrypted with what is here: `payload` are its parts one
 * behind the other, each to be decrypted on its own (AES-256-GCM, the tag behind it); then all of it is decompressed
 * (`compression`, `uncompressedSize`) and, with `batchSize` above 0, is a batch of so many messages.
 *
 * @category models
 * @since 0.1.0
 */
export interface EncryptionContext {
  /** Whether the payload is still encrypted. */
  readonly isEncrypted: boolean
  /** The keys of the first part. Those of others are the same, unless a producer does it in its own way. */
  readonly keys: ReadonlyArray<EncryptedKey>
  /** One, or one for each chunk. */
  readonly parts: ReadonlyArray<EncryptedPart>
  /** By its name; a number of the protocol that isn't known here as text. */
  readonly compression: string
  readonly uncompressedSize: number
  /** 0 outside a batch. */
  readonly batchSize: number
  /** Why it could not be decrypted. Undefined when it was, and when the consumer has no option `encryption`. */
  readonly error?: PulsarError.EncryptionError | undefined
}

const unknown = (kind: "private" | "public", keyName: string) =>
  Effect.fail(
    new PulsarError.EncryptionError({ message: `no ${kind} key of this name is known`, kind: "source", keyName })
  )

/**
 * Keys that are at hand, as PEM texts by name.
 *
 * **Example** (A key pair from the environment)
 *
 * ```ts
 * import { Config, Effect } from "effect"
 * import { Encryption } from "effect-pulsar"
 *
 * const keys = Effect.gen(function*() {
 *   return Encryption.fromPem({
 *     publicKeys: { orders: yield* Config.String("ORDERS_PUBLIC_KEY") },
 *     privateKeys: { orders: yield* Config.Redacted("ORDERS_PRIVATE_KEY") }
 *   })
 * })
 * ```
 *
 * @category constructors
 * @since 0.1.0
 */
export const fromPem = (options: {
  readonly publicKeys?: Readonly<Record<string, string>> | undefined
  readonly privateKeys?: Readonly<Record<string, Redacted.Redacted>> | undefined
}): KeySource => {
  const { privateKeys = {}, publicKeys = {} } = O.checkSync(pemRules, options, "Encryption.fromPem")
  return {
    publicKey: (name) =>
      Object.hasOwn(publicKeys, name) ? Effect.succeed({ pem: publicKeys[name] }) : unknown("public", name),
    privateKey: (name) =>
      Object.hasOwn(privateKeys, name) ? Effect.succeed(privateKeys[name]) : unknown("private", name)
  }
}

/**
 * Keys in PEM files, by name. A file is read each time its key is needed: keys that are replaced in place need no
 * restart, and one that comes later is found.
 *
 * @category constructors
 * @since 0.1.0
 */
export const fromFiles = (options: {
  readonly publicKeys?: Readonly<Record<string, string>> | undefined
  readonly privateKeys?: Readonly<Record<string, string>> | undefined
}): Effect.Effect<KeySource, never, FileSystem.FileSystem> =>
  Effect.map(FileSystem.FileSystem, (files) => {
    const { privateKeys = {}, publicKeys = {} } = O.checkSync(fileRules, options, "Encryption.fromFiles")
    const read = (name: string, path: string) =>
      Effect.map(
        readCredentialFile(
          files,
          path,
          (problem, cause) =>
            new PulsarError.EncryptionError({
              message: `the key file ${problem}`,
              kind: "source",
              keyName: name,
              cause
            })
        ),
        decodePemFile
      )
    return {
      publicKey: (name) =>
        Object.hasOwn(publicKeys, name)
          ? Effect.map(read(name, publicKeys[name]), (pem) => ({ pem }))
          : unknown("public", name),
      privateKey: (name) =>
        Object.hasOwn(privateKeys, name)
          ? Effect.map(read(name, privateKeys[name]), (pem) => Redacted.make(pem))
          : unknown("private", name)
    }
  })

const byName = <A>(allowed: string, is: (value: unknown) => boolean) =>
  O.shaped<Readonly<Record<string, A>>>(
    `an object with ${allowed} for each name`,
    (keys) =>
      typeof keys === "object" && !Array.isArray(keys) &&
      Object.values(keys).every((key) => key === undefined || is(key))
  )
const anything = byName<string>("a value", () => true)

const pemRules = O.struct<Parameters<typeof fromPem>[0]>()({
  publicKeys: anything,
  privateKeys: byName<Redacted.Redacted>("Redacted.make(pem)", Redacted.isRedacted)
})
const fileRules = O.struct<Parameters<typeof fromFiles>[0]>()({ publicKeys: anything, privateKeys: anything })
