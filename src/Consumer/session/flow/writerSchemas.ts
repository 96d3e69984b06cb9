/**
 * Finds the writer's schema version of each message of a session, and requests it until the broker answers.
 *
 * A message whose codec needs its schema stays in the session's buffer until the answer arrives, as do the later
 * messages of its partition. So the receiver queue never waits, and other topics continue.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import * as Random from "effect/Random"
import type * as Scope from "effect/Scope"
import type { Connection } from "../../../Client/connection/connection.ts"
import { versionOf } from "../../../Client/schemas/schemas.ts"
import * as Backoff from "../../../Client/sessions/backoff.ts"
import { identityOf, type SchemaInfo } from "../../../Codec/schemaInfo.ts"
import { withTimeLimit } from "../../../internal/withTimeLimit.ts"
import { writerSchemaProperty } from "../../../Producer/forwarding/letterProperties.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../../PulsarError.ts"
import * as TopicName from "../../../TopicName.ts"
import { logWarning } from "../../../Warnings/log.ts"
import type { DeliveredEntry, SchemaLookup } from "../../messages/deliveredEntry.ts"
import { type SchemaAnswer, type SchemaCache, type SchemaSource, SchemaVersion } from "../../messages/schemaCache.ts"
import type { Queued } from "../../queue/queued.ts"
import { SessionComponent } from "../sessionComponent.ts"

export interface SchemaSettings {
  readonly cache: SchemaCache
  /** Whether a codec of this session needs the producer's schema to decode a message. */
  readonly isNeeded: boolean
  /** A connection to any broker, for messages whose session has closed before they are handled, as that of a sealed segment does. */
  readonly anyConnection: Effect.Effect<Connection, PulsarError.PulsarError, Scope.Scope>
  readonly backoff: Backoff.Backoff
  readonly operationTimeout: Duration.Duration
}

/**
 * The time limit for requesting a schema again after a decoding failure. It is short, because the wait blocks the
 * receiver queue and the cached schema is nearly always right.
 */
const recheckMillis = 2000
const warnEveryAttempts = 10

const plainBytes: SchemaSource = { answer: {} }
const unreadable = (message: string): SchemaSource => ({ answer: { error: new PulsarError.DecodeError({ message }) } })

export class WriterSchemas extends SessionComponent<SchemaSettings> implements SchemaLookup {
  private readonly topic = this.settings.baseTopic
  private readonly sessionState = this.deps.subscription.sessionState
  private waiting: Fiber.Fiber<void> | undefined

  sourceOf(entry: DeliveredEntry): SchemaSource {
    if (entry.schemaSource?.answer !== undefined) return entry.schemaSource
    const source = entry.schemaSource ?? this.findSource(entry.metadata[0])
    // After a cluster switch, don't look up the schema of an older message: on the new cluster its version number may name
    // another schema.
    return entry.schemaSource = source instanceof SchemaVersion && entry.isOfEarlierCluster
      ? unreadable("the writer's schema is on the cluster that the client has left")
      : source
  }

  private findSource({ properties, schemaId, schemaVersion }: MessageMetadata): SchemaSource {
    const { cache } = this.deps
    if (schemaId.length > 0) return unreadable("the writer's schema is kept in a registry outside Pulsar")
    if (schemaVersion.length > 0) {
      const version = versionOf(schemaVersion)
      if (version !== undefined) return cache.versionOf(this.topic, version)
      return unreadable(`the message's schema version has ${schemaVersion.length} bytes instead of 8`)
    }
    const named = properties.find(({ key }) => key === writerSchemaProperty)
    const match = named && /^(\d{1,18}) (.{1,1000})$/.exec(named.value)
    const topic = match && TopicName.parse(match[2])
    return topic?._tag === "Success" ? cache.versionOf(TopicName.format(topic.success), BigInt(match![1])) : plainBytes
  }

