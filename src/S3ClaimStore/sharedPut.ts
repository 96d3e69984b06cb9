/**
 * Lets equal writes of one name share a single write. R2 takes only one write of a name per second.
 */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { Buffer } from "node:buffer"
import { behindCall } from "../ClaimCheck/transfers.ts"
import type { S3Failure } from "./failure.ts"

export const makeSharedPut = () => {
  const running = new Map<
    string,
    { readonly content: Uint8Array; readonly isDone: Deferred.Deferred<boolean, S3Failure> }
  >()

  /** Runs `write`, or awaits a running write of the same name and `content`. If that one is interrupted, it takes over. */
  const join = (
    name: string,
    content: Uint8Array,
    write: Effect.Effect<void, S3Failure>
  ): Effect.Effect<void, S3Failure> =>
    Effect.uninterruptibleMask((restore) => {
      const other = running.get(name)
      if (other !== undefined && Buffer.compare(other.content, content) === 0) {
        const ended = behindCall(Deferred.await(other.isDone))
        return restore(Effect.flatMap(ended, (isDone) => isDone ? Effect.void : join(name, content, write)))
      }
      const own = { content, isDone: Deferred.makeUnsafe<boolean, S3Failure>() }
      running.set(name, own)
      return Effect.onExit(restore(write), (exit) => {
        if (running.get(name) === own) running.delete(name)
        return Deferred.done(own.isDone, Exit.hasInterrupts(exit) ? Exit.succeed(false) : Exit.map(exit, () => true))
      })
    })

  /** Call it after a removal, which may have undone a write that is still running. */
  const forget = (name: string) => Effect.sync(() => void running.delete(name))

  return { join, forget }
}
