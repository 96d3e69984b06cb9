/**
 * Detects that the event loop was blocked for a second or more, by a timer that fires late. A blocked client answers no
 * pings, and brokers revoke a silent client's exclusive access after 5 seconds. Without this warning that would look
 * like a network fault.
 *
 * After a long pause, such as a frozen or suspended process, all connections are tested.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { EventLoopBlocked } from "../../ConnectionState.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { logWarning } from "../../Warnings/log.ts"
import type { ConnectionPool } from "../connection/connectionPool.ts"
import type { Pulse } from "./pulse.ts"

/** The timer's interval, and so the precision of the measurement: a block may begin anywhere between two ticks. */
const tickMillis = 200
/** The shortest block that is reported. A garbage collection or one large message doesn't take this long. */
const blockedMillis = 1000
/** The default keep-alive interval of brokers. They may close a connection that is silent for longer. */
const brokerKeepAliveMillis = 30_000

/** The shortest time between two warnings. A process that is short of CPU time is blocked again and again. */
const warningMillis = 60_000

/** The blocks that no warning has reported yet. */
interface Blocks {
  readonly count: number
  readonly millis: number
  readonly longest: number
}

const noBlocks: Blocks = { count: 0, millis: 0, longest: 0 }

const textOf = ({ count, longest, millis }: Blocks): string =>
  `the event loop was blocked for ${millis} ms${
    count > 1 ? ` in all since the last such line (${count} times, and for ${longest} ms at most)` : ""
  }; brokers treat a client that doesn't answer for 5 s as dead; the cause is a long computation, or a lack of CPU time, ` +
  "as in a throttled container"

/** Monitors the event loop and advances the pulse, until the scope closes. It reports a block only while the client has connections. */
export const watch = (
  pool: () => Pick<ConnectionPool, "recheck" | "size">,
  keepAliveInterval: Duration.Duration,
  pulse: Pulse,
  emit: ((event: EventLoopBlocked) => void) | undefined
): Effect.Effect<void, never, Scope.Scope> =>
  Effect.gen(function*() {
    const clock = yield* Clock.Clock
    const longPauseMillis = Math.max(
      blockedMillis,
      Math.min(Duration.toMillis(keepAliveInterval), brokerKeepAliveMillis)
    )
    let [blocks, warnedAt] = [noBlocks, -Infinity]
    while (true) {
      if (pulse.rest !== undefined) yield* pulse.rest
      const before = monotonicMillis(clock)
      const wallBefore = clock.currentTimeMillisUnsafe()
      yield* Effect.sleep(tickMillis)
      const blocked = monotonicMillis(clock) - before
      pulse.advance?.(blocked)
      // Check the wall clock too, because the monotonic clock stands still while the machine is suspended.
      if (Math.max(blocked, clock.currentTimeMillisUnsafe() - wallBefore) >= longPauseMillis) pool().recheck()
      const count = pool().size()
      if (blocked >= blockedMillis && count > 0) {
        blocks = {
          count: blocks.count + 1,
          millis: blocks.millis + blocked,
          longest: Math.max(blocks.longest, blocked)
        }
        emit?.({ _tag: "EventLoopBlocked", measurements: { blocked_ms: blocked }, attributes: { connections: count } })
      }
      if (blocks.count === 0 || before + blocked - warnedAt < warningMillis) continue
      yield* logWarning("event_loop_blocked", undefined, textOf(blocks))
      blocks = noBlocks
      warnedAt = before + blocked
    }
  }).pipe(Effect.forkScoped, Effect.asVoid)
