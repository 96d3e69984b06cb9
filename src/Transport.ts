/**
 * The client's interface to the network: it opens all its sockets through this service. `NodeTransport.layer` provides
 * real sockets, and `TestBroker.layerTransport` provides in-memory ones.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Redacted from "effect/Redacted"
import type * as Socket from "effect/socket/Socket"
import { readCredentialFile } from "./internal/credentialFile.ts"
import { decodePemFile } from "./internal/credentialText.ts"
import { unknownKeysOf } from "./options/unknownKeys.ts"
import { invalidConfig, type PulsarError } from "./PulsarError.ts"

/**
 * The TLS settings of a connection. The broker's certificate is verified against the host name that the client connects
 * to.
 *
 * A certificate or key is PEM. It may also be quoted, in one line, in Base64 or a `data:` URL. A key must have no
 * password.
 *
 * The `make` of a producer or consumer fails at once with a `CertificateError` for a refused certificate, and with an
 * `InvalidConfigError` for an unreadable one. A reconnect keeps trying, so you can replace the files one after the
 * other.
 *
 * @category models
 */
export interface TlsOptions {
  /**
   * Certificates (PEM) to trust instead of Node's own list of authorities. That list is not the system's:
   * `NODE_EXTRA_CA_CERTS` adds a file to it, and `node --use-system-ca` adds the system's authorities.
   */
  readonly ca?: string | ReadonlyArray<string> | undefined
  /** The client's own certificate (PEM), for brokers that ask for one. */
  readonly cert?: string | undefined
  /** The private key (PEM) of `cert`. */
  readonly key?: Redacted.Redacted | undefined
  /** Accepts any certificate. Use it only in tests: it allows man-in-the-middle attacks. Default false. */
  readonly allowInsecure?: boolean | undefined
  /** The name to verify in the broker's certificate. Default: the host name that the client connects to. */
  readonly serverName?: string | undefined
}

/**
 * TLS settings with the names of files in place of their contents.
 *
 * Each name is a path or a `file://` URL. A file is UTF-8, or UTF-16 with a byte order mark, and a certificate's file may also be DER.
 *
 * @category models
 */
export interface TlsFiles extends Pick<TlsOptions, "allowInsecure" | "serverName"> {
  /** The path of the PEM file with the certificates to trust. Default: Node's own list of authorities. */
  readonly ca?: string | undefined
  /** The path of the PEM file with the client's certificate. */
  readonly cert?: string | undefined
  /** The path of the PEM file with the private key of `cert`. */
  readonly key?: string | undefined
}

/**
 * Makes the client's option `tls` from files. Every connection reads them, so renewed certificates need no restart. A file
 * that is empty or can't be read fails the connection with an `InvalidConfigError`.
 *
 * @category constructors
 */
export const tlsFiles = (
  options: TlsFiles
): Effect.Effect<Effect.Effect<TlsOptions, PulsarError>, never, FileSystem.FileSystem> =>
  Effect.map(FileSystem.FileSystem, (files) => {
    const [unknown] = unknownKeysOf(options, { ca: {}, cert: {}, key: {}, allowInsecure: {}, serverName: {} }, "tls.")
    if (unknown !== undefined) return Effect.fail(invalidConfig("connect", unknown))
    const read = Effect.fnUntraced(function*(option: "ca" | "cert" | "key") {
      const path = options[option]
      if (!path) return undefined
      const failure = (problem: string) => invalidConfig("connect", `tls.${option}: the file ${problem}`)
      return decodePemFile(yield* readCredentialFile(files, path, failure)) || (yield* failure(`${path} is empty`))
    })
    return Effect.map(
      Effect.all([read("ca"), read("cert"), read("key")]),
      ([ca, cert, key]) => ({ ...options, ca, cert, key: key === undefined ? undefined : Redacted.make(key) })
    )
  })

/**
 * The address of a broker or proxy to connect to.
 *
 * @category models
 */
export interface Address {
  /** The host name or IP address. */
  readonly host: string
  /** The TCP port. */
  readonly port: number
  /** The TLS settings, or `undefined` for a plain-text connection. */
  readonly tls: TlsOptions | undefined
}

/**
 * The service that creates sockets. `connect` doesn't open the connection: acquiring the socket's `reader` does. So
 * `connect` fails only for unusable settings, with an `InvalidConfigError`, and the reader reports an unreachable host.
 *
 * @example An SNI proxy
 *
 * This layer connects to the proxy, and names the broker in the TLS handshake. Provide it in place of `NodeTransport.layer`,
 * with a `pulsar+ssl://` service URL. The certificate must have the broker's name.
 *
 * ```ts
 * import { Effect, Layer } from "effect"
 * import { NodeTransport, Transport } from "effect-pulsar"
 *
 * const sniProxy = Layer.effect(
 *   Transport.Transport,
 *   Effect.map(Transport.Transport, (node) => ({
 *     connect: ({ host, tls }) =>
 *       node.connect({ host: "proxy.example.com", port: 443, tls: { ...tls, serverName: host } })
 *   }))
 * ).pipe(Layer.provide(NodeTransport.layer))
 * ```
 *
 * @example A SOCKS proxy
 * Provide this layer in place of `NodeTransport.layer`. It trusts Node's own authorities, and ignores the settings in
 * the client's option `tls`. Give your own certificates to `Tls.connect`.
 *
 * ```ts
 * import * as NodeSocket from "@effect/platform-node/NodeSocket"
 * import { Effect, Layer } from "effect"
 * import { Transport } from "effect-pulsar"
 * import { Socket } from "effect/socket"
 * import type * as Net from "node:net"
 * import * as Tls from "node:tls"
 *
 * // Your library's call: resolves when the proxy has connected to the host.
 * declare function tunnel(host: string, port: number, signal: AbortSignal): Promise<Net.Socket>
 *
 * const socksProxy = Layer.succeed(Transport.Transport, {
 *   connect: ({ host, port, tls }) =>
 *     NodeSocket.fromDuplex(Effect.acquireRelease(
 *       Effect.tryPromise({
 *         try: async (signal) => {
 *           const socket = await tunnel(host, port, signal)
 *           return tls ? Tls.connect({ socket, servername: host }) : socket
 *         },
 *         catch: (cause) =>
 *           new Socket.SocketError({ reason: new Socket.SocketOpenError({ kind: "Unknown", cause }) })
 *       }),
 *       (socket) => Effect.sync(() => socket.destroy()),
 *       { interruptible: true }
 *     ))
 * })
 * ```
 *
 * @category services
 */
export class Transport extends Context.Service<Transport, {
  readonly connect: (address: Address) => Effect.Effect<Socket.Socket, PulsarError>
  /** @internal Gives a broker time for work that no command confirms. A transport whose broker needs none can shorten that. */
  readonly pause?: (millis: number) => Effect.Effect<void>
}>()("effect-pulsar/Transport") {}
