/**
 * The TCP proxy of all tests and benchmarks. It listens on this machine, owns the sockets, and fails as a network or a load
 * balancer does. A test that reads or changes the traffic gives it a `Relay`.
 */
import { Effect, Layer } from "effect"
import { once } from "node:events"
import * as Net from "node:net"
import * as NodeTransport from "../../src/NodeTransport.ts"
import { Transport } from "../../src/Transport.ts"
import { freePort } from "../pulsar/ports.ts"

/** A URL, or a port of this machine. */
type Target = string | number

/** Serves one client. `dial` connects to the proxy's target, or to another one. */
export type Relay = (client: Net.Socket, dial: (target?: Target) => Net.Socket) => void

export type Mode = "open" | "not listening" | "hanging up" | "silent"

export type TcpProxy = Awaited<ReturnType<typeof startProxy>>

const host = "127.0.0.1"

const addressOf = (target: Target) =>
  typeof target === "number"
    ? { host, port: target }
    : { host: new URL(target).hostname, port: Number(new URL(target).port) }

export const passBytes: Relay = (client, dial) => {
  const server = dial()
  for (const [from, to] of [[client, server], [server, client]]) from.on("close", () => to.destroySoon()).pipe(to)
}

export const startProxy = async (firstTarget: Target, relay = passBytes) => {
  const port = await freePort()
  const sockets = new Set<Net.Socket>()
  let target = firstTarget
  let mode: Mode = "open"
  const track = (socket: Net.Socket) => {
    sockets.add(socket)
    return socket.setNoDelay().on("error", () => {}).on("close", () => sockets.delete(socket))
  }
  const server = Net.createServer((client) => {
    track(client)
    if (mode === "hanging up") client.destroy()
    if (mode === "open") relay(client, (to = target) => track(Net.connect(addressOf(to))))
  })
  const cut = () => sockets.forEach((socket) => socket.destroy())
  const set = async (next: Mode) => {
    mode = next
    if (next === "silent") sockets.forEach((socket) => socket.unpipe())
    else cut()
    if (next === "not listening") server.close()
    else if (!server.listening) await once(server.listen(port, host), "listening")
  }
  await set("open")
  return {
    port,
    serviceUrl: `pulsar://${host}:${port}`,
    /** Ends all open connections. */
    cut,
    /** Cuts the open connections at once, except that `silent` only stops their bytes. */
    set,
    /** Open connections stay where they are. */
    moveTo: (other: Target) => void (target = other),
    stop: () => void set("not listening")
  }
}

/** Runs a proxy until the scope closes. */
export const scopedProxy = (target: Target, relay?: Relay) =>
  Effect.acquireRelease(Effect.promise(() => startProxy(target, relay)), ({ stop }) => Effect.sync(stop))

/** Leads a client's connections through the proxy, whichever address a lookup names. */
export const transportThrough = ({ port }: Pick<TcpProxy, "port">, exceptPort?: number) =>
  Layer.effect(
    Transport,
    Effect.map(
      Transport,
      ({ connect }) => Transport.of({ connect: (to) => connect(to.port === exceptPort ? to : { ...to, host, port }) })
    )
  ).pipe(Layer.provide(NodeTransport.layer))
