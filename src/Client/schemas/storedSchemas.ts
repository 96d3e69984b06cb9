/**
 * Fetches a topic's schemas for callers that have no producer or consumer on the topic.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Result from "effect/Result"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Connection } from "../connection/connection.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { type IsEnough, listSchemas, type Stored } from "./schemas.ts"

type Client = Pick<Supervisor.Options, "clusters" | "lookup" | "pool" | "backoff" | "outages" | "operationTimeout">

const askBroker = <A>(
  client: Client,
  topic: string,
  question: (connection: Connection) => Effect.Effect<A, PulsarError>
): Effect.Effect<A, PulsarError> => {
  const ask = Effect.scoped(Effect.gen(function*() {
    const connection = yield* client.pool.get(yield* client.lookup.broker(topic))
    return yield* question(connection)
  }))
  return Effect.flatMap(
    Supervisor.deadlineIn(client.operationTimeout),
    (deadline) => Supervisor.retryCreate(topic, ask, deadline, client)
  )
}

/** Fetches the newest `count` schema versions, newest first. Retries until the operation timeout. */
export const fetchSchemas = (
  client: Client,
  topic: string,
  count = Infinity,
  isEnough?: IsEnough
): Effect.Effect<ReadonlyArray<Stored>, PulsarError> =>
  askBroker(client, topic, (connection) => listSchemas(connection, topic, count, isEnough))

/**
 * Like `fetchSchemas`, for a caller that can do without the schemas. It retries only to reach the broker. The result is a failure if
 * that broker fails to read them or is slow.
 */
export const tryFetchSchemas = (
  client: Client,
  topic: string,
  count: number,
  isEnough?: IsEnough
): Effect.Effect<Result.Result<ReadonlyArray<Stored>, PulsarError>, PulsarError> =>
  askBroker(client, topic, (connection) => Effect.result(listSchemasSoon(client, connection, topic, count, isEnough)))

/** How long a caller that can do without a schema waits for it. */
export const patienceOf = ({ operationTimeout }: Pick<Client, "operationTimeout">): Duration.Duration =>
  Duration.millis(Math.min(5000, Duration.toMillis(operationTimeout) / 2))

/** Like `listSchemas`, and fails if the broker is slow. */
export const listSchemasSoon = (client: Client, ...args: Parameters<typeof listSchemas>) =>
  withTimeLimit(listSchemas(...args), patienceOf(client), "getSchema", args[1])
