/**
 * A client's open producers and consumers and its recent incidents, for the inspector.
 *
 * Each session registers a function that builds its view on demand. No view contains a payload, a key or a property.
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { ConnectionEvent } from "../../ConnectionState.ts"
import { BoundedMap } from "../../internal/boundedMap.ts"

/** A producer on one topic or partition. */
export interface ProducerView {
  /** Identifies the producer. All its partitions have the same id. */
  readonly id: number
  /** The topic or partition. */
  readonly topic: string
  /** The producer's name on the broker. */
  readonly name: string
  /** The address of the connected broker, or null while the producer is not connected. */
  readonly broker: string | null
  /** The number of pending messages, which have no receipt yet. */
  readonly pending: number
  /** The size of the pending messages, in bytes. */
  readonly pendingBytes: number
  /** The number of messages that wait for capacity in the producer's queue. */
  readonly waiting: number
  /** The number of messages that the broker has confirmed. */
  readonly receipts: number
  /** The number of messages whose send has failed. */
  readonly failures: number
}

/** A chunked message that is still being assembled. */
export interface AssemblyView {
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /** The total number of chunks. */
  readonly chunks: number
  /** The number of chunks received so far. */
  readonly receivedChunks: number
  /** The ids of the missing chunks, as ranges with both ends included. */
  readonly missing: ReadonlyArray<readonly [first: number, last: number]>
  /** The size of the whole message, in bytes. */
  readonly size: number
  /** The bytes that the consumer holds in memory for this message. */
  readonly heldBytes: number
  /** The time since the first chunk arrived, in milliseconds. */
  readonly ageMillis: number
}

/** A consumer or reader on one topic or partition. */
export interface ConsumerView {
  /** Identifies the consumer. All its topics and partitions have the same id. */
  readonly id: number
  /** The topic or partition. */
  readonly topic: string
  /** The subscription's name. */
  readonly subscription: string
  /** The address of the connected broker, or null while the consumer is not connected. */
  readonly broker: string | null
  /** The flow permits that the broker has not used yet. */
  readonly permits: number
  /** The number of messages in the receive queue. */
  readonly queued: number
  /** The size of the messages in the receive queue, in bytes. */
  readonly queuedBytes: number
  /**
   * An estimate of the number of unacknowledged messages, including those in the receive queue. Null once the consumer
   * can't count them any more: after a cumulative ack, or an ack or nack by message id.
   */
  readonly unacknowledged: number | null
  /**
   * The oldest message that the application has and has not settled, or null. For a batch the age counts from the delivery of
   * its latest message.
   */
  readonly oldestUnsettled: { readonly messageId: string; readonly ageMillis: number } | null
  /** The number of running handlers. */
  readonly handlers: number
  /** The number of messages received so far. */
  readonly received: number
  /** The number of received messages that were redeliveries. */
  readonly redelivered: number
  /** The chunked messages that are being assembled. */
  readonly assemblies: ReadonlyArray<AssemblyView>
}

/** A recent problem of the client. Identical incidents are merged into one with a count. */
export interface Incident {
  /** The time of the latest occurrence, in milliseconds since 1970. */
  readonly time: number
  /** The affected topic, or an empty string if the whole client is affected. */
  readonly topic: string
  /** A description of the problem. */
  readonly text: string
  /** How often the incident has occurred. */
  readonly count: number
}

const maxIncidents = 50
const maxTextLength = 300

export class Activity {
  readonly producers = new Set<() => ProducerView>()
  readonly consumers = new Set<() => ConsumerView>()
  /** The recent incidents by topic and text, oldest first. */
  readonly incidents = new BoundedMap<string, Incident>(maxIncidents)
  private readonly clock: Clock.Clock
  private readonly ids = new WeakMap<object, number>()
  private nextId = 0

  constructor(clock: Clock.Clock) {
    this.clock = clock
  }

  /** Returns the inspector's id for a producer or consumer. `owner` is any object that all its sessions share. */
  idOf(owner: object): number {
    if (!this.ids.has(owner)) this.ids.set(owner, this.nextId++)
    return this.ids.get(owner)!
  }

  record(topic: string, words: string): void {
    const text = words.slice(0, maxTextLength)
    const key = `${topic}\n${text}`
    const count = (this.incidents.get(key)?.count ?? 0) + 1
    this.incidents.set(key, { time: this.clock.currentTimeMillisUnsafe(), topic, text, count })
  }

  /** Wraps an event listener so that connection problems are also recorded as incidents. */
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

/** Registers a session's view with the inspector until the scope closes. */
export const showView = <View>(views: Set<() => View>, view: () => View): Effect.Effect<unknown, never, Scope.Scope> =>
  Effect.acquireRelease(Effect.sync(() => views.add(view)), () => Effect.sync(() => views.delete(view)))
