/**
 * Requests to one bucket, within their time limits. A status of 200 proves nothing, so each caller says what it expects.
 */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpClient from "effect/http/HttpClient"
import * as HttpClientRequest from "effect/http/HttpClientRequest"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import * as Transfers from "../ClaimCheck/transfers.ts"
import { logWarning } from "../Warnings/log.ts"
import { makeConnections } from "./connections.ts"
import { lostConnection, refusal, S3Failure, unexpected } from "./failure.ts"
import type { Headers, Request } from "./request.ts"
import { type Credentials, keysOf, sign } from "./signing.ts"

export interface Answer {
  readonly status: number
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly xml: string
}

/** Takes a value from an answer, or gives undefined if it is not the expected answer. */
export type Reader<A> = (answer: Answer) => A | undefined

/** Socket buffers hide a body's last bytes, so it gets one more `requestTimeout` for each so many. */
const bytesPerTimeout = 2 * 1024 * 1024

const maxAnswerBytes = 16 * 1024 * 1024

/** The limit doubles after each of so many stalls, because the request may only have been slow. */
const maxDoublings = 3

const pieceBytes = 128 * 1024

/** Replaces a request's body with a Stream that tells the attempt how much the socket has taken. */
const inPieces = (signed: HttpClientRequest.HttpClientRequest, body: Uint8Array, attempt: Transfers.Attempt) => {
  const pieces = Stream.map(Stream.range(0, Math.ceil(body.length / pieceBytes) - 1, 1), (index) => {
    attempt.sent(index * pieceBytes)
    return body.subarray(index * pieceBytes, (index + 1) * pieceBytes)
  })
  const contentType = signed.headers["content-type"]
  return HttpClientRequest.bodyStream(signed, pieces, { contentLength: body.length, contentType })
}

/** Whether these headers describe a stored object. A web page may have an ETag too, and a gateway may remove one. */
export const isObject = (headers: Answer["headers"]): boolean =>
  "x-amz-request-id" in headers || ("etag" in headers && !headers["content-type"]?.startsWith("text/html"))

export const confirmsDeletion: Reader<Answer> = (answer) =>
  answer.status === 204 || ("x-amz-request-id" in answer.headers && answer.xml.trim() === "") ? answer : undefined

export type Bucket = Effect.Success<ReturnType<typeof makeBucket>>

