/**
 * A database's address, as a load balancer gives it: it can move to another server, and a connection through it can go mute.
 */
import { startProxy } from "../support/proxy.ts"

/** `goesMute` sees all that clients send. If it gives true, those bytes and all later ones of the connection are lost. */
export const startAddress = async (firstPort: number, goesMute: (sent: string) => boolean = () => false) => {
  const { moveTo, port, stop } = await startProxy(firstPort, (client, dial) => {
    const database = dial()
    let isMute = false
    client.on("data", (bytes: Buffer) => (isMute ||= goesMute(bytes.toString("latin1"))) || database.write(bytes))
    database.on("data", (bytes) => isMute || client.write(bytes))
    client.on("close", () => isMute || database.end())
    database.on("close", () => isMute || client.end())
  })
  return { url: `postgres://postgres@127.0.0.1:${port}`, port, moveTo, stop: async () => stop() }
}
