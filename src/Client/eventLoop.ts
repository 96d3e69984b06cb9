/**
 * Notices that the event loop was blocked for a second or more: a timer that comes so late. Nothing of a client runs
 * meanwhile, no ping is answered, and brokers give the exclusive place of a silent client away after 5 seconds; what
 * follows looks like the network's fault, and isn't.
 *
 * After a long pause, as of a frozen or suspended process, the connections are tested.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { EventLoopBlocked } from "../ConnectionState.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import type { ConnectionPool } from "./connectionPool.ts"

/** How exactly the length is known. A block may begin anywhere between two ticks. */
const tickMillis = 200
/** What is told of; a garbage collection or a large message alone doesn't take so long. */
const blockedMillis = 1000
/** The default keep-alive interval of brokers. They may close a connection that is silent for longer. */
const brokerKeepAliveMillis = 30_000

/** Watches until the scope closes; tells only while there are connections. */
export const watch = (
  pool: () => Pick<ConnectionPool, "recheck" | "size">,
  keepAliveInterval: Duration.Duration,
  emit: ((event: EventLoopBlocked) => void) | undefined
): Effect.Effect<void, never, Scope.Scope> =>
  Effect.gen(function*() {
    const clock = yield* Clock.Clock
    const longPauseMillis = Math.max(
      blockedMillis,
      Math.min(Duration.toMillis(keepAliveInterval), brokerKeepAliveMillis)
    )
    while (true) {
      const before = monotonicMillis(clock)
      const wallBefore = clock.currentTimeMillisUnsafe()
      yield* Effect.sleep(tickMillis)
      const blocked = monotonicMillis(clock) - before
      // The monotonic clock stands still while a machine is suspended.
      if (Math.max(blocked, clock.currentTimeMillisUnsafe() - wallBefore) >= longPauseMillis) pool().recheck()
      const count = pool().size()
      if (blocked < blockedMillis || count === 0) continue
      yield* Effect.logWarning(
        `the event loop was blocked for ${blocked} ms; brokers take a client that doesn't answer for 5 s for dead`
      )
      emit?.({
        _tag: "EventLoopBlocked",
        measurements: { blocked_ms: blocked },
        attributes: { connections: count }
      })
    }
  }).pipe(Effect.forkScoped, Effect.asVoid)
