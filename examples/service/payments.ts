/**
 * The work that an order causes. Replace this file with your own work.
 */
import { Context, Data, type Duration, Effect, Layer } from "effect"
import type { Order } from "./orders.ts"

/** No later try can succeed. */
export class CardDeclined extends Data.TaggedError("CardDeclined")<{ readonly message: string }> {}

/** The bank takes no charge of this customer for a while, as it says with the status 429 and `Retry-After`. */
export class Throttled extends Data.TaggedError("Throttled")<{ readonly retryAfter: Duration.Input }> {}

/** The bank is down for all customers. */
export class BankUnavailable extends Data.TaggedError("BankUnavailable") {}

export type ChargeError = CardDeclined | Throttled | BankUnavailable

export class Payments extends Context.Service<Payments, {
  /** An order can come twice. Give `order.id` to the bank as the idempotency key. */
  readonly charge: (order: Order) => Effect.Effect<void, ChargeError>
}>()("shop/Payments") {
  /** A bank to try things with. A charge takes half a second, and the limit is 100,000 cents. */
  static readonly layer = Layer.succeed(this, {
    charge: Effect.fn("charge")(function*(order) {
      if (order.cents > 100_000) yield* new CardDeclined({ message: `order ${order.id} is above the limit` })
      yield* Effect.log(`charging order ${order.id}`)
      yield* Effect.sleep("500 millis")
      yield* Effect.log(`charged order ${order.id}`)
    })
  })
}
