/**
 * Runs a real Pulsar broker until it is interrupted:
 *
 *     npm run broker -- [--port N] [--web-port N] [--data DIR] [--max-message-size BYTES] [--set KEY=VALUE]...
 *                       [--token-auth] [--tls] [--log FILE] [--version 2.10.5|4.0.8|4.2.4|5.0.2]
 */
import { parseArgs } from "node:util"
import { pulsarVersion, startBroker } from "../test/pulsar/broker.ts"
import { runServer } from "../test/pulsar/foreground.ts"
import { parseVersion } from "../test/pulsar/versions.ts"

const { values } = parseArgs({
  options: {
    "version": { type: "string", default: pulsarVersion },
    "port": { type: "string" },
    "web-port": { type: "string" },
    "data": { type: "string" },
    "max-message-size": { type: "string" },
    "set": { type: "string", multiple: true, default: [] },
    "token-auth": { type: "boolean", default: false },
    "tls": { type: "boolean", default: false },
    "log": { type: "string" }
  }
})

const number = (name: "port" | "web-port" | "max-message-size"): number | undefined => {
  const text = values[name]
  if (text === undefined) return undefined
  if (!/^\d+$/.test(text)) throw new Error(`--${name} takes a number, not ${text}`)
  return Number(text)
}

const setting = (pair: string): readonly [string, string] => {
  const at = pair.indexOf("=")
  if (at < 1) throw new Error(`--set takes key=value, not ${pair}`)
  return [pair.slice(0, at), pair.slice(at + 1)]
}

await runServer(async () => {
  const broker = await startBroker({
    version: parseVersion(values.version),
    port: number("port"),
    webPort: number("web-port"),
    maxMessageSize: number("max-message-size"),
    dataDir: values.data,
    logFile: values.log,
    tokenAuth: values["token-auth"],
    tls: values.tls,
    settings: Object.fromEntries(values.set.map(setting))
  })
  console.log(
    [
      `${broker.serviceUrl} admin ${broker.adminUrl}`,
      ...(broker.tls ? [`tls ${broker.tls.serviceUrl} ca ${broker.tls.caFile}`] : []),
      ...(broker.tokens ? [`admin-token ${broker.tokens.admin} client-token ${broker.tokens.client}`] : [])
    ].join(" ")
  )
  return {
    stop: () => broker.stop(),
    ended: broker.exited.then(() => `the broker has ended by itself, see ${broker.logFile}`)
  }
})
