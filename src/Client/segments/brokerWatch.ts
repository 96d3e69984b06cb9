/**
 * A request that the broker answers again at each change: for a layout, a member's segments, the scalable topics of a namespace, or
 * their coordinators. It is a session like a producer's, so its supervisor asks again on each new connection.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { BaseCommand, BaseCommandInput } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Connection } from "../connection/connection.ts"
import type { Target } from "../connection/connectionPool.ts"
import type { WatchHandler } from "../connection/handlers.ts"
import type { Answer, Request } from "../connection/requests.ts"
import * as ServerError from "../connection/serverError.ts"
import { SessionState } from "../sessions/sessionState.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { needsPulsar5 } from "./scalableTopics.ts"

export interface Client
  extends Pick<Supervisor.Options, "backoff" | "lookup" | "operationTimeout" | "outages" | "pool">
{
  readonly clusters: NonNullable<Supervisor.Options["clusters"]> & {
    readonly hasSeveral?: boolean
    readonly onSwitch: (listener: () => void) => Effect.Effect<void, never, Scope.Scope>
  }
}

export interface Options {
  readonly operation: string
  /** The name in errors and logs. Without `locate`, the watch goes to this name's broker. */
  readonly topic: string
  readonly locate?: Effect.Effect<Target, PulsarError.PulsarError>
  /** Why this broker can't be asked, although it has scalable topics. */
  readonly refusal?: (connection: Connection) => PulsarError.PulsarError | undefined
  /** The request. Its id is also that of the watch. */
  readonly start: (id: number, connection: Connection) => Request
  /** The id that later answers carry, if it is not the request's. */
  readonly updateId?: () => number
  /** The command that ends the watch, if there is one. */
  readonly stop?: (id: number) => BaseCommandInput
  readonly onState?: Supervisor.Options["onState"]
  /** Gets each answer without an error, the first one too. It must not throw. */
  readonly onUpdate: (command: BaseCommand) => void
  /** Called when a watch that had begun can't go on. Without it, the watch keeps trying. */
  readonly onFailed?: (error: PulsarError.PulsarError) => void
}

export class BrokerWatch implements WatchHandler {
  readonly sessionState: SessionState
  private readonly options: Options
  private id = -1
  private updateId = -1

  constructor(options: Options) {
    this.options = options
    this.sessionState = new SessionState({
      // The watch takes the id of its request, so `attach` registers it when that id is known.
      add: () => this.id = -1,
      remove: (connection) => {
        if (this.id < 0) return
        connection.handlers.watches.delete(this.id)
        connection.handlers.watches.delete(this.updateId)
        if (options.stop !== undefined) connection.send(options.stop(this.id))
      }
    })
  }

  /** Succeeds after the first answer, and watches until the scope closes. Without a deadline it succeeds at once. */
  run(
    deadline: Supervisor.Deadline | undefined,
    client: Omit<Client, "clusters">
  ): Effect.Effect<void, PulsarError.PulsarError, Scope.Scope> {
    const { backoff, lookup, operationTimeout, outages, pool } = client
    const { locate, onFailed, onState, topic } = this.options
    return Effect.andThen(
      Effect.addFinalizer(() => Effect.sync(() => this.close())),
      Supervisor.run({
        backoff,
        operationTimeout,
        outages,
        pool,
        topic,
        deadline,
        onState,
        lookup: locate === undefined ? lookup : { ...lookup, broker: () => locate },
        sessionState: this.sessionState,
        isFinal: onFailed === undefined ? ({ reason }) => reason._tag === "AlreadyClosedError" : undefined,
        open: (connection, within) => this.attach(connection, within),
        fail: (error) => {
          this.close()
          onFailed?.(error)
        }
      })
    )
  }

  /** Sends the request again, with the same id. */
  repeat(): void {
    const { connection } = this.sessionState
    connection?.send(this.options.start(this.id, connection))
  }

  /** Ends the watch on this connection, and asks again at once. */
  restart(): void {
    this.sessionState.leave()
    this.sessionState.lose({ error: undefined, onPurpose: true })
  }

  close(): void {
    const { operation, topic } = this.options
    // A watch has no close request, so there is no answer to wait for.
    void this.sessionState.close(() => PulsarError.alreadyClosed(operation, "the watch is closed", topic))
  }

  onUpdate(command: BaseCommand, objection: Answer["objection"]): void {
    if (typeof objection !== "object") return this.options.onUpdate(command)
    // An error in the first answer fails the request.
    if (this.sessionState.connection === undefined) return
    const { operation, topic } = this.options
    const text = this.sessionState.connection.credentials.hideIn(objection.message)
    this.onConnectionLost(PulsarError.make(operation, ServerError.toReason(objection.error, text), topic))
  }

  onConnectionLost(error: PulsarError.PulsarError): void {
    this.sessionState.lose({ error })
  }

  private attach(connection: Connection, within: Duration.Duration): Effect.Effect<boolean, PulsarError.PulsarError> {
    const { operation, start, topic } = this.options
    // An older broker closes the shared connection for a command that it doesn't know.
    if (!connection.knowsScalableTopics) return Effect.fail(needsPulsar5(operation, topic))
    const refusal = this.options.refusal?.(connection)
    if (refusal !== undefined) return Effect.fail(refusal)
    const request = (id: number) => {
      connection.handlers.watches.set(this.id = id, this)
      connection.handlers.watches.set(this.updateId = this.options.updateId?.() ?? id, this)
      return start(id, connection)
    }
    return this.sessionState.open(connection, connection.request(operation, topic, request, within), () => {})
  }
}
