/**
 * The S3 store on a real SeaweedFS, which checks signatures. A proxy in front of it adds the faults that it doesn't have.
 * `npm run verify -- s3` runs this file on MinIO too.
 */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Fiber, Layer, Redacted, Stream } from "effect"
import { randomBytes, randomUUID } from "node:crypto"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { inspect } from "node:util"
import { beforeAll, inject, onTestFinished } from "vitest"
import { ClaimCheck, Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import { exec, run } from "../pulsar/cache.ts"
import { adminRequest } from "../servers/s3.ts"
import { noSeaweed, startSeaweed, weedProgram } from "../servers/seaweed.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { because, isMissing } from "../support/skipping.ts"
import { contract, keyFor } from "./contract.ts"
import { buckets, customerKeyHeaders } from "./s3Buckets.ts"
import { connections } from "./s3Connections.ts"
import { faults } from "./s3Faults.ts"
import { proxy, skippingClock, webPage } from "./s3Proxy.ts"
import {
  clients,
  givenServer,
  isFull,
  keyOf,
  limitedStore,
  MiB,
  names,
  storeOf,
  suite,
  test,
  urlOf
} from "./s3Suite.ts"

const broker = inject("broker")
describe.skipIf("missing" in broker || isMissing(givenServer?.name ?? weedProgram, noSeaweed))("the S3 store", () => {
  if ("missing" in broker) return
  beforeAll(async () => {
    if (givenServer !== undefined) return undefined
    const { stop, ...server } = await startSeaweed()
    suite.server = server
    return stop
  })

  const client = Layer.build(Layer.provide(PulsarClient.layer({ serviceUrl: broker.serviceUrl }), NodeTransport.layer))
  /** A consumer and a producer of a new topic. */
  const endsOf = Effect.fnUntraced(function*<A>(codec: Codec.Codec<A>) {
    const topic = Topic.make(`s3-${randomUUID()}`, { codec })
    const ends = Effect.all({
      consumer: Consumer.make({ topic, subscription: "s" }),
      producer: Producer.make({ topic })
    })
    return { topic, ...yield* Effect.provide(ends, yield* client) }
  })
  const put = (name: string, text = "") =>
    Effect.promise(() =>
      adminRequest("PUT", `${urlOf("claims")}/${name.split("/").map(encodeURIComponent).join("/")}`, text)
    )

  faults()
  buckets()

  test("a store with promises shares its objects, and takes its credentials from a function", function*(prefix) {
    const value = randomBytes(200_000)
    const { consumer, topic } = yield* endsOf(ClaimCheck.wrap(Codec.bytes, { store: yield* storeOf({ prefix }) }))
    yield* Effect.promise(async () => {
      const credentials = async () => suite.server.accounts.service
      const store = await Promises.ClaimCheck.s3Store({ bucketUrl: urlOf("claims"), prefix, credentials })
      const codec = Promises.ClaimCheck.wrap(Codec.bytes, { store })
      await using client = new Promises.Client({ serviceUrl: broker.serviceUrl })
      await (await client.createProducer({ topic: Topic.make(topic.name, { codec }) })).send(value)
    })
    assert.isTrue(value.equals((yield* consumer.receive).value))
    assert.lengthOf(yield* names(prefix), 1)
  })

  connections()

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

    test(`the S3 store repeats a first request three times, and follows no redirect (${name})`, function*(prefix) {
      let statuses: Array<number> = []
      const bucketUrl = yield* proxy(urlOf("claims"), ({ forward, headers, operation }) => {
        // Amazon S3 refuses a request without a length, and SeaweedFS doesn't.
        if (/^(Put|Copy|Create|Upload|Complete)/.test(operation) && !("content-length" in headers)) {
          return { status: 411 }
        }
        return statuses.length > 0
          ? { status: statuses.shift()!, headers: { location: "/claims/elsewhere" } }
          : forward()
      })
      const store = yield* storeOf({ bucketUrl, prefix })
      const key = yield* store.putStream(Stream.make(randomBytes(9 * MiB)), keyOf)
      const failure = skippingClock().within(Effect.map(Effect.flip(store.get(key)), String))
      statuses = [500, 500, 500, 502, 307, 400]
      assert.include(yield* failure, "status 502")
      assert.include(yield* failure, "follows no redirect")
      assert.deepStrictEqual(statuses, [400])
    }, http)

    test(`the S3 store closes the response of a partly read stream (${name})`, function*(prefix) {
      const closed = yield* Deferred.make<void>()
      const bucketUrl = yield* proxy(urlOf("claims"), ({ outgoing }) => {
        outgoing.on("close", () => Deferred.doneUnsafe(closed, Effect.void)).writeHead(200, { etag: `"a"` }).write(
          "the beginning"
        )
      })
      yield* Stream.runHead((yield* storeOf({ bucketUrl, prefix })).getStream("a"))
      yield* Deferred.await(closed)
    }, http)
  }

  test("the S3 store keeps unusual prefixes, and names an object by prefix plus key", function*(own) {
    for (const odd of ["env=prod/", "r&d/", "a (b)/", `it's "--" <+%41?#>ü-`]) {
      const prefix = own + odd
      const store = yield* storeOf({ prefix })
      yield* put(`${prefix}older`, "old")
      assert.strictEqual(String(yield* store.get("older")), "old")
      const key = yield* store.putStream(Stream.make(Buffer.alloc(8 * MiB + 1)), keyOf)
      const listed = yield* Stream.runCollect(store.list)
      assert.deepStrictEqual(listed.map(({ key, size }) => [key, size]), [["older", 3], [key, 8 * MiB + 1]])
      assert.closeTo(listed[0].putAt!, Date.now(), 120_000)
    }
  })

  test("the S3 store copies a stream of several parts when bucketUrl ends in a folder", function*(folder) {
    const store = yield* storeOf({ bucketUrl: `${urlOf("claims")}/${folder}` })
    const key = yield* store.putStream(Stream.make(Buffer.alloc(8 * MiB + 1)), keyOf)
    assert.deepStrictEqual(yield* names(folder), [folder + key])
  })

  // MinIO refuses such a prefix.
  if (givenServer?.name !== "MinIO") {
    test("the S3 store lists no wrong keys when the server changes the prefix", function*(prefix) {
      const store = yield* storeOf({ prefix: `/${prefix}` })
      yield* store.put("key", Buffer.from("a"))
      assert.include((yield* Effect.flip(Stream.runCollect(store.list))).message, "outside the prefix")
    })
  }

  test("the S3 store lists page by page, and skips names that are not keys", function*(prefix) {
    const keys = Array.from({ length: 1003 }, (_, i) => `k${String(i).padStart(4, "0")}`)
    yield* Effect.forEach([...keys, ".incoming/x", "other/y"], (key) => put(prefix + key), { concurrency: 8 })
    const store = yield* storeOf({ prefix })
    assert.deepStrictEqual((yield* Stream.runCollect(store.list)).map(({ key }) => key), keys)
    assert.isFalse(yield* store.removeUnused(keys[0], Infinity))
    assert.strictEqual(yield* store.size(keys[0]), 0)
  })

  test("the S3 store handles sizes around the part size, and copies large objects in parts", function*(prefix) {
    const store = yield* limitedStore({ partBytes: 5 * MiB, copyBytes: 6 * MiB, maxParts: 3 }, { prefix })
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
      const { consumer, producer } = yield* endsOf(ClaimCheck.wrap(Codec.bytes, { store: yield* storeOf({ prefix }) }))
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

  test("no key is published when bucketUrl names a web server", function*(prefix) {
    let isMistyped = true
    const bucketUrl = yield* proxy(urlOf("claims"), ({ forward }) => isMistyped ? webPage : forward())
    const store = yield* storeOf({ bucketUrl, prefix })
    const { consumer, producer } = yield* endsOf(ClaimCheck.wrap(Codec.string, { store, threshold: 0 }))
    assert.match((yield* Effect.flip(producer.send("lost"))).message, /not stored.*check that bucketUrl names a bucket/)
    isMistyped = false
    yield* producer.send("next")
    assert.strictEqual((yield* consumer.receive).value, "next")
  })

  test(
    "the S3 store deletes its temporary object after a refused copy, and abandons a hung clean-up",
    function*(prefix) {
      const [clock, log] = [skippingClock(), logs()]
      let hangs = false
      const bucketUrl = yield* proxy(urlOf("claims"), ({ forward, operation }) => {
        const { length } = log.lines
        if (hangs && operation === "DeleteObject") return clock.expireUntil(() => log.lines.length > length)
        return operation === "CopyObject" ? { status: 403 } : forward()
      })
      const store = yield* storeOf({ bucketUrl, prefix })
      const put = Effect.flip(store.putStream(Stream.make(Buffer.alloc(9 * MiB)), keyOf)).pipe(log.within, clock.within)
      assert.include((yield* put).message, "status 403")
      assert.deepStrictEqual(yield* names(prefix), [])
      hangs = true
      yield* put
      assert.include(log.lines.at(-1), `stays in the bucket, as ${(yield* names(prefix))[0]}: no answer within 1h`)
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
    for (const { message } of yield* calls(yield* storeOf({ bucketUrl: urlOf("mistyped") }))) {
      assert.match(message, /mistyped: status (404 NoSuchBucket|403 AccessDenied)/)
    }
    assert.include(
      (yield* Effect.flip((yield* storeOf({ bucketUrl: urlOf("mistyped") })).get("a"))).message,
      "NoSuchBucket"
    )
    const wrong = { ...suite.server.accounts.service, secretAccessKey: Redacted.make("hidden-secret") }
    for (const { message } of yield* calls(yield* storeOf({ credentials: wrong }))) {
      assert.include(message, "SignatureDoesNotMatch")
    }
    const store = yield* storeOf({})
    assert.strictEqual((yield* Effect.flip(Stream.runDrain(store.getStream("absent"))))._tag, "ClaimNotFoundError")
    for (const key of ["../other/secret", "/etc/passwd", "a?b", "a#b", "A", "..", ".incoming"]) {
      assert.strictEqual((yield* Effect.flip(store.get(key)))._tag, "ClaimKeyError")
    }

    let [asked, tokens] = [0, [] as Array<unknown>]
    const bucketUrl = yield* proxy(urlOf("claims"), ({ headers, outgoing }) => {
      tokens.push(headers["x-amz-security-token"])
      outgoing.destroy()
    })
    const renewed = Effect.sync(() => ({ ...wrong, sessionToken: `hidden-token-${++asked}` }))
    const errors = [
      yield* skippingClock().within(Effect.flip((yield* storeOf({ bucketUrl, credentials: renewed })).get("a"))),
      yield* Effect.flip(storeOf({ credentials: { ...wrong, sessionToken: "hidden\n" } })),
      yield* Effect.flip(storeOf({ bucketUrl: "http://a:hidden@127.0.0.1/claims" })),
      yield* Effect.flip(storeOf({ prefix: "a/../" }))
    ]
    assert.deepStrictEqual(tokens, [1, 2, 3, 4].map((n) => `hidden-token-${n}`))
    assert.notMatch(inspect(errors, { depth: 10 }), /hidden|Signature=/)
  })

  const skipsLarge = because(!isFull, "it streams 200 MB; `npm run verify -- s3` runs it")
  it.skipIf(skipsLarge)("the S3 store doesn't buffer a whole stream in memory", async () => {
    const program = join(import.meta.dirname, "bigStream.ts")
    const { stdout } = await run(process.execPath, [program, JSON.stringify(suite.server), broker.serviceUrl, "200e6"])
    const { growthMiB, isEqual } = JSON.parse(stdout)
    assert.isTrue(isEqual)
    assert.isBelow(growthMiB, 170)
  })

  test("the command line's --store accepts an S3 store", function*(prefix) {
    const headers = customerKeyHeaders()
    const store = yield* storeOf({ prefix, headers })
    const { producer, topic } = yield* endsOf(ClaimCheck.wrap(Codec.string, { store, threshold: 0 }))
    yield* producer.send("needed")
    yield* store.put("orphan", randomBytes(1))
    const { accessKeyId, secretAccessKey, sessionToken = "" } = suite.server.accounts.service
    const { NODE_COMPILE_CACHE, NODE_EXTRA_CA_CERTS } = process.env
    const env = {
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: sessionToken
    }
    const folder = mkdtempSync(join(tmpdir(), "claim-"))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const file = join(folder, "headers")
    writeFileSync(file, Object.entries(headers).map((pair) => `${pair.join(": ")}\r\n`).join(""))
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
          ...["--store", urlOf("claims"), "--store-prefix", prefix, "--json", ...args]
        ], { env: { ...env, NODE_COMPILE_CACHE, NODE_EXTRA_CA_CERTS } })
      )
    assert.include(JSON.parse((yield* claim("show", "--store-headers", file)).stdout), { stored: true, size: 6 })
    writeFileSync(file, "a: b\nhidden-key")
    const invalid = yield* claim("show", "--store-headers", file)
    assert.strictEqual(invalid.code, 2)
    assert.match(invalid.stderr, /^(?!.*hidden).*--store-headers: line 2/s)
    assert.include(JSON.parse((yield* claim("orphans")).stdout), { key: "orphan", deleted: false })
    const refused = yield* claim("orphans", "--older-than", "1h", "--delete")
    assert.deepStrictEqual([refused.code, /lifecycle rule/.test(refused.stderr)], [2, true])
  })
})
