/**
 * A proxy in front of a real object store, for faults and for the rules of stores that don't run here, and a clock for both.
 */
import { Clock, Duration, Effect } from "effect"
import * as Http from "node:http"
import * as Https from "node:https"
import type { AddressInfo } from "node:net"
import { buffer } from "node:stream/consumers"
import type { Operation } from "../../src/S3ClaimStore/request.ts"

export interface Answer {
  readonly status: number
  readonly headers?: Http.IncomingHttpHeaders
  readonly body?: Buffer | string
}

export interface Call {
  readonly operation: Operation
  readonly url: URL
  readonly headers: Http.IncomingHttpHeaders
  readonly body: Buffer
  readonly outgoing: Http.ServerResponse
  /** Sends the request on, with its own or another body. */
  readonly forward: (body?: Buffer) => Promise<Required<Answer> & { readonly body: Buffer }>
}

const operationOf = ({ headers, method }: Http.IncomingMessage, { searchParams }: URL): Operation => {
  const [isCopy, isInUpload] = ["x-amz-copy-source" in headers, searchParams.has("uploadId")]
  if (method === "HEAD") return "HeadObject"
  if (method === "DELETE") return isInUpload ? "AbortMultipartUpload" : "DeleteObject"
  if (method === "POST") return isInUpload ? "CompleteMultipartUpload" : "CreateMultipartUpload"
  if (method === "PUT") {
    return isInUpload
      ? isCopy ? "UploadPartCopy" : "UploadPart"
      : isCopy
      ? "CopyObject"
      : "PutObject"
  }
  return searchParams.has("uploads")
    ? "ListMultipartUploads"
    : searchParams.has("list-type")
    ? "ListObjectsV2"
    : "GetObject"
}

export const s3Error = (status: number, code: string, message = ""): Answer => ({
  status,
  body: `<Error><Code>${code}</Code><Message>${message}</Message></Error>`
})

/** What a web server answers for every path and method. */
export const webPage: Answer = {
  status: 200,
  headers: { "content-type": "text/html", "etag": `"5f3a-19"` },
  body: "<html>Welcome</html>"
}

/** `handle` gives the answer, or nothing if it has dealt with the connection itself. */
export type Handler = (call: Call) => Answer | void | Promise<Answer | void>

/** Gives the URL of `bucketUrl`'s bucket behind the proxy. */
export const proxy = (bucketUrl: string, handle: Handler) => {
  const { origin, pathname, protocol } = new URL(bucketUrl)
  const serve = async (incoming: Http.IncomingMessage, outgoing: Http.ServerResponse) => {
    const { headers, method } = incoming
    const [url, body] = [new URL(origin + incoming.url), await buffer(incoming)]
    const forward: Call["forward"] = async (sent = body) => {
      const answer = await new Promise<Http.IncomingMessage>((resolve, reject) =>
        (protocol === "https:" ? Https : Http).request(url, { method, headers }, resolve).on("error", reject).end(sent)
      )
      const { "connection": _, "transfer-encoding": __, ...rest } = answer.headers
      return { status: answer.statusCode!, headers: rest, body: await buffer(answer) }
    }
    const answer = await handle({ operation: operationOf(incoming, url), url, headers, body, outgoing, forward })
    if (answer) outgoing.writeHead(answer.status, answer.headers).end(answer.body)
  }
  return Effect.acquireRelease(
    Effect.callback<Http.Server>((resume) => {
      const server = Http.createServer((incoming, outgoing) =>
        void serve(incoming, outgoing).catch(() => outgoing.destroy())
      )
      server.listen(0, "127.0.0.1", () => resume(Effect.succeed(server)))
    }),
    (server) => Effect.sync(() => server.close().closeAllConnections())
  ).pipe(Effect.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}${pathname}`))
}

/**
 * A clock on which the waits between repeats pass at once, and a time limit only when the test says so. So no result depends
 * on the machine's speed. A wait is shorter than a minute, and the tests set longer limits.
 */
export const skippingClock = () => {
  let now = 0
  const limits = new Set<{ readonly at: number; readonly expire: () => void }>()
  const nanos = () => BigInt(Math.round(now * 1e6))
  const clock: Clock.Clock = {
    currentTimeMillisUnsafe: () => now,
    currentTimeMillis: Effect.sync(() => now),
    currentTimeNanosUnsafe: nanos,
    currentTimeNanos: Effect.sync(nanos),
    monotonicTimeNanosUnsafe: nanos,
    monotonicTimeNanos: Effect.sync(nanos),
    sleep: (duration) =>
      Effect.callback((resume) => {
        const limit = {
          at: now + Duration.toMillis(duration),
          expire: () => {
            limits.delete(limit)
            now = Math.max(now, limit.at)
            resume(Effect.void)
          }
        }
        if (limit.at - now < 60_000) return limit.expire()
        limits.add(limit)
        return Effect.sync(() => void limits.delete(limit))
      })
  }
  return {
    now: () => now,
    within: <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.provideService(effect, Clock.Clock, clock),
    /** Lets so much time pass at once, and the limits within it expire. */
    jump: (time: Duration.Duration) => {
      now += Duration.toMillis(time)
      for (const limit of limits) if (limit.at <= now) limit.expire()
    },
    /** Lets the limits expire in their order, until `isEnough`. */
    expireUntil: async (isEnough: () => boolean) => {
      for (;;) {
        // Let the fibers go as far as they can.
        for (let turn = 0; turn < 50; turn++) await new Promise(setImmediate)
        if (isEnough()) return
        Array.from(limits).toSorted((a, b) => a.at - b.at).at(0)?.expire()
      }
    }
  }
}
