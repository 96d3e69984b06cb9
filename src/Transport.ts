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
import { invalidConfig, type PulsarError } from "./PulsarError.ts"

/**
 * The TLS settings of a connection. The broker's certificate is verified against the host name that the client connects
 * to.
 *
 * @category models
 */
export interface TlsOptions {
  /** Certificates (PEM) to trust instead of the system's. */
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
 * @category models
 */
export interface TlsFiles extends Pick<TlsOptions, "allowInsecure" | "serverName"> {
  /** The path of the PEM file with the certificates to trust. Default: the system's certificates. */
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
 * @category services
 */
export class Transport extends Context.Service<Transport, {
  readonly connect: (address: Address) => Effect.Effect<Socket.Socket, PulsarError>
  /** @internal Gives a broker time for work that no command confirms. A transport whose broker needs none can shorten that. */
  readonly pause?: (millis: number) => Effect.Effect<void>
}>()("effect-pulsar/Transport") {}
