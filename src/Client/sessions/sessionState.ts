/**
 * The state machine of a producer's or consumer's session: connecting, opening on a broker, ready, or closed. The pure
 * function `next` defines all transitions, and `SessionState` carries them out.
 *
 * Having one owner of this state rules out two faults: a session that reopens after it was closed, and a session that
 * stays on the broker after the client dropped it. The supervisor decides when and where a session opens.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { Completion } from "../../internal/completion.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Connection } from "../connection/connection.ts"
import type { Target } from "../connection/connectionPool.ts"
import type { Request } from "../connection/requests.ts"
import type { Cluster } from "../lookup/lookup.ts"

/**
 * A session's state; `C` is a connection. The supervisor's timeouts bound `Connecting` and `Opening`; keep-alive guards
 * `Ready`.
 */
export type State<C> =
  | { readonly _tag: "Connecting" }
  | { readonly _tag: "Opening" | "Ready"; readonly on: C }
  | { readonly _tag: "Closed" }

/**
 * The events of a session.
 *
 * - `Ask`: the client asks a broker to open the session. `Made` and `Refused` are the broker's responses.
 * - `Lost`: the broker closed the session, the connection was lost, or the client stopped waiting for the response.
 * - `Leave`: the client closes the session in order to reopen it.
 * - `End`: the session was closed, or failed permanently.
 */
export type Event<C> =
  | { readonly _tag: "Ask"; readonly on: C }
  | { readonly _tag: "Made" | "Refused" | "Lost" | "Leave" | "End" }

/** The state after an event, and the connection whose broker has to be told to close the session. */
export const next = <C>(state: State<C>, event: Event<C>): readonly [state: State<C>, close?: C] => {
  if (state._tag === "Closed") return [state]
  const after: State<C> = { _tag: event._tag === "End" ? "Closed" : "Connecting" }
  if (state._tag === "Connecting") return [event._tag === "Ask" ? { _tag: "Opening", on: event.on } : after]
  const { on } = state
  switch (event._tag) {
    case "Made":
      return [{ _tag: "Ready", on }]
    case "Refused":
      return [state._tag === "Opening" ? after : state]
    case "Lost":
      // The broker may still open the session after the client has stopped waiting for its response, so send it a close
      // command.
      return state._tag === "Opening" ? [after, on] : [after]
    case "Ask":
      return [state]
    case "Leave":
    case "End":
      return [after, on]
  }
}

/** Why a session was lost, and where its broker says to reconnect. */
export interface Lost {
  readonly error: PulsarError | undefined
  /** The broker that now owns the topic. If absent, the topic is looked up. */
  readonly assigned?: Target | undefined
  /** The cluster that the topic has migrated to, where all later lookups go. */
  readonly migrated?: Cluster | undefined
  /** Whether the session asked for this close in order to reopen. It then reconnects without backoff or warning. */
  readonly onPurpose?: boolean | undefined
}

/** The operations that differ between the sessions of producers, consumers and coordinators. */
export interface Peer {
  /** Registers the session for the broker's commands on a connection. `remove` unregisters it. */
  readonly add: (connection: Connection) => void
  readonly remove: (connection: Connection) => void
  /** Builds the command that closes the session on the broker. A transaction coordinator's session has none. */
  readonly close?: (requestId: number) => Request
  /** Whether a broker opens this session again only after it has dropped the old one, because both have the same name. */
  readonly isUnique?: boolean
}

export class SessionState {
  /** The connection on which the session is open, or undefined while it is not open. */
  connection: Connection | undefined
  /** Completes once when the session ends: with the error if it failed, or with undefined if it was closed. */
  readonly ended = new Completion<PulsarError | undefined>()
  /** What must succeed between the broker's response and the session's use. The supervisor sets it for each attempt. */
  confirm: Effect.Effect<void, PulsarError> | undefined
  private state: State<Connection> = { _tag: "Connecting" }
  private lost = new Completion<Lost>()
  private made = new Completion<Connection, PulsarError>()
  /** The connection whose loss has ended the last opening. */
  private cutOff: Connection | undefined
  private readonly peer: Peer

  constructor(peer: Peer) {
    this.peer = peer
  }

  get isClosed(): boolean {
    return this.state._tag === "Closed"
  }

  /** Waits until the session is open, and returns its connection. Fails if the session has ended. */
  readonly ready: Effect.Effect<Connection, PulsarError> = Effect.suspend(() => this.made.await)

