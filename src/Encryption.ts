/**
 * End-to-end encryption, compatible with the Java client. Producers encrypt messages with the recipients' public keys,
 * and consumers decrypt them with their private keys. The broker sees neither the payloads nor the encryption keys.
 *
 * Each key has a name. A key source resolves names to keys, from PEM texts, files or a key management service. A
 * message lists the names of its recipients' keys. Message keys, ordering keys, properties and timestamps are not
 * encrypted, because brokers and other clients use them. Inside a batch, those of the individual messages are
 * encrypted.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Redacted from "effect/Redacted"
import { readCredentialFile } from "./internal/credentialFile.ts"
import { decodePemFile } from "./internal/credentialText.ts"
import * as O from "./options/rules.ts"
import * as PulsarError from "./PulsarError.ts"

/**
 * A recipient's public key: RSA, or EC on the curves P-256, P-384, P-521 and secp256k1.
 *
 * @category models
 */
export interface PublicKey {
  /** The public key or a certificate, in PEM format. */
  readonly pem: string
  /** Sent with every message to help consumers find the private key, for example the key's version. */
  readonly metadata?: Readonly<Record<string, string>> | undefined
}

/**
 * A source of public keys. A producer queries it when it is created, and whenever it renews its data key, the symmetric
 * key that encrypts payloads.
 *
 * @category models
 */
export interface PublicKeys {
  /** Returns the public key with this name. */
  readonly publicKey: (name: string) => Effect.Effect<PublicKey, unknown>
}

/**
 * A source of private keys. A consumer queries it whenever it meets a new data key, the symmetric key with which a
 * producer encrypts payloads. That happens once per producer, key renewal and partition.
 *
 * @category models
 */
export interface PrivateKeys {
  /**
   * Returns the private key with this name in PEM format, and fails if there is none. `metadata` is the metadata that
   * the producer's key source attached to the public key.
   */
  readonly privateKey: (
    name: string,
    metadata: Readonly<Record<string, string>>
  ) => Effect.Effect<Redacted.Redacted, unknown>
}

/**
 * A source of both public and private keys.
 *
 * @category models
 */
export interface KeySource extends PublicKeys, PrivateKeys {}

/**
 * The `encryption` option of a producer.
 *
 * @category models
 */
export interface ProducerOptions {
  /** The names of the recipients' public keys. Any one of the matching private keys can decrypt the messages. */
  readonly keyNames: readonly [string, ...Array<string>]
  /** The source of the public keys. */
  readonly keys: PublicKeys
  /**
   * What happens to sends when the data key must be renewed and a public key is unavailable. With `"fail"`, the
   * default, they fail with an `EncryptionError`, and the next send tries again. With `"send"` they are **sent in plain
   * text**, with a warning. Creating the producer fails in both cases.
   */
  readonly onFailure?: "fail" | "send" | undefined
  /**
   * How long the producer uses one data key, the symmetric key that encrypts payloads, before it generates a new one.
   * Default 4 hours, as in Java.
   */
  readonly renewAfter?: Duration.Input | undefined
  /** How long the key source may take for all keys together. Later sends wait meanwhile. Default 10 seconds. */
  readonly timeout?: Duration.Input | undefined
}

/**
 * The `encryption` option of a consumer or reader.
 *
 * @category models
 */
export interface ConsumerOptions {
  /** The source of the private keys. */
  readonly keys: PrivateKeys
  /**
   * What happens to a message that can't be decrypted, because none of its keys is available or its bytes were altered.
   * Default `"fail"`, which loses nothing and suits a key that may come late.
   *
   * - `"fail"` tries the message again after `nackDelay` or `nackBackoff`, and at least a second, until this or another
   *   consumer has the key. An ordered loop uses no attempt for that, and holds the message's key meanwhile, except on
   *   Shared.
   * - `"discard"` acknowledges the message, so it is lost.
   * - `"consume"` lets `deliveries` emit it still encrypted, as an `Undecodable` with an {@link EncryptionContext}. For
   *   all other ways of receiving, `onUndecodable` decides. Unless that drops the message, it holds its key too, and
   *   each delivery uses an attempt.
   *
   * On Shared, a message with a chunk that couldn't be decrypted may be late by `chunks.expireIncompleteAfter`.
   */
  readonly onFailure?: "fail" | "discard" | "consume" | undefined
  /** The key source's time limit for one data key. Later messages wait while the key is fetched. Default 10 seconds. */
  readonly timeout?: Duration.Input | undefined
}

/**
 * The data key, which is the symmetric key of the payload, encrypted with one recipient's public key.
 *
 * @category models
 */
export interface EncryptedKey {
  /** The name of the recipient's public key. */
  readonly name: string
  /** The data key, encrypted with that public key. */
  readonly value: Uint8Array
  /** The metadata that the producer's key source attached to the public key. */
  readonly metadata: Readonly<Record<string, string>>
}

/**
 * How one entry was encrypted: a message, a batch, or a chunk.
 *
 * @category models
 */
export interface EncryptedPart {
  /** The data key, encrypted once for each recipient. */
  readonly keys: ReadonlyArray<EncryptedKey>
  /** The initialization vector for AES-GCM. */
  readonly iv: Uint8Array
  /** The size of the encrypted payload in bytes, including its authentication tag. */
  readonly size: number
}

/**
 * Describes how a message was encrypted, with everything needed to decrypt it later.
 *
 * The `payload` of a message that is still encrypted is the concatenation of its `parts`. Decrypt each part separately
 * with AES-256-GCM; the tag follows the ciphertext. Then decompress the whole (`compression`, `uncompressedSize`). If
 * `batchSize` is above 0, the result is a batch of that many messages.
 *
 * @category models
 */
export interface EncryptionContext {
  /** Whether the payload is still encrypted. */
  readonly isEncrypted: boolean
  /**
   * The data key, encrypted once for each recipient. For a chunked message these are the first chunk's; `parts` has those
   * of every chunk.
   */
  readonly keys: ReadonlyArray<EncryptedKey>
  /**
   * The separately encrypted parts of the payload: one for a single message or a batch, one per chunk for a chunked
   * message.
   */
  readonly parts: ReadonlyArray<EncryptedPart>
  /** The name of the compression type. An unknown type is given as its protocol number, in text. */
  readonly compression: string
  /** The size of the decrypted payload after decompression, in bytes. */
  readonly uncompressedSize: number
  /** The number of messages in the batch, or 0 if the entry is not a batch. */
  readonly batchSize: number
  /** Why decryption failed. `undefined` if it succeeded, or if the consumer has no `encryption` option. */
  readonly error?: PulsarError.EncryptionError | undefined
}

const unknown = (kind: "private" | "public", keyName: string) =>
  Effect.fail(
    new PulsarError.EncryptionError({ message: `no ${kind} key of this name is known`, kind: "source", keyName })
  )

/**
 * Creates a key source from PEM texts, given by key name.
 *
 * @example A key pair from the environment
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
 * Creates a key source from PEM files, given by key name. A file is read each time its key is needed, so a key can be
 * replaced or added without a restart.
 *
 * @category constructors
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
