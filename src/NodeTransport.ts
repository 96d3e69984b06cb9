/**
 * The TCP and TLS transport for Node.js. It is the only module of the client that imports `@effect/platform-node`.
 */
import * as NodeSocket from "@effect/platform-node/NodeSocket"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import * as Socket from "effect/socket/Socket"
import { Buffer } from "node:buffer"
import * as Net from "node:net"
import * as Tls from "node:tls"
import { readTargets } from "./internal/readTargets.ts"
import { makeSecureContext } from "./NodeTransport/secureContext.ts"
import * as PulsarError from "./PulsarError.ts"
import { type TlsOptions, Transport } from "./Transport.ts"

/**
 * How long a closing socket may take to flush its writes. Without a limit, a peer that never reads would keep it open.
 */
const lingerMillis = 1000

/** The read buffer size of a plain socket. With Node's default of 64 KiB, large messages arrive a fifth slower. */
const readBytes = 256 * 1024
/**
 * The most bytes to read straight into a large frame at once. Node makes up to 32 reads before it turns to timers and other
 * sockets. With reads of `readBytes`, a message of 25 MB takes about a third more CPU time.
 */
const directReadBytes = 1024 * 1024

/**
 * Use `onread` only on Node itself. Effect's socket also listens for `readable`, and on Bun a socket that has both
 * `onread` and that listener stops after its first read.
 */
const hasOnread = !("Bun" in globalThis || "Deno" in globalThis)

const noBytes = Effect.succeed([new Uint8Array(0)] as const)

/** Closes a socket after its pending writes are flushed. */
const end = (socket: Net.Socket): void => {
  if (socket.closed) return
  socket.destroySoon()
  const timer = setTimeout(() => socket.destroy(), lingerMillis)
  timer.unref()
  socket.once("close", () => clearTimeout(timer))
}

/** Opens a socket that closes with the scope. `ready` names the event after which the socket is usable. */
const dial = (
  connect: () => Net.Socket,
  ready: "connect" | "secureConnect"
): Effect.Effect<Net.Socket, Socket.SocketError, Scope.Scope> =>
  Effect.suspend(() => {
    let socket: Net.Socket | undefined
    let isReady = false
    const hangUp = Effect.sync(() => {
      if (isReady) end(socket!)
      else socket?.destroy()
    })
    const open = Effect.callback<Net.Socket, Socket.SocketError>((resume) => {
      const opening = socket = connect()
      opening.once(ready, () => {
        isReady = true
        resume(Effect.succeed(opening))
      })
      // Keep this listener after connecting: an error event without a listener would crash the process.
      opening.on("error", (cause) => {
        resume(Effect.fail(new Socket.SocketError({ reason: new Socket.SocketOpenError({ kind: "Unknown", cause }) })))
      })
    })
    return Effect.andThen(Effect.addFinalizer(() => hangUp), open)
  })

/**
 * A plain TCP socket that reads into one reused buffer, so a pull's bytes are valid only until the next pull. Node's
 * streams allocate two buffers per read, which leaves a hundred megabytes of garbage with large messages.
 */
const plain = (host: string, port: number): Effect.Effect<Socket.Socket> => {
  type Resume = (effect: Effect.Effect<readonly [Uint8Array], Socket.SocketError>) => void
  const buffer = Buffer.allocUnsafeSlow(readBytes)
  let socket: Net.Socket | undefined
  let waiting: Resume | undefined
  /** Bytes that were read after the waiting pull was interrupted. The next pull returns them. */
  let ready: Uint8Array | undefined
  let pull: Effect.Effect<readonly [Uint8Array], Socket.SocketError>
  const endPull: Resume = (result) => {
    const resume = waiting
    waiting = undefined
    resume?.(result)
  }
  const connect = () =>
    socket = Net.connect({
      host,
      port,
      // Frames are already combined into one write per microtask, so Nagle's algorithm would only add delay.
      noDelay: true,
      onread: {
        // Node asks for the next buffer after each read. Read straight into the frame that is being received only while a pull
        // waits, because the frame's free space may be outdated otherwise.
        buffer: () => (waiting && readTargets.get(pull)?.room?.subarray(0, directReadBytes)) ?? buffer,
        callback: (count, filled) => {
          const bytes = filled.subarray(0, count)
          const target = readTargets.get(pull)
          if (waiting === undefined) ready = bytes
          else if (target === undefined) endPull(Effect.succeed([bytes]))
          else if (!target.onRead([bytes])) endPull(noBytes)
          // Pause the socket unless the next pull is already waiting, so that unread bytes aren't overwritten.
          return waiting !== undefined
        }
      }
    })
  return Effect.map(NodeSocket.fromDuplex(dial(connect, "connect")), (inner) =>
    Socket.make({
      writer: inner.writer,
      reader: Effect.gen(function*() {
        const reader = yield* inner.reader
        let end: Socket.SocketError | undefined
        // Take the bytes from `onread`, and don't pull from Effect's socket reader: that would start the next read while the
        // shared buffer is still in use.
        const ended = (reason: Socket.SocketErrorReason) => {
          end ??= new Socket.SocketError({ reason })
          endPull(Effect.fail(end))
        }
        socket!.once("end", () => ended(new Socket.SocketCloseError({ code: 1000 })))
        socket!.once("error", (cause) => ended(new Socket.SocketReadError({ cause })))
        socket!.once("close", (hadError) => ended(new Socket.SocketCloseError({ code: hadError ? 1006 : 1000 })))
        pull = Effect.callback((resume) => {
          const bytes = ready
          ready = undefined
          if (bytes !== undefined) return resume(Effect.succeed([bytes]))
          if (end !== undefined) return resume(Effect.fail(end))
          waiting = resume
          socket!.resume()
          return Effect.sync(() => {
            waiting = undefined
          })
        })
        return { pull, upgrade: reader.upgrade }
      })
    }))
}

const secureContext = (tls: TlsOptions): Effect.Effect<Tls.SecureContext, PulsarError.PulsarError> =>
  Effect.mapError(Effect.fromResult(makeSecureContext(tls)), (message) => PulsarError.invalidConfig("connect", message))

/**
 * Provides a `Transport` that opens TCP and TLS sockets with Node.js.
 *
 * @category layers
 */
export const layer: Layer.Layer<Transport> = Layer.succeed(Transport, {
  connect: ({ host, port, tls }) => {
    if (tls === undefined) {
      return hasOnread
        ? plain(host, port)
        : NodeSocket.fromDuplex(dial(() => Net.connect({ host, port }).setNoDelay(true), "connect"))
    }
    const servername = tls.serverName ?? (Net.isIP(host) === 0 ? host : undefined)
    return Effect.flatMap(secureContext(tls), (secureContext) =>
      NodeSocket.fromDuplex(dial(() => {
        const socket = Tls.connect({
          host,
          port,
          secureContext,
          rejectUnauthorized: tls.allowInsecure !== true,
          ...(servername === undefined ? undefined : { servername })
        })
        return socket.setNoDelay(true)
      }, "secureConnect")))
  }
})
