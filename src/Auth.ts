/**
 * Authentication methods for the client. A secret is a `Redacted` value or an Effect. The Effect runs for every
 * connection and every authentication challenge of the broker, so a rotated token needs no restart.
 */
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import type * as HttpClient from "effect/http/HttpClient"
import * as Redacted from "effect/Redacted"
import { unavailable } from "./Auth/errors.ts"
import { readKeyFile } from "./Auth/keyFile.ts"
import { makeLazyIssuer, makeLazyTlsIssuer } from "./Auth/lazyIssuer.ts"
import { secretText } from "./Auth/secretText.ts"
import { makeTokenCache } from "./Auth/tokenCache.ts"
import { readCredentialFile } from "./internal/credentialFile.ts"
import { cleanToken, decodeText } from "./internal/credentialText.ts"
import * as O from "./options/rules.ts"
import * as PulsarError from "./PulsarError.ts"
import type { TlsOptions } from "./Transport.ts"
import { tlsRule } from "./Transport/tlsRule.ts"

/**
 * An authentication method: its protocol name and its credentials.
 *
 * A source of credentials that fails is an `AuthenticationError`, and one that hangs is a `TimeoutError` after the
 * client's `connectTimeout`.
 *
 * @example A method of your own
 * ```ts
 * import { Effect, Redacted } from "effect"
 * import { type Auth, PulsarError } from "effect-pulsar"
 *
 * const loadKey = async () => "key-1" // from your secret store
 *
 * const auth: Auth.Auth = {
 *   method: "api-key",
 *   data: Effect.tryPromise({
 *     try: async () => Redacted.make(new TextEncoder().encode(await loadKey())),
 *     catch: (cause) =>
 *       new PulsarError.PulsarError({
 *         operation: "connect",
 *         reason: new PulsarError.AuthenticationError({ message: "no key", cause })
 *       })
 *   })
 * }
 * ```
 *
 * @category models
 */
export interface Auth {
  /** The method's name on the wire: `none`, `token`, `basic`, `tls`. */
  readonly method: string
  /** Loads the credentials that the client sends in CONNECT and AUTH_RESPONSE. */
  readonly data: Effect.Effect<Redacted.Redacted<Uint8Array> | undefined, PulsarError.PulsarError>
  /**
   * Drops cached credentials. Only an authentication method that caches needs this. The client calls it when the broker
   * refuses `data` or asks for fresh credentials. Returns whether that data was cached, which means that the next attempt
   * has different credentials.
   */
  readonly forget?: ((data: Redacted.Redacted<Uint8Array>) => boolean) | undefined
}

/**
 * No authentication. The default.
 *
 * @category constructors
 */
export const none: Auth = { method: "none", data: Effect.succeed(undefined) }

const encode = (text: string): Redacted.Redacted<Uint8Array> => Redacted.make(new TextEncoder().encode(text))

const encodeToken = (token: unknown) => Effect.map(secretText("the token", token), (text) => encode(cleanToken(text)))

/**
 * Authenticates with a bearer token, which for most brokers is a JWT. Pass the token, or an Effect that runs whenever a
 * token is needed. If the Effect fails, the connection attempt fails with an `AuthenticationError` whose cause is that
 * failure.
 *
 * White space and quotes around the token are dropped, and so is `Bearer ` or `token:` in front of it.
 *
 * Line breaks inside a JWT are dropped too.
 *
 * @example A token from the environment
 * ```ts
 * import { Config } from "effect"
 * import { Auth } from "effect-pulsar"
 *
 * const auth = Auth.token(Config.Redacted("PULSAR_TOKEN"))
 * ```
 *
 * @category constructors
 */
export const token = <E = never>(secret: Redacted.Redacted | Effect.Effect<Redacted.Redacted, E>): Auth => ({
  method: "token",
  data: Effect.isEffect(secret)
    ? Effect.matchCauseEffect(secret, {
      onSuccess: encodeToken,
      onFailure: (cause) => Effect.fail(unavailable("the token supplier failed", cause))
    })
    : encodeToken(secret)
})

/**
 * Authenticates with a bearer token from a file. The file is read for every connection and every challenge, so you
 * rotate the token by replacing the file. The file may be UTF-8 or UTF-16, and its text is cleaned as in {@link token}.
 *
 * `path` may also be a `file://` URL.
 *
 * @example A token that is mounted into a container
 * ```ts
 * import { Effect, Layer } from "effect"
 * import { Auth, PulsarClient } from "effect-pulsar"
 *
 * const client = Layer.unwrap(
 *   Effect.map(
 *     Auth.tokenFile("/var/run/secrets/pulsar/token"),
 *     (auth) => PulsarClient.layer({ serviceUrl: "pulsar+ssl://broker.example:6651", auth })
 *   )
 * )
 * ```
 *
 * @category constructors
 */
