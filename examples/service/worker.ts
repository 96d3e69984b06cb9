/**
 * The worker charges each customer's orders one after another. While it tries a failed order again, that customer's later orders
 * wait, and other customers go on. A hopeless order goes to the dead letter topic.
 */
import { Context, Effect } from "effect"
import { Consumer } from "effect-pulsar"
import { type Order, orders } from "./orders.ts"
import { Payments } from "./payments.ts"

export class Billing extends Context.Service<Billing, Consumer.Consumer<Order>>()("shop/Billing") {
  static readonly layer = Consumer.layer(this, {
    topic: orders,
    subscription: "billing",
    // Several instances share the customers, which are the messages' keys.
    type: "keyShared",
    initialPosition: "earliest",
    // The pauses are 1, 4 and 16 seconds.
    nackBackoff: { min: "1 second", max: "1 minute", multiplier: 4 },
    // Without a limit, an order that never succeeds would hold up its customer for ever.
    deadLetter: { maxRedeliverCount: 3 }
  })
}

/** Runs until it is interrupted, or until the consumer can't go on. */
export const worker = Effect.gen(function*() {
  const billing = yield* Billing
  const payments = yield* Payments
  // A charge ends within the 10 seconds that a shutdown gives it.
  yield* billing.run((message) => Effect.timeout(payments.charge(message.value), "8 seconds"), {
    concurrency: 16,
    onFailure: (error) => error._tag === "CardDeclined" ? "deadLetter" : "nack"
  })
})
