/** A process with the promise client gets SIGTERM while its handlers still have to send. */
import { spawn } from "node:child_process"
import { randomUUID } from "node:crypto"
import { once } from "node:events"
import { assert, describe, inject, it, onTestFinished } from "vitest"
import { Client, Codec, Topic } from "../../src/promises.ts"
import { admin } from "../pulsar/admin.ts"
import { collect } from "./support.ts"

const broker = inject("broker")

describe.skipIf("missing" in broker)("close() at SIGTERM", () => {
  it("loses nothing and repeats nothing, and each process exits by itself", async () => {
    assert("serviceUrl" in broker)
    const api = admin(broker.adminUrl)
    const [input, output] = [0, 1].map(() => Topic.make(`promises-${randomUUID()}`, { codec: Codec.string }))
    await using client = new Client({ serviceUrl: broker.serviceUrl })
    const producer = await client.createProducer({ topic: input, batching: false, initialSubscription: "forward" })
    const reader = await client.createReader({ topic: output, start: "earliest" })
    const values = Array.from({ length: 300 }, (_, i) => `${i}`)
    await producer.sendAll(values)

    const forwarded: Array<string> = []
    for (const how of ["run", "loop"]) {
      const args = [`${import.meta.dirname}/worker.ts`, broker.serviceUrl, input.name, output.name, how]
      const worker = spawn(process.execPath, args)
      onTestFinished(() => void worker.kill("SIGKILL"))
      let printed = ""
      for (const stream of [worker.stdout, worker.stderr]) stream.on("data", (bytes) => printed += bytes)
      worker.stdout.once("data", () => worker.kill("SIGTERM"))
      assert.deepStrictEqual(await once(worker, "close"), [0, null], printed)
      assert.match(printed, /^waiting for the signal\nhandled \d+\n$/)

      const sent = await collect(reader.messagesToEnd())
      assert.strictEqual(sent.length, Number(/\d+/.exec(printed)))
      forwarded.push(...sent.map(({ value }) => value))
    }

    const left = await api.backlog(input.name, "forward")
    assert.strictEqual(left, values.length - forwarded.length)
    const consumer = await client.subscribe({ topic: input, subscription: "forward", type: "shared" })
    const rest = await consumer.receiveBatch({ maxMessages: left, maxWait: "30 seconds" })
    await consumer.ackAll(rest)
    assert.sameMembers([...forwarded, ...rest.map(({ value }) => value)], values)
  })
})
