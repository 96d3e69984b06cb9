/**
 * Each fault at each step of each transfer. A run without faults finds the steps.
 *
 * The suite `costly` gives most transfers one fault of each kind, with the store's own HTTP client and a versioned bucket. `npm run verify -- s3` has
 * all.
 */
import { assert } from "@effect/vitest"
import { Effect, Result, Stream } from "effect"
import { randomBytes } from "node:crypto"
import { ClaimCheck, ClaimCheckStore, Codec } from "../../src/index.ts"
import type { Operation } from "../../src/S3ClaimStore/request.ts"
import type { Limits } from "../../src/S3ClaimStore/upload.ts"
import { logs } from "../support/logs.ts"
import { keyFor } from "./contract.ts"
import { type Answer, type Call, proxy, s3Error, skippingClock, webPage } from "./s3Proxy.ts"
import { clients, isFull, keyOf, limitedStore, MiB, names, stored, storeOf, test, urlOf } from "./s3Suite.ts"

/** `stall` lets the time pass until the client gives up. */
type Fault = (call: Call, stall: () => Promise<void>) => Answer | void | Promise<Answer | void>

const half = (body: Buffer) => body.subarray(0, body.length >> 1)
const flipped = (body: Buffer) => Buffer.from(body.map((byte, at) => at < 2000 ? byte ^ 0x55 : byte))
const otherId = (text: string) => text.replace(/[0-9a-f](?=[^0-9a-f]*$)/, (digit) => digit === "0" ? "1" : "0")

/** Sends half of the body, or a part of the status line if there is none. */
const begin = async ({ forward, outgoing }: Call) => {
  const { body, headers, status } = await forward()
  await new Promise((resolve) =>
    body.length === 0
      ? outgoing.socket!.write("HTTP/1.1 2", resolve)
      : outgoing.writeHead(status, headers).write(half(body), resolve)
  )
}

const someFaults: Record<string, Fault> = {
  "a lost answer": ({ forward, outgoing }) => forward().then(() => void outgoing.destroy()),
  "a cut answer": (call) => begin(call).then(() => void call.outgoing.destroy()),
  "a stall in the answer": (call, stall) => begin(call).then(stall),
  "a web page": () => webPage
}

const allFaults: Record<string, Fault> = {
  ...someFaults,
  "a lost request": ({ outgoing }) => void outgoing.destroy(),
  "a stalled request": (_, stall) => stall(),
  "a stall before the answer": ({ forward }, stall) => forward().then(stall),
  "a short answer that ends well": async ({ forward }) => {
    const { body, headers, status } = await forward()
    delete headers["content-length"]
    return { status, headers, body: half(body) }
  },
  "a web page after the work": ({ forward }) => forward().then(() => webPage),
  "an empty answer": () => ({ status: 200 }),
  "a garbled body": ({ forward }) => forward().then((answer) => ({ ...answer, body: flipped(answer.body) })),
  "a garbled id": async ({ forward, operation }) => {
    const { body, headers, status } = await forward()
    for (const name of ["etag", "x-amz-version-id"]) if (name in headers) headers[name] = otherId(String(headers[name]))
    const isXml = operation !== "GetObject"
    return { status, headers, body: isXml ? String(body).replace(/(?<=<UploadId>).*?(?=<)/, otherId) : body }
  },
  "a garbled request": ({ body, forward, operation }) =>
    forward(operation === "CompleteMultipartUpload" ? body : flipped(body)),
  "an error after the status 200": () => s3Error(200, "InternalError"),
  "a gateway's error after the work": ({ forward }) => forward().then(() => ({ status: 503 })),
  ...Object.fromEntries([408, 409, 429, 500].map((status) => [`the status ${status}`, () => ({ status })]))
}

/** These show only when it is too late to repeat the request: in a later refusal, or in a check of the bytes. */
const mayFail = (transfer: string, operation: Operation, fault: string) =>
  fault === "a garbled id"
    ? /^(CreateMultipartUpload|UploadPart)$/.test(operation)
    : fault === "a garbled body" && operation === "GetObject" && transfer !== "get"

const small = randomBytes(200_000)
const large = randomBytes(5 * MiB + 1)
const timeout = "1000 hours"
const claimOf = (bytes: Uint8Array) => Buffer.concat([Buffer.of(0xac, 1, 1), Buffer.from(keyFor(bytes))])
const pieces = (bytes: Uint8Array) => Stream.make(bytes.subarray(0, 7), bytes.subarray(7))

interface Transfer {
  readonly value: Buffer
  readonly limits?: Partial<Limits>
  /** Whether the value is stored before the fault. */
  readonly isRead?: boolean
  readonly run: (store: ClaimCheckStore.Store) => Effect.Effect<unknown, unknown>
  readonly result: unknown
}

const putOf = (value: Buffer): Transfer => ({
  value,
  run: (store) => Effect.map(ClaimCheck.wrap(Codec.bytes, { store, timeout }).encode(value), ClaimCheck.keyOf),
  result: keyFor(value)
})
const putStream: Transfer = {
  value: large,
  run: (store) => store.putStream(pieces(large), keyOf),
  result: keyFor(large)
}
const readOf = (run: Transfer["run"], result: unknown): Transfer => ({ value: small, isRead: true, run, result })

