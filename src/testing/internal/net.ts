/**
 * A broker's connections over TCP and TLS, on Node's own servers.
 */
import * as Effect from "effect/Effect"
import * as Net from "node:net"
import * as Tls from "node:tls"
import * as PulsarError from "../../PulsarError.ts"
import type { Session, Wire } from "./wire.ts"

export interface ListenOptions {
  readonly host: string
  /** The TLS certificate and key. Undefined for plain TCP. */
  readonly tls: Tls.TlsOptions | undefined
}

export interface Listener {
  /** Starts listening, and returns the port. */
  readonly start: (port: number) => Effect.Effect<number, PulsarError.PulsarError>
  /** Stops accepting connections. The caller closes the open ones. */
  readonly stop: Effect.Effect<void>
}

const attach = (socket: Net.Socket, accept: (wire: Wire) => Session): void => {
  socket.setNoDelay(true)
  const session = accept({
    write(chunks) {
      socket.cork()
      for (const chunk of chunks) socket.write(chunk)
      socket.uncork()
    },
    end: () => socket.destroySoon(),
    // Destroy a TLS socket without a TCP reset, because Node can reset only a plain TCP socket.
    destroy: () => socket instanceof Tls.TLSSocket ? socket.destroy() : socket.resetAndDestroy(),
    pause: () => socket.pause(),
    resume: () => socket.resume()
  })
  socket.on("data", (chunk: Buffer) => session.receive(chunk))
  socket.on("close", () => session.closed())
  // Ignore errors from a client that disconnects abruptly. A "close" event follows.
  socket.on("error", () => {})
}

export const makeListener = (options: ListenOptions, accept: (wire: Wire) => Session): Listener => {
  const onConnection = (socket: Net.Socket) => attach(socket, accept)
  const server = options.tls === undefined
    ? Net.createServer(onConnection)
    : Tls.createServer(options.tls, onConnection)
  return {
    start: (port) =>
      Effect.callback((resume) => {
        const onError = (cause: Error) => {
          const message = `cannot listen on ${options.host}:${port}: ${cause.message}`
          resume(Effect.fail(PulsarError.make("listen", new PulsarError.ConnectionError({ message, cause }))))
        }
        server.once("error", onError)
        server.listen(port, options.host, () => {
          server.off("error", onError)
          resume(Effect.succeed((server.address() as Net.AddressInfo).port))
        })
      }),
    stop: Effect.callback((resume) => {
      if (server.listening) server.close(() => resume(Effect.void))
      else resume(Effect.void)
    })
  }
}
