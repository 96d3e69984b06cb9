/**
 * Encrypts and decrypts a data key for one recipient, as the Java client does: RSA keys with OAEP (SHA-1, MGF1), EC
 * keys with ECIES.
 *
 * ECIES is built from Node.js primitives, to match the library that the Java client uses: an ephemeral key, ECDH, KDF2
 * with SHA-1, the data key XORed with the derived bytes, then HMAC-SHA-1. The wire format is the uncompressed ephemeral
 * point, the ciphertext and the MAC.
 *
 * Pure except for the ephemeral key. It reads no file, and no failure contains key material.
 */
import * as Result from "effect/Result"
import {
  constants,
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  type KeyObject,
  privateDecrypt,
  publicEncrypt,
  timingSafeEqual
} from "node:crypto"
import { cleanPem } from "../internal/credentialText.ts"
import { dataKeySize } from "./cipher.ts"

/** Maps OpenSSL's names of EC curves to their JWK names. */
const curves: Readonly<Record<string, string>> = {
  prime256v1: "P-256",
  secp384r1: "P-384",
  secp521r1: "P-521",
  secp256k1: "secp256k1"
}

/** The sizes of the derived MAC key and of the MAC, in bytes. */
const macKeySize = 16
const macSize = 20
/** The length of the ECIES encoding parameter, as eight bytes that the MAC also covers. It is always zero here. */
const noParameter = new Uint8Array(8)

const oaep = { padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: "sha1" }

/** Checks that a key's type can encrypt data keys. The failure says why it can't. */
const check = (key: KeyObject): Result.Result<KeyObject, string> => {
  const { asymmetricKeyDetails, asymmetricKeyType } = key
  if (asymmetricKeyType === "rsa") return Result.succeed(key)
  if (asymmetricKeyType !== "ec") return Result.fail(`a key of type ${asymmetricKeyType}; it must be RSA or EC`)
  const curve = asymmetricKeyDetails?.namedCurve ?? "without a name"
  return Object.hasOwn(curves, curve)
    ? Result.succeed(key)
    : Result.fail(`an EC key on the curve ${curve}; it must be one of ${Object.keys(curves).join(", ")}`)
}

/** The object identifier of a prime field, in DER. A key has it only if it spells out its curve. */
const primeField = Buffer.from("06072a8648ce3d0101", "hex")

/** Bun and Deno can't read an EC key with explicit parameters, which Node maps to the curve's name. */
const hasExplicitCurve = (pem: string): boolean =>
  pem.split("-----").some((part) => Buffer.from(part, "base64").includes(primeField))

const parse = (given: string, create: (pem: string) => KeyObject, unreadable: string, flags: string) => {
  let pem = ""
  try {
    pem = cleanPem(String(given))
    return check(create(pem))
  } catch {
    return Result.fail(
      hasExplicitCurve(pem)
        ? `an EC key with explicit curve parameters that can't be read; convert it with openssl ec ${flags}`
        : unreadable
    )
  }
}

/** Parses a public key (or a certificate) in PEM. */
export const publicKey = (pem: string): Result.Result<KeyObject, string> =>
  parse(pem, createPublicKey, "not a public key in PEM", "-pubin -param_enc named_curve")

/** Parses a private key in PEM. */
export const privateKey = (pem: string): Result.Result<KeyObject, string> =>
  parse(pem, createPrivateKey, "not a private key in PEM, or one that is encrypted itself", "-param_enc named_curve")

/** Encrypts the data key with a recipient's public key. */
export const wrap = (key: KeyObject, dataKey: Uint8Array): Result.Result<Uint8Array, string> => {
  try {
    return Result.succeed(
      key.asymmetricKeyType === "rsa" ? publicEncrypt({ key, ...oaep }, dataKey) : wrapEc(key, dataKey)
    )
  } catch {
    return Result.fail("the data key can't be encrypted with it")
  }
}

