/**
 * A TCP proxy on 127.0.0.1 in front of one broker. It delays frames, and counts the client's requests. It puts its own port into
 * the answers to lookups, so the broker needs no setting.
 */
import { once } from "node:events"
import { type AddressInfo, connect, createServer, type Socket } from "node:net"
import { CommandType } from "../src/Protocol/frame.ts"

const unanswered: ReadonlySet<number> = new Set([CommandType.FLOW, CommandType.PING, CommandType.PONG, CommandType.ACK])
/** A command begins with its type, after two sizes and a field's tag. */
const typeAt = 9

export const startLink = async (brokerPort: number, roundTripMillis: number) => {
  const sockets = new Set<Socket>()
  let requests = 0

  const note = (frame: Buffer, isFromClient: boolean) => {
    if (isFromClient && !unanswered.has(frame[typeAt])) requests++
    const at = frame[typeAt] === CommandType.LOOKUP_RESPONSE ? frame.indexOf(`127.0.0.1:${brokerPort}`) : -1
    if (at >= 0) frame.write(`127.0.0.1:${port}`, at)
  }

  const pipe = (from: Socket, to: Socket, isFromClient: boolean) => {
    let rest: Buffer = Buffer.alloc(0)
    from.on("data", (data: Buffer) => {
      const all = Buffer.concat([rest, data])
      let at = 0
      while (all.length - at >= 4 && all.length - at >= 4 + all.readUInt32BE(at)) {
        note(all.subarray(at, at += 4 + all.readUInt32BE(at)), isFromClient)
      }
      rest = all.subarray(at)
      // Timers of one duration fire in their order.
      setTimeout(() => to.write(all.subarray(0, at)), roundTripMillis / 2)
    })
    sockets.add(from)
    from.setNoDelay(true).on("error", () => {}).on("close", () => {
      sockets.delete(from)
      setTimeout(() => to.destroy(), roundTripMillis)
    })
  }

  const server = createServer((client) => {
    const broker = connect(brokerPort, "127.0.0.1")
    pipe(client, broker, true)
    pipe(broker, client, false)
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  const { port } = server.address() as AddressInfo
  if (`${port}`.length !== `${brokerPort}`.length) throw new Error("the broker needs a port of five digits")
  const cut = () => sockets.forEach((socket) => socket.destroy())
  return {
    url: `pulsar://127.0.0.1:${port}`,
    cut,
    /** The number of requests since the last call. */
    takeRequests: (): number => {
      const taken = requests
      requests = 0
      return taken
    },
    close: (): void => {
      cut()
      server.close()
    }
  }
}
