/**
 * The typed service without a client and without a socket: `serviceFloor.js MODE FORMAT COUNT`. It shows what Node and Effect take.
 *
 * Producing is a check by hand, `JSON.stringify`, a copy into bytes, and a fiber that waits. Consuming is `JSON.parse`, the
 * check, and the handler. Avro has no such floor in the platform, so its rows count only the fibers and the handler.
 * A mode that ends in `traced` adds one span without attributes for each message, and reads its IDs.
 */
import { Effect } from "effect"
import { makeHandler, type Order, orders } from "./orders.js"
import { startRound } from "./round.js"

const [mode, format, countText] = process.argv.slice(2)
const count = Number(countText)
const isJson = format === "json"
let next = 0

const checked = (order: Order): Order => {
  const { customer, id, lines, paid, time, total } = order
  const isOrder = typeof customer === "string" && typeof id === "string" && typeof paid === "boolean" &&
    Number.isSafeInteger(time) && Number.isFinite(total) &&
    lines.every((it) => Number.isFinite(it.price) && Number.isSafeInteger(it.quantity) && typeof it.sku === "string")
  if (!isOrder) throw new Error("not an order")
  return order
}

const inSpan = (work: Effect.Effect<unknown>) =>
  mode.endsWith("traced")
    ? Effect.useSpan("bare", ({ spanId, traceId }) => spanId === traceId ? Effect.die("equal IDs") : work)
    : work

const workers = (number: number, end: number, step: (i: number) => Effect.Effect<unknown>) =>
  Effect.replicateEffect(
    Effect.whileLoop({ while: () => next < end, body: () => inSpan(step(next++ % orders.length)), step() {} }),
    number,
    { concurrency: "unbounded", discard: true }
  )

const produce = Effect.gen(function*() {
  const waiting: Array<(receipt: Effect.Effect<void>) => void> = []
  const answerAll = () => waiting.splice(0).forEach((resume) => resume(Effect.void))
  const batch = Buffer.alloc(1024)
  const send = (i: number) =>
    Effect.callback<void>((resume) => {
      if (isJson) batch.write(JSON.stringify(checked(orders[i])))
      if (waiting.push(resume) === 1) setImmediate(answerAll)
    })
  yield* workers(1000, count, send)
  const endRound = startRound(count)
  yield* workers(1000, 2 * count, send)
  endRound()
})

const consume = Effect.suspend(() => {
  const payloads = orders.map((order) => Buffer.from(JSON.stringify(order)))
  const handler = makeHandler(count, Effect.void, mode.endsWith("gen") ? "gen" : "fn")
  return workers(64, 2 * count, (i) => {
    const value = isJson ? checked(JSON.parse(payloads[i].toString())) : orders[i]
    return handler({ value, key: orders[i].customer, properties: { tenant: "north", source: "shop" } })
  })
})

await Effect.runPromise(mode.startsWith("produce") ? produce : consume)
