/**
 * TLS on a loopback socket: the broker's certificate and name are verified, and each error is one line. openssl creates
 * the certificates once for this file.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Duration, Effect, Exit, Redacted, Scope } from "effect"
import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto"
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises"
import { createServer } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { createServer as createTlsServer, type SecureVersion, type TLSSocket } from "node:tls"
import * as NodeTransport from "../../../src/NodeTransport.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import type { PulsarError } from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { tlsFiles, type TlsOptions } from "../../../src/Transport.ts"
import { makeTlsFiles, type TlsFiles } from "../../pulsar/tls.ts"
import { producer } from "../../support/memoryClient.ts"
import { pemForms } from "../../support/savedForms.ts"
import { lacksOpenssl } from "../../support/skipping.ts"

const noOpenssl = lacksOpenssl()

let dir = ""
let files: TlsFiles
let text: Record<"ca" | "otherCa" | "cert" | "key" | "clientCert" | "clientKey", string>

beforeAll(async () => {
  if (noOpenssl) return
  dir = await mkdtemp(join(tmpdir(), "effect-pulsar-tls-"))
  const otherDir = await mkdtemp(join(dir, "other-"))
  files = await makeTlsFiles(dir)
  const other = await makeTlsFiles(otherDir)
  const read = (path: string) => readFile(path, "utf8")
  text = {
    ca: await read(files.caFile),
    otherCa: await read(other.caFile),
    cert: await read(files.serverCertFile),
    key: await read(files.serverKeyFile),
    clientCert: await read(files.clientCertFile),
    clientKey: await read(files.clientKeyFile)
  }
})

afterAll(() => rm(dir, { recursive: true, force: true }))

const tlsBroker = (options: { readonly clientCa?: string } = {}) =>
  TestBroker.make({ tls: { cert: text.cert, key: Redacted.make(text.key), ...options } })

const clientOf = (serviceUrl: string, options: Partial<PulsarClient.Options>) =>
  PulsarClient.make({
    serviceUrl,
    operationTimeout: "300 millis",
    connectTimeout: "5 seconds",
    backoff: { initial: "50 millis", max: "100 millis" },
    ...options
  }).pipe(Effect.provide(NodeTransport.layer))

/** Creates a client and a producer, and returns the Exit of that attempt. */
const attempt = (serviceUrl: string, options: Partial<PulsarClient.Options>) =>
  Effect.scoped(Effect.flatMap(clientOf(serviceUrl, options), (client) => Effect.exit(producer(client))))

const refused = (
  serviceUrl: string,
  options: Partial<PulsarClient.Options>
): Effect.Effect<PulsarError> =>
  Effect.gen(function*() {
    const exit = yield* attempt(serviceUrl, options)
    const error = yield* Effect.orDie(Effect.flip(Exit.asVoid(exit)))
    assert.notInclude(error.message, "\n", "one line")
    assert.isBelow(error.message.length, 400)
    return error
  }).pipe(Effect.orDie)

