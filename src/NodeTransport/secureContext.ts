/**
 * Checks the TLS options and builds Node's secure context from them.
 *
 * Node ignores a CA certificate that it can't parse, and a key whose type differs from the certificate's. Both mistakes
 * would show only in the handshake, and look like the broker's fault. So each option is parsed here first.
 */
import * as Redacted from "effect/Redacted"
import * as Result from "effect/Result"
import { createPrivateKey, X509Certificate } from "node:crypto"
import * as Tls from "node:tls"
import { decodePemFile, type PemBlock, readPem } from "../internal/credentialText.ts"
import type { TlsOptions } from "../Transport.ts"

const attempt = <A>(problem: string, read: () => A): Result.Result<A, string> =>
  Result.try({ try: read, catch: (cause) => `${problem}: ${cause instanceof Error ? cause.message : cause}` })

/** The PEM blocks of one kind. One file may hold a certificate and its key. */
const blocksOf = (option: string, value: unknown, kind: string): Result.Result<ReadonlyArray<PemBlock>, string> => {
  const all = readPem(value instanceof Uint8Array ? decodePemFile(value) : String(value))
  if (Result.isFailure(all)) return Result.fail(`${option} ${all.failure}`)
  const blocks = all.success.filter(({ label }) => label.endsWith(kind))
  return blocks.length > 0
    ? Result.succeed(blocks)
    : Result.fail(`${option} holds a ${all.success[0].label}; it must hold a ${kind}`)
}

/** The certificates of an option, in regular PEM. The failure is a sentence that begins with `option`. */
const readCertificates = (option: string, value: unknown): Result.Result<string, string> =>
  Result.gen(function*() {
    const blocks = yield* blocksOf(option, value, "CERTIFICATE")
    for (const { text } of blocks) {
      yield* attempt(`${option} holds a damaged certificate`, () => new X509Certificate(text))
    }
    return blocks.map(({ text }) => text).join("")
  })

const readIdentity = (tls: TlsOptions): Result.Result<Tls.SecureContextOptions, string> =>
  Result.gen(function*() {
    if (tls.key !== undefined && !Redacted.isRedacted(tls.key)) {
      return yield* Result.fail("tls.key must be a Redacted; write Redacted.make(key)")
    }
    const givenKey = tls.key && Redacted.value(tls.key)
    if (!tls.cert && !givenKey) return {}
    if (!tls.cert) return yield* Result.fail("tls.key is set, and tls.cert is missing")
    if (!givenKey) return yield* Result.fail("tls.cert is set, and tls.key is missing")
    const cert = yield* readCertificates("tls.cert", tls.cert)
    const [{ label, text }] = yield* blocksOf("tls.key", givenKey, "PRIVATE KEY")
    if (label.startsWith("ENCRYPTED")) {
      return yield* Result.fail("tls.key is protected by a password; decrypt it with openssl pkey")
    }
    const key = yield* attempt("tls.key holds a damaged key", () => createPrivateKey(text))
    return new X509Certificate(cert).checkPrivateKey(key)
      ? { cert, key: text }
      : yield* Result.fail("tls.key is not the key of the first certificate in tls.cert")
  })

/** Builds the TLS context. A failure names the wrong option. An empty string counts as an unset option. */
export const makeSecureContext = (tls: TlsOptions): Result.Result<Tls.SecureContext, string> =>
  Result.gen(function*() {
    const options = yield* readIdentity(tls)
    if (Array.isArray(tls.ca)) {
      options.ca = yield* Result.all(tls.ca.flatMap((one, i) => one ? [readCertificates(`tls.ca[${i}]`, one)] : []))
    } else if (tls.ca) {
      options.ca = yield* readCertificates("tls.ca", tls.ca)
    }
    return yield* attempt("the certificates or the key in tls can't be used", () => Tls.createSecureContext(options))
  })
