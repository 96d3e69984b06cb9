import { assert, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Topic } from "../../src/index.ts"
import { takeover } from "../support/producing.ts"
import { textOf } from "./sendingChecks.ts"
import { refilled } from "./sendingWays.ts"
import { fork, pass } from "./support.ts"

it.effect("a claim check keeps the object of a stored message whose resend is too large", () =>
  Effect.gen(function*() {
    const { big, move, producer } = yield* takeover(10_000, 1000)
    const store = yield* Effect.provide(ClaimCheckStore.ClaimCheckStore, ClaimCheckStore.layerMemory)
    const codec = ClaimCheck.wrap(Codec.bytes, { store, threshold: 0, keys: "unique", onSendFailed: "remove" })
    const { send } = yield* producer({ topic: Topic.make("t", { codec }), batching: false })
    big.withholdReceipts()
    const sending = yield* fork(Effect.flip(send(new Uint8Array(1), { properties: { a: "x".repeat(5000) } })))
    yield* Effect.all([big.received("SEND"), move, pass(2)])
    assert.strictEqual((yield* Fiber.join(sending)).reason._tag, "MessageTooLargeError")
    assert.isTrue(yield* store.has(ClaimCheck.keyOf(big.entries("t")[0].payload)!))
  }))

it.effect("getStream gives the bytes of a store that refills its buffer", () =>
  Effect.gen(function*() {
    const bytes = Buffer.from(textOf(0))
    const store = { ...yield* ClaimCheckStore.makeMemory, getStream: () => refilled(bytes) }
    const claim = yield* ClaimCheck.wrap(Codec.bytes, { store, threshold: 0 }).encode(bytes)
    const pieces = Stream.provideService(ClaimCheck.getStream(claim!), ClaimCheckStore.ClaimCheckStore, store)
    assert.deepStrictEqual(Buffer.concat(yield* Stream.runCollect(pieces)), bytes)
  }))