export const makeBucket = Effect.fnUntraced(function*(settings: {
  /** The bucket's URL, without a slash at the end. */
  readonly bucketUrl: string
  readonly region: string
  readonly credentials: Effect.Effect<Credentials, unknown>
  readonly headers: Headers
  readonly requestTimeout: Duration.Duration
}) {
  const connections = yield* makeConnections
  const fetchOptions = Option.getOrUndefined(yield* Effect.serviceOption(FetchHttpClient.RequestInit))

  const patienceFor = ({ body, timeouts = 1 }: Request) =>
    Duration.toMillis(settings.requestTimeout) * (timeouts + (body?.length ?? 0) / bytesPerTimeout)

  /** The attempts that wait for the option `credentials`. */
  const unsigned = new WeakSet<Transfers.Attempt>()

  /** Fails a request's `work` when the bucket has been silent for too long. */
  const watch = <A, E, R>(request: Request, work: Effect.Effect<A, E, R>) =>
    Transfers.CurrentAttempt.use((attempt) => {
      const limit = patienceFor(request) * 2 ** Math.min(attempt.request.stalls, maxDoublings)
      attempt.heard()
      return Transfers.watched(work, () => limit - attempt.silence, () => {
        const isInDoubt = !unsigned.has(attempt)
        const what = isInDoubt ? `no answer to ${request.operation}` : "the option credentials gave no result"
        const message = `${what} within ${Duration.format(Duration.millis(Math.round(limit)))}`
        const warning =
          `a request to the bucket stalled: ${settings.bucketUrl}: ${message}. If it is only slow, raise requestTimeout`
        return Effect.andThen(
          logWarning("s3_stalled", undefined, warning),
          new S3Failure({ message, transient: "stall", isInDoubt })
        )
      })
    })

  const readText = (body: Stream.Stream<Uint8Array, S3Failure>) =>
    Effect.suspend(() => {
      let bytes = 0
      return Effect.map(
        Stream.runCollect(Stream.takeWhile(body, (piece) => (bytes += piece.length) <= maxAnswerBytes)),
        (pieces) => Buffer.concat(pieces).toString()
      )
    })

  /** Sends a request once, under `watch`. The response stays open until the scope closes. */
  const open = Effect.fnUntraced(function*(request: Request) {
    const attempt = yield* Transfers.CurrentAttempt
    unsigned.add(attempt)
    const keys = yield* keysOf(settings.credentials)
    unsigned.delete(attempt)
    const signed = yield* sign(request, keys, settings)
    const isWatched = connections.takesStreams && (request.body?.length ?? 0) > pieceBytes
    const response = yield* HttpClient.withScope(connections.client()).execute(
      isWatched ? inPieces(signed, request.body!, attempt) : signed
    ).pipe(
      Effect.provideService(FetchHttpClient.RequestInit, { ...fetchOptions, redirect: "manual" }),
      Effect.provideService(HttpClient.TracerHeaderFilter, () => false),
      Effect.mapError(lostConnection)
    )
    attempt.heard()
    const body = Stream.transformPull(response.stream, (pull) =>
      Effect.succeed(Effect.matchEffect(pull, {
        // A stream's pieces are pulled by later attempts.
        onSuccess: (pieces) => Transfers.CurrentAttempt.useSync((current) => (current.heard(), pieces)),
        onFailure: (error): Effect.Effect<never, S3Failure | Cause.Done> =>
          Cause.isDone(error) || error.reason._tag === "EmptyBodyError" ? Cause.done() : lostConnection(error)
      })))
    const { headers, status } = response
    const secrets = [...Object.values(settings.headers), keys.secretAccessKey, keys.sessionToken || []].flat()
    // S3 can fail a copy or the completion of an upload after it has sent the status 200.
    const xml = Effect.filterOrFail(
      readText(body),
      (xml) => status < 300 && !/<Error[ >]/.test(xml),
      (xml) => refusal(status, xml, secrets)
    )
    if (status >= 300) yield* xml
    return { status, headers: headers as Answer["headers"], body, xml }
  })

  /** Sends a request once, and reads its whole answer. */
  const ask = <A>(request: Request, read: Reader<A>): Effect.Effect<A, S3Failure> =>
    watch(
      request,
      Effect.scoped(Effect.gen(function*() {
        const { headers, status, xml } = yield* open(request)
        return read({ status, headers, xml: yield* xml }) ?? (yield* unexpected(`result of ${request.operation}`))
      }))
    )

  /**
   * Runs the attempts of a request in the store's queue. A request with its own `timeouts` is a clean-up or a long silence of the store.
   * It moves no bytes, so it needs no place.
   */
  const queued = <A, R>(
    request: Request,
    attempt: Effect.Effect<A, S3Failure, R>,
    options?: Pick<Transfers.Request<S3Failure>, "bytes" | "isUnderWay">
  ) =>
    Transfers.request(attempt, {
      bytes: () => request.timeouts === undefined ? request.body?.length ?? 0 : undefined,
      patience: patienceFor(request),
      transientOf: ({ transient }) => transient,
      // The other connections may be forgotten too, or lead to the same sick node.
      onTrouble: connections.renew,
      ...options
    })

  /** Sends a request at its turn, and repeats it if that may help. */
  const send = <A>(request: Request, read: Reader<A>, isUnderWay = false): Effect.Effect<A, S3Failure> =>
    queued(request, ask(request, read), { isUnderWay: () => isUnderWay })

  return { open, watch, ask, queued, send, settings, close: Effect.sync(connections.renew) }
})
