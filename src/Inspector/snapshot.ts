/**
 * The state of a client as plain data.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type { ConsumerView, Incident, ProducerView } from "../Client/observing/inspectorViews.ts"
import type { ConnectionState } from "../ConnectionState.ts"
import { PulsarClient } from "../PulsarClient.ts"
import { Recent, type Warning } from "../Warnings/log.ts"

/** The connection to one broker, with the number of partitions that use it. */
export interface ConnectionView {
  /** The broker's address. */
  readonly broker: string
  /** The number of producers on this broker, counting each partition. */
  readonly producers: number
  /** The number of consumers on this broker, counting each partition. */
  readonly consumers: number
}

/**
 * The state of a client at one moment, as plain data.
 *
 * @category models
 */
export interface Snapshot {
  /** The time of the snapshot, in milliseconds since 1970. */
  readonly time: number
  /** The client's service URL. */
  readonly serviceUrl: string
  /** The client's combined connection state. */
  readonly state: ConnectionState["_tag"]
  /** The bytes of `memoryLimit` that producers hold. A limit of 0 means no limit. */
  readonly memory: { readonly used: number; readonly limit: number }
  /** The brokers to which producers and consumers are connected. */
  readonly connections: ReadonlyArray<ConnectionView>
  /** The open producers, one entry per partition. */
  readonly producers: ReadonlyArray<ProducerView>
  /** The open consumers and readers, one entry per partition. */
  readonly consumers: ReadonlyArray<ConsumerView>
  /** The recent incidents, newest first. */
  readonly incidents: ReadonlyArray<Incident>
  /** The recent warnings and errors of the whole process, newest first. */
  readonly warnings: ReadonlyArray<Warning>
}

const read = <View extends { readonly topic: string }>(views: Iterable<() => View>): ReadonlyArray<View> => {
  const { compare } = new Intl.Collator("en", { numeric: true })
  return Array.from(views, (view) => view()).sort((a, b) => compare(a.topic, b.topic))
}

/**
 * Takes a snapshot of the client's state. It sends no request to a broker.
 *
 * @category getters
 */
export const snapshot: Effect.Effect<Snapshot, never, PulsarClient> = Effect.gen(function*() {
  const { connection, internals: { activity, budget }, serviceUrl } = yield* PulsarClient
  const [producers, consumers] = [read(activity.producers), read(activity.consumers)]
  const brokers = new Set([...producers, ...consumers].flatMap(({ broker }) => broker ?? []))
  return {
    time: yield* Clock.currentTimeMillis,
    serviceUrl,
    state: (yield* connection.state)._tag,
    memory: { used: budget.used, limit: budget.limit },
    connections: [...brokers].sort().map((broker) => ({
      broker,
      producers: producers.filter((one) => one.broker === broker).length,
      consumers: consumers.filter((one) => one.broker === broker).length
    })),
    producers,
    consumers,
    incidents: [...activity.incidents.values()].reverse(),
    warnings: [...(yield* Recent).values()].reverse()
  }
})
