/**
 * Recognises the scalable topics of Pulsar 5, which this client doesn't support. It only asks, and never creates one.
 *
 * To a classic client a scalable topic looks missing, and a topic that was migrated to one looks terminated. So the client
 * asks before it reports either, and before it takes the last old message for the topic's end.
 */
import * as Effect from "effect/Effect"
import { CommandType } from "../Protocol/frame.ts"
import type { BaseCommand, BaseCommandInput } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { Request } from "./requests.ts"

/** A connection, as far as the question needs it. */
interface Connection {
  readonly knowsScalableTopics: boolean
  request(
    operation: string,
    topic: string,
    command: (requestId: number) => Request
  ): Effect.Effect<BaseCommand, PulsarError.PulsarError>
  send(command: BaseCommandInput): void
}

export const mayBeScalable = (connection: Connection, topic: string): boolean =>
  connection.knowsScalableTopics && topic.startsWith("persistent:")

/** `own`: a scalable topic that was made as one. A live classic topic of the same name may lie beside it. */
type ScalableTopic = "none" | "own" | "migrated"

/**
 * Asks by the classic name, because a permission for that topic doesn't cover the `topic://` name. For a name without a scalable
 * topic the broker makes up a layout in which every segment is a classic topic.
 */
const findScalable = (connection: Connection, topic: string): Effect.Effect<ScalableTopic, PulsarError.PulsarError> =>
  Effect.suspend(() => {
    let sessionId: number | undefined
    return connection.request("findScalableTopic", topic, (requestId) => ({
      type: CommandType.SCALABLE_TOPIC_LOOKUP,
      scalableTopicLookup: { sessionId: sessionId = requestId, topic: TopicName.baseOf(topic), createIfMissing: false }
    })).pipe(
      Effect.map((answer): ScalableTopic => {
        const segments = answer.scalableTopicUpdate!.dag?.segments ?? []
        const classic = segments.filter(({ legacyTopicName }) => legacyTopicName !== "").length
        return classic === segments.length ? "none" : classic > 0 ? "migrated" : "own"
      }),
      Effect.catchReason("PulsarError", "TopicNotFoundError", () => Effect.succeed("none" as const)),
      // Otherwise the broker would go on watching the layout for this connection.
      Effect.ensuring(Effect.sync(() => {
        if (sessionId === undefined) return
        connection.send({ type: CommandType.SCALABLE_TOPIC_CLOSE, scalableTopicClose: { sessionId } })
      }))
    )
  })

/**
 * The error for whoever has read the topic to its end, if new messages go to a scalable topic. It is no `TopicTerminatedError`,
 * because programs take that one for a regular end.
 */
export const findMigration = (
  connection: Connection,
  topic: string,
  isTerminated: boolean
): Effect.Effect<PulsarError.PulsarError | undefined, PulsarError.PulsarError> =>
  Effect.map(findScalable(connection, topic), (found) => {
    // In time the broker removes the old topic from the layout.
    if (found === "none" || (found === "own" && !isTerminated)) return undefined
    const reason = new PulsarError.NotAllowedError({ message: TopicName.migratedText(topic) })
    return PulsarError.make("receive", reason, TopicName.baseOf(topic))
  })

/** In other operations a missing topic can mean a missing schema. */
const operationsOnTopics: ReadonlySet<string> = new Set(["partitions", "createProducer", "subscribe", "send"])

/** The same refusal, with a text that names the scalable topic behind a missing or terminated one. */
export const explainRefusal = (
  connection: Connection,
  error: PulsarError.PulsarError
): Effect.Effect<PulsarError.PulsarError> => {
  const { operation, reason, topic = "" } = error
  const isMissing = reason._tag === "TopicNotFoundError"
  if (!isMissing && reason._tag !== "TopicTerminatedError") return Effect.succeed(error)
  if (!operationsOnTopics.has(operation) || !mayBeScalable(connection, topic)) return Effect.succeed(error)
  const explained = isMissing
    ? new PulsarError.TopicNotFoundError({ message: TopicName.scalableText(topic) })
    : new PulsarError.TopicTerminatedError({ message: TopicName.migratedText(topic) })
  return Effect.match(findScalable(connection, topic), {
    onSuccess: (found) => found === "none" ? error : PulsarError.make(operation, explained, topic),
    onFailure: () => error
  })
}
