/** A worker for `ManyWaiting.test.ts`: its first message fails until all others are handled. It then closes, and prints how many it has handled. */
import { Client, Codec, Topic } from "../../../src/promises.ts"

const [serviceUrl, name, count] = process.argv.slice(2)
const client = new Client({ serviceUrl, logger: () => {} })
const consumer = await client.subscribe({
  topic: Topic.make(name, { codec: Codec.string }),
  subscription: "s",
  initialPosition: "earliest",
  nackDelay: 200
})
let handled = 0
await consumer.run(({ key }) => {
  if (key !== "held") handled++
  else if (handled <= Number(count)) throw new Error("down")
  else setImmediate(() => void client.close())
})
await client.close()
console.log(handled)
