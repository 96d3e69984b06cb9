/**
 * One request to a host of an `http://` or `https://` service URL: credentials, redirects, the time limit, and the
 * reason of a refusal. It knows no path of the API, and leaves retries to its callers, as the binary protocol does.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import type { Auth } from "../../Auth.ts"
import { Completion } from "../../internal/completion.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Transport } from "../../Transport.ts"
import { timedOut, unanswered, withHint } from "../connection/connectionErrors.ts"
import { Credentials } from "../connection/credentials.ts"
import { permanentRejectionOf, withRemedy } from "../connection/serverError.ts"
import { type Path, redirectLoop } from "../lookup/anyHost.ts"
import * as ServiceUrl from "../lookup/serviceUrl.ts"
import { headersOf, redirectOf } from "./requestRules.ts"
import type { Response } from "./response.ts"
import * as Sockets from "./sockets.ts"
import { reasonIn, reasonOfStatus, wordsOf } from "./status.ts"

export interface Options extends Omit<Sockets.Options, "tls"> {
  /** The cluster's current settings. */
  readonly cluster: () => {
    readonly url: ServiceUrl.ServiceUrl
    readonly auth: Auth
    readonly tls: ReturnType<Sockets.Options["tls"]>
    readonly listenerName: string | undefined
  }
  /** Done when the client switches to another cluster. */
  readonly left: Completion
  readonly operationTimeout: Duration.Duration
  readonly maxRedirects: number
  readonly clientVersion: string
}

export interface Question<A> {
  readonly operation: string
  /** The topic or namespace to name in errors. */
  readonly about: string
  readonly path: string
  /** Undefined for JSON that is not the expected answer. */
  readonly read: (json: unknown) => A | undefined
}

export type Ask = <A>(
  host: ServiceUrl.HostPort,
  question: Question<A>,
  path: Path
) => Effect.Effect<A, PulsarError.PulsarError>

const remedy = "check the service URL"

/** A gateway in front of the brokers may send these statuses, and they mean the same as from a broker. */
const isForAnyServer = (status: number): boolean => status >= 500 || [401, 408, 429].includes(status)

const errorOf = (
  { about, operation }: Question<unknown>,
  url: URL,
  { body, status }: Response,
  credentials: Credentials
): PulsarError.PulsarError => {
  if (status < 300 || (!isForAnyServer(status) && reasonIn(body) === undefined)) {
    const words = status < 300 ? "" : `: ${wordsOf(body).slice(0, 200)}`
    if (status === 403) {
      const message = `a gateway at ${url.host} refuses the request (HTTP 403${words}); ` +
        "give this client the permission for /lookup and /admin there, or check the option auth"
      // As a failure to connect, it lets the client try its other hosts and clusters.
      return PulsarError.make("connect", new PulsarError.AuthorizationError({ message }))
    }
    // Another server's 404 must not look like a deleted topic, which would end a producer or consumer for good.
    return Sockets.notPulsar(`the answer of ${url.host} is not Pulsar's (HTTP ${status}${words}); ${remedy}`)
  }
  const reason = permanentRejectionOf(wordsOf(body)) ?? credentials.refused(reasonOfStatus(status, body))
  return PulsarError.make(
    operation,
    reason._tag === "TopicNotFoundError"
      ? new PulsarError.TopicNotFoundError({ message: withRemedy(reason.message) })
      : reason,
    about
  )
}

const ofRedirected = withHint(
  "the request was redirected there, so this client must reach the web ports of all brokers"
)

export const make = Effect.fnUntraced(
  function*(options: Options): Effect.fn.Return<Ask, never, Scope.Scope | Transport> {
    const { clientVersion, cluster, connectTimeout, left, maxRedirects, operationTimeout } = options
    const { hosts, tls, webPath = "" } = cluster().url
    const get = yield* Sockets.make({ ...options, tls: () => cluster().tls })
    const ended = new Completion<never, PulsarError.PulsarError>()
    const end = (error: PulsarError.PulsarError) => Effect.sync(() => ended.resolve(Effect.fail(error)))
    const switched = new PulsarError.ConnectionError({ message: "the client has switched to another cluster" })
    yield* Effect.forkScoped(Effect.andThen(left.await, end(PulsarError.make("connection", switched))), {
      startImmediately: true
    })
    yield* Effect.addFinalizer(() => end(PulsarError.alreadyClosed("connect", "the client is closed")))
    // HTTP has no handshake that would expose a frozen host early. So leave time to ask the next hosts.
    const timeout = Duration.millis(Math.ceil(Duration.toMillis(operationTimeout) / Math.min(hosts.length, 3)))

    const follow = Effect.fnUntraced(function*<A>(host: ServiceUrl.HostPort, question: Question<A>, path: Path) {
      let url = new URL(`${tls ? "https" : "http"}://${ServiceUrl.format(host)}${webPath}${question.path}`)
      const credentials = new Credentials(cluster().auth)
      const shown = yield* Effect.timeoutOrElse(credentials.show, {
        duration: connectTimeout,
        orElse: () => Effect.fail(timedOut("connect", `there were no credentials for ${url.host}`, connectTimeout))
      })
      const auth = yield* Effect.mapError(
        Effect.fromResult(headersOf(shown)),
        (it) => PulsarError.invalidConfig("connect", it)
      )
      const headers = { ...auth, accept: "application/json", "user-agent": clientVersion }
      while (true) {
        const response = yield* Effect.mapError(
          get(url, headers),
          (error) => path.redirects === 0 ? error : ofRedirected(error)
        )
        const next = yield* Effect.mapError(Effect.fromResult(redirectOf(url, response, remedy)), Sockets.notPulsar)
        if (next === undefined) {
          const json: unknown = Result.getOrUndefined(Result.try(() => JSON.parse(response.body)))
          return (response.status === 200 ? question.read(json) : undefined) ??
            (yield* errorOf(question, url, { ...response, body: credentials.hideIn(response.body) }, credentials))
        }
        if (path.redirects++ >= maxRedirects) {
          return yield* redirectLoop(question.operation, question.about, maxRedirects)
        }
        url = next
      }
    })

    return (host, question, path) =>
      Effect.raceFirst(ended.await, follow(host, question, path)).pipe(
        Effect.timeoutOrElse({
          duration: timeout,
          orElse: () => Effect.fail(unanswered(question.operation, question.about, timeout))
        })
      )
  }
)
