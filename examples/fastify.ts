/**
 * A Fastify service without Effect. `POST /orders` checks an order with zod and publishes it, and a worker charges it.
 *
 *     npm install fastify zod
 *     PULSAR_URL=pulsar://127.0.0.1:6650 node fastify.ts
 *     curl localhost:3000/orders --json '{ "id": "1", "customer": "c7", "cents": 950 }'
 */
import { Client, Codec, Topic } from "effect-pulsar/promises"
import Fastify from "fastify"
import { setTimeout } from "node:timers/promises"
import { z } from "zod"

const Order = z.object({ id: z.string(), customer: z.string(), cents: z.int().positive() })
const topic = Topic.make("web-orders", { codec: Codec.standard(Order) })

const app = Fastify({ logger: true })
const pulsar = new Client({ serviceUrl: process.env.PULSAR_URL ?? "pulsar://127.0.0.1:6650", logger: app.log })

const billing = await pulsar.subscribe({
  topic,
  subscription: "billing",
  type: "keyShared",
  initialPosition: "earliest",
  deadLetter: { maxRedeliverCount: 3 }
})
const orders = await pulsar.createProducer({ topic })

app.post("/orders", async (request, reply) => {
  const order = Order.safeParse(request.body)
  if (!order.success) return reply.code(400).send(z.flattenError(order.error))
  await orders.send(order.data, { key: order.data.customer })
  return reply.code(202).send()
})
app.get("/ready", async (_, reply) => reply.code(await pulsar.isReady() ? 200 : 503).send())
app.get("/metrics", () => pulsar.metrics())

// Fastify calls this hook after its last request, so that request can still send.
app.addHook("onClose", () => pulsar.close())
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => app.close())

const charging = billing.run(async ({ value: order }, { signal }) => {
  app.log.info(`charging order ${order.id}`)
  await setTimeout(300, undefined, { signal }) // Stands for the call of a payment service.
  app.log.info(`charged order ${order.id}`)
}, { concurrency: 16, timeout: "30 seconds", retry: { times: 5 } })

// If the consumer fails for good, the process ends with its error.
await Promise.all([charging, app.listen({ host: "127.0.0.1", port: Number(process.env.HTTP_PORT ?? 3000) })])
