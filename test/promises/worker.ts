/**
 * A service that forwards each message after some work, and closes at SIGTERM: `worker.ts URL INPUT OUTPUT run|loop`.
 * From the 50th message on, a handler sends only after the signal has come.
 */
import { once } from "node:events"
import { setTimeout } from "node:timers/promises"
import { Client, Codec, type Message, Topic } from "../../src/promises.ts"

const [serviceUrl, input, output, how] = process.argv.slice(2)
const client = new Client({ serviceUrl })
process.once("SIGTERM", () => client.close())
const signalled = once(process, "SIGTERM")

// The producer comes last, so closing in reverse order would close it before the handlers have sent.
const consumer = await client.subscribe({
  topic: Topic.make(input, { codec: Codec.string }),
  subscription: "forward",
  type: "shared"
})
const producer = await client.createProducer({ topic: Topic.make(output, { codec: Codec.string }) })

let begun = 0
const forward = async ({ value }: Message<string>) => {
  if (++begun === 50) console.log("waiting for the signal")
  if (begun >= 50) await signalled.then(() => setTimeout(100))
  await producer.send(value)
}

if (how === "run") await consumer.run(forward, { concurrency: 16 })
else {
  for await (const message of consumer) {
    await forward(message)
    await consumer.ack(message)
  }
}
console.log(`handled ${begun}`)
