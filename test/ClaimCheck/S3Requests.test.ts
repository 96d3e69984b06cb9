/**
 * The S3 store's requests: their headers, their time limits and their secrets. An HttpClient without a server answers them,
 * because no store that runs here refuses a misplaced header.
 */
import { assert, describe, it } from "@effect/vitest"
import { AwsV4Signer } from "aws4fetch"
import { Config, Duration, Effect, Fiber, Redacted, Semaphore, Stream, Tracer } from "effect"
import { HttpClient, type HttpClientRequest, HttpClientResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { inspect } from "node:util"
import * as Content from "../../src/ClaimCheck/content.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import { headersFor, methods, type Operation } from "../../src/S3ClaimStore/request.ts"
import { logs } from "../support/logs.ts"

const sse = "x-amz-server-side-encryption"
const credentials = { accessKeyId: "id", secretAccessKey: "hidden-secret" }
const stored = () => new Response(null, { headers: { etag: `"a"` } })

const storeWith = (
  answer: (request: HttpClientRequest.HttpClientRequest) => Effect.Effect<Response>,
  options: Partial<S3ClaimStore.Options> = {}
) =>
  Effect.provideService(
    S3ClaimStore.make({ bucketUrl: "http://127.0.0.1:1/claims", credentials, ...options }),
    HttpClient.HttpClient,
    HttpClient.make((request) =>
      Effect.map(answer(request), (response) => HttpClientResponse.fromWeb(request, response))
    )
  )

/** Moves the clock on in steps until the effect ends. Signing waits for a promise, so each step lets the event loop turn. */
const inSteps = Effect.fnUntraced(function*<A, E>(effect: Effect.Effect<A, E>, isWaiting: () => boolean) {
  const fiber = yield* Effect.forkChild(effect)
  while (fiber.pollUnsafe() === undefined) {
    yield* Effect.promise(() => new Promise(setImmediate))
    if (isWaiting()) yield* TestClock.adjust("1 second")
  }
  return yield* Fiber.join(fiber)
})

describe("the S3 store's headers", () => {
  const all = Object.keys(methods) as Array<Operation>
  const creating = ["PutObject", "CopyObject", "CreateMultipartUpload"]
  const takers = (given: string, sent = given, isTemporary = false) =>
    all.filter((operation) => headersFor({ operation, name: "a", isTemporary }, { [given]: "v" })[sent] === "v")

  it("a header goes only on the requests that take it", () => {
    for (const header of [sse, `${sse}-aws-kms-key-id`, "x-amz-acl", "x-amz-meta-a", "x-amz-tagging", "content-type"]) {
      assert.deepStrictEqual([takers(header), takers(header, header, true)], [creating, creating], header)
    }
    for (const header of ["x-amz-object-lock-mode", "x-amz-storage-class"]) {
      assert.deepStrictEqual([takers(header), takers(header, header, true)], [creating, []], header)
    }
    for (const header of ["x-amz-request-payer", "x-amz-expected-bucket-owner", "x-gateway-token"]) {
      assert.deepStrictEqual(takers(header), all, header)
    }
    assert.deepStrictEqual(
      takers(`${sse}-customer-key`),
      all.filter((operation) => !/^(Abort|Delete|List)/.test(operation))
    )
    assert.deepStrictEqual(takers("x-amz-bypass-governance-retention"), ["DeleteObject"])
    const copying = ["CopyObject", "UploadPartCopy"]
    assert.deepStrictEqual(
      takers(`${sse}-customer-key`, "x-amz-copy-source-server-side-encryption-customer-key"),
      copying
    )
    assert.deepStrictEqual(takers("x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner"), copying)
  })

  it.effect("the headers are signed, and an empty session token is none", () =>
    Effect.gen(function*() {
      for (const sessionToken of ["", Redacted.make("")]) {
        let sent: Readonly<Record<string, string>> = {}
        const store = yield* storeWith(({ headers }) => Effect.sync(() => (sent = headers, stored())), {
          credentials: { ...credentials, sessionToken },
          headers: { "Content-Type": "text/plain", [sse]: Redacted.make("AES256"), "x-amz-acl": undefined }
        })
        yield* store.put("a", Buffer.from("a"))
        assert.include(sent, {
          "content-type": "text/plain",
          [sse]: "AES256",
          "content-md5": "DMF1ucDxtqgxw5niaXcmYQ=="
        })
        assert.include(
          sent["authorization"],
          `SignedHeaders=content-md5;content-type;host;x-amz-content-sha256;x-amz-date;x-amz-meta-claim-write;${sse},`
        )
      }
    }))

  it.effect("the signature is that of aws4fetch, also after a change of the secret or the region", () =>
    Effect.gen(function*() {
      for (
        const [secretAccessKey, region] of [["a", "eu-west-1"], ["a", "eu-west-1"], ["b", "eu-west-1"], ["b", "auto"]]
      ) {
        const keys = { accessKeyId: "id", secretAccessKey }
        const store = yield* storeWith(({ headers, method, url }) =>
          Effect.promise(async () => {
            const { authorization, "x-amz-date": datetime } = headers
            const signed = /SignedHeaders=(.*?),/.exec(authorization)![1].split(";").filter((name) => name !== "host")
            const request = {
              method,
              url,
              datetime,
              headers: signed.map((name) => [name, headers[name]] as [string, string])
            }
            const signer = new AwsV4Signer({ ...keys, ...request, region, service: "s3", allHeaders: true })
            assert.strictEqual(authorization, await signer.authHeader())
            return stored()
          }), { credentials: keys, region })
        yield* store.put("a", Buffer.from("a"))
      }
    }))

  it.effect("invalid headers are refused, and not shown", () =>
    Effect.gen(function*() {
      const invalid: ReadonlyArray<any> = [
        "a: hidden",
        new Map([["a", "hidden"]]),
        Config.succeed({ a: "hidden" }),
        { "a: hidden": "b" },
        { a: "hidden", A: "hidden" },
        { a: "hidden\r\nb: c" },
        { a: Redacted.make("") },
        { a: ["hidden"] },
        ...["Authorization", "content-md5", "content-encoding", "if-none-match", "x-amz-copy-source", "traceparent"]
          .map((name) => ({
            [name]: "hidden"
          }))
      ]
      for (const headers of invalid) {
        const error = yield* Effect.flip(storeWith(() => Effect.never, { headers }))
        assert.match(error.message, /headers.* it must be/)
        assert.notInclude(inspect(error, { depth: 10 }), "hidden")
      }
    }))

  it.effect("no secret is in an error or a span, even if the store quotes it", () =>
    Effect.gen(function*() {
      const spans: Array<Tracer.Span> = []
      const tracer = Tracer.make({ span: (options) => spans[spans.push(new Tracer.NativeSpan(options)) - 1] })
      const xml = "<Error><Code>InvalidArgument</Code><Message>Bad: hidden&amp;key, hidden-token, a.</Message></Error>"
      const store = yield* storeWith(() => Effect.succeed(new Response(xml, { status: 400 })), {
        credentials: { ...credentials, sessionToken: "hidden-token" },
        headers: { [`${sse}-customer-key`]: Redacted.make("hidden&key"), "x-amz-meta-tier": "a" }
      })
      const error = yield* Effect.flip(store.put("a", Buffer.from("a"))).pipe(Effect.withTracer(tracer))
      assert.include(error.message, "status 400 InvalidArgument: Bad: <redacted>, <redacted>, <redacted>.")
      assert.isNotEmpty(spans)
      const seen = [error, spans.map(({ attributes, status }) => [attributes, status])]
      assert.notMatch(inspect(seen, { depth: 20 }), /hidden|Signature=/)
    }))
})

describe("the S3 store's time limits", () => {
  /** The limits that a call runs into before its timeout, at a store that never answers. */
  const limitsOf = Effect.fnUntraced(function*(
    call: (store: Effect.Success<ReturnType<typeof storeWith>>) => Effect.Effect<unknown, unknown>
  ) {
    const log = logs()
    const store = yield* storeWith(() => Effect.never)
    yield* inSteps(log.within(Effect.flip(call(store))), () => true)
    return log.lines.flatMap((line) => /no answer to (?:Put|Get)Object within (.*?)\./.exec(line)?.[1] ?? [])
  })

  it.effect("a stalled request is repeated with twice the time, and a body has more", () =>
    Effect.gen(function*() {
      assert.deepStrictEqual(yield* limitsOf((store) => store.get("a")), ["10s", "20s"])
      const body = new Uint8Array(2 ** 20)
      assert.deepStrictEqual(yield* limitsOf((store) => store.put("a", body)), ["15s", "30s"])
    }))

  it.effect("uploads that share a slow link don't count as stalled", () =>
    Effect.gen(function*() {
      let requests = 0
      const link = Semaphore.makeUnsafe(1)
      const store = yield* storeWith(() =>
        Effect.suspend(() => (requests++, link.withPermit(Effect.delay(Effect.sync(stored), "12 seconds"))))
      )
      const puts = Effect.forEach(["a", "b", "c", "d"], (key) => store.put(key, new Uint8Array(3 * 2 ** 20)), {
        concurrency: 4
      })
      yield* inSteps(puts, () => requests > 0)
      assert.strictEqual(requests, 4)
    }))

  it.effect("a slow reader is no stall", () =>
    Effect.gen(function*() {
      let requests = 0
      const body = () => ReadableStream.from([Buffer.from("a"), Buffer.from("b")])
      const store = yield* storeWith(() =>
        Effect.sync(() => (requests++, new Response(body(), { headers: { etag: `"a"` } })))
      )
      const pieces = yield* Stream.runCollect(Stream.tap(store.getStream("a"), () => TestClock.adjust("1 hour")))
      assert.deepStrictEqual([String(Buffer.concat(pieces)), requests], ["ab", 1])
    }))

  it.effect("credentials that fail or hang are asked again, and the error has their cause", () =>
    Effect.gen(function*() {
      const failing = Effect.tryPromise(() => Promise.reject(new Error("the vault is sealed")))
      const cases = [
        [failing, "the vault is sealed", 4],
        [Effect.uninterruptible(Effect.never), "credentials gave no result", 3]
      ] as const
      for (const [given, words, times] of cases) {
        let asked = 0
        const store = yield* storeWith(() => Effect.sync(stored), {
          credentials: Effect.suspend(() => (asked++, given))
        })
        const error = yield* inSteps(logs().within(Effect.flip(store.put("a", Buffer.from("a")))), () => true)
        assert.include(error.message, words)
        assert.strictEqual(asked, times)
      }
    }))
})

it.effect("an interrupted upload waits only one requestTimeout for its id, however often its start has stalled", () =>
  Effect.gen(function*() {
    let starts = 0
    const store = yield* storeWith(() => Effect.suspend(() => (starts++, Effect.never)))
    const upload = yield* Effect.forkChild(logs().within(store.put("a", Buffer.alloc(9e6))))
    yield* inSteps(Effect.repeat(Effect.sleep("1 second"), { until: () => starts === 3 }), () => true)
    const [time] = yield* inSteps(Effect.timed(Fiber.interrupt(upload)), () => true)
    assert.closeTo(Duration.toSeconds(time), 10, 1)
  }))

it.effect("the S3 store gives an object's own bytes, whatever length its key states", () =>
  Effect.gen(function*() {
    const body = () => ReadableStream.from(["ab", "cde", "f"].map((text) => Buffer.from(text)))
    const store = yield* storeWith(
      () => Effect.sync(() => new Response(body(), { headers: { "etag": `"a"`, "content-length": "6" } })),
      { requestTimeout: Infinity }
    )
    for (const length of [0, 3, 5, 6, 7, 1e14]) {
      const object = yield* inSteps(store.get(Content.keyOf({ sha256: "0".repeat(64), length })), () => true)
      assert.strictEqual(String(object), "abcdef")
    }
  }))

describe("a bucket that sends neither an ETag nor a request id", () => {
  const stepped = <A, E>(effect: Effect.Effect<A, E>) => inSteps(effect, () => true)
  const patient = { requestTimeout: Infinity }

  for (const [length, statesLength] of [[5, true], [5, false], [2 ** 21, true], [2 ** 21, false]] as const) {
    it.effect(`gives only the ${length} bytes that a key proves, ${statesLength ? "with" : "without"} a length`, () =>
      Effect.gen(function*() {
        const [object, page] = [Buffer.alloc(length, "a"), Buffer.from("hello")]
        const key = Content.keyOf(yield* Content.of(object))
        /** The last body is repeated. */
        const serving = (...bodies: Array<Buffer<ArrayBuffer>>) =>
          storeWith(() =>
            Effect.sync(() => {
              const body = bodies.length > 1 ? bodies.shift()! : bodies[0]
              return new Response(body, { headers: statesLength ? { "content-length": `${body.length}` } : {} })
            }), patient)
        const store = yield* serving(page, object)
        assert.isTrue(object.equals((yield* stepped(store.get(key)))!))
        assert.deepStrictEqual([yield* store.has(key), yield* store.size(key)], [true, length])
        const others = [
          [store, "own-key"],
          [yield* serving(page), key],
          [yield* serving(Buffer.alloc(length, "b")), key]
        ] as const
        for (const [other, name] of others) {
          for (const call of [Effect.asVoid(other.get(name)), Effect.asVoid(other.has(name))]) {
            assert.include((yield* stepped(Effect.flip(call))).message, "check that bucketUrl")
          }
        }
      }))
  }

  it.effect("confirms a put by the mark in the object's metadata", () =>
    Effect.gen(function*() {
      const mark = "x-amz-meta-claim-write"
      const headers: Record<string, string> = { "content-length": "1" }
      const store = yield* storeWith((request) =>
        Effect.sync(() => {
          headers[mark] ??= request.headers[mark]
          return new Response(null, request.method === "HEAD" ? { headers } : {})
        }), patient)
      yield* stepped(store.put("a", Buffer.from("a")))
    }))
})
