/**
 * Authentication methods for the client's option `auth`. Secrets are plain strings, and a method doesn't print them.
 */
import * as Effect from "effect/Effect"
import type { FileSystem } from "effect/FileSystem"
import type { HttpClient } from "effect/http/HttpClient"
import * as Redacted from "effect/Redacted"
import { Buffer } from "node:buffer"
import * as Core from "../Auth.ts"
import { unavailable } from "../Auth/errors.ts"
import * as O from "../options/rules.ts"
import { credentialFiles } from "./files.ts"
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
  const load = Effect.map(Effect.provide(make, credentialFiles), (auth) => made ??= auth)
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

/** An authentication method of your own. */
export interface CustomOptions {
  /** The name of the broker's authentication provider. */
  readonly method: string
  /** Gives the credentials, for every connection and whenever the broker asks again. Text is sent as UTF-8. */
  readonly data: () => string | Uint8Array | PromiseLike<string | Uint8Array>
  /** Called with credentials that the broker has refused or wants renewed. Return true if you had cached them, and have dropped them. */
  readonly forget?: ((data: Uint8Array) => boolean) | undefined
}

const customRules = O.struct<CustomOptions>()({
  method: O.required(O.nonEmptyText),
  // The error doesn't show the value, which may be the secret itself.
  data: O.required(O.rule("a function", (it) => typeof it === "function" ? it : undefined, () => "not usable")),
  forget: O.callback<CustomOptions["forget"]>()
})

/** Authenticates with a provider that this package doesn't know. Throws a `TypeError` for wrong options. */
export const custom = (options: CustomOptions): Auth => {
  const { data, forget, method: name } = O.checkSync(customRules, options, "Auth.custom")
  return method(Effect.succeed({
    method: name,
    data: Effect.matchEffect(fromAsync<unknown>(() => data()), {
      onFailure: (error) => Effect.fail(unavailable("the function data of Auth.custom failed", error)),
      onSuccess: (secret) =>
        typeof secret === "string" || secret instanceof Uint8Array
          ? Effect.succeed(Redacted.make(new Uint8Array(Buffer.from(secret))))
          : Effect.fail(unavailable("the function data of Auth.custom must give text or bytes"))
    }),
    forget: forget && ((secret) => forget(Redacted.value(secret)) === true)
  }))
}
