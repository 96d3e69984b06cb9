/**
 * The codec: its framing to the byte, what it stores and when, what it fetches, and how each failure says which object
 * it is about. With stores in memory, and with stores that misbehave.
 */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Schema, Stream } from "effect"
import { TestClock } from "effect/testing"
import { createHash } from "node:crypto"
import { inspect } from "node:util"
import { ClaimCheck, ClaimCheckStore, Codec, PulsarError } from "../../src/index.ts"

const text = (value: string) => new TextEncoder().encode(value)
const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex")
const filled = (size: number, byte = 7) => new Uint8Array(size).fill(byte)
const keyFor = (bytes: Uint8Array) => `sha256-${sha256(bytes)}-${bytes.length}`

/** Runs with a store in memory. */
const withStore = <A, E>(
  body: (store: ClaimCheckStore.Store) => Effect.Effect<A, E>
): Effect.Effect<A, E> =>
  Effect.flatMap(
    ClaimCheckStore.makeMemory,
    (store) => Effect.provideService(body(store), ClaimCheckStore.ClaimCheckStore, store)
  )

const causeOf = (error: PulsarError.EncodeError | PulsarError.DecodeError): ClaimCheck.ClaimCheckError =>
  error.cause as ClaimCheck.ClaimCheckError

const claimOf = (key: string) => new Uint8Array([0xac, 0x01, 0x01, ...text(key)])

