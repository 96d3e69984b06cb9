/**
 * The requests to an OAuth 2 issuer: discovery of the token endpoint, and the client credentials grant.
 *
 * No error holds a request or a whole response, because they contain the secret and the token.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as HttpClient from "effect/http/HttpClient"
import * as HttpClientRequest from "effect/http/HttpClientRequest"
import * as Predicate from "effect/Predicate"
import * as Redacted from "effect/Redacted"
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import { unescape } from "node:querystring"
import { advice } from "../internal/advice.ts"
import { unquote } from "../internal/credentialText.ts"
import { isLoopback } from "../internal/loopback.ts"
import * as PulsarError from "../PulsarError.ts"
import { temporarilyUnavailable, unavailable } from "./errors.ts"
import { secretText } from "./secretText.ts"
import { executeWithoutRedirects } from "./singleRequest.ts"

export interface ClientCredentials {
  readonly issuerUrl: string
  readonly clientId: string
  /** Absent for a client that shows a certificate instead. */
  readonly clientSecret?: Redacted.Redacted
  /** The scope to request when the user has not set the OAuth 2 option `scope`. */
  readonly scope?: string | undefined
}

export interface IssuedToken {
  readonly token: Redacted.Redacted<Uint8Array>
  /** The token's lifetime, or 0 when the issuer doesn't report one. */
  readonly lifeMillis: number
}

export interface IssuerOptions {
  readonly audience?: string | undefined
  readonly scope?: string | undefined
  readonly wellKnownPath?: string | undefined
  readonly tokenEndpoint?: string | undefined
  /** Whether the issuer may be reached by plain `http://` on another machine. */
  readonly allowInsecure?: boolean | undefined
  /** Whether the HTTP client shows a certificate, which replaces the secret (RFC 8705). */
  readonly hasCertificate?: boolean | undefined
}

interface Endpoint {
  readonly url: URL
  readonly takesSecretInBody: boolean
}

/**
 * The timeout of one token request. The connections' own timeouts are not enough: new connections keep joining the
 * request in flight, so a hanging request might never end.
 */
const requestSeconds = 30
const maxRedirects = 10
const openIdPath = "/.well-known/openid-configuration"
const rfc8414Path = "/.well-known/oauth-authorization-server"

