/**
 * The broker in memory, for tests of programs that use `effect-pulsar/promises`.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import { setImmediate } from "node:timers/promises"
import * as O from "../options/rules.ts"
import { makeSkippingClock } from "../promises/skippingClock.ts"
import { testServices } from "../promises/start.ts"
import { hasThreadPoolJobs } from "../Protocol/threadPool.ts"
import { LongestGathering } from "../PulsarClient.ts"
import { invalidConfig } from "../PulsarError.ts"
import type { Readable } from "../Topic.ts"
import { Transport } from "../Transport.ts"
import { Silenced } from "../Warnings/log.ts"
import * as Core from "./TestBroker.ts"

export { closeSocket, delay, drop, mute, reply, replyError } from "./TestBroker.ts"

/** A running test broker. A `Client` of this process with its `serviceUrl` shares its clock, and sends without delay. */
export interface TestBroker extends Omit<Core.TestBroker, "messages" | "received" | "stop" | "start">, AsyncDisposable {
  /** The messages that a topic has stored, decoded by its codec, whether or not they are acknowledged. */
  readonly messages: <A = Uint8Array | null>(topic: Readable<A> | string) => Promise<ReadonlyArray<Core.SentMessage<A>>>
  /** Waits until the broker has received `count` commands of a type, and returns them. */
  readonly received: (...which: Parameters<Core.TestBroker["received"]>) => Promise<ReadonlyArray<Core.ReceivedCommand>>
  /**
   * Skips ahead in time, for the broker and its clients. The delays that have begun and would end meanwhile end now, such as
   * `nackDelay`, `deliverAfter` and the pause of a retry. Before and after the skip, it waits up to 5 seconds for compressions and
   * file operations that are running.
   */
  readonly advance: (duration: Duration.Input) => Promise<void>
  /** Drops all connections, and refuses new ones until `start`. Topics keep their data. */
  readonly stop: () => Promise<void>
  /** Accepts connections again after `stop`. */
  readonly start: () => Promise<void>
  /** Ends the broker. Close its clients first. */
  readonly close: () => Promise<void>
}

/** The client and the broker talk in memory, where each step takes one turn of the event loop. */
const turnsToSettle = 50

/** An application may use its files all the time. */
const maxSettleMillis = 5000

/** Compression, a spool and a handler's files take real time. A skip in the middle of that would look like a stall of minutes. */
const isWorking = (): boolean =>
  hasThreadPoolJobs() || process.getActiveResourcesInfo?.().some((name) => /^(FSReq|CloseReq)/.test(name)) === true

const settle = async (): Promise<void> => {
  const end = performance.now() + maxSettleMillis
  for (let quiet = 0; quiet < turnsToSettle; quiet = performance.now() < end && isWorking() ? 0 : quiet + 1) {
    await setImmediate()
  }
}

const aheadRule = O.required(
  O.durationWhere("a finite duration of 0 or more", (millis) => millis >= 0 && millis < Infinity)
)

/** Starts a test broker on a free loopback port. */
export const startTestBroker = async (options?: Omit<Core.Options, "cluster">): Promise<TestBroker> => {
  const scope = Scope.makeUnsafe()
  const { clock, skip } = Effect.runSync(makeSkippingClock)
  const run = Effect.runPromiseWith(Context.add(Context.make(Clock.Clock, clock), Scope.Scope, scope))
  const close = () => run(Scope.close(scope, Exit.void))
  const core = await run(
    Effect.onError(Core.make({ failoverDelay: 0, ...options }), () => Scope.close(scope, Exit.void))
  )
  testServices.set(
    core.serviceUrl,
    Context.make(Clock.Clock, clock).pipe(
      Context.add(Transport, Core.memoryTransport(core)),
      Context.add(LongestGathering, Duration.zero),
      // To a client, a skip looks like a blocked event loop.
      Context.add(Silenced, new Set(["event_loop_blocked"]))
    )
  )
  await run(Effect.addFinalizer(() => Effect.sync(() => testServices.delete(core.serviceUrl))))
  const own = {
    messages: (topic) => run(core.messages(topic)),
    received: (...which) => run(core.received(...which)),
    advance: async (duration) => {
      const ahead = O.read(aheadRule, duration, "the duration")
      if (ahead._tag === "Failure") throw invalidConfig("advance", ahead.failure)
      await settle()
      await run(skip(Duration.toMillis(ahead.success)))
      await settle()
    },
    stop: () => run(core.stop),
    start: () => run(core.start),
    close,
    [Symbol.asyncDispose]: close
  } satisfies Partial<TestBroker>
  // The prototype keeps getters such as `commands` up to date.
  return Object.setPrototypeOf(own, core)
}
