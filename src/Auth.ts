/**
 * Who the client says it is. A secret is `Redacted`, or an Effect that is asked at every connection and at every
 * challenge of the broker, so that a rotated token needs no restart.
 *
 * @since 0.1.0
 */
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import type * as HttpClient from "effect/http/HttpClient"
import * as Redacted from "effect/Redacted"
import { unavailable } from "./Auth/errors.ts"
import { readKeyFile } from "./Auth/keyFile.ts"
import { makeLazyIssuer } from "./Auth/lazyIssuer.ts"
import { makeTokenCache } from "./Auth/tokenCache.ts"
import { readCredentialFile } from "./internal/credentialFile.ts"
import { cleanToken, decodeText } from "./internal/credentialText.ts"
import * as O from "./internal/options.ts"
import type * as PulsarError from "./PulsarError.ts"

/**
 * An authentication method as the protocol knows it.
 *
 * @category models
 * @since 0.1.0
 */
export interface Auth {
  /** The method's name on the wire: `none`, `token`, `basic`, `tls`. */
  readonly method: string
  /** The bytes for CONNECT and AUTH_RESPONSE. */
  readonly data: Effect.Effect<Redacted.Redacted<Uint8Array> | undefined, PulsarError.PulsarError>
  /**
   * For methods that keep what `data` gave: the broker refuses this, or wants something fresher. Gives whether it had been
   * kept, so that `data` has something else now.
   */
  readonly forget?: ((data: Redacted.Redacted<Uint8Array>) => boolean) | undefined
}

/**
 * No authentication. The default.
 *
 * @category constructors
 * @since 0.1.0
 */
export const none: Auth = { method: "none", data: Effect.succeed(undefined) }

const encode = (text: string): Redacted.Redacted<Uint8Array> => Redacted.make(new TextEncoder().encode(text))

const encodeToken = (token: Redacted.Redacted) => encode(cleanToken(Redacted.value(token)))

/**
 * A bearer token (a JWT, for most brokers): a secret, or an Effect that is asked for it each time one is needed. When
 * the Effect fails, the connection attempt fails with an `AuthenticationError` that holds the failure as its cause.
 * White space and quotes around the token are dropped, and so is `Bearer ` or `token:` in front of it.
 *
 * **Example** (A token from the environment)
 *
 * ```ts
 * import { Config } from "effect"
 * import { Auth } from "effect-pulsar"
 *
 * const auth = Auth.token(Config.Redacted("PULSAR_TOKEN"))
 * ```
 *
 * @category constructors
 * @since 0.1.0
 */
export const token = <E = never>(secret: Redacted.Redacted | Effect.Effect<Redacted.Redacted, E>): Auth => ({
  method: "token",
  data: Redacted.isRedacted(secret)
    ? Effect.succeed(encodeToken(secret))
    : Effect.matchCauseEffect(secret, {
      onSuccess: (token) => Effect.succeed(encodeToken(token)),
      onFailure: (cause) => Effect.fail(unavailable("the token supplier failed", cause))
    })
})

/**
 * A bearer token in a file, which is read for every connection and every challenge: what rotates tokens only has to
 * replace the file. The file may be UTF-8 or UTF-16, and its text is cleaned as in {@link token}.
 *
 * **Example** (A token that is mounted into a container)
 *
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
 * @since 0.1.0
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
          : Effect.succeed(encode(token))
      }
    )
  }))

/**
 * A user name and a password. They travel as they are: use it with TLS only.
 *
 * @category constructors
 * @since 0.1.0
 */
export const basic = (user: string, password: Redacted.Redacted): Auth => ({
  method: "basic",
  data: Effect.sync(() => encode(`${user}:${Redacted.value(password)}`))
})

/**
 * Who the client is, says its certificate: the client's options need `tls.cert` and `tls.key`. To be renewed without a
 * restart, give `tls` as an Effect; it is asked at every connection.
 *
 * @category constructors
 * @since 0.1.0
 */
export const tls: Auth = { method: "tls", data: Effect.succeed(Redacted.make(new Uint8Array())) }

/**
 * OAuth 2 client credentials.
 *
 * @category models
 * @since 0.1.0
 */
export interface OAuth2Options {
  /** The issuer; where it gives tokens is read from its `/.well-known/openid-configuration`. */
  readonly issuerUrl: string
  readonly clientId: string
  readonly clientSecret: Redacted.Redacted
  /** The service that the token is for. StreamNative Cloud needs `urn:sn:pulsar:<organisation>:<instance>`. */
  readonly audience?: string | undefined
  /** Scopes, with blanks between them. The default of {@link oauth2KeyFile} is the file's `scope`. */
  readonly scope?: string | undefined
  /** The path of the issuer's configuration. An issuer of RFC 8414 has `/.well-known/oauth-authorization-server`. */
  readonly wellKnownPath?: string | undefined
  /** The URL that gives tokens, for an issuer that publishes no configuration. `issuerUrl` is not asked then. */
  readonly tokenEndpoint?: string | undefined
  /**
   * Whether the secret may travel by `http://` to another machine. By default {@link oauth2} sends it and warns once, and
   * {@link oauth2KeyFile} fails with an `InvalidConfigError`.
   */
  readonly allowInsecure?: boolean | undefined
}

/**
 * A bearer token of an OAuth 2 issuer, by client credentials. All connections share one token. A new one is fetched when the
 * old one is about to end, when the broker refuses it, and when the broker asks for fresh credentials.
 *
 * A failure is an `AuthenticationError` with the issuer's address and its own words, and without the secret. Certificates
 * and proxies for the issuer are settings of the `HttpClient`.
 *
 * @category constructors
 * @since 0.1.0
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
 * The settings of OAuth 2 that a key file doesn't hold.
 *
 * @category models
 * @since 0.1.0
 */
export interface OAuth2KeyFileOptions extends Omit<OAuth2Options, "issuerUrl" | "clientId" | "clientSecret"> {
  /** Replaces the file's `issuer_url`. */
  readonly issuerUrl?: string | undefined
}

/**
 * Like {@link oauth2}, with the key file of a hosted Pulsar: JSON with `client_id`, `client_secret` and `issuer_url`.
 *
 * `file` is a path, `file:///path`, `data:application/json;base64,...` or the JSON itself. The file is read for every new
 * token, so a rotated secret needs no restart.
 *
 * **Example** (A service account)
 *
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
 * @since 0.1.0
 */
export const oauth2KeyFile = Effect.fnUntraced(function*(
  file: string | Redacted.Redacted,
  given?: OAuth2KeyFileOptions
): Effect.fn.Return<Auth, never, HttpClient.HttpClient | FileSystem.FileSystem> {
  const options = yield* Effect.orDie(O.check(keyFileRules, given, { operation: "Auth.oauth2KeyFile" }))
  const fetchToken = yield* makeLazyIssuer({
    ...options,
    allowInsecure: options.allowInsecure ?? false
  })
  const credentials = readKeyFile(yield* FileSystem.FileSystem, file, options.issuerUrl || options.tokenEndpoint)
  return { method: "token", ...makeTokenCache(Effect.flatMap(credentials, fetchToken)) }
})
