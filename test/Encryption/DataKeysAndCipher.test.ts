/**
 * The pure core of encryption: data keys wrapped for their recipients, payloads sealed and opened; against itself, and
 * against what the Java client has written.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import { createPublicKey, generateKeyPairSync, randomBytes } from "node:crypto"
import { readFileSync } from "node:fs"
import * as Cipher from "../../src/Encryption/cipher.ts"
import * as KeyWrap from "../../src/Encryption/keyWrap.ts"
import { peerPayload } from "../interop/peers.ts"
import { kinds, makePair } from "../support/keys.ts"

const { entries } = JSON.parse(
  readFileSync(new URL("../fixtures/encryption.json", import.meta.url), "utf8")
) as {
  readonly entries: ReadonlyArray<{
    readonly kind: (typeof kinds)[number]
    readonly privateKey: string
    readonly value: string
    readonly iv: string
    readonly payload: string
  }>
}

const ok = <A>(result: { readonly _tag: "Success"; readonly success: A } | { readonly _tag: "Failure" }): A => {
  assert(result._tag === "Success")
  return result.success
}
const failure = (result: { readonly _tag: string; readonly failure?: string }): string => {
  assert(result._tag === "Failure")
  return result.failure!
}

const pairs = Object.fromEntries(kinds.map((kind) => {
  const { privatePem, publicPem } = makePair(kind)
  return [kind, { publicKey: ok(KeyWrap.publicKey(publicPem)), privateKey: ok(KeyWrap.privateKey(privatePem)) }]
})) as Record<
  (typeof kinds)[number],
  { publicKey: import("node:crypto").KeyObject; privateKey: import("node:crypto").KeyObject }
>

describe("what the Java client 4.2.4 has written", () => {
  it("the Java fixtures cover every kind of key", () =>
    assert.deepStrictEqual(entries.map(({ kind }) => kind), [...kinds]))

  for (const { iv, kind, payload, privateKey, value } of entries) {
    it(`${kind}: Java's data key and payload are decrypted`, () => {
      const dataKey = ok(KeyWrap.unwrap(ok(KeyWrap.privateKey(privateKey)), Buffer.from(value, "hex")))
      const plain = ok(Cipher.open(Cipher.toKey(dataKey), Buffer.from(iv, "hex"), Buffer.from(payload, "hex")))
      assert.isTrue(peerPayload(1, 0, 32).equals(plain))
    })
  }
})

describe("data keys", () => {
  for (const kind of kinds) {
    it(`${kind}: a data key encrypts differently each time, and always decrypts`, () => {
      const seen = new Set<string>()
      for (let i = 0; i < 20; i++) {
        const dataKey = Cipher.randomDataKey()
        const wrapped = ok(KeyWrap.wrap(pairs[kind].publicKey, dataKey))
        seen.add(Buffer.from(wrapped).toString("hex"))
        assert.deepStrictEqual(Buffer.from(ok(KeyWrap.unwrap(pairs[kind].privateKey, wrapped))), Buffer.from(dataKey))
        assert.deepStrictEqual(
          Buffer.from(ok(KeyWrap.wrap(pairs[kind].publicKey, dataKey))).equals(wrapped),
          false
        )
      }
      assert.strictEqual(seen.size, 20)
    })

    it(`${kind}: a changed, truncated or foreign data key fails without leaking key bytes`, () => {
      const dataKey = Cipher.randomDataKey()
      const wrapped = ok(KeyWrap.wrap(pairs[kind].publicKey, dataKey))
      for (let at = 0; at < wrapped.length; at++) {
        const changed = Buffer.from(wrapped)
        changed[at] ^= 1
        assert.include(failure(KeyWrap.unwrap(pairs[kind].privateKey, changed)), "was not encrypted for it")
      }
      for (let length = 0; length < wrapped.length; length++) {
        failure(KeyWrap.unwrap(pairs[kind].privateKey, wrapped.subarray(0, length)))
      }
      failure(KeyWrap.unwrap(pairs[kind].privateKey, Buffer.concat([wrapped, Buffer.alloc(2)])))
      const other = ok(KeyWrap.privateKey(makePair(kind).privatePem))
      assert.include(failure(KeyWrap.unwrap(other, wrapped)), "was not encrypted for it")
    })
  }

  it("a data key of the wrong length is refused", () => {
    const wrapped = ok(KeyWrap.wrap(pairs.rsa.publicKey, randomBytes(16)))
    assert.include(failure(KeyWrap.unwrap(pairs.rsa.privateKey, wrapped)), "16 bytes, not 32")
  })

  it("invalid keys and keys of an unsupported type give different errors", () => {
    assert.include(failure(KeyWrap.publicKey("nonsense")), "not a public key")
    assert.include(failure(KeyWrap.privateKey("nonsense")), "not a private key")
    assert.include(failure(KeyWrap.privateKey(makePair("rsa").publicPem)), "not a private key")
    const pem = (type: "ed25519" | "x25519") =>
      generateKeyPairSync(type as "ed25519").publicKey.export({ format: "pem", type: "spki" }).toString()
    assert.include(failure(KeyWrap.publicKey(pem("ed25519"))), "ed25519; it must be RSA or EC")
    const brainpool = generateKeyPairSync("ec", { namedCurve: "brainpoolP256r1" }).publicKey
    assert.include(
      failure(KeyWrap.publicKey(brainpool.export({ format: "pem", type: "spki" }).toString())),
      "brainpoolP256r1; it must be one of prime256v1"
    )
  })

  it("EC keys with explicit curve parameters, as in Pulsar's documentation, are accepted", () => {
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-521", paramEncoding: "explicit" })
    const publicKey = createPublicKey(privateKey)
    const parsed = {
      publicKey: ok(KeyWrap.publicKey(publicKey.export({ format: "pem", type: "spki" }).toString())),
      privateKey: ok(KeyWrap.privateKey(privateKey.export({ format: "pem", type: "sec1" }).toString()))
    }
    const dataKey = Cipher.randomDataKey()
    const wrapped = ok(KeyWrap.wrap(parsed.publicKey, dataKey))
    assert.isTrue(Buffer.from(ok(KeyWrap.unwrap(parsed.privateKey, wrapped))).equals(dataKey))
  })
})

describe("payloads", () => {
  const key = Cipher.toKey(Cipher.randomDataKey())

  it.prop(
    "a payload round-trips, grows by 16 bytes, and never encrypts the same way twice",
    [Schema.Uint8Array],
    ([plain]) => {
      const one = Cipher.seal(key, plain)
      const two = Cipher.seal(key, plain)
      assert.notDeepEqual(one.iv, two.iv)
      assert.isFalse(Buffer.from(one.payload).equals(two.payload))
      assert.strictEqual(one.payload.length, plain.length + 16)
      assert.isTrue(Buffer.from(ok(Cipher.open(key, one.iv, one.payload))).equals(plain))
    }
  )

  it.prop(
    "a ciphertext with any bit changed gives no plaintext",
    [
      Schema.Uint8Array,
      Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 10_000 })),
      Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 7 }))
    ],
    ([plain, where, bit]) => {
      const { iv, payload } = Cipher.seal(key, plain)
      const bytes = Buffer.concat([iv, payload])
      bytes[where % bytes.length] ^= 1 << bit
      assert.include(failure(Cipher.open(key, bytes.subarray(0, 12), bytes.subarray(12))), "tag does not fit")
    }
  )

  it("decryption fails for a wrong key, a short payload or tag, or an IV of the wrong length", () => {
    const { iv, payload } = Cipher.seal(key, randomBytes(100))
    assert.include(failure(Cipher.open(Cipher.toKey(Cipher.randomDataKey()), iv, payload)), "tag does not fit")
    assert.include(failure(Cipher.open(key, iv, payload.subarray(0, 15))), "shorter than its tag")
    assert.include(failure(Cipher.open(key, iv, payload.subarray(0, -4))), "tag does not fit")
    assert.include(failure(Cipher.open(key, iv.subarray(1), payload)), "IV has 11 bytes")
    assert.include(failure(Cipher.open(key, new Uint8Array(0), payload)), "IV has 0 bytes")
  })
})

it("gives each entry an IV of its own, also beyond the IVs that were drawn together", () => {
  const key = Cipher.toKey(Cipher.randomDataKey())
  const all = Array.from({ length: 1000 }, () => Cipher.seal(key, new Uint8Array([1])))
  assert.strictEqual(new Set(all.map(({ iv }) => Buffer.from(iv).toString("hex"))).size, all.length)
  for (const { iv, payload } of all) assert.deepStrictEqual([...ok(Cipher.open(key, iv, payload))], [1])
})
