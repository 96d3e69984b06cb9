/**
 * The HTTP routes: new orders, health and metrics.
 */
import { Effect, Layer } from "effect"
import { Readiness } from "effect-pulsar"
import { HttpRouter, HttpServerRequest, HttpServerResponse } from "effect/http"
import { PrometheusMetrics } from "effect/observability"
import { Order, Orders } from "./orders.ts"

const answer = (status: number, body: object) => HttpServerResponse.json(body, { status })

/** Answers 202 only after the broker has stored the order. */
const placeOrder = Effect.gen(function*() {
  const order = yield* HttpServerRequest.schemaBodyJson(Order)
  const producer = yield* Orders
  yield* producer.send(order, { key: order.customer })
  return yield* answer(202, { id: order.id })
}).pipe(Effect.catchTags({
  SchemaError: (error) => answer(400, { error: error.message }),
  PulsarError: (error) =>
    Effect.andThen(Effect.logError(error), answer(503, { error: "the order is not confirmed; send it again" }))
}))

export const routes = Layer.mergeAll(
  HttpRouter.add("POST", "/orders", placeOrder),
  Readiness.layer({ path: "/health" }),
  PrometheusMetrics.layerHttp({ path: "/metrics" })
)
