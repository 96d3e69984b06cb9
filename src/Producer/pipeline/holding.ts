/**
 * Counts the objects of a claim check towards the client's `memoryLimit`.
 *
 * They keep no message out of a pipeline, because their own keys must pass there to free them. They stop a sink, and with
 * `onQueueFull: "fail"` further sends with such a codec.
 */
import * as Effect from "effect/Effect"
import type { MemoryBudget } from "../../Client/memoryBudget.ts"
import { CurrentHolder } from "../../Codec/memory/heldBytes.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Checked } from "../options.ts"
import { CurrentSinkCall } from "../sink.ts"

export const holding =
  (budget: MemoryBudget, { onQueueFull, topic }: Pick<Checked, "onQueueFull" | "topic">) =>
  <A, E, R>(send: Effect.Effect<A, E, R>): Effect.Effect<A, E | PulsarError.PulsarError, R> =>
    CurrentSinkCall.use((sinkCall): Effect.Effect<A, E | PulsarError.PulsarError, R> => {
      if (onQueueFull === "fail" && budget.held > 0 && budget.isFull) {
        const message = `${budget.held} bytes wait for a claim check's store, and memoryLimit is ${budget.limit}`
        return PulsarError.make("send", new PulsarError.QueueFullError({ message, bound: "memoryLimit" }), topic)
      }
      let isOver = false
      const holder = {
        bytes: 0,
        hold: (bytes: number) => {
          if (isOver) return
          holder.bytes += bytes
          budget.held += bytes
          sinkCall?.onSize(bytes)
        }
      }
      const release = Effect.sync(() => {
        isOver = true
        budget.held -= holder.bytes
      })
      return Effect.ensuring(Effect.provideService(send, CurrentHolder, holder), release)
    })