describe.skipIf(noOpenssl)("TLS", () => {
  it.live("with a trusted CA, a producer sends over TLS, also to the broker that the lookup names", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls: { ca: text.ca } })
      const sender = yield* producer(client)
      yield* sender.send("encrypted")
      assert.strictEqual(broker.entries("t").length, 1)
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.live("tls.ca may list several authorities", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls: { ca: [text.otherCa, text.ca] } })
      yield* producer(client)
    }))

  it.live("a broker certificate from an unknown CA fails at once with a one-line CertificateError", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      for (const tls of [{ ca: text.otherCa }, undefined]) {
        const dials = broker.connectionCount
        // A second attempt would outlast the test.
        const backoff = { initial: "1 hour", max: "1 hour" } as const
        const error = yield* refused(broker.tlsServiceUrl!, {
          tls,
          backoff,
          operationTimeout: "1 day",
          connectTimeout: "10 seconds"
        })
        assert.strictEqual(error.reason._tag, "CertificateError")
        assert.isFalse(error.isRetryable)
        assert.strictEqual(broker.connectionCount, dials)
        assert.match(error.message, /certificate/i)
        assert.include(error.message, "127.0.0.1")
      }
      assert.strictEqual(broker.commands.length, 0)
    }))

  it.live("a broker certificate for another name fails with a CertificateError that has the expected name", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const error = yield* refused(broker.tlsServiceUrl!, { tls: { ca: text.ca, serverName: "broker.example" } })
      assert.strictEqual(error.reason._tag, "CertificateError")
      assert.isFalse(error.isRetryable)
      assert.include(error.message, "broker.example")
      assert.strictEqual(broker.commands.length, 0)
    }))

  it.live("tls.serverName is verified in place of the host name in the URL", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls: { ca: text.ca, serverName: "localhost" } })
      yield* producer(client)
    }))

  it.live("tls.allowInsecure accepts a certificate from an unknown CA", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls: { allowInsecure: true } })
      yield* producer(client)
    }))

  it.live("the client presents tls.cert to a broker that requires a client certificate", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker({ clientCa: text.ca })
      const tls: TlsOptions = { ca: text.ca, cert: text.clientCert, key: Redacted.make(text.clientKey) }
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls })
      const sender = yield* producer(client)
      yield* sender.send("known")
      // With TLS 1.3 the rejection arrives after the client considers itself connected, and the reset may precede the
      // alert.
      const error = yield* refused(broker.tlsServiceUrl!, { tls: { ca: text.ca } })
      assert.include(["CertificateError", "ConnectionError"], error.reason._tag)
    }))

  it.live("a reconnect retries when a rotation leaves a truncated certificate or a mismatched key", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker({ clientCa: text.ca })
      const asked: Array<string> = []
      const tls = Effect.sync((): TlsOptions => {
        const cert = asked.length === 1 ? text.clientCert.slice(0, 500) : text.clientCert
        const key = asked.length === 2 ? text.key : text.clientKey
        asked.push(cert === text.clientCert && key === text.clientKey ? "good" : "bad")
        return { ca: text.ca, cert, key: Redacted.make(key) }
      })
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls, operationTimeout: "30 seconds" })
      const sender = yield* producer(client)
      broker.dropConnections()
      yield* sender.send("after")
      assert.deepStrictEqual(asked, ["good", "bad", "bad", "good"])
    }))

  it.live("TLS certificates and keys are read through tlsFiles in any encoding, and as text unless it was misread", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker({ clientCa: text.ca })
      const [cas, certs, keys] = [text.ca, text.clientCert, text.clientKey].map(pemForms)
      const paths = { ca: join(dir, "saved-ca"), cert: join(dir, "saved-cert"), key: join(dir, "saved-key") }
      const fromFiles = yield* tlsFiles(paths)
      const save = (path: string, bytes: Uint8Array) => Effect.promise(() => writeFile(path, bytes))
      const connect = (tls: PulsarClient.Options["tls"]) =>
        Effect.flatten(attempt(broker.tlsServiceUrl!, { tls, operationTimeout: "10 seconds" }))
      const utf8 = certs.filter((cert) => !cert.includes(0))
      for (let i = 0; i < cas.length; i++) {
        const asText = connect({ ca: String(cas[i]), cert: String(certs[i]), key: Redacted.make(String(keys[i])) })
        if (!certs[i].includes(0)) yield* asText
        else assert.include((yield* Effect.flip(asText)).message, "not read in its own encoding")
        yield* Effect.all([save(paths.ca, cas[i]), save(paths.cert, certs[i]), save(paths.key, keys[i])])
        yield* connect(fromFiles)
      }
      yield* save(paths.ca, new X509Certificate(text.ca).raw)
      yield* connect(fromFiles)
      assert.strictEqual(broker.commands.filter(({ type }) => type === "PRODUCER").length, cas.length + utf8.length + 1)
    }).pipe(Effect.provide(NodeFileSystem.layer)))

  it.live("a CA certificate that is commented out in tls.ca is not trusted", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const error = yield* refused(broker.tlsServiceUrl!, { tls: { ca: text.otherCa + text.ca.replace(/^/gm, "# ") } })
      assert.strictEqual(error.reason._tag, "CertificateError")
    }))

  it.live("an unreadable TLS certificate or key is an InvalidConfigError that names the option", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const withKey = (key: string | Buffer) => ({ cert: text.clientCert, key: Redacted.make(String(key)) })
      const ecKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey
      const locked = (type: "pkcs1" | "pkcs8") =>
        createPrivateKey(text.clientKey).export({ type, format: "pem", cipher: "aes-128-cbc", passphrase: "word" })
      const keyFile = (key: string) => Effect.provide(tlsFiles({ key }), NodeFileSystem.layer)
      const broken: ReadonlyArray<readonly [PulsarClient.Options["tls"], string]> = [
        [{ ca: files.caFile }, "tls.ca looks like the name of a file"],
        [{ ca: [text.ca, text.ca.slice(0, 500)] }, "tls.ca[1] is cut off"],
        [{ ca: text.ca.replace(/\n.*\n/, "\n") }, "tls.ca holds a damaged certificate"],
        [{ ca: text.key }, "tls.ca holds a PRIVATE KEY"],
        [{ ...withKey(text.clientKey), cert: "no certificate" }, "tls.cert is not in PEM form"],
        [{ cert: text.clientCert }, "tls.key is missing"],
        [withKey("S3CRET, and no key"), "tls.key is not in PEM form"],
        [withKey(text.key), "tls.key is not the key"],
        [withKey(ecKey.export({ type: "pkcs8", format: "pem" })), "tls.key is not the key"],
        [withKey(locked("pkcs1")), "tls.key is protected by a password"],
        [withKey(locked("pkcs8")), "tls.key is protected by a password"],
        [yield* keyFile(join(dir, "none")), `tls.key: the file ${join(dir, "none")} can't be read: there is no such`],
        [yield* keyFile("-----BEGIN PRIVATE KEY-----\nS3CRET"), "looks like a secret"]
      ]
      for (const [tls, says] of broken) {
        const error = yield* refused(broker.tlsServiceUrl!, { tls })
        assert.strictEqual(error.reason._tag, "InvalidConfigError", error.message)
        assert.include(error.message, says)
        assert.notInclude(error.message, "S3CRET")
      }
      assert.strictEqual(broker.connectionCount, 0)
    }))
})

