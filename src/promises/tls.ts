/**
 * The option `tls`, with the private key as plain text.
 */
import * as Effect from "effect/Effect"
import * as Redacted from "effect/Redacted"
import type * as Transport from "../Transport.ts"
import { fromAsync } from "./userCode.ts"

/** The TLS settings of a connection. Certificates and the key are PEM texts. */
export interface TlsOptions extends Omit<Transport.TlsOptions, "key"> {
  /** The private key (PEM) of `cert`. */
  readonly key?: string | undefined
}

/** TLS settings, or a function that is called for every connection, so that renewed certificates need no restart. */
export type TlsSource = TlsOptions | (() => TlsOptions | PromiseLike<TlsOptions>)

const withSecretKey = (tls: TlsOptions | undefined) =>
  (tls?.key == null ? tls : { ...tls, key: Redacted.make(tls.key) }) as Transport.TlsOptions

export const toEffectTls = (tls: TlsSource | undefined) =>
  typeof tls === "function" ? Effect.map(fromAsync(() => tls()), withSecretKey) : withSecretKey(tls)
