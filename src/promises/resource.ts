/**
 * What producers, consumers, readers and table views have in common.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as ConnectionState from "../ConnectionState.ts"
import { withTimeLimit } from "../internal/withTimeLimit.ts"
import * as O from "../options/rules.ts"
import type { Lifetime } from "./lifetime.ts"

/** The connection state of a client, or of one of its producers, consumers and readers. */
export interface Connection {
  /** The current state, such as `{ _tag: "Connected", since }`. */
  readonly state: ConnectionState.ConnectionState
  /** The current state and then each change, until `Closed`. */
  readonly changes: () => AsyncIterable<ConnectionState.ConnectionState>
}

/** Limits the wait for a message. A wait that is given up loses no message. */
export interface WaitOptions {
  /** After this time the call rejects with a `TimeoutError`. Default: no limit. */
  readonly timeout?: Duration.Input | undefined
  /** Makes the call reject with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

const waitRules = O.struct<WaitOptions>()({ timeout: O.timeLeft, signal: O.parsedElsewhere() })

export const waitFor = <A>(life: Lifetime, next: Effect.Effect<A, unknown>, call: O.Call, options?: WaitOptions) =>
  options === undefined ? life.callDirectly(next) : life.interruptibly(
    call.operation,
    Effect.flatMap(
      O.check(waitRules, options, call),
      ({ timeout }) =>
        timeout === undefined ? next : withTimeLimit(next, timeout, call.operation, call.topic, "no message came")
    ),
    options?.signal
  )

/** A producer, a consumer, a reader or a table view. Closing the client closes them all, in a safe order. */
export class Resource<Topic extends string | undefined = string> implements AsyncDisposable {
  /** The topic's full name. */
  readonly topic: Topic
  /** Whether it is connected, and since when. */
  readonly connection: Connection
  /** @internal */
  declare protected readonly life: Lifetime

  /** @internal */
  constructor(core: { readonly topic?: string; readonly connection: ConnectionState.Connection }, life: Lifetime) {
    this.topic = core.topic as Topic
    this.connection = {
      get state() {
        return life.read(core.connection.state)
      },
      changes: () => life.iterate(core.connection.changes)
    }
    // Not enumerable, so that a log or JSON doesn't show them.
    Object.defineProperties(this, { core: { value: core }, life: { value: life } })
  }

  /** Closes it at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Waits for its handlers and loops, then for its sends or acknowledgements, and closes it. A second call waits for the
   * first.
   */
  readonly close = (): Promise<void> => this.life.close()
}