const transfers: Record<string, Transfer> = {
  "put": putOf(small),
  "put in parts": putOf(large),
  "putStream": putStream,
  ...(isFull && { "putStream with a copy in parts": { ...putStream, limits: { copyBytes: 5 * MiB } } }),
  "get": readOf(
    (store) => Effect.map(ClaimCheck.wrap(Codec.bytes, { store, timeout }).decode(claimOf(small)), keyFor),
    keyFor(small)
  ),
  "getStream": readOf((store) =>
    Stream.runCollect(ClaimCheck.getStream(claimOf(small), { timeout })).pipe(
      Effect.map((all) => keyFor(Buffer.concat(all))),
      Effect.provideService(ClaimCheckStore.ClaimCheckStore, store)
    ), keyFor(small)),
  "size": readOf((store) => store.size(keyFor(small)), small.length),
  "list": readOf((store) => Stream.runCollect(Stream.map(store.list, ({ key }) => key)), [keyFor(small)]),
  "a source that fails": {
    value: large,
    run: (store) => Effect.flip(store.putStream(Stream.concat(pieces(large), Stream.fail("gone")), keyOf)),
    result: "gone"
  }
}

/** Runs a transfer with a fault at the `nth` request of one operation, and checks the bucket. Gives the operations. */
const attempt = Effect.fnUntraced(function*(
  bucket: string,
  prefix: string,
  title: string,
  at?: { readonly operation: Operation; readonly nth: number; readonly fault: string }
) {
  const { isRead, limits, result, run, value } = transfers[title]
  const [clock, log, steps] = [skippingClock(), logs(), [] as Array<Operation>]
  // The limit of another part may expire first.
  const stall = ({ outgoing }: Call) =>
    clock.expireUntil(() => outgoing.destroyed && log.lines.some((line) => line.includes("stalled")))
  let wasMet = false
  const bucketUrl = yield* proxy(urlOf(bucket), (call) => {
    steps.push(call.operation)
    if (call.operation !== at?.operation || steps.filter((step) => step === at.operation).length !== at.nth) {
      return call.forward()
    }
    wasMet = true
    return allFaults[at.fault](call, () => stall(call))
  })
  const name = prefix + keyFor(value)
  if (isRead) yield* (yield* limitedStore({}, { bucketUrl: urlOf(bucket), prefix })).put(keyFor(value), value)
  const store = yield* limitedStore({ partBytes: 5 * MiB, ...limits }, { bucketUrl, prefix })
  const outcome = yield* run(store).pipe(Effect.result, log.within, clock.within)

  const where = `${at?.fault} at ${at?.operation} ${at?.nth}, in ${steps.join(" ")}; ${log.lines.join("; ")}`
  assert.strictEqual(wasMet, at !== undefined, where)
  if (!(Result.isFailure(outcome) && at !== undefined && mayFail(title, at.operation, at.fault))) {
    assert.deepStrictEqual<unknown>(Result.getOrElse(outcome, String), result, where)
    if (result !== "gone") assert.isTrue(value.equals(yield* stored(bucket, name)), where)
  }
  assert.deepStrictEqual((yield* names(prefix, "versions", bucket)).filter((found) => found !== name), [], where)
  // Under a key, the store can't tell its own upload from another process's, and only names it.
  const isNamed = log.lines.some((line) => line.includes(`stays in the bucket, as ${name}`))
  // SeaweedFS copies parts into an upload that it has never started, so nothing shows that the id was wrong.
  const isUnnoticed = at?.fault === "a garbled id" && at.operation === "CreateMultipartUpload" &&
    Result.isSuccess(outcome)
  const uploads = yield* names(prefix, "uploads", bucket)
  assert.deepStrictEqual(uploads.filter((found) => found !== name || !(isNamed || isUnnoticed)), [], where)
  assert.notMatch(log.lines.join(), /stays in the bucket, as \S*\.incoming/, where)
  return steps
}, Effect.scoped)

const runs = [["versioned", "own"], ...isFull ? [["claims", "fetch"] as const] : []] as const

/** Each attempt of an upload in parts hashes megabytes, so the suite `costly` tries only some faults on those. */
const faultsOf = (transfer: string): ReadonlyArray<string> =>
  isFull || transfer === "put" || transfer === "get"
    ? Object.keys(allFaults)
    : transfer.startsWith("put")
    ? ["a lost answer"]
    : Object.keys(someFaults)

export const faults = () => {
  if (isFull) {
    test(
      "with the default limits and the real clock, a stalled part is repeated before the send fails",
      function*(prefix) {
        let parts = 0
        const bucketUrl = yield* proxy(
          urlOf("claims"),
          ({ forward, operation }) => operation === "UploadPart" && ++parts === 1 ? undefined : forward()
        )
        const store = yield* storeOf({ bucketUrl, prefix, requestTimeout: undefined })
        const value = randomBytes(8 * MiB + 1)
        yield* logs().within(ClaimCheck.wrap(Codec.bytes, { store }).encode(value))
        assert.isTrue(value.equals(yield* stored("claims", prefix + keyFor(value))))
      }
    )
  }

  for (const [bucket, client] of runs) {
    for (const title of Object.keys(transfers)) {
      test(`the S3 store survives a fault at each step: ${title} (${bucket}, ${client})`, function*(prefix) {
        const steps = yield* attempt(bucket, `${prefix}0/`, title)
        let run = 0
        for (const [index, operation] of steps.entries()) {
          // After a failure of the source, only the clean-up is certain to be sent and read.
          if (title === "a source that fails" && operation !== "AbortMultipartUpload") continue
          const nth = steps.slice(0, index + 1).filter((step) => step === operation).length
          if (!isFull && operation === "UploadPart" && nth === 1) continue
          for (const fault of faultsOf(title)) {
            // An upload reads only the first bytes of an object, so it never meets this stall.
            if (title.startsWith("put") && operation === "GetObject" && fault === "a stall in the answer") continue
            yield* attempt(bucket, `${prefix}${++run}/`, title, { operation, nth, fault })
          }
        }
        assert.isAbove(run, 0)
      }, clients[client])
    }
  }
}
