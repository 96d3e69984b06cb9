/**
 * Buckets with versions, locks and policies, and the rules of the stores that don't run here.
 */
import { assert } from "@effect/vitest"
import { Deferred, Duration, Effect, Exit, Fiber, Redacted, Stream } from "effect"
import { createHash, randomBytes } from "node:crypto"
import { isStoreOutage } from "../../src/ClaimCheck/errors.ts"
import type { ClaimCheckStore } from "../../src/index.ts"
import { adminRequest } from "../servers/s3.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { keyFor } from "./contract.ts"
import { proxy, s3Error, skippingClock, webPage } from "./s3Proxy.ts"
import { keyOf, limitedStore, MiB, names, stored, storeOf, suite, test, urlOf } from "./s3Suite.ts"

const sse = "x-amz-server-side-encryption"
const md5 = (bytes: Uint8Array) => createHash("md5").update(bytes).digest("base64")

export const customerKeyHeaders = (key = randomBytes(32)) => ({
  [`${sse}-customer-algorithm`]: "AES256",
  [`${sse}-customer-key`]: key.toString("base64"),
  [`${sse}-customer-key-md5`]: md5(key)
})

const [small, large, streamed] = [randomBytes(100), randomBytes(8 * MiB + 1), randomBytes(8 * MiB + 2)]
const keys = [small, large, streamed].map(keyFor)

/** Writes in each of the three ways, and reads the values back. Gives the warnings. */
const roundTrip = Effect.fnUntraced(function*(store: ClaimCheckStore.Store) {
  const log = logs()
  yield* log.within(
    Effect.all([store.put(keys[0], small), store.put(keys[1], large), store.putStream(Stream.make(streamed), keyOf)])
  )
  for (const key of keys) assert.strictEqual(keyFor((yield* store.get(key))!), key)
  assert.strictEqual(yield* store.size(keys[0]), small.length)
  return log.lines
})

const temporaries = (prefix: string, bucket: string) => names(`${prefix}.incoming/`, "versions", bucket)

