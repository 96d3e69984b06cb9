/**
 * The schemas of a topic, for callers that have no session on it.
 */
import * as Effect from "effect/Effect"
import type { PulsarError } from "../PulsarError.ts"
import { listSchemas, type Stored } from "./schemas.ts"
import * as Supervisor from "./supervisor.ts"

type Client = Pick<Supervisor.Options, "clusters" | "lookup" | "pool" | "backoff" | "outages" | "operationTimeout">

/** The newest `count` versions, the newest first. Asks again until the operation timeout. */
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
