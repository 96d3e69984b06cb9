/**
 * The values and the handler of the typed service.
 */
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import { startRound } from "./round.js"

const Line = Schema.Struct({ price: Schema.Finite, quantity: Schema.Int, sku: Schema.String })

export class Order extends Schema.Class<Order>("Order")({
  customer: Schema.String,
  id: Schema.String,
  lines: Schema.Array(Line),
  paid: Schema.Boolean,
  time: Schema.Int,
  total: Schema.Finite
}) {}

export const orders = Array.from({ length: 10_000 }, (_, i) =>
  new Order({
    customer: `customer-${i}`,
    id: `order-00000000${i}`,
    paid: i % 2 === 0,
    time: 1_700_000_000_000 + i,
    total: 56.25,
    lines: [0, 1, 2].map((k) => ({ price: 18.75, quantity: k + 1, sku: `sku-${i + k}` }))
  }))

export interface OrderMessage {
  readonly value: Order
  readonly key: string | undefined
  readonly properties: Readonly<Record<string, string>>
}

/**
 * A handler that awaits one promise, in two forms. It measures its second `count` of messages, and then calls `onEnd`. The form `"gen"`
 * makes a generator function for each message.
 */
export const makeHandler = (count: number, onEnd: Effect.Effect<unknown>, form: "fn" | "gen" = "fn") => {
  let seen = 0
  let endRound = () => {}
  const check = (message: OrderMessage) => {
    const isRight = message.value.customer === message.key && message.properties.tenant === "north"
    return Effect.promise(async () => isRight)
  }
  const countIsReached = (isRight: boolean) => {
    if (!isRight) process.exit(1)
    if (++seen === count) endRound = startRound(count)
    if (seen === 2 * count) endRound()
    return seen === 2 * count
  }
  return form === "gen"
    ? (message: OrderMessage) =>
      Effect.gen(function*() {
        if (countIsReached(yield* check(message))) yield* onEnd
      })
    : Effect.fnUntraced(function*(message: OrderMessage) {
      if (countIsReached(yield* check(message))) yield* onEnd
    })
}