/** Decrypts the data key with a recipient's private key. Fails with an explanation if the key doesn't fit. */
export const unwrap = (key: KeyObject, wrapped: Uint8Array): Result.Result<Uint8Array, string> => {
  let dataKey: Uint8Array | undefined
  try {
    dataKey = key.asymmetricKeyType === "rsa" ? privateDecrypt({ key, ...oaep }, wrapped) : unwrapEc(key, wrapped)
  } catch {
    dataKey = undefined
  }
  if (dataKey === undefined) return Result.fail("the data key was not encrypted for it")
  return dataKey.length === dataKeySize
    ? Result.succeed(dataKey)
    : Result.fail(`the data key has ${dataKey.length} bytes, not ${dataKeySize}`)
}

// ---- ECIES -----------------------------------------------------------------------------------------------------------

const curveOf = (key: KeyObject): string => key.asymmetricKeyDetails!.namedCurve!

/** A public key's point, uncompressed. */
const pointOf = (key: KeyObject): Uint8Array => {
  const { x, y } = key.export({ format: "jwk" })
  return Buffer.concat([Uint8Array.of(4), Buffer.from(x!, "base64url"), Buffer.from(y!, "base64url")])
}

const keyOfPoint = (curve: string, point: Uint8Array): KeyObject => {
  const half = (point.length - 1) / 2
  const coordinate = (at: number) => Buffer.from(point.subarray(at, at + half)).toString("base64url")
  return createPublicKey({
    format: "jwk",
    key: { kty: "EC", crv: curves[curve], x: coordinate(1), y: coordinate(1 + half) }
  })
}

/** Derives `size` key bytes from the ECDH shared secret, by KDF2 with SHA-1. */
const derive = (point: Uint8Array, shared: Uint8Array, size: number): Uint8Array => {
  const blocks: Array<Uint8Array> = []
  for (let counter = 1; blocks.length * macSize < size; counter++) {
    const number = Buffer.alloc(4)
    number.writeUInt32BE(counter)
    blocks.push(createHash("sha1").update(point).update(shared).update(number).digest())
  }
  return Buffer.concat(blocks).subarray(0, size)
}

const xor = (bytes: Uint8Array, mask: Uint8Array): Uint8Array => bytes.map((byte, i) => byte ^ mask[i])

const macOf = (key: Uint8Array, ciphertext: Uint8Array): Uint8Array =>
  createHmac("sha1", key).update(ciphertext).update(noParameter).digest()

const wrapEc = (key: KeyObject, dataKey: Uint8Array): Uint8Array => {
  const ephemeral = generateKeyPairSync("ec", { namedCurve: curveOf(key) })
  const point = pointOf(ephemeral.publicKey)
  const shared = diffieHellman({ privateKey: ephemeral.privateKey, publicKey: key })
  const derived = derive(point, shared, macKeySize + dataKey.length)
  const ciphertext = xor(dataKey, derived.subarray(macKeySize))
  return Buffer.concat([point, ciphertext, macOf(derived.subarray(0, macKeySize), ciphertext)])
}

const unwrapEc = (key: KeyObject, wrapped: Uint8Array): Uint8Array | undefined => {
  const pointSize = wrapped.length - dataKeySize - macSize
  const point = wrapped.subarray(0, pointSize)
  if (pointSize < 3 || pointSize % 2 === 0 || point[0] !== 4) return undefined
  const ciphertext = wrapped.subarray(pointSize, pointSize + dataKeySize)
  const shared = diffieHellman({ privateKey: key, publicKey: keyOfPoint(curveOf(key), point) })
  const derived = derive(point, shared, macKeySize + dataKeySize)
  const isSame = timingSafeEqual(
    macOf(derived.subarray(0, macKeySize), ciphertext),
    wrapped.subarray(pointSize + dataKeySize)
  )
  return isSame ? xor(ciphertext, derived.subarray(macKeySize)) : undefined
}