  /**
   * Counts the messages at the start of the list whose schemas are known. Requests the first unknown schema, and calls
   * `onAnswer` when it has arrived.
   */
  countReady(
    messages: ReadonlyArray<Queued>,
    onAnswer: () => void
  ): number {
    if (!this.deps.isNeeded) return messages.length
    const count = messages.findIndex(({ _tag, received }) =>
      _tag !== "Incomplete" && this.sourceOf(received).answer === undefined
    )
    if (count < 0) return messages.length
    // Yield first, so that `onAnswer` is never called inside this call.
    this.waiting ??= this.deps.runFork(Effect.yieldNow.pipe(
      Effect.andThen(this.awaitAnswer(messages[count].received)),
      Effect.map(() => {
        this.waiting = undefined
        onAnswer()
      }),
      // Ignore a failure: waiting for the schema fails only when the session has ended, which the session reports itself.
      Effect.catch(() => Effect.void)
    ))
    return count
  }

  /** Requests an entry's schema until the broker answers. Fails only when the session has ended. */
  private awaitAnswer(entry: DeliveredEntry): Effect.Effect<SchemaAnswer, PulsarError.PulsarError> {
    const source = this.sourceOf(entry)
    if (!(source instanceof SchemaVersion)) return Effect.succeed(source.answer)
    return Effect.gen({ self: this }, function*() {
      for (let attempt = 0; source.answer === undefined; attempt++) {
        const result = yield* Effect.result(source.ask(yield* this.sessionState.ready))
        if (result._tag === "Success") return result.success
        if (attempt % warnEveryAttempts === 0) {
          yield* logWarning(
            "schema_unavailable",
            source.topic,
            `${source.topic}: messages wait for schema version ${source.version}: ${result.failure.reason.message}`
          )
        }
        yield* Effect.sleep(Backoff.delayMillis(this.deps.backoff, attempt, yield* Random.next))
      }
      return source.answer
    })
  }

  schemaOf(entry: DeliveredEntry): Effect.Effect<SchemaInfo | undefined, PulsarError.PulsarError> {
    return Effect.flatMap(
      Effect.suspend(() => {
        const { answer } = this.sourceOf(entry)
        if (answer !== undefined) return Effect.succeed(answer)
        const asked = Effect.catch(this.awaitAnswer(entry), (ended) => {
          const source = this.sourceOf(entry)
          return source instanceof SchemaVersion
            ? Effect.scoped(Effect.flatMap(this.deps.anyConnection, (connection) => source.ask(connection)))
            : Effect.fail(ended)
        })
        return withTimeLimit(asked, this.deps.operationTimeout, "getSchema", this.topic)
      }),
      ({ error, schema }) =>
        error === undefined ? Effect.succeed(schema) : Effect.fail(PulsarError.make("getSchema", error, this.topic))
    )
  }

  /**
   * Requests a schema version again after a message failed to decode with the cached schema `used`. Returns the broker's
   * schema if it differs, as after the topic was recreated.
   */
  recheck(entry: DeliveredEntry, used: SchemaInfo): Effect.Effect<SchemaInfo | undefined> {
    const source = this.sourceOf(entry)
    const { connection } = this.sessionState
    const asked = source instanceof SchemaVersion && connection !== undefined && source.doubt()
      ? Effect.ignore(Effect.raceFirst(source.ask(connection), connection.waitOnBroker(recheckMillis)))
      : Effect.void
    return Effect.mapEager(asked, () => {
      const schema = source.answer?.schema
      return schema === undefined || identityOf(schema) === identityOf(used) ? undefined : schema
    })
  }

  /** Requests an entry's schema again if it was unavailable, as a redelivery would. Undefined if there is nothing to ask. */
  askAgain(entry: DeliveredEntry): Effect.Effect<void> | undefined {
    const { connection } = this.sessionState
    if (entry.schemaSource?.answer?.error === undefined || connection === undefined) return undefined
    const source = this.findSource(entry.metadata[0])
    if (source === entry.schemaSource || !(source instanceof SchemaVersion)) return undefined
    const asked = source.answer === undefined ? source.ask(connection) : Effect.void
    return Effect.ignore(Effect.andThen(asked, Effect.sync(() => entry.schemaSource = source)))
  }

  /** Cancels the schema request, because the buffer has dropped the waiting messages. */
  stopWaiting(): void {
    this.waiting?.interruptUnsafe()
    this.waiting = undefined
  }

  /** Drops the topic's cached schemas after a subscribe, because the topic may have been recreated. */
  onSubscribed(): void {
    this.deps.cache.forgetTopic(this.topic)
  }
}
