/**
 * The recipe that sends events to browsers runs as it stands, in two replicas behind one address. Only the topic's name is replaced.
 * Node's own `EventSource` stands in for the browsers.
 */
import { randomUUID } from "node:crypto"
import { Worker } from "node:worker_threads"
import { assert, describe, inject, it, onTestFinished, vi } from "vitest"
import { Client, Codec, Topic } from "../src/promises.ts"
import { admin } from "./pulsar/admin.ts"
import { startProgram, stepsOf } from "./support/guides.ts"
import { passBytes, startProxy } from "./support/proxy.ts"

const given = inject("broker")

/** A lookup leads past a proxy, so a replica cuts its own connections to the broker at this signal. */
const cutAtSignal = `
import { subscribe } from "node:diagnostics_channel"
subscribe("net.client.socket", ({ socket }) => process.once("SIGUSR2", () => {
  socket.resetAndDestroy()
  console.log("cut")
}))
`

const browsers = `
const { parentPort, workerData: { count, url } } = require("node:worker_threads")
for (let i = 0; i < count; i++) {
  const source = new EventSource(url)
  for (const name of ["start", "reset", "message"]) {
    source.addEventListener(name, ({ data }) => parentPort.postMessage([i, JSON.parse(data) ?? name]))
  }
}
parentPort.on("message", () => {})
`

describe.skipIf("missing" in given)("live events for browsers", () => {
  if ("missing" in given) return

  it("six browsers get each event once and in order, through a kill, an unload and a cut", async () => {
    const [api, name] = [admin(given.adminUrl), `persistent://public/default/events-${randomUUID()}`]
    await api.createPartitionedTopic(name, 3)
    // It stands in for a retention.
    await api.createSubscription(name, "keeper", "earliest")
    const [code] = stepsOf("recipes", "Send live events to browsers", "ts")
    const replicas = [0, 1].map(() =>
      startProgram(cutAtSignal + code.replace(`"events"`, `"${name}"`), { PULSAR_URL: given.serviceUrl, PORT: "0" })
    )
    const ports = await Promise.all(replicas.map(async (it) => Number(await it.printed(/(?<=port: )\d+/))))
    let turn = 0
    const balancer = await startProxy(0, (client, dial) => passBytes(client, () => dial(ports[turn++ % ports.length])))
    onTestFinished(balancer.stop)
    const url = `http://127.0.0.1:${balancer.port}`

    const seen = Array.from({ length: 6 }, (): Array<string> => [])
    const workerData = { count: seen.length, url }
    const worker = new Worker(browsers, {
      eval: true,
      execArgv: ["--experimental-eventsource", "--no-warnings"],
      workerData
    })
    onTestFinished(async () => void await worker.terminate())
    worker.on("message", ([i, event]) => seen[i].push(event))
    const allHave = (count: number) =>
      vi.waitFor(() => seen.forEach((events) => assert.isAtLeast(events.length, count)), {
        interval: 5,
        timeout: 60_000
      })

    await using client = new Client({ serviceUrl: given.serviceUrl })
    const producer = await client.createProducer({ topic: Topic.make(name, { codec: Codec.string }) })
    const sent: Array<string> = []
    const keyOf = (event: string) => event.split(" ")[0]
    const send = () => {
      const events = Array.from({ length: 40 }, (_, i) => `${i % 10} ${sent.length + i}`)
      sent.push(...events)
      return producer.sendAll(events, (event) => ({ key: keyOf(event) }))
    }
    /** Disturbs the servers while all browsers are getting batches, and sends more before they can be back. */
    const round = async (disturb: () => unknown) => {
      await Promise.all([allHave(sent.length + 2), send()])
      await disturb()
      await send()
    }
    await allHave(1)
    await round(() => {
      ports.pop()
      return replicas[1].stop("SIGKILL")
    })
    await round(() => Promise.all([0, 1, 2].map((partition) => api.unload(`${name}-partition-${partition}`))))
    await round(() => {
      void replicas[0].stop("SIGUSR2")
      return replicas[0].printed(/^cut$/m)
    })
    await round(balancer.cut)
    await allHave(1 + sent.length)
    for (const [first, ...events] of seen) {
      assert.strictEqual(first, "start")
      assert.deepStrictEqual({ ...Object.groupBy(events, keyOf) }, { ...Object.groupBy(sent, keyOf) })
    }

    const damaged = await fetch(url, { headers: { "last-event-id": "gAABAC" } })
    assert.include(await damaged.text(), "id:\nevent: reset\n")

    // An upload that declares more than a reader accepts can never be read, and so must not be tried again.
    const uploader = await client.createProducer({
      topic: Topic.make(name, { codec: Codec.bytes }),
      sending: "chunk",
      maxMessageSize: 1_000_000
    })
    const hasReset = () => vi.waitFor(() => assert.include(seen[0], "reset"), { timeout: 30_000 })
    async function* brokenOff() {
      yield new Uint8Array(3_000_000)
      await hasReset()
      throw new Error("broken off")
    }
    await uploader.sendStream(brokenOff(), { length: 1.2e9 }).catch(() => {})
    assert.include(seen[0], "reset")
    assert.strictEqual(await replicas[0].stop(), 0)
  }, 120_000)
})