describe("ClaimCheck", () => {
  it.effect("golden: an inline frame is AC 01 00 and the bytes, a claim is AC 01 01 and the key", () =>
    withStore((store) =>
      Effect.gen(function*() {
        const codec = ClaimCheck.wrap(Codec.string, { threshold: 5 })
        assert.deepStrictEqual([...(yield* codec.encode("abcd"))!], [0xac, 0x01, 0x00, 0x61, 0x62, 0x63, 0x64])
        const claimed = (yield* codec.encode("abcde"))!
        const key = "sha256-36bbe50ed96841d10443bcb670d6554f0a34b761be67ec9c4a8ad2c0c44ca42c-5"
        assert.deepStrictEqual(claimed, claimOf(key))
        assert.strictEqual(Buffer.from(claimed).subarray(0, 10).toString("hex"), "ac01017368613235362d")
        assert.deepStrictEqual([...(yield* store.get(key))!], [...text("abcde")])
        assert.strictEqual(yield* codec.decode(claimed), "abcde")
      })
    ))

  it.effect("a claim check stores values of at least the threshold, which defaults to 65536; 0 stores all", () =>
    withStore((store) =>
      Effect.gen(function*() {
        const isStored = (codec: Codec.Codec<Uint8Array>, size: number) =>
          Effect.map(codec.encode(filled(size)), (bytes) => ClaimCheck.keyOf(bytes) !== undefined)
        for (const [threshold, size, stored] of [[100, 99, false], [100, 100, true], [0, 0, true], [1, 0, false]]) {
          const codec = ClaimCheck.wrap(Codec.bytes, { threshold: threshold as number })
          assert.strictEqual(yield* isStored(codec, size as number), stored, `${threshold} ${size}`)
        }
        const usual = ClaimCheck.wrap(Codec.bytes)
        assert.strictEqual(usual.threshold, 65_536)
        assert.isFalse(yield* isStored(usual, 65_535))
        assert.isTrue(yield* isStored(usual, 65_536))
        const empty = yield* ClaimCheck.wrap(Codec.bytes, { threshold: 0 }).decode(claimOf(keyFor(new Uint8Array(0))))
        assert.strictEqual(empty.length, 0)
        // Small ones left nothing behind.
        const listed = yield* Stream.runCollect(store.list)
        assert.deepStrictEqual(listed.map(({ size }) => size).sort(), [0, 100, 65_536])
      })
    ))

  it.effect("a claim check decodes messages that were written with another threshold", () =>
    withStore(() =>
      Effect.gen(function*() {
        const value = filled(1000)
        for (const [writes, reads] of [[0, 1e6], [1e6, 0], [1000, 1001]]) {
          const bytes = yield* ClaimCheck.wrap(Codec.bytes, { threshold: writes }).encode(value)
          assert.deepStrictEqual(yield* ClaimCheck.wrap(Codec.bytes, { threshold: reads }).decode(bytes), value)
        }
      })
    ))

  it("keyOf fetches nothing, and finds no key in inline, foreign, truncated or empty bytes", () => {
    assert.strictEqual(ClaimCheck.keyOf(claimOf("a/b")), "a/b")
    assert.strictEqual(ClaimCheck.keyOf(claimOf("ключ")), "ключ")
    const none = [
      new Uint8Array([0xac, 0x01, 0x00, 0x61]),
      text(`{"id":1}`),
      new Uint8Array([0xac, 0x01]),
      new Uint8Array([0xac]),
      new Uint8Array(0),
      new Uint8Array([0xac, 0x01, 0x01]),
      new Uint8Array([0xac, 0x01, 0x02, 0x61]),
      new Uint8Array([0xac, 0x02, 0x01, 0x61]),
      new Uint8Array([0xac, 0x01, 0x01, 0xff]),
      claimOf("a\0b"),
      claimOf("k".repeat(1025))
    ]
    for (const bytes of none) assert.isUndefined(ClaimCheck.keyOf(bytes), Buffer.from(bytes).toString("hex"))
    assert.isUndefined(ClaimCheck.keyOf(null))
  })

  it("describe summarises a payload, and the codec prints its type and threshold", () => {
    assert.strictEqual(ClaimCheck.describe(new Uint8Array([0xac, 1, 0, 9])), "inline, 1 bytes")
    assert.strictEqual(
      ClaimCheck.describe(claimOf(keyFor(filled(3)))),
      `claim of ${keyFor(filled(3))} (3 bytes)`
    )
    assert.strictEqual(ClaimCheck.describe(claimOf("other")), "claim of other")
    assert.match(ClaimCheck.describe(text("{}")), /^not a claim check: /)
    assert.strictEqual(ClaimCheck.describe(null), "no value (a tombstone)")
    const codec = ClaimCheck.wrap(Codec.json(Schema.Struct({ id: Schema.String })), { threshold: 10 })
    assert.strictEqual(String(codec), "ClaimCheck(application/json, threshold 10)")
    assert.strictEqual(inspect(codec), "ClaimCheck(application/json, threshold 10)")
    assert.strictEqual(JSON.parse(JSON.stringify(codec)).threshold, 10)
  })

  it("contentType, schemaInfo and canDecode are those of the wrapped codec", () => {
    const delegate = Codec.json(Schema.Struct({ id: Schema.String }))
    const codec = ClaimCheck.wrap(delegate)
    assert.strictEqual(codec.delegate, delegate)
    assert.strictEqual(codec.contentType, "application/json")
    assert.strictEqual(codec.schemaInfo, delegate.schemaInfo)
    assert.isTrue(codec.canDecode("application/vnd.api+json; charset=utf-8"))
    assert.isFalse(codec.canDecode("text/plain"))
  })

  it.effect("a tombstone passes through a claim check unchanged", () =>
    withStore((store) =>
      Effect.gen(function*() {
        const codec = ClaimCheck.wrap(Codec.nullable(Codec.string), { threshold: 0 })
        assert.isNull(yield* codec.encode(null))
        assert.isNull(yield* codec.decode(null))
        assert.strictEqual((yield* Stream.runCollect(store.list)).length, 0)
        assert.match((yield* Effect.flip(ClaimCheck.wrap(Codec.string).decode(null))).message, /tombstone/)
      })
    ))

  it.effect("inline values are encoded and decoded synchronously, without a store", () =>
    Effect.gen(function*() {
      const codec = ClaimCheck.wrap(Codec.string)
      const encoded = codec.encode("small")
      assert.isTrue(Exit.isExit(encoded))
      assert.isTrue(Exit.isExit(codec.decode(new Uint8Array([0xac, 1, 0, 0x61]))))
      assert.strictEqual(yield* codec.decode(yield* encoded), "small")
    }))

  it.effect("equal values share one stored object, unless keys are unique", () =>
    withStore((store) =>
      Effect.gen(function*() {
        const shared = ClaimCheck.wrap(Codec.bytes, { threshold: 0 })
        assert.deepStrictEqual(yield* shared.encode(filled(9)), yield* shared.encode(filled(9)))
        assert.strictEqual((yield* Stream.runCollect(store.list)).length, 1)
        const own = ClaimCheck.wrap(Codec.bytes, { threshold: 0, keys: "unique" })
        const [first, second] = [yield* own.encode(filled(9)), yield* own.encode(filled(9))]
        assert.notDeepEqual(first, second)
        assert.strictEqual((yield* Stream.runCollect(store.list)).length, 3)
        assert.deepStrictEqual(yield* shared.decode(second), filled(9))
      })
    ))

  describe("claim-check failures name the key", () => {
    const codec = ClaimCheck.wrap(Codec.json(Schema.Struct({ id: Schema.String })), { threshold: 0 })
    const key = keyFor(text("x"))

    it.effect("without a store, storing or fetching a value fails", () =>
      Effect.gen(function*() {
        const decoding = yield* Effect.flip(codec.decode(claimOf(key)))
        assert.strictEqual(causeOf(decoding)._tag, "ClaimNoStoreError")
        assert.strictEqual(causeOf(decoding).key, key)
        assert.include(decoding.message, key)
        assert.include(decoding.message, "ClaimCheckStore")
        const encoding = yield* Effect.flip(codec.encode({ id: "1" }))
        assert.strictEqual(causeOf(encoding)._tag, "ClaimNoStoreError")
        assert.include(encoding.message, keyFor(text(`{"id":"1"}`)))
      }))

    it.effect("a missing object is a retryable ClaimNotFoundError", () =>
      withStore(() =>
        Effect.gen(function*() {
          const error = yield* Effect.flip(codec.decode(claimOf(key)))
          assert.strictEqual(causeOf(error)._tag, "ClaimNotFoundError")
          assert.include(error.message, key)
          assert.isTrue(error.isRetryable)
        })
      ))

    it.effect("an object with a wrong length or digest never reaches the wrapped codec", () =>
      withStore((store) =>
        Effect.gen(function*() {
          const value = text(`{"id":"1"}`)
          const own = keyFor(value)
          yield* store.put(own, text(`{"id":"12"}`))
          const length = causeOf(yield* Effect.flip(codec.decode(claimOf(own))))
          assert.strictEqual(length._tag, "ClaimLengthError")
          assert.include(length, { key: own, expected: 10, actual: 11 })
          yield* store.put(own, text(`{"id":"2"}`))
          const digest = causeOf(yield* Effect.flip(codec.decode(claimOf(own))))
          assert.strictEqual(digest._tag, "ClaimDigestError")
          assert.include(digest, { key: own, actual: sha256(text(`{"id":"2"}`)) })
          assert.isFalse(digest.isRetryable)
        })
      ))

    it.effect("an object whose key has another format is fetched, and only the wrapped codec validates it", () =>
      withStore((store) =>
        Effect.gen(function*() {
          yield* store.put("theirs/1", text(`{"id":"1"}`))
          assert.deepStrictEqual(yield* codec.decode(claimOf("theirs/1")), { id: "1" })
          yield* store.put("theirs/2", text("[]"))
          assert.match((yield* Effect.flip(codec.decode(claimOf("theirs/2")))).message, /doesn't fit its schema/)
        })
      ))

    it.effect("bytes without the claim-check prefix go to the wrapped codec, and need no store", () =>
      Effect.gen(function*() {
        for (const bytes of [[], [0xac], [0xac, 2, 0], [1, 0xac, 1, 0], [0x7b, 0x7d]]) {
          assert.deepStrictEqual([...yield* ClaimCheck.wrap(Codec.bytes).decode(new Uint8Array(bytes))], bytes)
        }
      }))

    it.effect("a damaged claim-check frame is not reported as the wrapped codec's error", () =>
      withStore(() =>
        Effect.gen(function*() {
          for (
            const [bytes, why] of [
              [new Uint8Array([0xac, 0x01]), /2 bytes/],
              [new Uint8Array([0xac, 0x01, 0x07]), /third byte is 07/],
              [new Uint8Array([0xac, 0x01, 0x01]), /empty/],
              [claimOf("a\nb"), /control characters; key "a\\nb"/]
            ] as const
          ) {
            const error = yield* Effect.flip(codec.decode(bytes))
            assert.strictEqual(causeOf(error)._tag, "ClaimFramingError")
            assert.match(error.message, why)
          }
        })
      ))

    it.effect("a store that fails, dies, throws or hangs uninterruptibly gives a store error", () =>
      Effect.gen(function*() {
        const hung = Effect.uninterruptible(Effect.never)
        const stores: ReadonlyArray<Partial<ClaimCheckStore.Store>> = [
          { get: (key) => Effect.fail(new ClaimCheck.ClaimStoreError({ key, operation: "get", message: "disk" })) },
          { get: () => Effect.die(new Error("a bug")) },
          {
            get: () => {
              throw new Error("a bug")
            }
          },
          { get: () => Effect.interrupt },
          { get: () => hung },
          { put: () => hung }
        ]
        const memory = yield* ClaimCheckStore.makeMemory
        for (const wrong of stores) {
          const codec = ClaimCheck.wrap(Codec.string, {
            threshold: 0,
            store: { ...memory, ...wrong },
            timeout: "10 seconds"
          })
          const using: Effect.Effect<unknown, PulsarError.DecodeError | PulsarError.EncodeError> =
            wrong.put === undefined
              ? codec.decode(claimOf(key))
              : codec.encode("x")
          const fiber = yield* Effect.forkChild(Effect.flip(using))
          yield* TestClock.adjust("10 seconds")
          const error = yield* Fiber.join(fiber)
          assert.strictEqual(causeOf(error)._tag, "ClaimStoreError")
          assert.strictEqual(causeOf(error).key, key)
          assert.isTrue(error.isRetryable)
        }
      }))
  })

  it.effect("an object is removed only if it is not shared and its message was certainly not sent", () =>
    withStore((store) =>
      Effect.gen(function*() {
        const refused = PulsarError.make("send", new PulsarError.QueueFullError({ message: "", bound: "memoryLimit" }))
        const timedOut = PulsarError.make("send", new PulsarError.TimeoutError({ message: "", afterMillis: 1 }))
        const own = ClaimCheck.wrap(Codec.bytes, { threshold: 0, keys: "unique", onSendFailed: "remove" })
        const count = Effect.map(Stream.runCollect(store.list), (all) => all.length)

        const bytes = (yield* own.encode(filled(3)))!
        yield* own.onUnsent!(bytes, { error: timedOut, isCertain: false })
        yield* own.onUnsent!(bytes, { error: undefined, isCertain: false })
        assert.strictEqual(yield* count, 1)
        yield* own.onUnsent!(bytes, { error: refused, isCertain: true })
        assert.strictEqual(yield* count, 0)

        const shared = ClaimCheck.wrap(Codec.bytes, { threshold: 0 })
        yield* shared.onUnsent!((yield* shared.encode(filled(3)))!, { error: refused, isCertain: true })
        assert.strictEqual(yield* count, 1)
      })
    ))

  it.effect("onUnsent of the wrapped codec gets its own bytes, whether inline or stored", () =>
    withStore(() =>
      Effect.gen(function*() {
        const told: Array<ReadonlyArray<number>> = []
        const inner: Codec.Codec<Uint8Array> = {
          ...Codec.bytes,
          onUnsent: (bytes) => Effect.sync(() => void told.push([...bytes]))
        }
        const codec = ClaimCheck.wrap(ClaimCheck.wrap(inner, { threshold: 1e6 }), { threshold: 5 })
        for (const value of [filled(1), filled(9)]) {
          yield* codec.onUnsent!((yield* codec.encode(value))!, { error: undefined, isCertain: false })
        }
        assert.deepStrictEqual(told, [[...filled(1)], [...filled(9)]])
      })
    ))

  it("ClaimCheck.wrap refuses invalid options at once", () => {
    for (const threshold of [-1, 1.5, NaN, Infinity]) {
      assert.throws(() => ClaimCheck.wrap(Codec.bytes, { threshold }), /threshold/)
    }
  })

  describe("claim checks of streams", () => {
    const pieces = Stream.fromIterable([filled(10, 1), filled(20, 2), filled(0), filled(5, 3)])
    const whole = Buffer.concat([filled(10, 1), filled(20, 2), filled(5, 3)])

    it.effect("a stream gets the same claim as its bytes, and can be fetched as a stream", () =>
      withStore((store) =>
        Effect.gen(function*() {
          const claim = yield* ClaimCheck.putStream(pieces)
          assert.deepStrictEqual(claim, (yield* ClaimCheck.wrap(Codec.bytes, { threshold: 0 }).encode(whole))!)
          const back = Buffer.concat(yield* Stream.runCollect(ClaimCheck.getStream(claim)))
          assert.isTrue(back.equals(whole))
          const inline = yield* Stream.runCollect(ClaimCheck.getStream(new Uint8Array([0xac, 1, 0, 5])))
          assert.deepStrictEqual([...inline[0]], [5])
          const key = ClaimCheck.keyOf(claim)!
          yield* store.put(key, filled(35))
          const digest = yield* Effect.flip(Stream.runDrain(ClaimCheck.getStream(claim)))
          assert.strictEqual(digest._tag, "ClaimDigestError")
          yield* store.remove(key)
          const missing = yield* Effect.flip(Stream.runDrain(ClaimCheck.getStream(claim)))
          assert.strictEqual(missing._tag, "ClaimNotFoundError")
          const damaged = yield* Effect.flip(Stream.runDrain(ClaimCheck.getStream(new Uint8Array([0xac, 1, 7]))))
          assert.strictEqual(damaged._tag, "ClaimFramingError")
        }).pipe(Effect.provideService(ClaimCheckStore.ClaimCheckStore, store))
      ))

    it.effect("a claim-check payload can be read from a stream that is split anywhere", () =>
      withStore((store) =>
        Effect.gen(function*() {
          const claim = yield* ClaimCheck.putStream(pieces)
          const inline = (yield* ClaimCheck.wrap(Codec.bytes).encode(whole))!
          for (const payload of [claim, inline, whole]) {
            for (const size of [1, 2, 3, 4, 50, 1000]) {
              const cut = Array.from(
                { length: Math.ceil(payload.length / size) },
                (_, i) => payload.subarray(i * size, (i + 1) * size)
              )
              const back = yield* Stream.runCollect(ClaimCheck.getStream(Stream.fromIterable(cut)))
              assert.isTrue(Buffer.concat(back).equals(whole))
            }
          }
          const broken = Stream.concat(Stream.make(inline.subarray(0, 7)), Stream.fail("no more" as const))
          assert.strictEqual(yield* Effect.flip(Stream.runDrain(ClaimCheck.getStream(broken))), "no more")
          assert.lengthOf(Buffer.concat(yield* Stream.runCollect(ClaimCheck.getStream(Stream.empty))), 0)
          const endless = ClaimCheck.getStream(Stream.forever(Stream.make(filled(100))))
          assert.lengthOf(yield* Stream.runCollect(Stream.take(endless, 3)), 3)
          const damaged = Stream.concat(
            Stream.make(new Uint8Array([0xac, 1, 1])),
            Stream.forever(Stream.make(filled(100)))
          )
          assert.strictEqual(
            (yield* Effect.flip(Stream.runDrain(ClaimCheck.getStream(damaged))))._tag,
            "ClaimFramingError"
          )
        }).pipe(Effect.provideService(ClaimCheckStore.ClaimCheckStore, store))
      ))

    it.effect("a store that dies or hangs during a stream is a store error, but a slow source is not", () =>
      Effect.gen(function*() {
        const memory = yield* ClaimCheckStore.makeMemory
        const hung = Effect.uninterruptible(Effect.never)
        const slow = Stream.mapEffect(pieces, (piece) => Effect.as(Effect.sleep("1 hour"), piece))
        const hours = Effect.repeat(TestClock.adjust("1 hour"), { times: 5 })
        const claim = claimOf("k")
        const cases: ReadonlyArray<readonly [Partial<ClaimCheckStore.Store>, boolean]> = [
          [{ getStream: () => Stream.die(new Error("a bug")) }, false],
          [{ getStream: () => Stream.fromEffect(hung) }, false],
          [{ getStream: () => Stream.concat(pieces, Stream.fromEffect(hung)) }, false],
          [{ putStream: () => Effect.die(new Error("a bug")) }, true],
          [{ putStream: () => hung }, true],
          [
            { putStream: (stream) => Effect.andThen(Effect.orDie(Stream.runDrain(Stream.take(stream, 2))), hung) },
            true
          ],
          [{ putStream: (stream) => Effect.andThen(Effect.orDie(Stream.runDrain(stream)), hung) }, true]
        ]
        for (const [wrong, puts] of cases) {
          const using = puts ? ClaimCheck.putStream(slow) : Stream.runDrain(ClaimCheck.getStream(claim))
          const fiber = yield* Effect.forkChild(
            Effect.provideService(Effect.flip(using), ClaimCheckStore.ClaimCheckStore, { ...memory, ...wrong })
          )
          yield* hours
          const error = yield* Fiber.join(fiber)
          assert.strictEqual(error._tag, "ClaimStoreError")
        }
        const stored = yield* Effect.forkChild(
          Effect.provideService(ClaimCheck.putStream(slow), ClaimCheckStore.ClaimCheckStore, memory)
        )
        yield* hours
        assert.strictEqual(ClaimCheck.keyOf(yield* Fiber.join(stored)), keyFor(whole))
      }))

    it.effect("a stream that fails stores no claim-check object", () =>
      withStore((store) =>
        Effect.gen(function*() {
          const failing = Stream.concat(pieces, Stream.fail("no more" as const))
          assert.strictEqual(yield* Effect.flip(ClaimCheck.putStream(failing)), "no more")
          assert.strictEqual((yield* Stream.runCollect(store.list)).length, 0)
        }).pipe(Effect.provideService(ClaimCheckStore.ClaimCheckStore, store))
      ))
  })

  it.effect.prop(
    "property: a claim check round-trips any value, with any thresholds on both sides",
    [Schema.Uint8Array, Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 64 })), Schema.Boolean],
    ([value, threshold, unique]) =>
      withStore(() =>
        Effect.gen(function*() {
          const codec = ClaimCheck.wrap(Codec.bytes, { threshold, keys: unique ? "unique" : "content" } as never)
          const bytes = (yield* codec.encode(value))!
          assert.strictEqual(ClaimCheck.keyOf(bytes) === undefined, value.length < threshold)
          assert.deepStrictEqual([...(yield* codec.decode(bytes))], [...value])
        })
      )
  )

  it.effect.prop(
    "property: a mutated claim-check frame gives a typed error or the wrapped codec's result",
    [
      Schema.String,
      Schema.Boolean,
      Schema.Array(Schema.Struct({ at: Schema.Finite, byte: Schema.Finite })),
      Schema.Uint8Array
    ],
    ([value, stored, mutations, tail]) =>
      withStore(() =>
        Effect.gen(function*() {
          const codec = ClaimCheck.wrap(Codec.string, { threshold: stored ? 0 : 1e9 })
          const bytes = Buffer.concat([(yield* codec.encode(value.toWellFormed()))!, tail])
          for (const { at, byte } of mutations) bytes[Math.abs(Math.trunc(at)) % bytes.length] = byte
          const exit = yield* Effect.result(codec.decode(bytes))
          if (exit._tag === "Failure") assert.strictEqual(exit.failure._tag, "DecodeError")
          else assert.isString(exit.success)
          // Never an exception, whatever the bytes are.
          ClaimCheck.describe(bytes)
        })
      )
  )

  it.effect("interrupting a decode cancels its fetch from the store", () =>
    Effect.gen(function*() {
      const started = yield* Deferred.make<void>()
      let gone = false
      const memory = yield* ClaimCheckStore.makeMemory
      const codec = ClaimCheck.wrap(Codec.bytes, {
        store: {
          ...memory,
          get: () =>
            Effect.andThen(Deferred.succeed(started, undefined), Effect.never).pipe(
              Effect.onInterrupt(() =>
                Effect.sync(() => {
                  gone = true
                })
              )
            )
        }
      })
      const fiber = yield* Effect.forkChild(codec.decode(claimOf("k")))
      yield* Deferred.await(started)
      yield* Fiber.interrupt(fiber)
      assert.isTrue(gone)
    }))
})
