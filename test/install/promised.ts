/**
 * A program without Effect, for the set-ups of plain Node teams. Its `@ts-expect-error` lines fail if a type has become `any`.
 */
import { Client, Codec, PulsarError, Topic } from "effect-pulsar/promises"
import { startTestBroker } from "effect-pulsar/testing/promises"
import assert from "node:assert"
import { randomUUID } from "node:crypto"
import { z } from "zod"

const Note = z.object({ text: z.string(), size: z.string().transform(Number) })

const roundTrip = async (serviceUrl: string): Promise<void> => {
  const client = new Client({ serviceUrl })
  try {
    const topic = Topic.make(randomUUID(), { codec: Codec.standard(Note) })
    const consumer = await client.subscribe({ topic, subscription: "s" })
    // Only the native package compresses a message of this size.
    const producer = await client.createProducer({ topic, compression: "lz4" })
    await producer.send({ text: "long ".repeat(2000), size: "7" })
    // @ts-expect-error `send` takes the schema's input.
    await assert.rejects(producer.send({ text: "", size: 7 }), PulsarError)
    const message = await consumer.receive()
    // @ts-expect-error A message has the schema's output.
    const size: string = message.value.size
    assert.strictEqual(size, 7)
    await consumer.ack(message)
    // This code is loaded late.
    assert.match(await client.metrics(), /^pulsar_/m)
  } finally {
    await client.close()
  }
}

/** Sends and receives by a TestBroker of its own, and over TCP by the broker of `PULSAR_URL`. */
export const run = async (): Promise<string> => {
  const broker = await startTestBroker()
  await roundTrip(broker.serviceUrl).finally(() => broker.close())
  await roundTrip(process.env["PULSAR_URL"]!)
  return "received"
}
