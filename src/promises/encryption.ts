/**
 * The key sources for the option `encryption.keys`. Any object with the same functions is one too.
 */
import * as Effect from "effect/Effect"
import * as Record from "effect/Record"
import * as Redacted from "effect/Redacted"
import * as Encryption from "../Encryption.ts"
import { credentialFiles } from "./files.ts"

/** A source of public keys, for a producer. */
export interface PublicKeys {
  /** Returns the public key with this name. */
  readonly publicKey: (name: string) => Encryption.PublicKey | PromiseLike<Encryption.PublicKey>
}

/** A source of private keys, for a consumer or a reader. */
export interface PrivateKeys {
  /** Returns the private key with this name in PEM format, and throws if there is none. `metadata` is the public key's. */
  readonly privateKey: (name: string, metadata: Readonly<Record<string, string>>) => string | PromiseLike<string>
}

/** A source of both public and private keys. */
export interface KeySource extends PublicKeys, PrivateKeys {}

/** A text for each key name. */
export interface KeysByName {
  /** The keys for producers. */
  readonly publicKeys?: Readonly<Record<string, string>> | undefined
  /** The keys for consumers and readers. */
  readonly privateKeys?: Readonly<Record<string, string>> | undefined
}

const plain = (keys: Encryption.KeySource): KeySource => ({
  publicKey: (name) => Effect.runPromise(keys.publicKey(name)),
  privateKey: (name, metadata) => Effect.runPromise(Effect.map(keys.privateKey(name, metadata), Redacted.value))
})

/** Creates a key source from PEM texts. */
export const fromPem = (keys: KeysByName): KeySource =>
  plain(Encryption.fromPem({ ...keys, privateKeys: Record.map(keys.privateKeys ?? {}, (pem) => Redacted.make(pem)) }))

/** Creates a key source from the paths of PEM files. A file is read each time its key is needed. */
export const fromFiles = (paths: KeysByName): KeySource =>
  plain(Effect.runSync(Effect.provide(Encryption.fromFiles(paths), credentialFiles)))
