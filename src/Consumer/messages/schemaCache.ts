/**
 * Caches the schemas with which a consumer's messages were written, by topic and version. All sessions of the consumer
 * share the cache.
 *
 * A recreated topic numbers its versions from 0 again. So a message keeps the `SchemaVersion` object that it got on
 * arrival, even after the cache has dropped that object.
 */
import type * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type { Connection } from "../../Client/connection/connection.ts"
import { getSchema, noSchemaType, type Stored } from "../../Client/schemas/schemas.ts"
import { fromWire, type SchemaInfo } from "../../Codec/schemaInfo.ts"
import { BoundedMap } from "../../internal/boundedMap.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { DecodeError, type PulsarError } from "../../PulsarError.ts"

/** A writer's schema, or the reason why it is unavailable. If both are absent, the writer sent plain bytes. */
export interface SchemaAnswer {
  readonly schema?: SchemaInfo
  readonly error?: DecodeError
}

const maxVersions = 4096
/** The shortest time between two requests for a schema version that is missing or has failed to decode a message. */
const askAgainMillis = 30_000

export class SchemaVersion {
  readonly topic: string
  readonly version: bigint
  answer: SchemaAnswer | undefined
  private readonly clock: Clock.Clock
  private answeredAt = 0
  private doubtedAt = -Infinity
  private question: Deferred.Deferred<SchemaAnswer, PulsarError> | undefined

  constructor(topic: string, version: bigint, clock: Clock.Clock) {
    this.topic = topic
    this.version = version
    this.clock = clock
  }

  get isExpired(): boolean {
    return this.answer?.error !== undefined && monotonicMillis(this.clock) - this.answeredAt >= askAgainMillis
  }

  /** Records that a message failed to decode with this schema. Returns true if the schema may be requested again. */
  doubt(): boolean {
    if (this.question !== undefined) return true
    const now = monotonicMillis(this.clock)
    if (now - this.doubtedAt < askAgainMillis) return false
    this.doubtedAt = now
    return true
  }

  /** Requests the schema, or joins the request in flight. A failure may be temporary, and is not cached. */
  ask(connection: Connection): Effect.Effect<SchemaAnswer, PulsarError> {
    return Effect.uninterruptibleMask((restore) => {
      if (this.question !== undefined) return restore(Deferred.await(this.question))
      const question = this.question = Deferred.makeUnsafe()
      const asked = getSchema(connection, this.topic, this.version).pipe(
        Effect.map((stored) => this.answerOf(stored)),
        Effect.catchIf(
          ({ reason }) => reason._tag === "AuthorizationError" || reason._tag === "NotAllowedError",
          (cause) => Effect.succeed(this.missing(`is withheld by the broker: ${cause.reason.message}`, cause))
        ),
        Effect.map((answer) => {
          this.answeredAt = monotonicMillis(this.clock)
          // If the schema was deleted on the broker meanwhile, keep the cached one: the messages written with it still need
          // it.
          return this.answer = answer.error !== undefined && this.answer !== undefined ? this.answer : answer
        }),
        Effect.onExit((exit) => {
          this.question = undefined
          return Deferred.done(question, exit)
        })
      )
      // Request in a detached fiber, because the first caller may be interrupted while others wait. The request's
      // timeout ends it.
      return Effect.andThen(
        Effect.forkDetach(Effect.ignore(asked), { startImmediately: true }),
        restore(Deferred.await(question))
      )
    })
  }

  private answerOf(stored: Stored | undefined): SchemaAnswer {
    if (stored === undefined) return this.missing("was deleted, or never existed")
    if (stored.schema.type === noSchemaType) return {}
    const schema = fromWire(stored.schema)
    return schema === undefined
      ? this.missing(`has type ${stored.schema.type}, which this client can't read`)
      : { schema }
  }

  private missing(why: string, cause?: PulsarError): SchemaAnswer {
    const message = `the writer's schema, version ${this.version} of ${this.topic}, ${why}`
    return { error: new DecodeError(cause === undefined ? { message } : { message, cause }) }
  }
}

export class SchemaCache {
  private readonly clock: Clock.Clock
  private readonly versions = new BoundedMap<string, SchemaVersion>(maxVersions)
  private last: SchemaVersion | undefined

  constructor(clock: Clock.Clock) {
    this.clock = clock
  }

  /** Gets or creates the cache entry of a schema version. `topic` has no partition suffix. */
  versionOf(topic: string, version: bigint): SchemaVersion {
    const { last, versions } = this
    if (last?.version === version && last.topic === topic && !last.isExpired) return last
    const key = `${version} ${topic}`
    const known = versions.get(key)
    this.last = known === undefined || known.isExpired ? new SchemaVersion(topic, version, this.clock) : known
    versions.set(key, this.last)
    return this.last
  }

  forgetTopic(topic: string): void {
    this.last = undefined
    for (const [key, version] of this.versions) if (version.topic === topic) this.versions.delete(key)
  }
}

/** Where a message's schema comes from: a version to request from the broker, or a fixed answer such as "plain bytes". */
export type SchemaSource = SchemaVersion | { readonly answer: SchemaAnswer }
