/**
 * The open producers and consumers of a client, and its last incidents, for the inspector.
 *
 * A session leaves a function here that is called only when somebody looks. No view holds a payload, a key or a property.
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { ConnectionEvent } from "../ConnectionState.ts"

/** A producer on one topic or partition. */
export interface ProducerView {
  /** The same for all partitions of one producer. */
  readonly id: number
  readonly topic: string
  readonly name: string
  /** Null while the producer is not connected. */
  readonly broker: string | null
  readonly pending: number
  readonly pendingBytes: number
  readonly waiting: number
  readonly receipts: number
  readonly failures: number
}

/** A chunked message that is not whole yet. */
export interface AssemblyView {
  readonly uuid: string
  readonly chunks: number
  readonly receivedChunks: number
  /** Ranges of chunk ids, both ends included. */
  readonly missing: ReadonlyArray<readonly [first: number, last: number]>
  readonly size: number
  readonly heldBytes: number
  readonly ageMillis: number
}

/** A consumer or reader on one topic or partition. */
export interface ConsumerView {
  /** The same for all topics and partitions of one consumer. */
  readonly id: number
  readonly topic: string
  readonly subscription: string
  /** Null while the consumer is not connected. */
  readonly broker: string | null
  readonly permits: number
  readonly queued: number
  readonly queuedBytes: number
  /** An estimate of the unsettled messages, the queued ones included. Null after settling cumulatively or by id. */
  readonly unacknowledged: number | null
  readonly handlers: number
  readonly received: number
  readonly redelivered: number
  readonly assemblies: ReadonlyArray<AssemblyView>
}

/** Something that went wrong. Equal incidents are one, with a count and the time of the last. */
export interface Incident {
  readonly time: number
  readonly topic: string
  readonly text: string
  readonly count: number
}

const maxIncidents = 50
const maxTextLength = 300

export class Activity {
  readonly producers = new Set<() => ProducerView>()
  readonly consumers = new Set<() => ConsumerView>()
  /** The oldest first. */
  readonly incidents = new Map<string, Incident>()
  private readonly clock: Clock.Clock
  private readonly ids = new WeakMap<object, number>()
  private nextId = 0

  constructor(clock: Clock.Clock) {
    this.clock = clock
  }

  /** A number for a producer or consumer, given by an object that all its sessions share. */
  idOf(owner: object): number {
    if (!this.ids.has(owner)) this.ids.set(owner, this.nextId++)
    return this.ids.get(owner)!
  }

  record(topic: string, words: string): void {
    const text = words.slice(0, maxTextLength)
    const key = `${topic}\n${text}`
    const count = (this.incidents.get(key)?.count ?? 0) + 1
    this.incidents.delete(key)
    this.incidents.set(key, { time: this.clock.currentTimeMillisUnsafe(), topic, text, count })
    if (this.incidents.size > maxIncidents) this.incidents.delete(this.incidents.keys().next().value!)
  }

  /** A listener that records trouble with connections, and passes all events on. */
  recording(emit: ((event: ConnectionEvent) => void) | undefined): (event: ConnectionEvent) => void {
    return (event) => {
      if (event._tag === "EventLoopBlocked") this.record("", "the event loop was blocked for a second or more")
      else if (event._tag === "ConnectionStateChanged" && event.attributes.state !== "Connected") {
        const { error, kind, state, topic } = event.attributes
        this.record(topic, `a ${kind} ${state === "Failed" ? "failed" : "is reconnecting"}${error ? `: ${error}` : ""}`)
      }
      emit?.(event)
    }
  }
}

/** Shows a session until the scope closes. */
export const showView = <View>(views: Set<() => View>, view: () => View): Effect.Effect<unknown, never, Scope.Scope> =>
  Effect.acquireRelease(Effect.sync(() => views.add(view)), () => Effect.sync(() => views.delete(view)))
