/**
 * One request to the admin API: credentials, redirects to the broker that owns a topic, retries, and the time limit.
 *
 * This file knows no path of the API.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import type * as HttpClient from "effect/http/HttpClient"
import * as HttpClientRequest from "effect/http/HttpClientRequest"
import * as Option from "effect/Option"
import * as Random from "effect/Random"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { Buffer } from "node:buffer"
import * as Auth from "../Auth.ts"
import { Credentials, type Shown } from "../Client/connection/credentials.ts"
import { headersOf, redirectOf } from "../Client/rest/requestRules.ts"
import { reasonOfStatus } from "../Client/rest/status.ts"
import * as Backoff from "../Client/sessions/backoff.ts"
import { formatJson, parseJson } from "../Codec/plainData.ts"
import { advice } from "../internal/advice.ts"
import { tooLate } from "../internal/withTimeLimit.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Call, Method, Options } from "./admin.ts"
import { checkClient } from "./optionRules.ts"
import { mayRepeat, reasonOfFailure, type RequestKind } from "./refusals.ts"

export interface Answer {
  readonly status: number
  /** The response's headers, by their names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly body: Buffer
}

export interface RequestOptions {
  /** Whether the request is safe to repeat. By default a GET counts as a read, and all other requests as idempotent. */
  readonly kind?: RequestKind | undefined
  readonly maxRetries?: number | undefined
}

export interface Rest {
  readonly timeout: Duration.Duration
  /** Succeeds for a status of 2xx, whatever the answer holds. */
  readonly exchange: (method: Method, path: string, body?: unknown, options?: RequestOptions) => Call<Answer>
  readonly send: (method: Exclude<Method, "GET">, path: string, body?: unknown, options?: RequestOptions) => Call
  readonly get: <A>(schema: Schema.Decoder<A>, path: string) => Call<A>
  readonly post: <A>(schema: Schema.Decoder<A>, path: string, body?: unknown) => Call<A>
}

/** Fails a call. `named` in `names.ts` later replaces the operation name "admin". */
export const fail = (reason: PulsarError.Reason): Call<never> => Effect.fail(PulsarError.make("admin", reason))
export const invalid = (message: string): Call<never> => fail(new PulsarError.InvalidConfigError({ message }))
export const conflict = (message: string): Call<never> =>
  fail(new PulsarError.NotAllowedError({ message, conflict: "state" }))
export const noSubscription = (name: string): Call<never> =>
  fail(new PulsarError.TopicNotFoundError({ message: `there is no subscription ${JSON.stringify(name)}` }))

/** The limit on concurrent HTTP requests of one admin call. */
export const concurrency = 8
export const doubt = "the change may have been made, so look before you repeat it"

const maxRedirects = 10
const backoff: Backoff.Backoff = { initialMillis: 100, maxMillis: 2000 }