  /**
   * Waits until the session is lost, or the current attempt to open it is. It reports that loss even if the session has
   * been reopened since.
   */
  untilLost(): Effect.Effect<Lost> {
    return this.lost.await
  }

  /**
   * Opens the session on a connection by running `ask`, and passes the broker's response to `onMade`. Returns false if
   * the broker closes the session instead of responding; `untilLost` then has the details. Unless the session opens,
   * nothing of it stays on the broker.
   */
  open<A>(
    connection: Connection,
    ask: Effect.Effect<A, PulsarError>,
    onMade: (answer: A) => void
  ): Effect.Effect<boolean, PulsarError> {
    return Effect.suspend(() => {
      this.lost = new Completion()
      this.step({ _tag: "Ask", on: connection })
      // Register before sending the command: the response and the first messages may arrive in one read.
      this.peer.add(connection)
      const made = ask.pipe(
        Effect.tap(() =>
          this.confirm === undefined || this.state._tag !== "Opening"
            ? Effect.void
            : Effect.tapError(this.confirm, () => Effect.sync(() => this.leave()))
        ),
        Effect.map((answer) => {
          // The session was lost before this response was processed.
          if (this.state._tag !== "Opening") return false
          this.step({ _tag: "Made" })
          if (this.peer.isUnique === true) this.cutOff?.dropped.resolve(Effect.void)
          this.cutOff = undefined
          onMade(answer)
          this.made.resolve(Effect.succeed(connection))
          return true
        }),
        Effect.onError((cause) => {
          const error = Cause.findErrorOption(cause)
          const isAnswer = error._tag === "Some" && error.value.reason._tag !== "TimeoutError"
          return Effect.sync(() => this.sendClose(this.step({ _tag: isAnswer ? "Refused" : "Lost" })))
        })
      )
      return Effect.raceFirst(made, Effect.as(this.untilLost(), false))
    })
  }

  /** Marks the session as lost, so that the supervisor reopens it. The first reason wins. */
  lose(how: Lost): void {
    if (this.connection?.lost !== undefined) this.cutOff = this.connection
    this.sendClose(this.step({ _tag: "Lost" }))
    this.lost.resolve(Effect.succeed(how))
  }

  /** Closes the session on the broker so that it can be reopened. Call `lose` afterwards to start the reconnect. */
  leave(): void {
    this.sendClose(this.step({ _tag: "Leave" }))
  }

  /** Like `leave`, and waits until the broker has answered or the connection is lost. */
  leaveAndWait(): Effect.Effect<void> {
    return Effect.callback((resume) => {
      const connection = this.step({ _tag: "Leave" })
      const { close } = this.peer
      if (connection === undefined || connection.lost !== undefined || close === undefined) return resume(Effect.void)
      const requestId = connection.ask("close", undefined, close, () => resume(Effect.void))
      return Effect.sync(() => connection.forget(requestId))
    })
  }

  /** Ends the session permanently with an error. */
  fail(error: PulsarError): void {
    this.sendClose(this.end(() => error))
    this.ended.resolve(Effect.succeed(error))
  }

  /**
   * Ends the session at once, and fails callers that wait for it to open with `error`. The returned effect sends the
   * close command, and waits briefly for the broker's response if the session was open.
   */
  close(error: () => PulsarError, spentMillis?: number): Effect.Effect<void> {
    const { connection } = this
    const toClose = this.end(error)
    this.ended.resolve(Effect.succeed(undefined))
    return connection === undefined || this.peer.close === undefined
      ? Effect.sync(() => this.sendClose(toClose))
      : connection.options.closeRequests.close(
        connection.request("close", undefined, this.peer.close),
        () => this.sendClose(connection),
        spentMillis
      )
  }

  private end(error: () => PulsarError): Connection | undefined {
    const toClose = this.step({ _tag: "End" })
    this.made.resolve(Effect.failSync(error))
    return toClose
  }

  private step(event: Event<Connection>): Connection | undefined {
    const before = this.state
    const [state, close] = next(before, event)
    this.state = state
    this.connection = state._tag === "Ready" ? state.on : undefined
    if (before._tag === "Ready" && state._tag !== "Ready") this.made = new Completion()
    if ("on" in before && !("on" in state)) this.peer.remove(before.on)
    return close
  }

  private sendClose(connection: Connection | undefined): void {
    if (this.peer.close !== undefined) connection?.send(this.peer.close(connection.takeRequestId()))
  }
}
