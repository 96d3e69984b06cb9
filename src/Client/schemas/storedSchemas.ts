/**
 * Fetches a topic's schemas for callers that have no producer or consumer on the topic.
 */
import * as Effect from "effect/Effect"
import type { PulsarError } from "../../PulsarError.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { listSchemas, type Stored } from "./schemas.ts"

type Client = Pick<Supervisor.Options, "clusters" | "lookup" | "pool" | "backoff" | "outages" | "operationTimeout">

/** Fetches the newest `count` schema versions, newest first. Retries until the operation timeout. */
export const fetchSchemas = (
  client: Client,
  topic: string,
  count = Infinity
): Effect.Effect<ReadonlyArray<Stored>, PulsarError> => {
  const ask = Effect.scoped(Effect.gen(function*() {
    const connection = yield* client.pool.get(yield* client.lookup.broker(topic))
    return yield* listSchemas(connection, topic, count)
  }))
  return Effect.flatMap(
    Supervisor.deadlineIn(client.operationTimeout),
    (deadline) => Supervisor.retryCreate(topic, ask, deadline, client)
  )
}
