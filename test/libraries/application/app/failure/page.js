/** Sends with Snappy, and then shows whether this page's copy of the package knows an error of the client. */
import { Codec, PulsarError, Topic } from "effect-pulsar/promises"
import { isPulsarError } from "effect-pulsar/PulsarError"
import { client, orders } from "../../lib/pulsar.js"

export const dynamic = "force-dynamic"

export default async function Page() {
  const topic = Topic.make((await orders()).topic, { codec: Codec.string })
  const producer = await client.createProducer({ topic, compression: "snappy" })
  await producer.send("order ".repeat(10_000))
  await producer.close()
  const error = await producer.send("late").catch((error) => error)
  return [
    `same class: ${error.constructor === PulsarError}`,
    `instanceof: ${error instanceof PulsarError}`,
    `isPulsarError: ${isPulsarError(error)}`
  ].join(", ")
}
