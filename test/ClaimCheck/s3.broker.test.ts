/**
 * The S3 store on a real SeaweedFS, which checks signatures. A proxy in front of it adds the faults that it doesn't have.
 */
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Duration, Effect, Fiber, Redacted, Schedule, type Scope, Stream } from "effect"
import { FetchHttpClient, type HttpClient } from "effect/http"
import { randomBytes, randomUUID } from "node:crypto"
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http"
import type { AddressInfo } from "node:net"
import { join } from "node:path"
import { inspect } from "node:util"
import { afterAll, beforeAll, inject } from "vitest"
import { ClaimCheck, Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import { makeBucket } from "../../src/S3ClaimStore/bucket.ts"
import { makeStore } from "../../src/S3ClaimStore/store.ts"
import { type Limits, s3Limits } from "../../src/S3ClaimStore/upload.ts"
import { exec, run } from "../pulsar/cache.ts"
import { credentials, noSeaweed, type Seaweed, startSeaweed, weedProgram } from "../servers/seaweed.ts"
import { logs } from "../support/logs.ts"
import { isMissing } from "../support/skipping.ts"
import { contract, keyFor } from "./contract.ts"

const broker = inject("broker")
const MiB = 2 ** 20
const keyOf = ({ length, sha256 }: { length: number; sha256: string }) => `sha256-${sha256}-${length}`
const until = <A, E, R>(ask: Effect.Effect<A, E, R>, holds: (value: A) => boolean) =>
  Effect.repeat(ask, { until: (value) => holds(value), schedule: Schedule.spaced(25) })

describe.skipIf("missing" in broker || isMissing(weedProgram, noSeaweed))("the S3 store", () => {
  if ("missing" in broker) return
  let seaweed: Seaweed
  beforeAll(async () => void (seaweed = await startSeaweed()))
  afterAll(() => seaweed?.stop())

  const clients = { node: NodeHttpClient.layerNodeHttp, fetch: FetchHttpClient.layer }
  type Services = HttpClient.HttpClient | PulsarClient.PulsarClient | Scope.Scope
  const test = (
    title: string,
    body: (prefix: string) => Generator<Effect.Effect<unknown, unknown, Services>, void, never>,
    http = clients.node
  ) =>
    it.live(title, () =>
      Effect.scoped(Effect.gen(() => body(`${randomUUID()}/`))).pipe(
        Effect.provide(PulsarClient.layer({ serviceUrl: broker.serviceUrl })),
        Effect.provide([NodeTransport.layer, http])
      ))
  const storeOf = (options: Partial<S3ClaimStore.Options>) =>
    S3ClaimStore.make({ bucketUrl: seaweed.bucketUrl, credentials, ...options })
  const limitedStore = (prefix: string, limits: Partial<Limits>, bucketUrl = seaweed.bucketUrl) =>
    Effect.map(
      makeBucket({ bucketUrl, region: "us-east-1", credentials: Effect.succeed(credentials) }),
      (bucket) => makeStore(bucket, { bucketUrl, prefix }, { ...s3Limits, ...limits })
    )
  /** The names of objects, or of open uploads. */
  const names = (prefix: string, query: "list-type=2" | "uploads" = "list-type=2") =>
    Effect.promise(async () => {
      const found: Array<string> = []
      // One test fills more than a page of the bucket's list.
      for (let page: string | undefined = ""; page !== undefined;) {
        const xml: string = await seaweed.request("GET", `?${query}${page}`)
        found.push(...Array.from(xml.matchAll(/<Key>(.*?)<\/Key>/g), ([, name]) => name))
        const token = /<NextContinuationToken>(.+?)</.exec(xml)?.[1]
        page = token && `&continuation-token=${encodeURIComponent(token)}`
      }
      return found.filter((name) => name.includes(prefix))
    })

  /** `intercept` answers a request itself and gives true, or lets it pass. */
  const proxy = (intercept: (incoming: IncomingMessage, outgoing: ServerResponse, pass: Pass) => unknown) =>
    Effect.acquireRelease(
      Effect.callback<ReturnType<typeof createServer>>((resume) => {
        const server = createServer((incoming, outgoing) => {
          const pass: Pass = (write) =>
            incoming.pipe(
              request(
                seaweed.endpoint + incoming.url,
                { method: incoming.method!, headers: incoming.headers },
                (answer) => {
                  outgoing.writeHead(answer.statusCode!, answer.headers).on("close", () => answer.destroy())
                  write(answer)
                }
              ).on("error", () => outgoing.destroy())
            )
          if (!intercept(incoming, outgoing, pass)) pass((answer) => answer.pipe(outgoing))
        }).listen(0, "127.0.0.1", () => resume(Effect.succeed(server)))
      }),
      (server) => Effect.sync(() => server.close().closeAllConnections())
    ).pipe(Effect.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}/claims`))
  type Pass = (write: (answer: IncomingMessage) => void) => unknown

  for (const [name, http] of Object.entries(clients)) {
    contract(
      `with ${name}`,
      (body) =>
        Effect.suspend(() => storeOf({ prefix: `${randomUUID()}/` })).pipe(
          Effect.flatMap(body),
          Effect.scoped,
          Effect.provide(http)
        )
    )

    test(`the S3 store retries a request three times, and resumes a download (${name})`, function*(prefix) {
      let faults: Array<string> = []
      const bucketUrl = yield* proxy((incoming, outgoing, pass) => {
        // Amazon S3 refuses a request without a length, and SeaweedFS doesn't.
        if (/PUT|POST/.test(incoming.method!) && !("content-length" in incoming.headers)) {
          return outgoing.writeHead(411).end()
        }
        const isCopy = incoming.headers["x-amz-copy-source"] !== undefined
        const fault = faults[0] === "error in 200" && !isCopy ? undefined : faults.shift()
        if (fault === "reset") return outgoing.destroy()
        if (fault === "cut") {
          return pass((answer) => answer.once("data", (some) => outgoing.write(some, () => outgoing.destroy())))
        }
        if (fault === "error in 200") return outgoing.end("<Error><Code>InternalError</Code></Error>")
        return fault && outgoing.writeHead(Number(fault), { location: "/claims/elsewhere" }).end()
      })
      const store = yield* storeOf({ bucketUrl, prefix })
      const bytes = randomBytes(9 * MiB)
      faults = ["reset", "429", "503", "error in 200"]
      const key = yield* store.putStream(Stream.make(bytes), keyOf)
      assert.deepStrictEqual(faults, [])
      faults = ["cut", "500", "cut"]
      assert.isTrue(bytes.equals((yield* store.get(key))!))
      faults = ["500", "500", "500", "502", "left"]
      assert.include((yield* Effect.flip(store.get(key))).message, "status 502")
      faults = ["307", "left"]
      assert.include((yield* Effect.flip(store.get(key))).message, "follows no redirect")
      assert.deepStrictEqual(faults, ["left"])
    }, http)

    test(`the S3 store closes the response of a partly read stream (${name})`, function*(prefix) {
      const closed = yield* Deferred.make<void>()
      const bucketUrl = yield* proxy((_, outgoing) => {
        outgoing.on("close", () => Deferred.doneUnsafe(closed, Effect.void)).write("the beginning")
        return true
      })
      yield* Stream.runHead((yield* storeOf({ bucketUrl, prefix })).getStream("a"))
      yield* Deferred.await(closed)
    }, http)
  }

  test("the S3 store keeps unusual prefixes, and names an object by prefix plus key", function*(own) {
    for (const odd of ["env=prod/", "r&d/", "a (b)/", `it's "--" <+%41?#>ü-`]) {
      const prefix = own + odd
      const store = yield* storeOf({ prefix })
      yield* Effect.promise(() =>
        seaweed.request("PUT", `/${prefix.split("/").map(encodeURIComponent).join("/")}older`, "old")
      )
      assert.strictEqual(String(yield* store.get("older")), "old")
      const key = yield* store.putStream(Stream.make(Buffer.alloc(8 * MiB + 1)), keyOf)
      const listed = yield* Stream.runCollect(store.list)
      assert.deepStrictEqual(listed.map(({ key, size }) => [key, size]), [["older", 3], [key, 8 * MiB + 1]])
      assert.closeTo(listed[0].putAt!, Date.now(), 120_000)
    }
  })

  test("the S3 store copies a stream of several parts when bucketUrl ends in a folder", function*(folder) {
    const store = yield* storeOf({ bucketUrl: `${seaweed.bucketUrl}/${folder}` })
    const key = yield* store.putStream(Stream.make(Buffer.alloc(8 * MiB + 1)), keyOf)
    assert.deepStrictEqual(yield* names(folder), [folder + key])
  })

  test("the S3 store lists no wrong keys when the server changes the prefix", function*(prefix) {
    const store = yield* storeOf({ prefix: `/${prefix}` })
    yield* store.put("key", Buffer.from("a"))
    assert.include((yield* Effect.flip(Stream.runCollect(store.list))).message, "outside the prefix")
  })

  test("the S3 store lists page by page, and skips names that are not keys", function*(prefix) {
    const keys = Array.from({ length: 1003 }, (_, i) => `k${String(i).padStart(4, "0")}`)
    const put = (key: string) => Effect.promise(() => seaweed.request("PUT", `/${prefix}${key}`))
    yield* Effect.forEach([...keys, ".incoming/x", "other/y"], put, { concurrency: 8 })
    const store = yield* storeOf({ prefix })
    assert.deepStrictEqual((yield* Stream.runCollect(store.list)).map(({ key }) => key), keys)
    assert.isFalse(yield* store.removeUnused(keys[0], Infinity))
    assert.strictEqual(yield* store.size(keys[0]), 0)
  })

  test("the S3 store handles sizes around the part size, and copies large objects in parts", function*(prefix) {
    const store = yield* limitedStore(prefix, { partBytes: 5 * MiB, copyBytes: 6 * MiB, maxParts: 3 })
    const keys = []
    for (const size of [0, 5 * MiB, 5 * MiB + 1, 15 * MiB]) {
      const bytes = randomBytes(size)
      const key = yield* store.putStream(Stream.make(bytes.subarray(0, 7), bytes.subarray(7)), keyOf)
      assert.strictEqual(key, keyFor(bytes))
      assert.isTrue(bytes.equals((yield* store.get(key))!))
      yield* store.put("whole", bytes)
      assert.isTrue(bytes.equals((yield* store.get("whole"))!))
      keys.push(key)
    }
    const tooLong = yield* Effect.flip(store.putStream(Stream.make(Buffer.alloc(15 * MiB + 1)), keyOf))
    assert.include(tooLong.message, `at most 3 parts, which are ${15 * MiB} bytes`)
    assert.sameMembers(yield* names(prefix), [...keys, "whole"].map((key) => prefix + key))
    assert.deepStrictEqual(yield* names(prefix, "uploads"), [])
  })

  for (const end of ["fails", "is interrupted"]) {
    test(`leaves no message, object or upload if the source ${end} in part 3`, function*(prefix) {
      const topic = Topic.make(`s3-${randomUUID()}`, {
        codec: ClaimCheck.wrap(Codec.bytes, { store: yield* storeOf({ prefix }) })
      })
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic })
      const [inPart3, fail] = [yield* Deferred.make<void>(), yield* Deferred.make<never, string>()]
      const source = Stream.concat(
        Stream.fromIterable(Array.from({ length: 20 }, () => Buffer.alloc(MiB))),
        Stream.fromEffect(Effect.andThen(Deferred.succeed(inPart3, undefined), Deferred.await(fail)))
      )
      const sending = yield* Effect.forkChild(producer.sendStream(source, { length: 30 * MiB }))
      yield* Deferred.await(inPart3)
      assert.lengthOf(yield* names(prefix, "uploads"), 1)
      if (end === "fails") {
        yield* Deferred.fail(fail, "the disk is gone")
        assert.strictEqual(yield* Effect.flip(Fiber.join(sending)), "the disk is gone")
      } else yield* Fiber.interrupt(sending)
      yield* until(names(prefix, "uploads"), (uploads) => uploads.length === 0)
      assert.deepStrictEqual(yield* names(prefix), [])
      yield* producer.send(Buffer.from("next"))
      assert.strictEqual(Buffer.from((yield* consumer.receive).value).toString(), "next")
    })
  }

  test(
    "the S3 store deletes its temporary object after a refused copy, and abandons a hung clean-up",
    function*(prefix) {
      let hangs = false
      const bucketUrl = yield* proxy(({ headers, method }, outgoing) =>
        headers["x-amz-copy-source"] === undefined ? hangs && method === "DELETE" : outgoing.writeHead(403).end()
      )
      const store = yield* limitedStore(prefix, { cleanupTimeout: Duration.seconds(2) }, bucketUrl)
      const put = Effect.flip(store.putStream(Stream.make(Buffer.alloc(9 * MiB)), keyOf))
      assert.include((yield* put).message, "status 403")
      assert.deepStrictEqual(yield* names(prefix), [])
      hangs = true
      const log = logs()
      yield* log.within(put)
      assert.match(log.lines.join(), /stays in the bucket, as .*\.incoming.*no answer within/)
    }
  )

  test("the S3 store has distinct errors for a wrong bucket, secret and key, and never shows the secret", function*() {
    const calls = ({ get, getStream, has, list, put }: Effect.Success<ReturnType<typeof storeOf>>) =>
      Effect.forEach([
        get("a"),
        has("a"),
        put("a", randomBytes(1)),
        Stream.runDrain(getStream("a")),
        Stream.runDrain(list)
      ], Effect.flip<unknown, Error, never>)
    for (const { message } of yield* calls(yield* storeOf({ bucketUrl: `${seaweed.endpoint}/mistyped` }))) {
      assert.match(message, /mistyped: status (404 NoSuchBucket|403 AccessDenied)/)
    }
    assert.include(
      (yield* Effect.flip((yield* storeOf({ bucketUrl: `${seaweed.endpoint}/mistyped` })).get("a"))).message,
      "NoSuchBucket"
    )
    const wrong = { ...credentials, secretAccessKey: Redacted.make("hidden-secret") }
    for (const { message } of yield* calls(yield* storeOf({ credentials: wrong }))) {
      assert.include(message, "SignatureDoesNotMatch")
    }
    const store = yield* storeOf({})
    assert.strictEqual((yield* Effect.flip(Stream.runDrain(store.getStream("absent"))))._tag, "ClaimNotFoundError")
    for (const key of ["../other/secret", "/etc/passwd", "a?b", "a#b", "A", "..", ".incoming"]) {
      assert.strictEqual((yield* Effect.flip(store.get(key)))._tag, "ClaimKeyError")
    }

    let [asked, tokens] = [0, [] as Array<unknown>]
    const bucketUrl = yield* proxy(({ headers }, outgoing) =>
      tokens.push(headers["x-amz-security-token"]) && outgoing.destroy()
    )
    const renewed = Effect.sync(() => ({ ...wrong, sessionToken: `hidden-token-${++asked}` }))
    const errors = [
      yield* Effect.flip((yield* storeOf({ bucketUrl, credentials: renewed })).get("a")),
      yield* Effect.flip(storeOf({ credentials: { ...wrong, sessionToken: "hidden\n" } })),
      yield* Effect.flip(storeOf({ bucketUrl: "http://a:hidden@127.0.0.1/claims" })),
      yield* Effect.flip(storeOf({ prefix: "a/../" }))
    ]
    assert.deepStrictEqual(tokens, [1, 2, 3, 4].map((n) => `hidden-token-${n}`))
    assert.notMatch(inspect(errors, { depth: 10 }), /hidden|Signature=/)
  })

  it("the S3 store doesn't buffer a whole stream in memory", async () => {
    const program = join(import.meta.dirname, "bigStream.ts")
    const { stdout } = await run(process.execPath, [program, seaweed.bucketUrl, broker.serviceUrl, "200e6"])
    const { growthMiB, isEqual } = JSON.parse(stdout)
    assert.isTrue(isEqual)
    assert.isBelow(growthMiB, 170)
  })

  test("the command line's --store accepts an S3 store", function*(prefix) {
    const store = yield* storeOf({ prefix })
    const topic = Topic.make(`s3-${randomUUID()}`, { codec: ClaimCheck.wrap(Codec.string, { store, threshold: 0 }) })
    yield* Consumer.make({ topic, subscription: "keeps" })
    yield* (yield* Producer.make({ topic })).send("needed")
    yield* store.put("orphan", randomBytes(1))
    const env = { AWS_ACCESS_KEY_ID: credentials.accessKeyId, AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey }
    const claim = (command: string, ...args: ReadonlyArray<string>) =>
      Effect.promise(() =>
        exec(process.execPath, [
          ...[
            join(import.meta.dirname, "../../src/cli/main.ts"),
            "claim",
            command,
            topic.name,
            "--url",
            broker.serviceUrl
          ],
          ...["--store", seaweed.bucketUrl, "--store-prefix", prefix, "--json", ...args]
        ], { env: { ...env, NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] } })
      )
    assert.include(JSON.parse((yield* claim("show")).stdout), { stored: true, size: 6 })
    assert.include(JSON.parse((yield* claim("orphans")).stdout), { key: "orphan", deleted: false })
    const refused = yield* claim("orphans", "--older-than", "1h", "--delete")
    assert.deepStrictEqual([refused.code, /lifecycle rule/.test(refused.stderr)], [2, true])
  })
})
