/**
 * Authentication methods for the client's option `auth`. Secrets are plain strings, and a method doesn't print them.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import * as Effect from "effect/Effect"
import type { FileSystem } from "effect/FileSystem"
import type { HttpClient } from "effect/http/HttpClient"
import * as Redacted from "effect/Redacted"
import * as Core from "../Auth.ts"
import { type TlsSource, toEffectTls } from "./tls.ts"
import { fromAsync } from "./userCode.ts"

/** An authentication method. Only the functions of this module create one. */
export interface Auth {
  readonly _tag: "Auth"
  /** @internal */
  readonly load: () => Effect.Effect<Core.Auth>
}

/** The settings of the OAuth 2 client credentials flow. */
export interface OAuth2Options extends Omit<Core.OAuth2Options, "clientSecret"> {
  /** The OAuth 2 client secret. */
  readonly clientSecret: string
}

/** Makes the method once, so that all its users share one token. */
const method = (make: Effect.Effect<Core.Auth, never, FileSystem>): Auth => {
  let made: Core.Auth | undefined
  const load = Effect.map(Effect.provide(make, NodeFileSystem.layer), (auth) => made ??= auth)
  return { _tag: "Auth", load: () => made === undefined ? load : Effect.succeed(made) }
}

/** Only a program with OAuth 2 loads the HTTP client. */
const withIssuer = (make: Effect.Effect<Core.Auth, never, FileSystem | HttpClient>): Auth =>
  method(Effect.flatMap(
    Effect.promise(() => import("effect/http/FetchHttpClient")),
    ({ layer }) => Effect.provide(make, layer)
  ))

/** No authentication. The default. */
export const none: Auth = method(Effect.succeed(Core.none))

/** Authenticates with the client certificate in the option `tls`. */
export const tls: Auth = method(Effect.succeed(Core.tls))

/** Authenticates with a bearer token. A function is called for every connection, and whenever the broker asks again. */
export const token = (secret: string | (() => string | PromiseLike<string>)): Auth => {
  const text = fromAsync(() => typeof secret === "function" ? secret() : secret)
  return method(Effect.succeed(Core.token(Effect.map(text, (text) => Redacted.make(text)))))
}

/** Authenticates with a bearer token from a file, which is read again for every connection. */
export const tokenFile = (path: string): Auth => method(Core.tokenFile(path))

/** Authenticates with a user name and a password. They are sent in plain text, so use this method only with TLS. */
export const basic = (user: string, password: string): Auth =>
  method(Effect.succeed(Core.basic(user, Redacted.make(password))))

/** Authenticates with a token from an OAuth 2 issuer, and renews it before it expires. */
export const oauth2 = (options: OAuth2Options): Auth =>
  withIssuer(Core.oauth2({ ...options, clientSecret: Redacted.make(options?.clientSecret) }))

/** Like {@link oauth2}, with the key file of a hosted Pulsar. `file` is a path, a `file:` or `data:` URL, or the JSON. */
export const oauth2KeyFile = (file: string, options?: Core.OAuth2KeyFileOptions): Auth =>
  withIssuer(Core.oauth2KeyFile(file, options))

/** Like {@link oauth2}, with a certificate instead of a secret. `tls` has `cert` and `key`, and is for the issuer only. */
export const oauth2Certificate = (
  options: Omit<Core.OAuth2CertificateOptions, "tls"> & { readonly tls: TlsSource }
): Auth => method(Effect.orDie(Core.oauth2Certificate({ ...options, tls: toEffectTls(options?.tls) })))