describe.skipIf(noOpenssl)("the client's TLS handshake", () => {
  /** Starts a TLS server that accepts one protocol version, and records each client's version and SNI name. */
  const serverOf = (version: SecureVersion) =>
    Effect.acquireRelease(
      Effect.callback<{ readonly port: number; readonly seen: Array<string>; readonly stop: () => void }>((resume) => {
        const seen: Array<string> = []
        const server = createTlsServer(
          { cert: text.cert, key: text.key, minVersion: version, maxVersion: version },
          (socket) => {
            socket.on("error", () => {})
            seen.push(`${socket.getProtocol()} ${(socket as TLSSocket & { servername?: string | false }).servername}`)
            socket.end()
          }
        )
        server.on("tlsClientError", () => {})
        server.listen(0, "127.0.0.1", () => {
          const address = server.address()
          const port = typeof address === "object" && address !== null ? address.port : 0
          resume(Effect.succeed({ port, seen, stop: () => void server.close() }))
        })
      }),
      ({ stop }) => Effect.sync(stop)
    )

  it.live.each(["TLSv1.2", "TLSv1.3"] as const)(
    "the client connects with %s, and sends a host name as SNI, but no IP address",
    (version) =>
      Effect.gen(function*() {
        const { port, seen } = yield* serverOf(version)
        for (const host of ["localhost", "127.0.0.1"]) {
          yield* attempt(`pulsar+ssl://${host}:${port}`, { tls: { ca: text.ca } })
        }
        assert.isTrue(seen.includes(`${version} localhost`), seen.join())
        assert.isTrue(seen.includes(`${version} false`), seen.join())
        assert.isTrue(seen.every((it) => it.startsWith(version)))
      })
  )

  it.live("a serverName that the certificate lacks is rejected, unless allowInsecure is set", () =>
    Effect.gen(function*() {
      const { port, seen } = yield* serverOf("TLSv1.3")
      const tls = { ca: text.ca, serverName: "other.example" }
      const error = yield* refused(`pulsar+ssl://127.0.0.1:${port}`, { tls })
      assert.strictEqual(error.reason._tag === "CertificateError" && error.reason.code, "ERR_TLS_CERT_ALTNAME_INVALID")
      yield* attempt(`pulsar+ssl://127.0.0.1:${port}`, { tls: { ...tls, allowInsecure: true } })
      assert.isTrue(seen.some((it) => it === "TLSv1.3 other.example"))
    }))

  it.live("a tls Effect runs for every connection, so the next connection uses renewed certificates", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const given = [text.otherCa, text.ca]
      let asked = 0
      const tls = Effect.sync((): TlsOptions => ({ ca: given[Math.min(asked++, 1)] }))
      const client = yield* clientOf(broker.tlsServiceUrl!, { tls, operationTimeout: "5 seconds" })
      const first = yield* Effect.flip(Effect.scoped(producer(client)))
      assert.strictEqual(first.reason._tag, "CertificateError")
      const sender = yield* producer(client)
      yield* sender.send("with the new ones")
      assert.strictEqual(asked, 2)
      const failing = yield* refused(broker.tlsServiceUrl!, { tls: Effect.fail("no vault") })
      assert.strictEqual(failing.reason._tag, "AuthenticationError")
    }))
})