/** The base URL of each host. The failure does not repeat the text, which may hold a secret. */
export const parseAdminUrl = (
  adminUrl: string,
  name = "adminUrl",
  login = "the option auth"
): Result.Result<ReadonlyArray<string>, string> => {
  const text = String(adminUrl).replace(/[\s"']/g, "").replace(/\/+,/g, ",")
  if (text.includes("@")) return Result.fail(`${name} holds a user name; credentials go into ${login}`)
  const scheme = /^https?:\/\//i.exec(text)?.[0] ?? ""
  const [, hosts = "", path = ""] = /^([^/?#]+)([^?#:,]*)$/.exec(text.replaceAll(scheme, "")) ?? []
  const bases = hosts.split(",").map((host) => `${scheme}${host}${path.replace(/(\/admin\/v2)?\/*$/, "")}`)
  return scheme !== "" && !hosts.endsWith(":") && bases.every((base) => URL.canParse(base))
    ? Result.succeed(bases)
    : Result.fail(`${name} is not the address of an admin API; write http://host:8080 or https://host:8443`)
}

const withoutNulls = (value: unknown): unknown =>
  Array.isArray(value)
    ? value.map(withoutNulls)
    : typeof value === "object" && value !== null
    ? Object.fromEntries(
      Object.entries(value).filter(([, part]) => part !== null).map(([name, part]) => [name, withoutNulls(part)])
    )
    : value ?? undefined

/** The JSON of an answer without its nulls, which mean the same as missing fields. Other answers stay text. */
export const contentOf = ({ body }: Answer): unknown => {
  const text = body.toString()
  try {
    return text === "" ? undefined : withoutNulls(parseJson(text))
  } catch {
    return text
  }
}

const notPulsar = (detail: string): Call<never> =>
  fail(
    new PulsarError.ProtocolError({
      message: `the answer does not come from Pulsar's admin API: ${detail.slice(0, 200)}; ${advice.checkAdminUrl}`
    })
  )

export const decode = <A>(schema: Schema.Decoder<A>, content: unknown): Call<A> =>
  Effect.catch(Schema.decodeUnknownEffect(schema)(content), ({ message }) => notPulsar(message))

/**
 * Fails if the response to a change is text or a web page, which means another server: a broker confirms with no body, or
 * with JSON.
 */
const checkConfirmation = (answer: Answer): Call =>
  typeof contentOf(answer) === "string" ? notPulsar("it is a page or a text") : Effect.void

/** Adds to an error that the change may have been made. For requests that must not be repeated. */
const inDoubt = (reason: PulsarError.Reason): PulsarError.Reason =>
  reason._tag === "ServiceNotReadyError"
    ? new PulsarError.ServiceNotReadyError({
      message: `${reason.message}; ${doubt}`
    })
    : reason

export const makeRest = Effect.fnUntraced(function*(
  options: Options,
  http: HttpClient.HttpClient
): Effect.fn.Return<Rest, PulsarError.PulsarError> {
  const { adminUrl, auth = Auth.none, maxRetries, operationTimeout: timeout } = yield* checkClient(options)
  const bases = yield* Effect.catch(Effect.fromResult(parseAdminUrl(adminUrl)), invalid)
  let preferred = 0

  const execute = Effect.fnUntraced(function*(request: HttpClientRequest.HttpClientRequest) {
    const init = Option.getOrUndefined(yield* Effect.serviceOption(FetchHttpClient.RequestInit))
    // Follow redirects manually, because fetch would follow one to another broker without the credentials.
    const response = yield* Effect.provideService(http.execute(request), FetchHttpClient.RequestInit, {
      ...init,
      redirect: "manual"
    })
    return { status: response.status, headers: response.headers, body: Buffer.from(yield* response.arrayBuffer) }
  })

  const follow = Effect.fnUntraced(function*(method: Method, url: URL, shown: Shown, json: string | undefined) {
    const headers = yield* Effect.catch(Effect.fromResult(headersOf(shown)), invalid)
    for (let redirects = 0; redirects <= maxRedirects; redirects++) {
      const request = HttpClientRequest.make(method)(url, { headers })
      const answer: Answer = yield* Effect.catch(
        execute(json === undefined ? request : HttpClientRequest.bodyText(request, json, "application/json")),
        (error) => fail(reasonOfFailure(url.host, error))
      )
      const next = yield* Effect.catch(
        Effect.fromResult(redirectOf(url, answer, advice.checkAdminUrl)),
        (message) => fail(new PulsarError.NotAllowedError({ message }))
      )
      if (next === undefined) return answer
      url = next
    }
    const message = `no broker took the request after ${maxRedirects} redirects`
    return yield* fail(new PulsarError.ServiceNotReadyError({ message }))
  })

  /**
   * Sends the request to the other hosts too, one after another, while the first host is silent, so that this host can't
   * use up the timeout. The first request is not cancelled, since its host may only be slow.
   */
  const askNextHosts = (silent: number, ask: (host: number) => Call<Answer>) =>
    bases.slice(1).map((_, index) => {
      const host = (silent + 1 + index) % bases.length
      return ask(host).pipe(
        Effect.filterOrElse(({ status }) => status < 500, () => Effect.never),
        Effect.catch(() => Effect.never),
        Effect.tap(() => Effect.sync(() => preferred = host)),
        Effect.delay(Duration.toMillis(timeout) * (index + 1) / (bases.length + 1))
      )
    })

  const exchange: Rest["exchange"] = (method, path, body, own) =>
    Effect.suspend(() => {
      const { kind = method === "GET" ? "read" : "idempotent", maxRetries: limit = maxRetries } = own ?? {}
      const json = formatJson(body)
      const credentials = new Credentials(auth)
      let host = preferred
      let last: PulsarError.Reason | undefined
      const attempts = Effect.gen(function*() {
        for (let retries = 0;; retries++) {
          // Forget the previous attempt's error: while a change is in flight, its outcome is unknown.
          const before = last
          if (kind !== "read") last = undefined
          const shown = yield* credentials.show
          const ask = (host: number) =>
            follow(method, new URL(`${bases[host]}${path.startsWith("/") ? "" : "/admin/v2/"}${path}`), shown, json)
          const others = kind === "read" && Duration.isFinite(timeout) ? askNextHosts(host, ask) : []
          const result = yield* Effect.result(Effect.raceAllFirst([ask(host), ...others]))
          const answer = Result.getOrUndefined(result)
          if (answer !== undefined && answer.status < 300) return answer
          last = result._tag === "Failure"
            ? result.failure.reason
            : credentials.refused(reasonOfStatus(result.success.status, credentials.hideIn(`${result.success.body}`)))
          if (last._tag === "AuthenticationError" && last.outdated && before?._tag !== last._tag) continue
          if (last.isRetryable) host = preferred = (host + 1) % bases.length
          if (!mayRepeat(last, kind)) return yield* fail(inDoubt(last))
          if (retries >= limit) return yield* fail(last)
          const asked = Number(answer?.headers["retry-after"]) * 1000 || 0
          yield* Effect.sleep(Math.max(asked, Backoff.delayMillis(backoff, retries, yield* Random.next)))
        }
      })
      return Effect.timeoutOrElse(attempts, {
        duration: timeout,
        orElse: () => {
          preferred = (host + 1) % bases.length
          return fail(last ?? tooLate("admin", timeout).reason)
        }
      })
    })

  const ask = (method: Method) => <A>(schema: Schema.Decoder<A>, path: string, body?: unknown) =>
    Effect.flatMap(exchange(method, path, body), (answer) => decode(schema, contentOf(answer)))

  return {
    timeout,
    exchange,
    send: (...request) => Effect.flatMap(exchange(...request), checkConfirmation),
    get: ask("GET"),
    post: ask("POST")
  }
})