/** OpenID Connect puts the well-known path after the issuer's path. RFC 8414 puts it before. */
const configurationUrl = (issuer: URL, wellKnownPath: string): URL => {
  const wellKnown = wellKnownPath.replace(/^\/*/, "/")
  const path = issuer.pathname.replace(wellKnown, "").replace(/\/+$/, "")
  const url = new URL(issuer)
  url.pathname = wellKnown === rfc8414Path ? wellKnown + path : path + wellKnown
  return url
}

const httpUrl = (text: unknown): URL | undefined => {
  const url = typeof text === "string" ? URL.parse(unquote(text)) : null
  return url?.protocol === "https:" || url?.protocol === "http:" ? url : undefined
}

/** The innermost cause of a failed request. Only that one says whether DNS, TCP or TLS failed. */
const rootCause = (error: unknown, depth = 0): string => {
  if (!(error instanceof Error)) return String(error)
  const inner = error instanceof AggregateError ? error.errors[0] : error.cause
  return inner !== undefined && depth < 8 ? rootCause(inner, depth + 1) : error.message
}

const formEncoded = (text: string): string => new URLSearchParams({ s: text }).toString().slice(2)

/**
 * Shortens the issuer's text to one line for an error, and hides secrets. Some issuers echo the secret that they
 * reject.
 */
const quoted = (text: string, secrets: ReadonlyArray<string> = []): string =>
  secrets.filter(Boolean).reduce((rest, secret) => rest.replaceAll(secret, "<redacted>"), text)
    .replace(/[\s\p{Cc}]+/gu, " ").trim().slice(0, 400)

const shown = (url: URL): string => url.origin + url.pathname

/** The user and password in a URL, as they stand in a header for Basic authentication. Empty if it has none. */
const loginOf = ({ password, username }: URL): string =>
  username || password ? Buffer.from(unescape(`${username}:${password}`)).toString("base64") : ""

/** Moves a URL's user and password into a header, because an HTTP client's errors and spans may show the URL. */
const withLoginInHeader = (request: HttpClientRequest.HttpClientRequest) => {
  const url = new URL(request.url)
  const login = loginOf(url)
  return login === "" ? request : request.pipe(
    HttpClientRequest.setUrl(shown(url) + url.search),
    HttpClientRequest.setHeader("authorization", request.headers["authorization"] ?? `Basic ${login}`)
  )
}

export const httpClientOf = (services: Context.Context<HttpClient.HttpClient>): HttpClient.HttpClient =>
  Context.get(services, HttpClient.HttpClient)

/** Makes the function that fetches tokens. It remembers the token endpoint until a request to it fails. */
export const makeIssuer = (
  http: HttpClient.HttpClient,
  options: IssuerOptions
): (credentials: ClientCredentials) => Effect.Effect<IssuedToken, PulsarError.PulsarError> => {
  let known: { readonly issuerUrl: string; readonly endpoint: Endpoint } | undefined

  const checkEncrypted = (url: URL): Effect.Effect<void, PulsarError.PulsarError> => {
    if (options.hasCertificate && url.protocol !== "https:") {
      const message = `the OAuth 2 issuer ${url.origin} has no TLS, so it can't see a certificate; write https://`
      return Effect.fail(PulsarError.invalidConfig("connect", message))
    }
    if (url.protocol === "https:" || isLoopback(url.hostname) || options.allowInsecure === true) return Effect.void
    const message = `the OAuth 2 issuer ${url.origin} has no TLS, so others can read the client secret; ` +
      advice.useTlsForIssuer
    return Effect.fail(PulsarError.invalidConfig("connect", message))
  }

  const execute = (request: HttpClientRequest.HttpClientRequest) =>
    Effect.catch(
      executeWithoutRedirects(http, HttpClientRequest.acceptJson(withLoginInHeader(request))),
      // The application's HttpClient may be set up to fail on an error status. Recover the response, to read the
      // issuer's error.
      (error) => error.reason._tag === "StatusCodeError" ? Effect.succeed(error.reason.response) : Effect.fail(error)
    )

  const ask = (what: string, first: HttpClientRequest.HttpClientRequest, sent: ReadonlyArray<string> = []) => {
    const address = new URL(first.url)
    const secrets = [loginOf(address), ...sent, unescape(address.password)]
    const failure = (problem: string, isTemporary = false) =>
      (isTemporary ? temporarilyUnavailable : unavailable)(
        `the OAuth 2 issuer at ${shown(address)} ${problem}`
      )

    const follow = Effect.gen(function*() {
      let request = first
      for (let redirects = 0; redirects <= maxRedirects; redirects++) {
        const url = new URL(request.url)
        yield* checkEncrypted(url)
        const response = yield* Effect.mapError(execute(request), ({ reason }) => {
          if (options.hasCertificate && PulsarError.isPulsarError(reason.cause)) {
            return PulsarError.make("connect", reason.cause.reason)
          }
          const why = quoted(rootCause(reason), secrets)
          const isUntrusted = /certificate|unknown ca/i.test(why)
          const hint = !isUntrusted
            ? ""
            : options.hasCertificate
            ? `; ${advice.checkIssuerTls}`
            : "; the HttpClient must trust its authority (NODE_EXTRA_CA_CERTS)"
          return failure(`could not be asked for ${what}: ${why}${hint}`, !isUntrusted)
        })
        const { headers: { location }, status } = response
        const isRedirect = location !== undefined && [301, 302, 303, 307, 308].includes(status)
        const next = isRedirect ? httpUrl(URL.parse(location, url.href)?.href) : undefined
        if (next === undefined) return response
        const keepsSecret = request.method === "POST" && status >= 307
        if (keepsSecret && next.origin !== url.origin) {
          return yield* failure(
            `redirects to ${quoted(shown(next), secrets)}, and the secret follows to no other origin; ` +
              advice.trustTokenEndpoint
          )
        }
        request = keepsSecret ? HttpClientRequest.setUrl(request, next.href) : HttpClientRequest.get(next.href)
      }
      return yield* failure(`redirects without end when asked for ${what}`)
    })

    return Effect.gen(function*() {
      const response = yield* follow
      const { status } = response
      // The status of a refusal is an answer even without its body.
      const text = yield* Effect.catch(
        response.text,
        () => status < 300 ? failure(`was asked for ${what}, and its answer was cut off`, true) : Effect.succeed("")
      )
      const json: unknown = Result.getOrUndefined(Result.try(() => JSON.parse(text || "null")))
      const answer: Readonly<Record<string, unknown>> = Predicate.isObject(json) ? json : {}
      // A few issuers reject a token request with HTTP status 200.
      const isRefusal = Boolean(answer["error"]) && !answer["access_token"]
      if (status < 200 || status >= 300 || isRefusal) {
        const words = quoted(
          [answer["error"], answer["error_description"]].filter(Predicate.isString).join(": "),
          secrets
        )
        const isTemporary = status >= 500 || status === 408 || status === 429
        return yield* failure(`answered ${status} when asked for ${what}${words && `: ${words}`}`, isTemporary)
      }
      return json === undefined ? yield* failure(`was asked for ${what}, and its answer is not JSON`) : answer
    }).pipe(Effect.timeoutOrElse({
      duration: requestSeconds * 1000,
      orElse: () => Effect.fail(failure(`did not answer within ${requestSeconds} seconds when asked for ${what}`, true))
    }))
  }

  const findEndpoint = Effect.fnUntraced(function*(
    issuerUrl: string
  ): Effect.fn.Return<Endpoint, PulsarError.PulsarError> {
    const given = httpUrl(options.tokenEndpoint || issuerUrl)
    if (given === undefined) {
      const option = options.tokenEndpoint ? "tokenEndpoint" : "issuerUrl"
      return yield* unavailable(`the OAuth 2 ${option} is not a URL; write https://host`)
    }
    if (options.tokenEndpoint) return { url: given, takesSecretInBody: true }

    const location = configurationUrl(given, options.wellKnownPath || openIdPath)
    const configuration = yield* ask("its configuration", HttpClientRequest.get(location.href))
    const { token_endpoint, token_endpoint_auth_methods_supported: methods } = configuration
    // An issuer may ask for certificates at another address only, so that browsers at the usual one aren't asked.
    const aliases = options.hasCertificate ? configuration["mtls_endpoint_aliases"] : undefined
    const url = httpUrl(Predicate.isObject(aliases) && aliases["token_endpoint"]) ?? httpUrl(token_endpoint) ??
      (yield* unavailable(`the configuration of the OAuth 2 issuer ${location.origin} names no token_endpoint`))
    const listsMethods = Array.isArray(methods) && methods.length > 0
    return { url, takesSecretInBody: !listsMethods || methods.includes("client_secret_post") }
  })

  return Effect.fnUntraced(function*({ clientId, clientSecret, issuerUrl, scope }) {
    // Strip only a byte order mark and trailing line breaks: a secret may begin or end with any other character.
    const secret = options.hasCertificate
      ? ""
      : (yield* secretText("clientSecret", clientSecret)).replace(/^\ufeff|[\r\n]+$/g, "")
    const endpoint = known?.issuerUrl === issuerUrl ? known.endpoint : yield* findEndpoint(issuerUrl)
    const { url } = endpoint
    const isInBody = options.hasCertificate || endpoint.takesSecretInBody
    known = undefined
    const id = unquote(clientId)
    const basic = btoa(`${formEncoded(id)}:${formEncoded(secret)}`)
    const request = HttpClientRequest.bodyUrlParams(
      HttpClientRequest.post(url.href, { headers: isInBody ? {} : { authorization: `Basic ${basic}` } }),
      {
        grant_type: "client_credentials",
        ...(isInBody && { client_id: id, client_secret: options.hasCertificate ? undefined : secret }),
        audience: unquote(options.audience ?? "") || undefined,
        scope: unquote(options.scope ?? scope ?? "") || undefined
      }
    )
    const secrets = [basic, secret, encodeURIComponent(secret), formEncoded(secret)]
    const { access_token, expires_in } = yield* ask("a token", request, secrets)
    if (typeof access_token !== "string" || access_token === "") {
      return yield* unavailable(`the answer of the OAuth 2 issuer ${url.origin} holds no token`)
    }
    known = { issuerUrl, endpoint }
    return {
      token: Redacted.make(new TextEncoder().encode(access_token)),
      lifeMillis: Number(expires_in) > 0 ? Number(expires_in) * 1000 : 0
    }
  })
}
