/**
 * The state of a client as plain data.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type { ConsumerView, Incident, ProducerView } from "../Client/inspectorViews.ts"
import type { ConnectionState } from "../ConnectionState.ts"
import { PulsarClient } from "../PulsarClient.ts"

/** The connection to one broker, with the numbers of the partitions that use it. */
export interface ConnectionView {
  readonly broker: string
  readonly producers: number
  readonly consumers: number
}

/**
 * @category models
 * @since 0.1.0
 */
export interface Snapshot {
  readonly time: number
  readonly serviceUrl: string
  readonly state: ConnectionState["_tag"]
  /** The bytes of `memoryLimit` that producers hold. A limit of 0 means no limit. */
  readonly memory: { readonly used: number; readonly limit: number }
  readonly connections: ReadonlyArray<ConnectionView>
  readonly producers: ReadonlyArray<ProducerView>
  readonly consumers: ReadonlyArray<ConsumerView>
  /** The newest first. */
  readonly incidents: ReadonlyArray<Incident>
}

const read = <View extends { readonly topic: string }>(views: Iterable<() => View>): ReadonlyArray<View> => {
  const { compare } = new Intl.Collator("en", { numeric: true })
  return Array.from(views, (view) => view()).sort((a, b) => compare(a.topic, b.topic))
}

/**
 * The state of the client now. Asks no broker.
 *
 * @category getters
 * @since 0.1.0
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
    incidents: [...activity.incidents.values()].reverse()
  }
})
