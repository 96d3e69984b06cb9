/**
 * Creates a data key and encrypts it for every recipient, and recovers a message's data key with any available private
 * key.
 *
 * A key source is user code. Its failures, defects and timeouts become an `EncryptionError` that names the key. Nothing
 * is cached here: producers and consumers decide how long they keep a data key.
 */
import * as Cause from "effect/Cause"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Redacted from "effect/Redacted"
import type { KeyObject } from "node:crypto"
import type { EncryptedKey, PrivateKeys, PublicKey, PublicKeys } from "../Encryption.ts"
import { runDetached } from "../internal/runDetached.ts"
import { unwrapUnknown } from "../internal/unwrapUnknown.ts"
import { encodeMetadata } from "../Protocol/frame.ts"
import type { EncryptionKeysInput } from "../Protocol/PulsarApiGenerated.js"
import { EncryptionError } from "../PulsarError.ts"
import * as Cipher from "./cipher.ts"
import * as KeyWrap from "./keyWrap.ts"

/** A data key that encrypts entries. */
export interface DataKey {
  readonly key: KeyObject
  /** The data key, encrypted for each recipient. Every entry carries this list in its metadata. */
  readonly recipients: ReadonlyArray<EncryptionKeysInput>
  /** The bytes that encryption adds to an entry: recipients, IV and tag. */
  readonly overhead: number
}

/** Quotes a key name for an error message, and truncates a long one. */
const shown = (name: string): string => JSON.stringify(name.length > 100 ? `${name.slice(0, 100)}...` : name)

/** Requests a key from the key source. A failure or defect of the source becomes an `EncryptionError`. */
const ask = <A>(
  kind: "private" | "public",
  keyName: string,
  key: () => Effect.Effect<A, unknown>
): Effect.Effect<A, EncryptionError> =>
  Effect.matchCauseEffect(runDetached(Effect.suspend(key)), {
    onSuccess: Effect.succeed,
    onFailure: (cause) => {
      const failure = Cause.squash(cause)
      const thrown = unwrapUnknown(failure)
      const told = thrown instanceof Error ? thrown.message : String(thrown)
      const message = `the ${kind} key ${shown(keyName)} is not available: ${told}`
      return Effect.fail(new EncryptionError({ message, kind: "source", keyName, cause: failure }))
    }
  })

const inTime = <A>(
  effect: Effect.Effect<A, EncryptionError>,
  timeout: Duration.Duration,
  names: ReadonlyArray<string>
): Effect.Effect<A, EncryptionError> =>
  Effect.timeoutOrElse(effect, {
    duration: timeout,
    orElse: () =>
      Effect.fail(
        new EncryptionError({
          message: `the key source gave no answer in time, asked for ${names.map(shown).join(", ")}`,
          kind: "source",
          ...(names.length === 1 ? { keyName: names[0] } : undefined)
        })
      )
  })

const unfit = (kind: "private" | "public", keyName: string, message: string): EncryptionError =>
  new EncryptionError({
    message: `the ${kind} key ${shown(keyName)} is of no use: ${message}`,
    kind: "key",
    keyName
  })

/** Creates a data key and encrypts it for each recipient. Fails if any recipient's public key is unusable. */
export const make = (
  keyNames: ReadonlyArray<string>,
  keys: PublicKeys,
  timeout: Duration.Duration
): Effect.Effect<DataKey, EncryptionError> =>
  inTime(
    Effect.gen(function*() {
      const bytes = Cipher.randomDataKey()
      const recipients = yield* Effect.forEach(keyNames, (keyName) =>
        Effect.gen(function*() {
          // The key source may return anything, so its result is read inside `ask`, which catches defects.
          const { metadata, pem } = yield* ask(
            "public",
            keyName,
            () => Effect.map(keys.publicKey(keyName), ({ metadata, pem }) => ({ metadata: entriesOf(metadata), pem }))
          )
          const key = KeyWrap.publicKey(pem)
          if (key._tag === "Failure") return yield* unfit("public", keyName, key.failure)
          const value = KeyWrap.wrap(key.success, bytes)
          if (value._tag === "Failure") return yield* unfit("public", keyName, value.failure)
          return {
            key: keyName,
            value: value.success,
            metadata
          }
        }), { concurrency: "unbounded" })
      return { key: Cipher.toKey(bytes), recipients, overhead: overheadOf(recipients) }
    }),
    timeout,
    keyNames
  )

const entriesOf = (metadata: PublicKey["metadata"] = {}) =>
  Object.entries(metadata).map(([key, value]) => ({ key, value: String(value) }))

const overheadOf = (recipients: ReadonlyArray<EncryptionKeysInput>): number =>
  encodeMetadata({
    producerName: "",
    sequenceId: 0,
    publishTime: 0,
    encryptionKeys: recipients,
    encryptionParam: new Uint8Array(Cipher.ivSize)
  }).length + Cipher.tagSize

/** The most recipients to try for one message, because a sender can list any number. */
export const maxTried = 100

/** Decrypts a message's data key with the first recipient's private key that is available and fits. */
export const recover = (
  wrapped: ReadonlyArray<EncryptedKey>,
  keys: PrivateKeys,
  timeout: Duration.Duration
): Effect.Effect<KeyObject, EncryptionError> => {
  const tryFrom = (at: number, failed: ReadonlyArray<EncryptionError>): Effect.Effect<KeyObject, EncryptionError> => {
    if (at === wrapped.length || at === maxTried) return Effect.fail(all(failed))
    const { metadata, name, value } = wrapped[at]
    return ask("private", name, () => Effect.map(keys.privateKey(name, metadata), Redacted.value)).pipe(
      Effect.flatMap((pem) => {
        const key = KeyWrap.privateKey(pem)
        if (key._tag === "Failure") return Effect.fail(unfit("private", name, key.failure))
        const bytes = KeyWrap.unwrap(key.success, value)
        if (bytes._tag === "Failure") return Effect.fail(unfit("private", name, bytes.failure))
        return Effect.succeed(Cipher.toKey(bytes.success))
      }),
      Effect.catch((error) => tryFrom(at + 1, [...failed, error]))
    )
  }
  return inTime(tryFrom(0, []), timeout, wrapped.slice(0, maxTried).map(({ name }) => name))
}

const all = (failed: ReadonlyArray<EncryptionError>): EncryptionError =>
  failed.length === 1 ? failed[0] : new EncryptionError({
    message: failed.map(({ message }) => message).join("; "),
    // Report the failure as retryable if the key source failed for any recipient, because the source may recover.
    kind: failed.some(({ kind }) => kind === "source") ? "source" : "key",
    cause: failed[0]
  })

/** How long a consumer remembers that a data key could not be recovered, in milliseconds. No message is tried again sooner. */
export const failureMillis = 1000
