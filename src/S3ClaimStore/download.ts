/**
 * Reading an object. After a fault the download goes on where it stopped, for as long as it makes progress.
 *
 * An answer without the headers of an object may be a gateway's page. It counts only if its bytes have the digest in the key.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { type Content, keyOf, Meter } from "../ClaimCheck/content.ts"
import { CurrentAttempt } from "../ClaimCheck/transfers.ts"
import { type Answer, type Bucket, isObject } from "./bucket.ts"
import { S3Failure, unexpected } from "./failure.ts"
import type { Request } from "./request.ts"

export const lengthIn = (headers: Answer["headers"]): number | undefined =>
  /^\d+$/.test(headers["content-length"] ?? "") ? Number(headers["content-length"]) : undefined

/** Where an answer's bytes begin in the object, and the object's size. A server may ignore the range and send everything. */
const extentOf = ({ headers, status }: Omit<Answer, "xml">) => {
  if (status === 200) return { start: 0, size: lengthIn(headers) }
  const range = status === 206 ? /^bytes (\d+)-\d+\/(\d+)$/.exec(headers["content-range"] ?? "") : null
  return range === null ? undefined : { start: Number(range[1]), size: Number(range[2]) }
}

const replaced = () => new S3Failure({ message: "the object was replaced while it was read" })

const maxPageBytes = 1024 * 1024
const notOfKey = () => unexpected("object with the key's content")

/** Holds a body back until it is proven or too long for a page, so that a page reaches no reader and its request can be repeated. */
const unlessPage = (body: Stream.Stream<Uint8Array, S3Failure>, content: Content) => {
  const [held, meter] = [[] as Array<Uint8Array>, new Meter()]
  const isLong = () => meter.length > maxPageBytes
  return Stream.concat(
    Stream.flatMap(body, (piece) => {
      if (!isLong()) meter.add(piece)
      held.push(piece)
      return isLong() ? Stream.fromArray(held.splice(0)) : Stream.empty
    }),
    Stream.suspend(() =>
      isLong() || keyOf(meter.content()) === keyOf(content) ? Stream.fromArray(held) : Stream.fail(notOfKey())
    )
  )
}

/** One download. `content` is the digest and size in the object's key, if it has them. */
const begin = (bucket: Bucket, name: string, content: Content | undefined) => {
  const request: Request = { operation: "GetObject", name }
  const keySize = content?.length
  /** Set if the download began without the headers of an object. */
  let meter: Meter | undefined
  let [offset, doubtsSize] = [0, keySize !== undefined]
  let object: { readonly size: number | undefined; readonly etag: string | undefined } | undefined

  /** One request for the bytes that are still missing. */
  const rest = Stream.unwrap(Effect.gen(function*() {
    if (offset > 0 && offset === object?.size) return Stream.empty
    // Equal bytes get another ETag when they are encrypted or uploaded in another way, so a content key needs no match.
    const etag = keySize === undefined ? object?.etag : undefined
    const headers = offset === 0 ? {} : { range: `bytes=${offset}-`, ...(etag && { "if-match": etag }) }
    const answer = yield* bucket.open({ ...request, headers })
    const isPlain = !isObject(answer.headers)
    if (offset === 0) meter = isPlain && content !== undefined ? new Meter() : undefined
    const extent = isPlain && meter === undefined ? undefined : extentOf(answer)
    if (extent === undefined || extent.start > offset) return yield* unexpected("result of GetObject")
    const size = extent.size ?? object?.size ?? keySize
    // Ask once more before a wrong size counts as a damaged object, which the claim check then reports.
    if ((doubtsSize || isPlain) && size !== keySize) {
      doubtsSize = false
      return yield* unexpected("object of the key's size")
    }
    if (offset === 0) object = { size, etag: answer.headers["etag"] }
    else if (size !== (object?.size ?? size)) return yield* replaced()
    let position = extent.start
    return (isPlain && answer.status === 200 ? unlessPage(answer.body, content!) : answer.body).pipe(
      Stream.map((piece) => {
        const fresh = piece.subarray(Math.max(0, offset - position))
        position += piece.length
        offset += fresh.length
        meter?.add(fresh)
        return fresh
      }),
      Stream.filter((piece) => piece.length > 0),
      Stream.onEnd(Effect.suspend(() =>
        offset < (size ?? 0)
          ? new S3Failure({ message: `the answer ended after ${offset} of ${size} bytes`, transient: "fault" })
          : Effect.void
      ))
    )
  }))

  const prove = Effect.suspend(() =>
    meter === undefined || keyOf(meter.content()) === keyOf(content!) ? Effect.void : notOfKey()
  )
  return { request, rest, prove, isUnderWay: () => offset > 0 }
}

/** Anyone can send a key with any length, so no more than this is allocated ahead of the bytes. */
const maxReservedBytes = 256 * 1024 * 1024

/** Fetches a whole object. Each piece goes to its place as it arrives, as far as the key's length has room, so none is held twice. */
export const downloadWhole = Effect.fnUntraced(function*(bucket: Bucket, name: string, content: Content | undefined) {
  const { isUnderWay, prove, request, rest } = begin(bucket, name, content)
  const expected = content?.length ?? 0
  let [head, filled] = [undefined as Buffer | undefined, 0]
  const tail: Array<Uint8Array> = []
  const collect = CurrentAttempt.use((attempt) =>
    Stream.runForEachArray(rest, (pieces) => {
      attempt.moved()
      head ??= Buffer.allocUnsafeSlow(expected > maxReservedBytes ? 0 : expected)
      for (const piece of pieces) {
        if (tail.length > 0 || filled + piece.length > head.length) tail.push(piece)
        else head.set(piece, (filled += piece.length) - piece.length)
      }
      return Effect.void
    })
  )
  yield* bucket.queued(request, bucket.watch(request, collect), { isUnderWay })
  yield* prove
  return filled === head?.length && tail.length === 0
    ? head
    : Buffer.concat([head?.subarray(0, filled) ?? [], tail].flat())
})

/** Streams an object. Each pull is an attempt, which needs a place only to send a request. So a slow reader holds none. */
export const download = (
  bucket: Bucket,
  name: string,
  content: Content | undefined
): Stream.Stream<Uint8Array, S3Failure> =>
  Stream.scoped(Stream.fromPull(Effect.map(Effect.scope, (scope) => {
    const { isUnderWay, prove, request, rest } = begin(bucket, name, content)
    let answer: { readonly scope: Scope.Closeable; readonly pull: Effect.Success<ReturnType<typeof open>> } | undefined
    const open = (scope: Scope.Scope) => Scope.provide(Stream.toPull(rest), scope)
    const next = Effect.gen(function*() {
      if (answer === undefined) {
        const own = yield* Scope.fork(scope)
        answer = { scope: own, pull: yield* open(own) }
      }
      return yield* Effect.catchIf(answer.pull, Cause.isDone, () => Effect.undefined)
    })
    const close = Effect.suspend(() => {
      const failed = answer
      answer = undefined
      return failed === undefined ? Effect.void : Scope.close(failed.scope, Exit.void)
    })
    const attempt = Effect.onError(bucket.watch(request, next), () => close)
    return Effect.flatMap(
      bucket.queued(request, attempt, { isUnderWay, bytes: () => answer === undefined ? 0 : undefined }),
      (pieces) => pieces === undefined ? Effect.andThen(prove, Cause.done()) : Effect.succeed(pieces)
    )
  })))
