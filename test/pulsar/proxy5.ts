/**
 * Stands in for the proxy of Pulsar 5, whose jar can't be fetched. It is a TLS relay in front of the real proxy of 4.0.8, and changes only
 * the handshake: a connection to a broker shows the flags of scalable topics, and an empty broker name means any broker
 * (apache/pulsar#25879).
 */
import { Result } from "effect"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import * as Net from "node:net"
import * as Tls from "node:tls"
import { decodeFrame, encodeCommand } from "../../src/Protocol/frame.ts"
import type { BaseCommand, BaseCommandInput } from "../../src/Protocol/PulsarApiGenerated.js"
import type { TlsFiles } from "./tls.ts"

/** Passes all bytes on, with the first frame changed. */
const relay = (from: Net.Socket, to: Net.Socket, change: (command: BaseCommand) => BaseCommandInput) => {
  let head = Buffer.alloc(0)
  const onData = (bytes: Buffer) => {
    head = Buffer.concat([head, bytes])
    const end = head.length < 4 ? Infinity : 4 + head.readUInt32BE()
    if (head.length < end) return
    to.write(encodeCommand(change(Result.getOrThrow(decodeFrame(head.subarray(4, end))).command)))
    to.write(head.subarray(end))
    from.off("data", onData).pipe(to)
  }
  from.on("data", onData).on("error", () => {}).on("close", () => to.destroySoon())
}

export const startProxy5 = async (proxy4Url: string, tls: TlsFiles, brokerPorts: () => ReadonlyArray<number>) => {
  let turn = 0
  const anyBroker = () => `127.0.0.1:${brokerPorts()[turn++ % brokerPorts().length]}`
  const server = Tls.createServer({
    cert: readFileSync(tls.serverCertFile),
    key: readFileSync(tls.serverKeyFile),
    noDelay: true
  }, (near) => {
    const far = Net.connect({ host: "127.0.0.1", port: Number(new URL(proxy4Url).port), noDelay: true })
    let isPaired = false
    relay(near, far, (command) => {
      const connect = command.connect!
      isPaired = Object.hasOwn(connect, "proxyToBrokerUrl")
      return isPaired
        ? { ...command, connect: { ...connect, proxyToBrokerUrl: connect.proxyToBrokerUrl || anyBroker() } }
        : command
    })
    relay(far, near, (command) => {
      const { connected } = command
      if (!connected) return command
      const featureFlags = {
        ...connected.featureFlags,
        supportsScalableTopics: isPaired,
        supportsTcMetadataDiscovery: isPaired
      }
      return { ...command, connected: { ...connected, serverVersion: "Pulsar Server5.0.2", featureFlags } }
    })
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  return { port: (server.address() as Net.AddressInfo).port, close: () => void server.close() }
}
