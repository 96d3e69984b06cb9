import { assert, describe, it } from "@effect/vitest"
import { Effect, type Scope, Stream } from "effect"
import { createHash, randomBytes } from "node:crypto"
import { ClaimCheck, ClaimCheckStore, Codec } from "../../src/index.ts"
import { refilled } from "../guarantees/sendingWays.ts"

export const keyFor = (bytes: Uint8Array) =>
  `sha256-${createHash("sha256").update(bytes).digest("hex")}-${bytes.length}`

/** What every store does. */
export const contract = (
  name: string,
  withStore: <A, E>(
    body: (store: ClaimCheckStore.Store) => Effect.Effect<A, E, Scope.Scope>
  ) => Effect.Effect<A, unknown>
) =>
  describe(name, () => {
    it.live("the store puts, gets, checks and removes objects, whole and as streams", () =>
      withStore((store) =>
        Effect.gen(function*() {
          const bytes = randomBytes(300_000)
          const key = keyFor(bytes)
          assert.isFalse(yield* store.has(key))
          assert.isUndefined(yield* store.get(key))
          assert.isUndefined(yield* store.size(key))
          yield* store.remove(key)
          const missing = yield* Effect.flip(Stream.runDrain(store.getStream(key)))
          assert.strictEqual(missing._tag, "ClaimNotFoundError")
          assert.strictEqual(missing.key, key)

          yield* store.put(key, bytes)
          yield* store.put(key, bytes)
          assert.isTrue(yield* store.has(key))
          assert.strictEqual(yield* store.size(key), bytes.length)
          assert.isTrue(bytes.equals((yield* store.get(key))!))
          assert.deepStrictEqual((yield* Stream.runCollect(store.list)).map(({ key }) => key), [key])

          const streamed = randomBytes(200_000)
          const pieces = Stream.fromIterable([streamed.subarray(0, 70_000), streamed.subarray(70_000)])
          const second = yield* store.putStream(pieces, ({ length, sha256 }) => `sha256-${sha256}-${length}`)
          assert.strictEqual(second, keyFor(streamed))
          assert.isTrue(streamed.equals(Buffer.concat(yield* Stream.runCollect(store.getStream(second)))))

          yield* store.put("theirs-1", new Uint8Array(0))
          assert.strictEqual((yield* store.get("theirs-1"))!.length, 0)
          yield* store.remove(key)
          assert.isFalse(yield* store.has(key))
        })
      ))

    it.live("the store keeps the bytes of a buffer that is refilled", () =>
      withStore(Effect.fnUntraced(function*(store) {
        const { decode, encode } = ClaimCheck.wrap(Codec.bytes, { store })
        const bytes = randomBytes(4_500_000)
        const holds = (payload: Uint8Array | null, expected: Buffer) =>
          Effect.map(decode(payload), (object) => assert.isTrue(expected.equals(object)))

        const buffer = Buffer.alloc(100_000)
        const claims = yield* Effect.all([1, 2].map((n) => encode(buffer.fill(n))))
        yield* holds(claims[0], Buffer.alloc(100_000, 1))

        // A large buffer may be refilled only after its send.
        const large = Buffer.from(bytes)
        const claim = yield* encode(large)
        large.fill(0)
        yield* holds(claim, bytes)

        const pieces = refilled(bytes, 1_100_000)
        yield* holds(
          yield* Effect.provideService(
            ClaimCheck.putStream(pieces, { keys: "unique" }),
            ClaimCheckStore.ClaimCheckStore,
            store
          ),
          bytes
        )
        assert.strictEqual(
          yield* store.putStream(pieces, ({ length, sha256 }) => `sha256-${sha256}-${length}`),
          keyFor(bytes)
        )
      })))
  })
