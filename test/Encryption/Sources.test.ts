/**
 * The key sources that come with the library: PEM texts, and files that may come later or be replaced.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import { assert, describe, it } from "@effect/vitest"
import { Effect, FileSystem, Redacted } from "effect"
import * as Encryption from "../../src/Encryption.ts"
import * as PulsarError from "../../src/PulsarError.ts"
import { makePair, privatePemOf } from "../support/keys.ts"

const pair = makePair("P-256")

const failureOf = <A>(effect: Effect.Effect<A, unknown>) =>
  Effect.map(Effect.flip(effect), (error) => {
    assert(error instanceof PulsarError.EncryptionError)
    return [error.kind, error.keyName, error.message] as const
  })

describe("key sources", () => {
  it.effect("fromPem ignores inherited property names such as constructor", () =>
    Effect.gen(function*() {
      const source = Encryption.fromPem({
        publicKeys: { a: pair.publicPem },
        privateKeys: { a: privatePemOf(pair) }
      })
      assert.deepStrictEqual(yield* source.publicKey("a"), { pem: pair.publicPem })
      assert.strictEqual(Redacted.value(yield* source.privateKey("a", {})), pair.privatePem)
      for (const name of ["b", "constructor", "__proto__"]) {
        assert.deepStrictEqual(
          (yield* failureOf<unknown>(source.publicKey(name))).slice(0, 2),
          ["source", name]
        )
        assert.deepStrictEqual((yield* failureOf<unknown>(source.privateKey(name, {}))).slice(0, 2), ["source", name])
      }
    }))

  it.effect("a missing key file is reported by path, and a new or replaced file is picked up", () =>
    Effect.gen(function*() {
      const files = yield* FileSystem.FileSystem
      const folder = yield* files.makeTempDirectoryScoped()
      const [open, secret] = [`${folder}/a.pub.pem`, `${folder}/a.pem`]
      const source = yield* Encryption.fromFiles({ publicKeys: { a: open }, privateKeys: { a: secret } })
      const [kind, keyName, message] = yield* failureOf<unknown>(source.privateKey("a", {}))
      assert.deepStrictEqual([kind, keyName], ["source", "a"])
      assert.include(message, secret)
      assert.include((yield* failureOf<unknown>(source.publicKey("a")))[2], open)
      assert.include((yield* failureOf<unknown>(source.publicKey("b")))[2], "no public key of this name")
      yield* files.writeFileString(open, pair.publicPem)
      for (const pem of [pair.privatePem, makePair("rsa").privatePem]) {
        yield* files.writeFileString(secret, pem)
        const found = yield* source.privateKey("a", {})
        assert.strictEqual(Redacted.value(found), pem)
        assert.notInclude(String(found), pem.slice(40, 60))
      }
      assert.deepStrictEqual(yield* source.publicKey("a"), { pem: pair.publicPem })
    }).pipe(Effect.provide(NodeFileSystem.layer)))
})
