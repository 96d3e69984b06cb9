/** What describes a worker: its program, how it is deployed, and what it is sent. */
import type { Effect, Scope } from "effect"
import type { PulsarClient } from "../../src/index.ts"
import type { Client } from "../../src/promises.ts"
import type { Release } from "../released/history.ts"
import type { Database } from "./database.ts"
import type { Topics, Traffic } from "./shop.ts"
import type { Version } from "./version.ts"

export interface Shop extends Topics {
  readonly database: Database
  /** The topics of its `stores`. */
  readonly stores: ReadonlyArray<Topics["orders"]>
  /** Peers need it as their `consumerName`. The default has the process's id, so they would divide the keys differently in each run. */
  readonly pod: string
}

interface Deployment {
  /** The first release that has all that the program uses. It is not compared with an earlier one. Default: any. */
  readonly since?: Release
  readonly processes: number
  /** Whether it relies on the order of a key. Otherwise no key is stale, and only the calls of one event can overlap. */
  readonly isOrdered: boolean
  /** Default: `steadyOrders`. */
  readonly traffic?: Traffic
  /** Whether a dead target's tenant also sends a flood. */
  readonly meetsFlood?: boolean
  /** Whether the events come on a topic for each tenant, and not on `orders`. */
  readonly hasTenantTopics?: boolean
  /** The number of stores, if the events come on a topic for each, and not on `orders`. */
  readonly stores?: number
  /** The partitions of `orders`. Default: none. */
  readonly partitions?: number
  /** Whether the producer puts several keys into a batch, as Java's does by default. */
  readonly mixesKeys?: boolean
  /** Whether it writes only the events of the kind "changed". */
  readonly ignoresViews?: boolean
  /** How long a write to the database takes. Default 20 milliseconds. */
  readonly writeMillis?: number
}

/** SIGTERM interrupts the program. */
export interface EffectWorker extends Deployment {
  readonly effect: (
    pulsar: Version["effect"],
    shop: Shop
  ) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>
}

/** SIGTERM closes the client. */
export interface PromiseWorker extends Deployment {
  readonly promises: (client: Client, shop: Shop) => Promise<unknown>
}

export type Worker = EffectWorker | PromiseWorker

export const storesOf = ({ stores = 0 }: Worker, { ordersAt }: Topics): Shop["stores"] =>
  Array.from({ length: stores }, (_, store) => ordersAt(store))
