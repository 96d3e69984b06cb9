/**
 * The schemas of one producer session: the schema that it connects with, and those that individual messages carry.
 *
 * A schema version is valid for one connection only, because the topic's numbering may restart in between. So a message
 * refers to a `Registered`, whose version is refreshed on each reconnect.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Random from "effect/Random"
import * as Semaphore from "effect/Semaphore"
import type { Connection } from "../Client/connection/connection.ts"
import { isOfEarlierAttempt } from "../Client/connection/serverError.ts"
import {
  getOrCreateSchema,
  getSchema,
  isLost,
  isWithheld,
  noSchemaType,
  versionOf,
  withStoredEquivalent
} from "../Client/schemas/schemas.ts"
import { StartReads } from "../Client/schemas/startReads.ts"
import * as Backoff from "../Client/sessions/backoff.ts"
import type { SessionState } from "../Client/sessions/sessionState.ts"
import type { AutoProduce } from "../Codec/model.ts"
import { producerJudge } from "../Codec/registry/compatibility.ts"
import { headerConflictOf, headersOf } from "../Codec/registry/registration.ts"
import { fromWire, identityOf, type SchemaInfo, toWire } from "../Codec/schemaInfo.ts"
import { immediateExit } from "../internal/effectInternals.ts"
import type { BaseCommand, Schema } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"

type Asking<A> = Effect.Effect<A, PulsarError.PulsarError>

export interface Registered {
  readonly schema: SchemaInfo | undefined
  version: Uint8Array | undefined
}

interface Settings {
  readonly topic: string
  readonly schema?: Schema | undefined
  readonly autoProduce?: AutoProduce | undefined
}

const plainBytes: Asking<Registered> = Effect.succeed({ schema: undefined, version: undefined })

/**
 * Adds the way out to a broker's failure to load a default of the topic's schema. A running producer goes on trying, and so outlasts the
 * repair.
 */
const explainingLock = <A>(asking: Asking<A>, topic: string, isRunning: boolean): Asking<A> =>
  Effect.mapError(asking, (error) => {
    const { operation, reason } = error
    if (reason._tag !== "ServerError" || !reason.message.includes("Invalid default for field")) return error
    const message = `the broker can't load the topic's schema, and so refuses every producer: ${reason.message}; ` +
      "correct that default, let the consumers read what is stored, and then remove the schema with the admin client's schemas.delete"
    const explained = isRunning
      ? new PulsarError.ServerError({ message, code: reason.code })
      : new PulsarError.IncompatibleSchemaError({ message })
    return PulsarError.make(operation, explained, topic)
  })

export class ProducerSchemas {
  private readonly settings: Settings
  private readonly sessionState: SessionState
  private readonly registered = new Map<string, Registered>()
  /** Serializes schema requests, so that concurrent sends with the same new schema cause only one request. */
  private readonly turn = Semaphore.makeUnsafe(1)
  /** The topic's latest known schema, for a codec that has no schema of its own. */
  private current: SchemaInfo | undefined
  private attempts = 0
  private hasOpened = false

  constructor(settings: Settings, sessionState: SessionState) {
    this.settings = settings
    this.sessionState = sessionState
  }

  /** Copies the parent's schema, which all sessions of a topic share. */
  takeAfter(parent: ProducerSchemas): void {
    this.current = parent.current
  }

  /** Creates the producer on the broker with its schema, and refreshes the schema versions of pending messages. */
  create(
    connection: Connection,
    hasSends: () => boolean,
    requestOnce: (schema: Schema | undefined) => Asking<BaseCommand>
  ): Asking<BaseCommand> {
    const { autoProduce, schema, topic } = this.settings
    const request: typeof requestOnce = (schema) =>
      Effect.suspend(() => explainingLock(requestOnce(schema), topic, this.hasOpened)).pipe(
        Effect.retry({ while: isOfEarlierAttempt, times: 3 }),
        Effect.tap(() => Effect.sync(() => this.hasOpened = true))
      )
    // If a step after PRODUCER fails, close the producer, which the broker has already created.
    const leaveOnError = <A>(step: Asking<A>) =>
      Effect.tapError(step, () => Effect.sync(() => this.sessionState.leave()))
    if (autoProduce === undefined) {
      return StartReads.use((shared) => {
        // A start can last long, as when it waits for exclusive access, so a further attempt reads anew.
        const get = this.attempts++ === 0 ? shared : getSchema
        return Effect.tap(
          withStoredEquivalent(connection, topic, schema, producerJudge, request, get),
          ({ producerSuccess }) =>
            leaveOnError(this.checkHeader(connection, schema && fromWire(schema), producerSuccess!.schemaVersion, get))
        )
      })
    }
    return Effect.gen({ self: this }, function*() {
      // With `encodedAs("topic")`, don't fetch the topic's latest schema again on a reconnect. The application goes on
      // encoding its bytes for the schema that the producer started with.
      if (autoProduce.from === "message" || this.current === undefined) this.current = yield* this.latest(connection)
      const answer = yield* request(toWire(this.current))
      if (!hasSends()) this.registered.clear()
      for (const entry of this.registered.values()) {
        entry.version = yield* leaveOnError(this.versionOf(connection, entry.schema!))
      }
      return answer
    })
  }

