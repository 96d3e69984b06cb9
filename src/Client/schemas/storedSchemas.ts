/**
 * Fetches a topic's schemas for callers that have no producer or consumer on the topic.
 */
import * as Effect from "effect/Effect"
import type { PulsarError } from "../../PulsarError.ts"
import type { Connection } from "../connection/connection.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { listSchemas, type Stored } from "./schemas.ts"

type Client = Pick<Supervisor.Options, "clusters" | "lookup" | "pool" | "backoff" | "outages" | "operationTimeout">

/** Asks the broker of a topic, and retries until the operation timeout. The first attempt may use an open connection to it. */
export const askBroker = <A>(
  client: Client,
  topic: string,
  question: (connection: Connection) => Effect.Effect<A, PulsarError>,
  open?: Connection
): Effect.Effect<A, PulsarError> => {
  const ask = Effect.scoped(Effect.gen(function*() {
    const connection = open ?? (yield* client.pool.get(yield* client.lookup.broker(topic)))
    open = undefined
    return yield* question(connection)
  }))
  return Effect.flatMap(
    Supervisor.deadlineIn(client.operationTimeout),
    (deadline) => Supervisor.retryCreate(topic, ask, deadline, client)
  )
}

/** Fetches all schema versions, newest first. */
export const fetchSchemas = (client: Client, topic: string): Effect.Effect<ReadonlyArray<Stored>, PulsarError> =>
  askBroker(client, topic, (connection) => listSchemas(connection, topic, Infinity))
