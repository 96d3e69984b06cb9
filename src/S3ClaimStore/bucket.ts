/**
 * Requests to one bucket, within their time limits. A status of 200 proves nothing, so each caller says what it expects.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpClient from "effect/http/HttpClient"
import * as Option from "effect/Option"
import * as Schedule from "effect/Schedule"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { logWarning } from "../Warnings/log.ts"
import { extension, lostConnection, refusal, repeats, S3Failure, unexpected } from "./failure.ts"
import type { Headers, Request } from "./request.ts"
import { type Credentials, keysOf, sign } from "./signing.ts"

export interface Answer {
  readonly status: number
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly xml: string
}

/** Takes a value from an answer, or gives undefined if it is not the expected answer. */
export type Reader<A> = (answer: Answer) => A | undefined

/** An HttpClient doesn't report an upload's progress. So a body gets one more `requestTimeout` for each so many bytes. */
const bytesPerTimeout = 3 * 1024 * 1024

/** S3 sends blanks while it completes or copies an object. These limits end an answer that would go on for ever. */
const maxAnswer = { timeouts: 60, bytes: 16 * 1024 * 1024 }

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
  const http = HttpClient.withScope(yield* HttpClient.HttpClient)
  const fetchOptions = Option.getOrUndefined(yield* Effect.serviceOption(FetchHttpClient.RequestInit))
  /** The bytes of all bodies that are being sent, and the allowances of their parts. They share one link. */
  let sendingBytes = 0

  /** Waits for `millis`, asks for `moreMillis` and waits for those too, and then fails. */
  const stall = Effect.fnUntraced(function*(what: string, millis: number, moreMillis = () => 0) {
    yield* Effect.sleep(millis)
    const more = moreMillis()
    if (more > 0) yield* Effect.sleep(more)
    const message = `${what} within ${Duration.format(Duration.millis(Math.round(millis + more)))}`
    yield* logWarning(
      "s3_stalled",
      undefined,
      `a request to the bucket stalled: ${settings.bucketUrl}: ${message}. If it is only slow, raise requestTimeout`
    )
    return yield* new S3Failure({ message, transient: "stall", isInDoubt: true })
  })

  const limitOf = ({ timeouts = 1 }: Request) =>
    Effect.map(
      Schedule.CurrentMetadata,
      (attempt) => Duration.toMillis(settings.requestTimeout) * timeouts * extension(attempt)
    )

  const readText = (body: Stream.Stream<Uint8Array, S3Failure>, limit: number) =>
    Effect.suspend(() => {
      let bytes = 0
      return Stream.runCollect(Stream.takeWhile(body, (piece) => (bytes += piece.length) <= maxAnswer.bytes)).pipe(
        Effect.map((pieces) => Buffer.concat(pieces).toString()),
        Effect.raceFirst(stall("the answer did not end", limit * maxAnswer.timeouts))
      )
    })

  /** Sends a request once. The response stays open until the scope closes. */
  const open = Effect.fnUntraced(function*(request: Request) {
    const limit = yield* limitOf(request)
    const keys = yield* Effect.raceFirst(
      keysOf(settings.credentials),
      Effect.mapError(
        stall("the option credentials gave no result", limit),
        ({ message, transient }) => new S3Failure({ message, transient })
      )
    )
    const signed = yield* sign(request, keys, settings)
    const bytes = request.body?.length ?? 0
    // Parts side by side get as much time together as one after the other, where each has a `requestTimeout` of its own.
    const allowance = request.operation === "UploadPart" ? bytesPerTimeout : 0
    const moreMillis = () => bytes && limit * (sendingBytes - allowance) / bytesPerTimeout
    const response = yield* Effect.acquireUseRelease(
      Effect.sync(() => sendingBytes += bytes + allowance),
      () =>
        http.execute(signed).pipe(
          Effect.provideService(FetchHttpClient.RequestInit, { ...fetchOptions, redirect: "manual" }),
          Effect.provideService(HttpClient.TracerHeaderFilter, () => false),
          Effect.mapError(lostConnection),
          Effect.raceFirst(
            stall(`no answer to ${request.operation}`, limit, moreMillis)
          )
        ),
      () => Effect.sync(() => sendingBytes -= bytes + allowance)
    )
    const silence = stall(`no more of the answer to ${request.operation}`, limit)
    const body = response.stream.pipe(
      Stream.catch((error) =>
        error.reason._tag === "EmptyBodyError" ? Stream.empty : Stream.fail(lostConnection(error))
      ),
      // Only a pull is timed, so a slow reader is no stall.
      (pieces) => Stream.transformPull(pieces, (pull) => Effect.succeed(Effect.raceFirst(pull, silence)))
    )
    const { headers, status } = response
    const secrets = [...Object.values(settings.headers), keys.secretAccessKey, keys.sessionToken || []].flat()
    // S3 can fail a copy or the completion of an upload after it has sent the status 200.
    const xml = Effect.filterOrFail(
      readText(body, limit),
      (xml) => status < 300 && !/<Error[ >]/.test(xml),
      (xml) => refusal(status, xml, secrets)
    )
    if (status >= 300) yield* xml
    return { status, headers: headers as Answer["headers"], body, xml }
  })

  /** Sends a request once, and reads its whole answer. */
  const ask = <A>(request: Request, read: Reader<A>): Effect.Effect<A, S3Failure> =>
    Effect.scoped(Effect.gen(function*() {
      const { headers, status, xml } = yield* open(request)
      return read({ status, headers, xml: yield* xml }) ?? (yield* unexpected(`result of ${request.operation}`))
    }))

  /** Sends a request, and repeats it if that may help. */
  const send = <A>(request: Request, read: Reader<A>, isUnderWay = false): Effect.Effect<A, S3Failure> =>
    Effect.retry(ask(request, read), repeats(() => isUnderWay))

  return { open, ask, send, settings }
})