export const tokenFile = (path: string): Effect.Effect<Auth, never, FileSystem.FileSystem> =>
  Effect.map(FileSystem.FileSystem, (files) => ({
    method: "token",
    data: Effect.flatMap(
      readCredentialFile(files, path, (problem, cause) => unavailable(`the token file ${problem}`, cause)),
      (bytes) => {
        const token = cleanToken(decodeText(bytes))
        return token === ""
          ? Effect.fail(unavailable(`the token file ${path} is empty`))
          : encodeToken(token)
      }
    )
  }))

/**
 * Authenticates with a user name and a password. They are sent in plain text, so use this method only with TLS.
 *
 * @category constructors
 */
export const basic = (user: string, password: Redacted.Redacted): Auth => ({
  method: "basic",
  data: Effect.map(secretText("the password", password), (text) => encode(`${user}:${text}`))
})

/**
 * Authenticates with a TLS client certificate. The client's options need `tls.cert` and `tls.key`. To renew the
 * certificate without a restart, give `tls` as an Effect, which runs for every connection.
 *
 * @category constructors
 */
export const tls: Auth = { method: "tls", data: Effect.succeed(Redacted.make(new Uint8Array())) }

/**
 * The settings of the OAuth 2 client credentials flow.
 *
 * - A token without `expires_in` is not kept.
 * - If the issuer fails or takes more than a second, the old token is used until it expires. An unreachable issuer,
 *   408, 429 and 5xx are retryable.
 * - The secret is sent in the request's body, or as Basic authentication if the issuer's methods lack
 *   `client_secret_post`.
 *
 * @category models
 */
export interface OAuth2Options {
  /** The issuer's URL. The token endpoint is read from its `/.well-known/openid-configuration`. */
  readonly issuerUrl: string
  /** The OAuth 2 client id. */
  readonly clientId: string
  /** The OAuth 2 client secret. */
  readonly clientSecret: Redacted.Redacted
  /** The service that the token is for. StreamNative Cloud needs `urn:sn:pulsar:<organisation>:<instance>`. */
  readonly audience?: string | undefined
  /** The scopes to request, separated by spaces. Default: none; with {@link oauth2KeyFile}, the file's `scope`. */
  readonly scope?: string | undefined
  /**
   * The path of the issuer's configuration. Default `/.well-known/openid-configuration`. An RFC 8414 issuer uses
   * `/.well-known/oauth-authorization-server`.
   */
  readonly wellKnownPath?: string | undefined
  /**
   * The URL of the token endpoint, for an issuer that publishes no configuration. `issuerUrl` is then not contacted.
   */
  readonly tokenEndpoint?: string | undefined
  /**
   * Whether the client secret may be sent over `http://` to another machine. Default `false`: such an issuer, or such
   * a token endpoint in its configuration, is an `InvalidConfigError`.
   */
  readonly allowInsecure?: boolean | undefined
}

/**
 * Authenticates with a bearer token from an OAuth 2 issuer, using the client credentials flow. All connections share
 * one token. A new token is fetched when the old one is about to expire, when the broker refuses it, and when the
 * broker asks for fresh credentials.
 *
 * A failure is an `AuthenticationError` that reports the issuer's address and response, and never the client secret.
 * Configure certificates and proxies for the issuer on the `HttpClient`.
 *
 * @category constructors
 */
export const oauth2 = (options: OAuth2Options): Effect.Effect<Auth, never, HttpClient.HttpClient> =>
  O.check(oauth2Rules, options, { operation: "Auth.oauth2" }).pipe(
    Effect.orDie,
    Effect.flatMap(makeLazyIssuer),
    Effect.map((fetchToken) => ({ method: "token", ...makeTokenCache(fetchToken(options)) }))
  )

const issuerFields = {
  issuerUrl: O.parsedElsewhere<string | undefined>(),
  audience: O.text,
  scope: O.text,
  wellKnownPath: O.text,
  tokenEndpoint: O.text,
  allowInsecure: O.flag
}
const oauth2Rules = O.struct<OAuth2Options>()({
  ...issuerFields,
  clientId: O.parsedElsewhere(),
  clientSecret: O.parsedElsewhere()
})
const keyFileRules = O.struct<OAuth2KeyFileOptions>()(issuerFields)