describe.skipIf(noOpenssl)("the wrong port", () => {
  it.live("pulsar+ssl:// to a plain port fails with a ConnectionError that suggests pulsar://", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const error = yield* refused(`pulsar+ssl://127.0.0.1:${broker.port}`, { tls: { ca: text.ca } })
      assert.strictEqual(error.reason._tag, "ConnectionError")
      assert.match(error.message, /a port without TLS does that, write pulsar:/)
      const client = yield* clientOf(broker.serviceUrl, {})
      yield* producer(client)
    }))

  it.live("pulsar:// to a TLS port fails with a ConnectionError that suggests pulsar+ssl://", () =>
    Effect.gen(function*() {
      const broker = yield* tlsBroker()
      const error = yield* refused(broker.tlsServiceUrl!.replace("pulsar+ssl", "pulsar"), {})
      assert.strictEqual(error.reason._tag, "ConnectionError")
      assert.match(error.message, /a port with TLS does that, write pulsar\+ssl:/)
    }))
})

describe("the wrong server", () => {
  const serving = (onBytes: string | undefined) =>
    Effect.acquireRelease(
      Effect.callback<{ readonly port: number; readonly stop: () => void }>((resume) => {
        const server = createServer((socket) => {
          socket.on("error", () => {})
          if (onBytes === undefined) socket.destroy()
          else socket.on("data", () => socket.end(onBytes))
        })
        server.listen(0, "127.0.0.1", () => {
          const address = server.address()
          const port = typeof address === "object" && address !== null ? address.port : 0
          resume(Effect.succeed({ port, stop: () => server.close() }))
        })
      }),
      ({ stop }) => Effect.sync(stop)
    )

  it.live("a service URL that points to an HTTP server fails at once with a ProtocolError that says so", () =>
    Effect.gen(function*() {
      const { port } = yield* serving("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n")
      const error = yield* refused(`pulsar://127.0.0.1:${port}`, { operationTimeout: Duration.infinity })
      assert.strictEqual(error.reason._tag, "ProtocolError")
      assert.include(error.message, `127.0.0.1:${port} speaks HTTP; the service URL needs the port for clients, 6650`)
    }))

  it.live("a server that closes the socket, or a port without a listener, gives a ConnectionError", () =>
    Effect.gen(function*() {
      const { port } = yield* serving(undefined)
      assert.strictEqual((yield* refused(`pulsar://127.0.0.1:${port}`, {})).reason._tag, "ConnectionError")
      const scope = yield* Scope.make()
      const gone = yield* Scope.provide(serving(undefined), scope)
      yield* Scope.close(scope, Exit.void)
      const error = yield* refused(`pulsar://127.0.0.1:${gone.port}`, {})
      assert.strictEqual(error.reason._tag, "ConnectionError")
      assert.include(error.message, "ECONNREFUSED")
    }))

  it.live("dead hosts in the service URL are skipped, in any position", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      broker.createPartitionedTopic("t", 20)
      const live = `127.0.0.1:${broker.port}`
      for (const hosts of [["127.0.0.1:1", "127.0.0.1:2", live], [live, "127.0.0.1:1"], ["127.0.0.1:1", live]]) {
        const client = yield* clientOf(`pulsar://${hosts.join(",")}`, { operationTimeout: "5 seconds" })
        yield* producer(client)
      }
    }))
})
