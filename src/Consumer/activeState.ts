/**
 * Tracks on which partitions a consumer is active, as a current value and as a Stream of changes.
 *
 * Each session reports its partition. A broker may repeat a notification, so only changes are emitted.
 */
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Queue from "effect/Queue"
import * as Stream from "effect/Stream"
import { type Part, shownNameOf } from "../Client/parts.ts"
import { directSync } from "../internal/directForms.ts"
import * as PulsarError from "../PulsarError.ts"

/**
 * The partitions on which a consumer is active.
 *
 * @category models
 */
export interface ActiveState {
  /** Whether the consumer is active on any partition. */
  readonly isActive: boolean
  /** The indexes of the active partitions. A topic without partitions counts as partition -1. */
  readonly partitions: ReadonlySet<number>
  /** The full names of the active partitions, for a consumer of several topics. */
  readonly topics: ReadonlySet<string>
}

const unknowable =
  "the broker doesn't tell a Failover consumer of a non-persistent topic whether it is active; use a persistent topic"

/** @internal A consumer's `active` and `activeState`. Without the broker's notices, asking is a mistake in the program. */
export const questionsOf = (activity: Activity, lacksNotices: boolean, topic: string) => {
  if (!lacksNotices) return { active: activity.changes, activeState: directSync(() => activity.state) }
  const refuse = (operation: string) =>
    Effect.suspend(() => Effect.die(PulsarError.notAllowed(operation, unknowable, topic)))
  return { active: Stream.fromEffect(refuse("active")), activeState: refuse("activeState") }
}

/** @internal */
export class Activity {
  /** By the name that the broker knows. */
  private readonly topics = new Map<string, Part>()
  private readonly listeners = new Set<Queue.Queue<ActiveState, Cause.Done>>()
  private isClosed = false

  get state(): ActiveState {
    const parts = [...this.topics.values()]
    const partitions = new Set(parts.map(({ partition }) => partition))
    return { isActive: parts.length > 0, partitions, topics: new Set(parts.map(shownNameOf)) }
  }

  readonly changes: Stream.Stream<ActiveState> = Stream.callback((queue) =>
    Effect.acquireRelease(
      Effect.sync(() => {
        this.listeners.add(queue)
        Queue.offerUnsafe(queue, this.state)
        if (this.isClosed) Queue.endUnsafe(queue)
      }),
      () => Effect.sync(() => this.listeners.delete(queue))
    )
  )

  setActive(part: Part, isActive: boolean): void {
    const { topic } = part
    if (this.isClosed || this.topics.has(topic) === isActive) return
    if (isActive) this.topics.set(topic, part)
    else this.topics.delete(topic)
    for (const queue of this.listeners) Queue.offerUnsafe(queue, this.state)
  }

  /** Marks the closed consumer as inactive, and ends the `changes` Streams. */
  close(): void {
    const wasActive = this.topics.size > 0
    this.isClosed = true
    this.topics.clear()
    for (const queue of this.listeners) {
      if (wasActive) Queue.offerUnsafe(queue, this.state)
      Queue.endUnsafe(queue)
    }
  }
}
