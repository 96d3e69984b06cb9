/**
 * A database's address, as a load balancer gives it: it can move to another server, and a connection through it can go mute.
 */
import { once } from "node:events"
import { type AddressInfo, connect, createServer, type Socket } from "node:net"

/** `goesMute` sees all that clients send. If it gives true, those bytes and all later ones of the connection are lost. */
export const startAddress = async (firstPort: number, goesMute: (sent: string) => boolean = () => false) => {
  let target = firstPort
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (client) => {
    const database = connect({ host: "127.0.0.1", port: target, noDelay: true })
    let isMute = false
    client.on("data", (bytes: Buffer) => (isMute ||= goesMute(bytes.toString("latin1"))) || database.write(bytes))
    database.on("data", (bytes) => isMute || client.write(bytes))
    for (const [socket, other] of [[client, database], [database, client]]) {
      sockets.add(socket)
      socket.on("error", () => {}).on("close", () => {
        sockets.delete(socket)
        if (!isMute) other.end()
      })
    }
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  const { port } = server.address() as AddressInfo
  return {
    url: `postgres://postgres@127.0.0.1:${port}`,
    port,
    /** Open connections stay where they are. */
    moveTo: (otherPort: number) => void (target = otherPort),
    stop: async () => {
      for (const socket of sockets) socket.destroy()
      await once(server.close(), "close")
    }
  }
}
