/** The application that all workers belong to: a shop with five tenants, whose orders change. */
import { Schema } from "effect"
import type { Version } from "./version.ts"

export const tenants = ["acme", "birch", "cedar", "delta", "ember"] as const
export type Tenant = typeof tenants[number]

/** The key of an event is its order. Each event of an order has a higher version than the one before. */
export const OrderEvent = Schema.Struct({
  tenant: Schema.Literals(tenants),
  order: Schema.String,
  version: Schema.Int,
  kind: Schema.Literals(["viewed", "changed"]),
  /** A worker may read a topic for each store. Default 0. */
  store: Schema.optionalKey(Schema.Int),
  attachment: Schema.optionalKey(Schema.String)
})
export type OrderEvent = typeof OrderEvent.Type

export const idOf = ({ order, version }: OrderEvent): string => `${order}/${version}`

export const subscription = "s"

export const topicsOf = ({ effect: { Codec, Topic } }: Version) => {
  const codec = Codec.json(OrderEvent)
  const named = (name: string) => Topic.make(`persistent://public/default/${name}`, { codec })
  return {
    codec,
    orders: named("orders"),
    ordersOf: (tenant: Tenant) => named(`orders-of-${tenant}`),
    ordersAt: (store: number) => named(`orders-at-${store}`),
    /** Handlers send to these. */
    feedOf: (tenant: Tenant) => named(`feed-of-${tenant}`),
    /** A send to this one is no write. */
    audit: named("audit"),
    letters: named(`orders-${subscription}-DLQ`)
  }
}
export type Topics = ReturnType<typeof topicsOf>

/** Gives the events that are sent in a second of a run. */
export type Traffic = (second: number) => ReadonlyArray<OrderEvent>

const eventOf = (tenant: Tenant, order: number | string, version: number): OrderEvent => ({
  tenant,
  order: `${tenant}-${order}`,
  version,
  kind: version % 2 === 1 ? "viewed" : "changed"
})

/**
 * Each tenant gets a new order each second. An order has two events at once, and two in the next second. It then stays as it is, so no
 * later event mends a stale value.
 */
export const steadyOrders: Traffic = (second) =>
  [1, 2, 3, 4].flatMap((version) => {
    const order = version <= 2 ? second : second - 1
    return order < 0 ? [] : tenants.map((tenant) => eventOf(tenant, order, version))
  })

/** Three orders of each tenant, with one event each. */
export const fewJobs: Traffic = (second) =>
  [0, 5, 10].includes(second) ? tenants.map((tenant) => eventOf(tenant, second, 1)) : []

/** More events of one tenant than a consumer keeps in memory. */
export const floodOf = (tenant: Tenant): ReadonlyArray<OrderEvent> =>
  Array.from({ length: 10_000 }, (_, i) => eventOf(tenant, `flood-${i % 20}`, 1 + Math.floor(i / 20)))

/** One batch of 100 events for each store, all at once. */
export const backlogOf = (stores: number): Traffic => (second) =>
  second > 0 ? [] : Array.from({ length: 100 * stores }, (_, i) => {
    const store = Math.floor(i / 100)
    return { ...eventOf(tenants[store % tenants.length], `store-${store}`, 1 + i % 100), store }
  })

const attachment = "x".repeat(30_000)

/** Sixteen orders with 40 events of 30 KB each, order after order. So a worker must read far ahead to find work for 16 handlers. */
export const largeOrders: Traffic = (second) =>
  second > 0 ? [] : Array.from(
    { length: 16 * 40 },
    (_, i) => ({ ...eventOf("acme", Math.floor(i / 40), 1 + i % 40), attachment })
  )

/** One event of each tenant every seven seconds. */
export const trickle: Traffic = (second) => second % 7 === 0 ? tenants.map((tenant) => eventOf(tenant, second, 1)) : []
