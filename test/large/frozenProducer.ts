/**
 * The process that pauses.broker.test.ts freezes. It stops itself in the middle of a file, so that its stream goes on before any timer
 * fires. It prints the outcome of each try.
 */
import { once } from "node:events"
import { Client, Codec, type PulsarError, Topic } from "../../src/promises.ts"

const [serviceUrl, name, sendTimeout] = process.argv.slice(2)
const half = new Uint8Array(2500)

async function* file(freezes: boolean) {
  yield half
  if (freezes) {
    await once(process.stdin, "data")
    process.kill(process.pid, "SIGSTOP")
  }
  yield half
}

const client = new Client({ serviceUrl, logLevel: "silent" })
const { sendStream } = await client.createProducer({
  topic: Topic.make(name, { codec: Codec.bytes }),
  sending: "chunk",
  maxMessageSize: 1000,
  sendTimeout: Number(sendTimeout)
})
for (const key of ["frozen", "repeated"]) {
  const sent = sendStream(file(key === "frozen"), { key, length: 2 * half.length })
  console.log(await sent.then(() => "stored", ({ reason }: PulsarError) => reason._tag))
}
await client.close()
