/**
 * Asks a broker once about a scalable topic of Pulsar 5, and recognizes one behind a classic name.
 *
 * To a classic client, a scalable topic looks missing, and a topic that was migrated to one looks terminated. So the
 * client checks before it reports either error, and before it treats the last old message as the topic's end.
 */
import * as Effect from "effect/Effect"
import { CommandType } from "../../Protocol/frame.ts"
import type { BaseCommand, BaseCommandInput, ScalableTopicDAG } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import type { Request } from "../connection/requests.ts"

/** The part of a connection that the scalable topic lookup needs. */
interface Connection {
  readonly knowsScalableTopics: boolean
  request(
    operation: string,
    topic: string,
    command: (requestId: number) => Request
  ): Effect.Effect<BaseCommand, PulsarError.PulsarError>
  send(command: BaseCommandInput): void
}

/** Whether a scalable topic may hide behind this classic name. */
export const mayBeScalable = (connection: Connection, topic: string): boolean =>
  connection.knowsScalableTopics && TopicName.isPersistent(topic) && !TopicName.isScalable(topic)

export const needsPulsar5 = (operation: string, topic: string): PulsarError.PulsarError =>
  PulsarError.notAllowed(
    operation,
    "the broker has no scalable topics, which need Pulsar 5, also on a proxy in between; use a persistent:// name",
    topic
  )

export const startLayoutWatch = (topic: string, createIfMissing: boolean, sessionId: number): Request => ({
  type: CommandType.SCALABLE_TOPIC_LOOKUP,
  scalableTopicLookup: { sessionId, topic, createIfMissing }
})

export const stopLayoutWatch = (sessionId: number): BaseCommandInput => ({
  type: CommandType.SCALABLE_TOPIC_CLOSE,
  scalableTopicClose: { sessionId }
})

/** Asks for a topic's segments, and ends the watch that the broker starts with its answer. */
export const askSegments = (
  connection: Connection,
  topic: string,
  createIfMissing: boolean
): Effect.Effect<ScalableTopicDAG | null | undefined, PulsarError.PulsarError> =>
  Effect.suspend(() => {
    if (!connection.knowsScalableTopics) return Effect.fail(needsPulsar5("layout", topic))
    let sessionId: number | undefined
    return connection.request("layout", topic, (id) => startLayoutWatch(topic, createIfMissing, sessionId = id)).pipe(
      Effect.map((answer) => answer.scalableTopicUpdate!.dag),
      Effect.ensuring(Effect.sync(() => sessionId !== undefined && connection.send(stopLayoutWatch(sessionId))))
    )
  })

/**
 * Whether a name is a scalable topic: `own` if it was created as one, `migrated` if it was a classic topic. A live classic
 * topic of the same name may exist beside an `own` one.
 */
type ScalableTopic = "none" | "own" | "migrated"

/**
 * Asks the broker whether a topic is scalable. It asks by the `persistent://` name, because a permission for that name
 * doesn't cover the `topic://` name. The broker answers for a classic topic too, with a list of segments that are all
 * classic topics.
 */
const findScalable = (connection: Connection, topic: string): Effect.Effect<ScalableTopic, PulsarError.PulsarError> =>
  askSegments(connection, TopicName.baseOf(topic), false).pipe(
    Effect.map((dag): ScalableTopic => {
      const segments = dag?.segments ?? []
      const classic = segments.filter(({ legacyTopicName }) => legacyTopicName !== "").length
      return classic === segments.length ? "none" : classic > 0 ? "migrated" : "own"
    }),
    Effect.catchReason("PulsarError", "TopicNotFoundError", () => Effect.succeed("none" as const))
  )

/**
 * Returns an error for a consumer at the topic's end if new messages go to a scalable topic. It is not a
 * `TopicTerminatedError`, because programs treat that one as a regular end.
 */
export const findMigration = (
  connection: Connection,
  topic: string,
  isTerminated: boolean
): Effect.Effect<PulsarError.PulsarError | undefined, PulsarError.PulsarError> =>
  Effect.map(findScalable(connection, topic), (found) => {
    // A migrated topic eventually looks as if it had been created scalable ("own"), because the broker drops the
    // classic topic from its segments. So a terminated classic topic of the same name counts as migrated too.
    if (found === "none" || (found === "own" && !isTerminated)) return undefined
    return PulsarError.notAllowed("receive", TopicName.migratedText(topic), TopicName.baseOf(topic))
  })

/** The operations in which `TopicNotFoundError` refers to the topic. In others it can mean a missing schema. */
const operationsOnTopics: ReadonlySet<string> = new Set(["partitions", "createProducer", "subscribe", "send"])

/** If a missing or terminated topic is really a scalable topic, rewrites the error's text to say so. */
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
