/**
 * The parts of an upload go side by side. The test decides when each is answered, and a part usually has four bytes.
 */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Duration, Effect, Fiber, Queue, Stream } from "effect"
import { HttpClient, HttpClientResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { makeBucket } from "../../src/S3ClaimStore/bucket.ts"
import { makeStore } from "../../src/S3ClaimStore/store.ts"
import { s3Limits } from "../../src/S3ClaimStore/upload.ts"

const xmlOf = (inner: string) => new Response(`<Result>${inner}</Result>`, { headers: { "x-amz-request-id": "1" } })
const turn = Effect.promise(() => new Promise(setImmediate))

const setUp = Effect.fnUntraced(function*(partBytes = 4) {
  const arrivals = yield* Queue.unbounded<number>()
  const open = new Map<number, Deferred.Deferred<number>>()
  /** The requests other than parts, and the parts that were cancelled. */
  const events: Array<string> = []
  const seen = { most: 0, object: "" }
  const http = HttpClient.make(Effect.fnUntraced(function*(request, { searchParams }) {
    const body = () => request.body._tag === "Uint8Array" ? Buffer.from(request.body.body) : Buffer.of()
    const number = Number(searchParams.get("partNumber"))
    if (number === 0) {
      events.push(request.method + (searchParams.has("uploadId") ? " upload" : ""))
      if (body().length > 0) seen.object = String(body()).replace(/<[^>]*>/g, "")
      return HttpClientResponse.fromWeb(
        request,
        /DELETE|HEAD/.test(request.method)
          ? new Response(null, { status: request.method === "HEAD" ? 404 : 204 })
          : xmlOf("<UploadId>u</UploadId><Bucket>b</Bucket><ETag>e</ETag>")
      )
    }
    const answer = yield* Deferred.make<number>()
    seen.most = Math.max(seen.most, open.set(number, answer).size)
    yield* Queue.offer(arrivals, number)
    const status = yield* Deferred.await(answer).pipe(
      Effect.onInterrupt(() => Effect.sync(() => events.push(`cancel ${number}`))),
      Effect.ensuring(Effect.sync(() => open.delete(number)))
    )
    // The ETag is read this late, so it shows a buffer that was filled again too early.
    const headers = { etag: String(body().subarray(0, 4)) }
    return HttpClientResponse.fromWeb(request, new Response(null, { status, headers }))
  }))
  const settings = { bucketUrl: "http://127.0.0.1:1/b", prefix: "", region: "r", headers: {} }
  const bucket = yield* makeBucket({
    ...settings,
    requestTimeout: Duration.seconds(10),
    credentials: Effect.succeed({ accessKeyId: "id", secretAccessKey: "secret" })
  }).pipe(Effect.provideService(HttpClient.HttpClient, http))
  const store = makeStore(bucket, settings, { ...s3Limits, partBytes })
  return {
    events,
    seen,
    put: (bytes: Buffer) => Effect.forkChild(store.put("a", bytes)),
    putStream: (bytes: Buffer) => Effect.forkChild(store.putStream(Stream.make(bytes), () => "a")),
    /** Waits for these parts, in any order. */
    arrive: (...numbers: Array<number>) =>
      Effect.map(
        Effect.replicateEffect(Queue.take(arrivals), numbers.length),
        (arrived) => assert.sameMembers(arrived, numbers)
      ),
    answer: (number: number, status = 200) =>
      Effect.andThen(Effect.suspend(() => Deferred.succeed(open.get(number)!, status)), turn)
  }
})

describe("the parts of an upload", () => {
  const value = Buffer.from("aaaabbbbccccddddeeeef")

  it.effect("a value has its parts under way together, and keeps their order whichever ends first", () =>
    Effect.gen(function*() {
      const { answer, arrive, put, seen } = yield* setUp()
      const upload = yield* put(value)
      yield* arrive(1, 2, 3, 4, 5, 6)
      for (const number of [3, 5, 6, 4, 2, 1]) yield* answer(number)
      yield* Fiber.join(upload)
      assert.deepStrictEqual(seen, { most: 6, object: "1aaaa2bbbb3cccc4dddd5eeee6f" })
    }))

  it.effect("a stream has two parts under way, and fills no part that is being sent", () =>
    Effect.gen(function*() {
      const { answer, arrive, putStream, seen } = yield* setUp()
      const upload = yield* putStream(value)
      yield* Effect.all([arrive(1, 2), answer(1), arrive(3), answer(3), answer(2), arrive(4, 5), answer(4), arrive(6)])
      yield* Effect.all([answer(6), answer(5)])
      yield* Fiber.join(upload)
      assert.deepStrictEqual(seen, { most: 2, object: "1aaaa2bbbb3cccc4dddd5eeee6f" })
    }))

  for (const [call, parts] of [["put", [1, 2, 3, 4, 5, 6]], ["putStream", [1, 2]]] as const) {
    for (const failing of [1, 2, undefined]) {
      const title = failing === undefined ? "an interruption" : `a refusal of part ${failing}`
      it.effect(`${title} cancels the other parts of a ${call}, and then aborts the upload`, () =>
        Effect.gen(function*() {
          const { answer, arrive, events, ...calls } = yield* setUp()
          const upload: Fiber.Fiber<unknown, Error> = yield* calls[call](value)
          yield* arrive(...parts)
          if (failing === undefined) yield* Fiber.interrupt(upload)
          else {
            yield* answer(failing, 403)
            assert.include((yield* Effect.flip(Fiber.join(upload))).message, "status 403")
          }
          assert.sameMembers(events.slice(1, -1), parts.filter((it) => it !== failing).map((it) => `cancel ${it}`))
          assert.strictEqual(events.at(-1), "DELETE upload")
        }))
    }
  }

  for (const call of ["put", "putStream"] as const) {
    it.effect(`large parts of a ${call} go one at a time until one is quick`, () =>
      Effect.gen(function*() {
        const { answer, arrive, seen, ...calls } = yield* setUp(2 ** 19)
        const upload: Fiber.Fiber<unknown, Error> = yield* calls[call](Buffer.alloc(5 * 2 ** 19, "a"))
        for (const number of [1, 2]) yield* Effect.all([arrive(number), TestClock.adjust("10 seconds"), answer(number)])
        yield* arrive(3)
        assert.strictEqual(seen.most, 1)
        yield* Effect.all([answer(3), arrive(4, 5), answer(4), answer(5), Fiber.join(upload)])
      }))
  }
})
