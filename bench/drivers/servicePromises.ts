/**
 * The typed service of `service.ts` with `effect-pulsar/promises`. It takes the same arguments, and has no tracing.
 */
import { Client, Encryption } from "effect-pulsar/promises"
import type { OrderMessage } from "./orders.js"
import { startRound } from "./round.js"
import * as Work from "./serviceWork.js"

const { count, mode, orderAt, pems, sendOptions, serviceUrl, tls, topic } = Work
const keys = pems && Encryption.fromPem({ publicKeys: { shop: pems.public }, privateKeys: { shop: pems.private } })

const client = new Client({
  serviceUrl,
  tls,
  // The form in which `table.ts` looks for warnings.
  logger: ({ code }) => code && console.log({ pulsar_code: code })
})

const produce = async () => {
  const producer = await client.createProducer({
    ...Work.producerOptions,
    encryption: keys && { keyNames: ["shop"], keys }
  })
  let next = 0
  const sendUntil = (end: number) =>
    Promise.all(Array.from({ length: 1000 }, async () => {
      while (next < end) {
        const order = orderAt(next)
        await producer.send(order, sendOptions(order, next++))
      }
    }))
  await sendUntil(count)
  const endRound = startRound(count)
  await sendUntil(2 * count)
  endRound()
}

const consume = async () => {
  const consumer = await client.subscribe({ ...Work.consumerOptions, encryption: keys && { keys } })
  let seen = 0
  let endRound = () => {}
  const check = async (isRight: boolean) => isRight
  const handle = async (message: OrderMessage) => {
    if (!await check(message.value.customer === message.key && message.properties.tenant === "north")) process.exit(1)
    if (++seen === count) endRound = startRound(count)
    if (seen !== 2 * count) return
    endRound()
    void consumer.close()
  }
  if (!mode.includes("stream")) return consumer.run(handle, Work.runOptions)
  for await (const message of consumer) {
    await handle(message)
    await consumer.ack(message)
  }
}

const loadView = async () => {
  await (await client.createTableView({ topic })).close()
  const endRound = startRound(count)
  Work.checkView((await client.createTableView({ topic })).size)
  endRound()
}

await (mode === "view" ? loadView() : mode.startsWith("produce") ? produce() : consume())
await client.close()