export const buckets = () => {
  test("the S3 store needs only five rights, and then names the version that it can't delete", function*(prefix) {
    const credentials = suite.server.accounts.fiveRights
    assert.deepStrictEqual(yield* roundTrip(yield* storeOf({ prefix, credentials })), [])
    assert.deepStrictEqual(yield* temporaries(prefix, "claims"), [])

    const warnings = yield* roundTrip(yield* storeOf({ bucketUrl: urlOf("versioned"), prefix, credentials }))
    const [left] = yield* temporaries(prefix, "versioned")
    assert.lengthOf(warnings, 1)
    assert.match(warnings[0], new RegExp(`as ${left}: the version \\S+: status 403.*s3:DeleteObjectVersion`))
    assert.notInclude(yield* names(prefix, "objects", "versioned"), left)
  })

  test("a refusal is an outage of the S3 store, unless it shows an absent or archived object", function*(prefix) {
    const denial = (action: string) =>
      `User: arn:aws:iam::1:user/a is not authorized to perform: ${action} on resource: b`
    const refusals = [
      [403, "AccessDenied", "Access Denied", true],
      [403, "AccessDenied", denial("s3:ListBucket"), false],
      [403, "InvalidObjectState", "", false],
      [403, "AccessDenied", denial("s3:GetObject"), true],
      [403, "AccessDenied", denial("kms:Decrypt"), true],
      [403, "InvalidAccessKeyId", "", true],
      [404, "NoSuchBucket", "", true]
    ] as const
    for (const [status, code, message, isOutage] of refusals) {
      const bucketUrl = yield* proxy(urlOf("claims"), ({ outgoing }) => {
        outgoing.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`)
        return undefined
      })
      const error = yield* Effect.flip((yield* storeOf({ bucketUrl, prefix })).get(keys[0]))
      assert.strictEqual(isStoreOutage(error), isOutage, error.message)
    }
  })

  test("the S3 store names an upload whose id it has lost, if it may not list uploads", function*(prefix) {
    let starts = 0
    const bucketUrl = yield* proxy(urlOf("claims"), async ({ forward, operation, outgoing }) => {
      if (operation === "ListMultipartUploads") return s3Error(403, "AccessDenied")
      const answer = await forward()
      return operation === "CreateMultipartUpload" && ++starts === 1 ? void outgoing.destroy() : answer
    })
    const log = logs()
    yield* log.within((yield* storeOf({ bucketUrl, prefix })).putStream(Stream.make(streamed), keyOf))
    const [left] = yield* names(prefix, "uploads")
    assert.match(log.lines.join(), new RegExp(`as ${left}: perhaps an empty upload.*s3:ListBucketMultipartUploads`))
  })

  test("the S3 store writes to a bucket with Object Lock, and names the locked temporary version", function*(prefix) {
    // Amazon S3 demands the digest. The servers here only check it.
    const bucketUrl = yield* proxy(
      urlOf("locked"),
      ({ body, forward, headers, operation }) =>
        /^(PutObject|UploadPart)$/.test(operation) && headers["content-md5"] !== md5(body)
          ? s3Error(400, "InvalidRequest")
          : forward()
    )
    const warnings = yield* roundTrip(yield* storeOf({ bucketUrl, prefix }))
    assert.lengthOf(warnings, 1)
    assert.include(warnings[0], `as ${(yield* temporaries(prefix, "locked"))[0]}: the version `)
  })

  test("the S3 store meets a policy that demands encryption", function*(prefix) {
    const credentials = suite.server.accounts.mustEncrypt
    const plain = yield* storeOf({ prefix, credentials })
    assert.include((yield* Effect.flip(plain.put("a", small))).message, "AccessDenied")
    const store = yield* storeOf({
      prefix,
      credentials,
      headers: { "X-Amz-Server-Side-Encryption": Redacted.make("AES256") }
    })
    assert.deepStrictEqual(yield* roundTrip(store), [])
    for (const key of keys) {
      const { headers } = yield* Effect.promise(() => adminRequest("HEAD", `${urlOf("claims")}/${prefix}${key}`))
      assert.strictEqual(headers.get(sse), "AES256")
    }
  })

  test("the S3 store encrypts with a customer's key", function*(prefix) {
    const options = { bucketUrl: urlOf("versioned"), prefix, headers: customerKeyHeaders() }
    assert.deepStrictEqual(yield* roundTrip(yield* storeOf(options)), [])
    assert.deepStrictEqual(yield* temporaries(prefix, "versioned"), [])
    const other = yield* storeOf({ ...options, headers: customerKeyHeaders() })
    for (const key of keys) assert.match((yield* Effect.flip(other.get(key))).message, /status 40[03]/)
  })

  test("the S3 store gives no key for an encrypted copy in parts that the bucket has damaged", function*(prefix) {
    for (
      const [headers, account] of [[customerKeyHeaders(), "service"], [{ [sse]: "AES256" }, "mustEncrypt"]] as const
    ) {
      const store = yield* limitedStore({ copyBytes: 5 * MiB }, { prefix: `${prefix}${account}/`, headers }, account)
      const outcome = yield* Effect.result(store.putStream(Stream.make(streamed), keyOf))
      // MinIO copies correctly, and SeaweedFS 4.18 doesn't.
      if (streamed.equals((yield* store.get(keys[2]))!)) assert.strictEqual(outcome._tag, "Success")
      else assert.include(outcome._tag === "Failure" && outcome.failure.message, "has damaged the object")
    }
  })

  test("an upload that is interrupted while the store answers leaves nothing temporary", function*(prefix) {
    for (const step of ["CreateMultipartUpload", "CompleteMultipartUpload", "CopyObject"]) {
      const bucketUrl: string = yield* proxy(urlOf("versioned"), async ({ forward, operation }) => {
        const answer = await forward()
        if (operation === step) upload.interruptUnsafe()
        return answer
      })
      const store = yield* limitedStore({ partBytes: 5 * MiB }, { bucketUrl, prefix })
      const upload = yield* Effect.forkChild(store.putStream(Stream.make(large.subarray(0, 5 * MiB + 1)), keyOf))
      assert.isTrue(Exit.hasInterrupts(yield* Fiber.await(upload)))
      assert.deepStrictEqual(
        [...yield* temporaries(prefix, "versioned"), ...yield* names(prefix, "uploads", "versioned")],
        []
      )
    }
  })

  test("the S3 store publishes nothing to a web server, and takes no page for an object", function*(prefix) {
    const weak = { status: 200, headers: { "etag": `W/"0-2j"`, "content-type": "text/html" } }
    for (const answer of [webPage, weak, { status: 200 }]) {
      const store = yield* storeOf({ bucketUrl: yield* proxy(urlOf("claims"), () => answer), prefix })
      const asLongAsThePage = Buffer.alloc(webPage.body!.length)
      const calls: ReadonlyArray<Effect.Effect<unknown, Error>> = [
        store.put("a", asLongAsThePage),
        store.putStream(Stream.make(small), keyOf),
        store.get("a"),
        store.has("a"),
        store.remove("a"),
        Stream.runDrain(store.list)
      ]
      for (const call of calls) {
        assert.include(
          (yield* skippingClock().within(Effect.flip(call))).message,
          "check that bucketUrl names a bucket"
        )
      }
    }
  })

  test("the S3 store takes no older object for the one that it has failed to write", function*(prefix) {
    const [direct, clock] = [yield* storeOf({ prefix }), skippingClock()]
    let writes = 0
    const bucketUrl = yield* proxy(urlOf("claims"), ({ forward, operation, outgoing, url }) => {
      if (!/^(PutObject|CopyObject|Complete)/.test(operation) || url.pathname.includes(".incoming")) return forward()
      // A write that is under way is repeated until its timeout.
      if (++writes > 5) clock.jump(Duration.hours(7))
      return void outgoing.destroy()
    })
    const store = yield* storeOf({ bucketUrl, prefix })
    yield* roundTrip(direct)
    for (
      const write of [
        store.put(keys[0], small),
        store.put(keys[1], large),
        store.putStream(Stream.make(streamed), keyOf)
      ]
    ) {
      writes = 0
      assert.match((yield* clock.within(Effect.flip(write))).message, /the connection failed|no answer to/)
    }
    yield* until(
      Effect.all([temporaries(prefix, "claims"), names(prefix, "uploads")]),
      (left) => left.flat().length === 0
    )
  })

  test("the S3 store works behind a gateway that removes ETags from objects, and ignores ranges", function*(prefix) {
    let reads = 0
    const bucketUrl = yield* proxy(urlOf("claims"), async ({ forward, headers: asked, outgoing }) => {
      delete asked.range
      const { body, headers: { etag: _, ...headers }, status } = await forward()
      if (body.length === 0 || ++reads > 1) return { status, headers, body }
      outgoing.writeHead(status, headers).write(body.subarray(0, 40), () => outgoing.destroy())
      return undefined
    })
    const store = yield* storeOf({ bucketUrl, prefix })
    yield* store.put("a", small)
    assert.isTrue(small.equals((yield* store.get("a"))!))
  })

  test("a download goes on for as long as it makes progress, also if its object is put again", function*(prefix) {
    const value = randomBytes(5 * MiB + 1)
    const direct = yield* limitedStore({ partBytes: 5 * MiB }, { prefix })
    for (const key of [keyFor(value), "theirs"]) {
      yield* direct.put(key, value)
      let reads = 0
      const bucketUrl = yield* proxy(urlOf("claims"), async ({ forward, outgoing }) => {
        // One request gives another ETag than two parts.
        if (++reads === 13) await adminRequest("PUT", `${urlOf("claims")}/${prefix}${key}`, value)
        const { body, headers, status } = await forward()
        if (reads > 14 || status >= 300) return { status, headers, body }
        outgoing.writeHead(status, headers).write(body.subarray(0, 340_000), () => outgoing.destroy())
        return undefined
      })
      const read = skippingClock().within((yield* storeOf({ bucketUrl, prefix })).get(key))
      if (key === "theirs") assert.include((yield* Effect.flip(read)).message, "status 412")
      else assert.isTrue(value.equals((yield* read)!))
    }
  })

  test("an upload that is under way outlasts an outage of 20 seconds", function*(prefix) {
    const clock = skippingClock()
    const bucketUrl = yield* proxy(
      urlOf("claims"),
      ({ forward, operation, outgoing }) =>
        operation === "UploadPart" && clock.now() < 20_000 ? void outgoing.destroy() : forward()
    )
    const key = yield* clock.within((yield* storeOf({ bucketUrl, prefix })).putStream(Stream.make(streamed), keyOf))
    assert.isTrue(streamed.equals(yield* stored("claims", prefix + key)))
  })

  test(
    "the S3 store joins equal puts, and waits for a store that takes one write of a name per second",
    function*(prefix) {
      const clock = skippingClock()
      let [writes, lastAt] = [0, -Infinity]
      const bucketUrl = yield* proxy(urlOf("claims"), ({ forward }) => {
        if (clock.now() < lastAt + 1000) return s3Error(429, "TooManyRequests")
        ;[writes, lastAt] = [writes + 1, clock.now()]
        return forward()
      })
      const eight = <E, R>(put: (i: number) => Effect.Effect<unknown, E, R>) =>
        clock.within(Effect.all(Array.from({ length: 8 }, (_, i) => put(i)), { concurrency: 8 }))
      const store = yield* storeOf({ bucketUrl, prefix })
      yield* eight(() => store.put("a", Buffer.from(small)))
      assert.strictEqual(writes, 1)
      // Other bytes are another write, and a later put renews the object.
      yield* clock.within(Effect.all([store.put("a", small), store.put("a", randomBytes(100))], { concurrency: 2 }))
      assert.strictEqual(writes, 3)
      lastAt = clock.now() + 20_000
      yield* clock.within(store.put("a", small))
      assert.strictEqual(writes, 4)
    }
  )

  test("the S3 store deletes its temporary object although a cache says that it is absent", function*(prefix) {
    const bucketUrl = yield* proxy(
      urlOf("claims"),
      ({ forward, operation }) => operation === "HeadObject" ? { status: 404 } : forward()
    )
    yield* (yield* storeOf({ bucketUrl, prefix })).putStream(Stream.make(streamed), keyOf)
    assert.deepStrictEqual(yield* temporaries(prefix, "claims"), [])
  })

  test("a joined put takes over when the first is interrupted", function*(prefix) {
    const arrived = yield* Deferred.make<void>()
    const bucketUrl = yield* proxy(
      urlOf("claims"),
      ({ forward }) => Deferred.doneUnsafe(arrived, Effect.void) ? undefined : forward()
    )
    const store = yield* storeOf({ bucketUrl, prefix })
    const first = yield* Effect.forkChild(store.put("a", small))
    yield* Deferred.await(arrived)
    const second = yield* Effect.forkChild(store.put("a", small), { startImmediately: true })
    yield* Fiber.interrupt(first)
    yield* Fiber.join(second)
    assert.isTrue(small.equals(yield* stored("claims", prefix + "a")))
  })

  test(
    "the S3 store deletes its temporary object where a write names a version that doesn't exist, as on R2",
    function*(prefix) {
      const bucketUrl = yield* proxy(urlOf("claims"), async ({ forward, operation, url }) => {
        if (url.searchParams.has("versionId")) return s3Error(501, "NotImplemented")
        const answer = await forward()
        if (/^(Put|Copy|Complete)/.test(operation)) answer.headers["x-amz-version-id"] = "7e60"
        return answer
      })
      assert.deepStrictEqual(yield* roundTrip(yield* storeOf({ bucketUrl, prefix })), [])
      assert.deepStrictEqual(yield* temporaries(prefix, "claims"), [])
    }
  )
}
