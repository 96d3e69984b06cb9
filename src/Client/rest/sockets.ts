/**
 * GET requests over the sockets of the client's `Transport`. A socket carries one request at a time, and is kept for a
 * moment, because lookups come in bursts and a TLS handshake costs more than a lookup.
 */
import * as Clock from "effect/Clock"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import type * as Socket from "effect/socket/Socket"
import { Buffer } from "node:buffer"
import * as PulsarError from "../../PulsarError.ts"
import { Transport } from "../../Transport.ts"
import { tlsOf } from "../../Transport/tlsOf.ts"
import * as Errors from "../connection/connectionErrors.ts"
import { parseResponse, type Response } from "./response.ts"

export interface Options {
  readonly tls: () => Parameters<typeof tlsOf>[0]
  readonly connectTimeout: Duration.Duration
  /** The limit on requests in flight, over all hosts. */
  readonly maxConcurrent: number
}

export type Get = (
  url: URL,
  headers: Readonly<Record<string, string>>
) => Effect.Effect<Response, PulsarError.PulsarError>

/** A broker's web server has a few threads and a limit on connections, which all its clients share. */
const maxSocketsPerHost = 32
/** Shorter than the time after which servers and load balancers drop an idle connection. */
const idleMillis = 2000

interface Line {
  readonly scope: Scope.Closeable
  readonly pull: Socket.Reader["pull"]
  readonly write: Socket.Writer["write"]
  /** By the wall clock, which also counts the time in which the process was frozen. */
  usedAt: number
}

interface Host {
  readonly turns: Semaphore.Semaphore
  /** The most recently used socket is last. */
  readonly idle: Array<Line>
}

/** The error for a peer that is no web server of Pulsar. Like a failed handshake, it fails a `make` at once. */
export const notPulsar = (message: string): PulsarError.PulsarError =>
  PulsarError.make("connect", new PulsarError.ProtocolError({ message }))

const checkScheme = "check the service URL: a web port needs http://, or https:// with TLS, " +
  "and the port for clients pulsar://, or pulsar+ssl:// with TLS"

const close = ({ scope }: Pick<Line, "scope">) => Scope.close(scope, Exit.void)

/** Sends a request. The result is undefined if the socket ended before the first byte of a response. */
const exchange = Effect.fnUntraced(function*(line: Line, url: URL, request: string, isFresh: boolean) {
  const parser = parseResponse()
  parser.next()
  const read = Effect.gen(function*() {
    for (let isFirst = true;; isFirst = false) {
      const pulled = yield* Effect.result(line.pull)
      const end = pulled._tag === "Failure" ? pulled.failure : undefined
      if (end !== undefined && isFirst && !isFresh) return undefined
      if (end !== undefined && end.reason._tag !== "SocketCloseError") {
        return yield* Errors.ofSocket(url.host, end, "http")
      }
      if (end !== undefined && isFirst) return yield* Errors.lost(url.host, `closed without an answer; ${checkScheme}`)
      // Copy the bytes, which are valid only until the next pull.
      const bytes = pulled._tag === "Success" ? Buffer.concat(pulled.success as ReadonlyArray<Uint8Array>) : undefined
      const step = yield* Effect.try({
        try: () => parser.next(bytes),
        catch: (problem) =>
          end === undefined
            ? notPulsar(`the answer of ${url.host} can't be read: ${problem}; ${checkScheme}`)
            : Errors.lost(url.host, "closed in the middle of an answer")
      })
      if (step.done) return step.value
    }
  })
  // Only the reader reports a broken socket, because a writer may wait for it to come back.
  return yield* Effect.raceFirst(
    read,
    Effect.andThen(Effect.ignore(line.write(Buffer.from(request, "latin1"))), Effect.never)
  )
})

export const make = Effect.fnUntraced(
  function*(options: Options): Effect.fn.Return<Get, never, Scope.Scope | Transport> {
    const transport = yield* Transport
    const clock = yield* Clock.Clock
    const sockets = yield* Scope.fork(yield* Effect.scope, "parallel")
    const inFlight = Semaphore.makeUnsafe(options.maxConcurrent)
    const hosts = new Map<string, Host>()

    const closeStale = ({ idle }: Host) =>
      Effect.suspend(() => {
        const stale = idle.filter(({ usedAt }) => Math.abs(clock.currentTimeMillisUnsafe() - usedAt) >= idleMillis)
        for (const line of stale) idle.splice(idle.indexOf(line), 1)
        return Effect.uninterruptible(Effect.forEach(stale, close, { discard: true }))
      })
    yield* Effect.suspend(() => Effect.forEach(hosts.values(), closeStale)).pipe(
      Effect.delay(idleMillis),
      Effect.forever,
      Effect.forkScoped
    )

    const dial = (url: URL, scope: Scope.Closeable): Effect.Effect<Line, PulsarError.PulsarError> =>
      Effect.gen(function*() {
        const hasTls = url.protocol === "https:"
        const socket = yield* transport.connect({
          host: url.hostname.replace(/^\[|\]$/g, ""),
          port: Number(url.port || (hasTls ? 443 : 80)),
          tls: hasTls ? (yield* tlsOf(options.tls())) ?? {} : undefined
        })
        const { pull } = yield* Effect.mapError(socket.reader, (error) => Errors.ofSocket(url.host, error, "http"))
        const writer = yield* socket.writer
        return { scope, pull, write: (bytes) => writer.write(bytes), usedAt: 0 } satisfies Line
      }).pipe(
        Scope.provide(scope),
        Effect.timeoutOrElse({
          duration: options.connectTimeout,
          orElse: () =>
            Effect.fail(Errors.timedOut("connect", `${url.host} could not be reached`, options.connectTimeout))
        })
      )

    /** A socket that fails or is interrupted is closed, so that no request gets the response to an earlier one. */
    const attempt = (host: Host, url: URL, request: string) =>
      Effect.uninterruptibleMask(Effect.fnUntraced(function*(restore) {
        yield* closeStale(host)
        const kept = host.idle.pop()
        const scope = kept?.scope ?? (yield* Scope.fork(sockets))
        const use = <A, E>(step: Effect.Effect<A, E>) => Effect.onError(restore(step), () => close({ scope }))
        const line = kept ?? (yield* use(dial(url, scope)))
        // Count a request only once it is connected, so that a slow connect blocks no request to another host.
        const response = yield* use(inFlight.withPermit(exchange(line, url, request, kept === undefined)))
        line.usedAt = clock.currentTimeMillisUnsafe()
        if (response?.isReusable) host.idle.push(line)
        else yield* close(line)
        return response
      }))

    return Effect.fnUntraced(function*(url, headers) {
      const host = hosts.get(url.origin) ??
        { turns: Semaphore.makeUnsafe(Math.min(maxSocketsPerHost, options.maxConcurrent)), idle: [] }
      hosts.set(url.origin, host)
      const lines = Object.entries({ host: url.host, ...headers }).map(([name, value]) => `${name}: ${value}\r\n`)
      const request = `GET ${url.pathname}${url.search} HTTP/1.1\r\n${lines.join("")}\r\n`
      // The server may have closed a kept socket meanwhile.
      return yield* host.turns.withPermit(Effect.gen(function*() {
        while (true) {
          const response = yield* attempt(host, url, request)
          if (response !== undefined) return response
        }
      }))
    })
  }
)
