/**
 * The session with one transaction coordinator. The supervisor looks up the coordinator's broker and reopens the
 * session after each disconnect, as it does for a producer.
 *
 * The session sends each request once. `Transaction/commands.ts` decides which requests are retried.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Frame from "../../Protocol/frame.ts"
import { type BaseCommand, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import { notAllowed, type PulsarError } from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import type { Connection } from "../connection/connection.ts"
import type { ConnectionObserver } from "../connection/handlers.ts"
import type { Request } from "../connection/requests.ts"
import { SessionState } from "../sessions/sessionState.ts"

/** The topic whose partitions stand for the coordinators. The broker of partition N runs coordinator N. */
export const assignTopic = "persistent://pulsar/system/transaction_coordinator_assign"

/** Whether an error is the broker's `ServerError` with the given protocol code. */
export const hasCode = ({ reason }: PulsarError, name: keyof typeof pulsar.proto.ServerError): boolean =>
  reason._tag === "ServerError" && reason.code === pulsar.proto.ServerError[name]

export const noTransactions = () =>
  notAllowed(
    "transaction",
    "this cluster has no transactions; set transactionCoordinatorEnabled=true on the brokers, and run " +
      "`pulsar initialize-transaction-coordinator-metadata` once (a standalone broker needs the setting only)"
  )

/** The field by which a command chooses the kind of coordinator. Commands to the classic kind don't have it. */
export interface Kind {
  readonly scalable?: true
}

export const connectTo = (tcId: number, kind?: Kind) => (requestId: number): Request => ({
  type: Frame.CommandType.TC_CLIENT_CONNECT_REQUEST,
  tcClientConnectRequest: { requestId, tcId, ...kind }
})

/** Whether the broker says within a second that it has transactions switched off. It then refuses every coordinator. */
export const lacksTransactions = (connection: Connection): Effect.Effect<boolean> =>
  Effect.match(connection.request("transaction", undefined, connectTo(0), Duration.seconds(1)), {
    onSuccess: () => false,
    onFailure: ({ reason }) => reason._tag === "NotAllowedError"
  })

export class CoordinatorSession implements ConnectionObserver {
  readonly id: number
  readonly topic: string
  readonly sessionState = new SessionState({
    add: (connection) => connection.handlers.observers.add(this),
    remove: (connection) => connection.handlers.observers.delete(this)
  })
  /** The failure of the last attempt to open the session, until an attempt succeeds. */
  failure: PulsarError | undefined
  wasConnected = false
  private readonly kind: Kind

  constructor(id: number, kind: Kind) {
    this.id = id
    this.kind = kind
    this.topic = TopicName.partitionOf(assignTopic, id)
  }

  get isConnected(): boolean {
    return this.sessionState.connection !== undefined
  }

  onConnectionLost(error: PulsarError): void {
    this.sessionState.lose({ error })
  }

  /** Asks the broker to load the coordinator, and opens the session. See `SessionState.open`. */
  attach(connection: Connection, within: Duration.Duration): Effect.Effect<boolean, PulsarError> {
    const loaded = connection.request("transaction", undefined, connectTo(this.id, this.kind), within)
    return this.sessionState.open(connection, loaded, () => {
      this.failure = undefined
      this.wasConnected = true
    })
  }

  /** Waits until the session is open, and sends a request. `command` is called just before the request is written. */
  request(
    command: (requestId: number) => Request,
    timeout?: Duration.Duration
  ): Effect.Effect<BaseCommand, PulsarError> {
    return Effect.flatMap(
      this.sessionState.ready,
      (connection) =>
        Effect.tapError(connection.request("transaction", undefined, command, timeout), (error) =>
          Effect.sync(() => {
            // A broker doesn't announce that a coordinator has moved. This error is the only sign, so reconnect on it.
            const hasMoved = hasCode(error, "TransactionCoordinatorNotFound")
            if (hasMoved && this.sessionState.connection === connection) this.sessionState.lose({ error })
          }))
    )
  }
}