/**
 * The options of {@link oauth2KeyFile}: the OAuth 2 settings other than the client id and secret, which come from the key
 * file.
 *
 * `scope` and `issuerUrl` replace the values of the key file.
 *
 * @category models
 */
export interface OAuth2KeyFileOptions extends Omit<OAuth2Options, "issuerUrl" | "clientId" | "clientSecret"> {
  /** Overrides the key file's `issuer_url`. */
  readonly issuerUrl?: string | undefined
}

/**
 * Like {@link oauth2}, with the key file of a hosted Pulsar: JSON with `client_id`, `client_secret` and `issuer_url`.
 *
 * `file` is a path, `file:///path`, `data:application/json;base64,...` or the JSON itself. The file is read for every new
 * token, so a rotated secret needs no restart.
 *
 * The file may be UTF-8 or UTF-16. Pass the JSON or its `data:` URL as a `Redacted`.
 *
 * @example A service account
 * ```ts
 * import { Effect, Layer } from "effect"
 * import { Auth, PulsarClient } from "effect-pulsar"
 *
 * const client = Layer.unwrap(
 *   Effect.map(
 *     Auth.oauth2KeyFile("/etc/pulsar/key.json", { audience: "urn:sn:pulsar:acme:production" }),
 *     (auth) => PulsarClient.layer({ serviceUrl: "pulsar+ssl://broker.example:6651", auth })
 *   )
 * )
 * ```
 *
 * @category constructors
 */
export const oauth2KeyFile = Effect.fnUntraced(function*(
  file: string | Redacted.Redacted,
  given?: OAuth2KeyFileOptions
): Effect.fn.Return<Auth, never, HttpClient.HttpClient | FileSystem.FileSystem> {
  const options = yield* Effect.orDie(O.check(keyFileRules, given, { operation: "Auth.oauth2KeyFile" }))
  const fetchToken = yield* makeLazyIssuer(options)
  const credentials = readKeyFile(yield* FileSystem.FileSystem, file, options.issuerUrl || options.tokenEndpoint)
  return { method: "token", ...makeTokenCache(Effect.flatMap(credentials, fetchToken)) }
})

/**
 * The options of {@link oauth2Certificate}.
 *
 * @category models
 */
export interface OAuth2CertificateOptions extends Omit<OAuth2Options, "clientSecret" | "allowInsecure"> {
  /**
   * The TLS settings for the issuer: `cert` and `key`, and `ca` for a private authority. An Effect runs for every request,
   * so renewed certificates need no restart. Brokers never see these settings, and the issuer never sees the client's `tls`.
   */
  readonly tls: TlsOptions | Effect.Effect<TlsOptions, unknown>
}

const { allowInsecure: _, ...certificateFields } = issuerFields
const certificateRules = O.struct<OAuth2CertificateOptions>()({ ...certificateFields, clientId: O.text, tls: tlsRule })

/**
 * Like {@link oauth2}, but the client proves who it is by a TLS certificate instead of a secret (`tls_client_auth` of RFC
 * 8705). It needs no `HttpClient`.
 *
 * @example A certificate in files
 * ```ts
 * import { Effect } from "effect"
 * import { Auth, Transport } from "effect-pulsar"
 *
 * const auth = Effect.flatMap(
 *   Transport.tlsFiles({ cert: "client.pem", key: "key.pem" }),
 *   (tls) => Auth.oauth2Certificate({ issuerUrl: "https://login.example", clientId: "billing", tls })
 * )
 * ```
 *
 * @category constructors
 */
export const oauth2Certificate = Effect.fnUntraced(function*(
  given: OAuth2CertificateOptions
): Effect.fn.Return<Auth, PulsarError.PulsarError> {
  const operation = "Auth.oauth2Certificate"
  const { clientId, issuerUrl = "", tls = {}, ...options } = yield* O.check(certificateRules, given, { operation })
  if (!clientId) return yield* PulsarError.invalidConfig(operation, "the option clientId is missing")
  const withCertificate = Effect.filterOrFail(
    Effect.isEffect(tls) ? tls : Effect.succeed<TlsOptions>(tls),
    (settings) => Boolean(settings?.cert),
    () => PulsarError.invalidConfig(operation, `${operation} needs cert and key in its own option tls`)
  )
  return { method: "token", ...makeTokenCache(makeLazyTlsIssuer(options, withCertificate)({ clientId, issuerUrl })) }
})
