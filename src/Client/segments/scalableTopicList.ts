/**
 * Keeps the list of a namespace's scalable topics that match a pattern. The broker sends all names first, and then the differences.
 */
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { CommandType } from "../../Protocol/frame.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Deadline } from "../sessions/supervisor.ts"
import { BrokerWatch, type Client } from "./brokerWatch.ts"

export interface ScalableTopicList {
  readonly current: ReadonlySet<string>
  /** Waits for a change since the last wait. */
  readonly changed: Effect.Effect<void>
}

export const watchScalableTopics = (
  { matches, namespace }: { readonly namespace: string; readonly matches: (topic: string) => boolean },
  deadline: Deadline,
  client: Client
): Effect.Effect<ScalableTopicList, PulsarError, Scope.Scope> =>
  Effect.suspend(() => {
    const current = new Set<string>()
    const latch = Latch.makeUnsafe()
    const watch = new BrokerWatch({
      operation: "topics",
      // Any broker can answer, and a lookup creates no topic.
      topic: `topic://${namespace}/topics`,
      start: (watchId) => ({ type: CommandType.WATCH_SCALABLE_TOPICS, watchScalableTopics: { watchId, namespace } }),
      stop: (watchId) => ({ type: CommandType.WATCH_SCALABLE_TOPICS_CLOSE, watchScalableTopicsClose: { watchId } }),
      onUpdate: ({ watchScalableTopicsUpdate: update }) => {
        const { diff, snapshot } = update!
        if (snapshot != null) current.clear()
        for (const topic of diff?.removed ?? []) current.delete(topic)
        for (const topic of snapshot?.topics ?? diff?.added ?? []) if (matches(topic)) current.add(topic)
        latch.openUnsafe()
      }
    })
    return Effect.as(watch.run(deadline, client), {
      current,
      changed: Effect.map(latch.await, () => void latch.closeUnsafe())
    })
  })
