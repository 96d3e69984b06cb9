/**
 * A slow link to one broker, through the tests' proxy. It delays frames, limits their rate, and counts the clients' requests. It puts its
 * own port into the answers to lookups, so the broker needs no setting.
 */
import type { Socket } from "node:net"
import { setTimeout as sleep } from "node:timers/promises"
import { CommandType } from "../src/Protocol/frame.ts"
import { startProxy } from "../test/support/proxy.ts"

const unanswered: ReadonlySet<number> = new Set([CommandType.FLOW, CommandType.PING, CommandType.PONG, CommandType.ACK])
/** A command begins with its type, after two sizes and a field's tag. */
const typeAt = 9

/** Connections take turns with slices of this duration. */
const sliceMillis = 5
/** A timer that is late by up to this time costs no bandwidth. */
const burstMillis = 50

/** One direction of a narrow link. It passes bytes to `write` at the rate that all its callers share. */
const narrow = (megabits: number) => {
  const bytesPerMilli = megabits * 125
  let freeAt = 0
  return async (bytes: Buffer, write: (slice: Buffer) => boolean) => {
    for (let at = 0; at < bytes.length;) {
      const slice = bytes.subarray(at, at += Math.ceil(sliceMillis * bytesPerMilli))
      const now = performance.now()
      freeAt = Math.max(freeAt, now - burstMillis) + slice.length / bytesPerMilli
      if (freeAt > now) await sleep(freeAt - now)
      if (!write(slice)) return
    }
  }
}

/** `megabits` is the rate per second in each direction, for all connections together. */
export const startLink = async (brokerPort: number, roundTripMillis: number, megabits?: number) => {
  const [up, down] = megabits === undefined ? [] : [narrow(megabits), narrow(megabits)]
  let requests = 0
  const commands = new Map<number, number>()

  const note = (frame: Buffer, isFromClient: boolean) => {
    if (isFromClient && !unanswered.has(frame[typeAt])) requests++
    if (isFromClient) commands.set(frame[typeAt], (commands.get(frame[typeAt]) ?? 0) + 1)
    const at = frame[typeAt] === CommandType.LOOKUP_RESPONSE ? frame.indexOf(`127.0.0.1:${brokerPort}`) : -1
    if (at >= 0) frame.write(`127.0.0.1:${port}`, at)
  }

  const pipe = (from: Socket, to: Socket, isFromClient: boolean) => {
    let rest: Buffer = Buffer.alloc(0)
    let passing = Promise.resolve()
    const pass = isFromClient ? up : down
    const write = (bytes: Buffer) => {
      // Timers of one duration fire in their order.
      setTimeout(() => to.write(bytes), roundTripMillis / 2)
      return !to.destroyed
    }
    from.on("data", (data: Buffer) => {
      const all = Buffer.concat([rest, data])
      let at = 0
      while (all.length - at >= 4 && all.length - at >= 4 + all.readUInt32BE(at)) {
        note(all.subarray(at, at += 4 + all.readUInt32BE(at)), isFromClient)
      }
      rest = all.subarray(at)
      if (pass === undefined) return void write(all.subarray(0, at))
      from.pause()
      passing = pass(all.subarray(0, at), write).then(() => void from.resume())
    })
    from.on("close", () => void passing.then(() => setTimeout(() => to.destroy(), roundTripMillis)))
  }

  const { cut, port, serviceUrl, stop } = await startProxy(brokerPort, (client, dial) => {
    const broker = dial()
    pipe(client, broker, true)
    pipe(broker, client, false)
  })
  if (`${port}`.length !== `${brokerPort}`.length) throw new Error("the broker needs a port of five digits")
  return {
    url: serviceUrl,
    cut,
    /** The number of requests since the last call. */
    takeRequests: (): number => {
      const taken = requests
      requests = 0
      return taken
    },
    /** How many commands of a type the clients have sent so far. */
    countOf: (type: number): number => commands.get(type) ?? 0,
    close: stop
  }
}

/** What a connection may have under way in each direction: the largest receive buffer of Linux. */
const windowBytes = 6 * 1024 * 1024

/** The same link for any other server. A new connection costs one round trip, as the handshake of TCP does. */
export const startByteLink = async (target: string, roundTripMillis: number, megabits?: number) => {
  const [up, down] = megabits === undefined ? [] : [narrow(megabits), narrow(megabits)]
  const counts = { connections: 0, bytesUp: 0, bytesDown: 0 }

  const pipe = (from: Socket, to: Socket, isFromClient: boolean) => {
    let [underWay, isPassing, passing] = [0, false, Promise.resolve()]
    const pass = isFromClient ? up : down
    const flow = () => void (isPassing || underWay > windowBytes ? from.pause() : from.resume())
    const write = (bytes: Buffer) => {
      underWay += bytes.length
      counts[isFromClient ? "bytesUp" : "bytesDown"] += bytes.length
      setTimeout(() => to.write(bytes, () => (underWay -= bytes.length, flow())), roundTripMillis / 2)
      return !to.destroyed
    }
    from.on("data", (data: Buffer) => {
      if (pass === undefined) write(data)
      else [isPassing, passing] = [true, pass(data, write).then(() => (isPassing = false, flow()))]
      flow()
    })
    from.on("close", () => void passing.then(() => setTimeout(() => to.destroySoon(), roundTripMillis)))
  }

  const { port, stop } = await startProxy(target, async (client, dial) => {
    counts.connections++
    await sleep(roundTripMillis)
    if (client.destroyed) return
    const server = dial()
    pipe(client, server, true)
    pipe(server, client, false)
  })
  return { port, counts, close: stop }
}