  /** Resolves the schema and version for an already encoded value. Returns an `Exit` if no broker request is needed. */
  forValue(value: unknown, autoProduce: AutoProduce): Asking<Registered> {
    if (autoProduce.from === "message") return this.register(autoProduce.schemaOf(value))
    const check = (schema: SchemaInfo | undefined) =>
      schema === undefined ? Exit.void : autoProduce.check(value, schema)
    const { current } = this
    if (immediateExit(check(current))?._tag === "Success") return this.register(current)
    const newer = this.ask((connection) =>
      this.current === current ? this.latest(connection) : Effect.succeed(this.current)
    )
    return Effect.flatMap(newer, (schema) =>
      Effect.matchEffect(check(schema), {
        onSuccess: () => this.register(this.current = schema),
        onFailure: (cause) => {
          const message = `the bytes don't fit the topic's latest schema: ${cause.message}`
          return Effect.fail(
            PulsarError.make("send", new PulsarError.EncodeError({ message, cause }), this.settings.topic)
          )
        }
      }))
  }

  private register(schema: SchemaInfo | undefined): Asking<Registered> {
    if (schema === undefined) return plainBytes
    const key = identityOf(schema)
    const known = () => this.registered.has(key) ? Effect.succeed(this.registered.get(key)!) : undefined
    return known() ?? this.ask((connection) =>
      known() ?? Effect.map(this.versionOf(connection, schema), (version) => {
        const entry = { schema, version }
        this.registered.set(key, entry)
        return entry
      })
    )
  }

  private versionOf(connection: Connection, schema: SchemaInfo): Asking<Uint8Array> {
    const { topic } = this.settings
    return withStoredEquivalent(
      connection,
      topic,
      toWire(schema),
      producerJudge,
      (it) => explainingLock(getOrCreateSchema(connection, topic, it!), topic, true)
    ).pipe(Effect.tap((version) => this.checkHeader(connection, schema, version)))
  }

  /**
   * Fails if this codec and the topic's stored schema version disagree on the length of the header before each payload.
   * Consumers would then skip the wrong number of bytes.
   */
  private checkHeader(
    connection: Connection,
    own: SchemaInfo | undefined,
    versionBytes: Uint8Array,
    get: typeof getSchema = getSchema
  ): Asking<void> {
    const { topic } = this.settings
    const version = versionOf(versionBytes)
    if (version === undefined || headersOf(own).length === 0) return Effect.void
    return get(connection, topic, version).pipe(
      // A producer needs no permission to read schemas. After any other failure the session repeats the check.
      Effect.catchIf((error) => isWithheld(error) || isLost(error), () => Effect.undefined),
      Effect.flatMap((stored) => {
        const message = stored && headerConflictOf(own, fromWire(stored.schema))
        return message === undefined
          ? Effect.void
          : Effect.fail(PulsarError.make("createProducer", new PulsarError.IncompatibleSchemaError({ message }), topic))
      })
    )
  }

  private latest(connection: Connection): Asking<SchemaInfo | undefined> {
    const { topic } = this.settings
    return Effect.flatMap(getSchema(connection, topic), (stored) => {
      const schema = stored && fromWire(stored.schema)
      if (stored === undefined || schema !== undefined || stored.schema.type === noSchemaType) {
        return Effect.succeed(schema)
      }
      const message =
        `the topic's schema has type ${stored.schema.type}, which this client doesn't know; use Codec.bytes`
      return Effect.fail(PulsarError.make("getSchema", new PulsarError.IncompatibleSchemaError({ message }), topic))
    })
  }

  /** Retries a schema request until the broker answers. The send timeout limits the wait. */
  private ask<A>(question: (connection: Connection) => Asking<A>): Asking<A> {
    return this.turn.withPermit(Effect.gen({ self: this }, function*() {
      for (let attempt = 0;; attempt++) {
        const result = yield* Effect.result(question(yield* this.sessionState.ready))
        if (result._tag === "Success") return result.success
        // Retry "not found" too: a broker also reports it for a topic that it has just unloaded.
        if (!result.failure.isRetryable && result.failure.reason._tag !== "TopicNotFoundError") {
          return yield* result.failure
        }
        yield* Effect.sleep(Backoff.delayMillis(Backoff.defaults, attempt, yield* Random.next))
      }
    }))
  }
}
