/** Workers with many topics, large batches, long jobs or unusual handlers. Each meets only the troubles that `cells.ts` gives it. */
import { Effect } from "effect"
import { backlogOf, fewJobs, largeOrders, type OrderEvent, steadyOrders, subscription } from "./shop.ts"
import type { EffectWorker, Worker } from "./worker.ts"

const withBacklog = { processes: 1, stores: 64, traffic: backlogOf(64) }

/** Only the first store has orders. */
const withLargeOrders = (stores: number): EffectWorker => ({
  processes: 1,
  isOrdered: true,
  stores,
  traffic: largeOrders,
  writeMillis: 500,
  effect: ({ Consumer }, { database, stores }) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic: stores, subscription, type: "keyShared" })
      yield* consumer.run(({ value }) => Effect.tryPromise((signal) => database.save(value, signal)), {
        concurrency: 16
      })
    })
})

/** A job takes 85 seconds, and can't be stopped. */
const withJobs = (limit: <E>(job: Effect.Effect<void, E>) => Effect.Effect<void, unknown>): EffectWorker => ({
  processes: 1,
  isOrdered: true,
  traffic: fewJobs,
  writeMillis: 85_000,
  effect: ({ Consumer }, { database, orders }) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic: orders, subscription, type: "keyShared" })
      yield* consumer.run(({ value }) => limit(Effect.tryPromise(() => database.save(value))), { concurrency: 16 })
    })
})

export const specialWorkers = {
  /** All options have their defaults. It has written about 2,400 events when the trouble begins, and so have the next two. */
  backlog: {
    ...withBacklog,
    isOrdered: true,
    writeMillis: 2,
    effect: ({ Consumer }, { database, stores }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: stores, subscription })
        yield* consumer.run(({ value }) => Effect.tryPromise((signal) => database.save(value, signal)))
      })
  },

  backlogByKey: {
    ...withBacklog,
    isOrdered: true,
    writeMillis: 32,
    promises: async (client, { database, stores }) => {
      const consumer = await client.subscribe({ topic: stores, subscription, type: "keyShared" })
      await consumer.run(({ value }, { signal }) => database.save(value, signal), { concurrency: 16 })
    }
  },

  backlogIterating: {
    ...withBacklog,
    isOrdered: false,
    writeMillis: 2,
    promises: async (client, { database, stores }) => {
      const consumer = await client.subscribe({ topic: stores, subscription, type: "shared" })
      for await (const message of consumer) {
        await database.save(message.value)
        await consumer.ack(message)
      }
    }
  },

  large: withLargeOrders(1),
  largeBesideIdle: withLargeOrders(201),

  untimedJobs: withJobs((job) => job),
  timedJobs: withJobs(Effect.timeout("10 minutes")),

  /** Two peers on Shared. */
  pool: {
    processes: 2,
    isOrdered: false,
    promises: async (client, { database, orders, pod }) => {
      const consumer = await client.subscribe({ topic: orders, subscription, consumerName: pod, type: "shared" })
      await consumer.run(({ value }, { signal }) => database.save(value, signal), { concurrency: 32 })
    }
  },

  /** It opens a producer while it validates the event. That is slow, so it serves one tenant. */
  auditing: {
    processes: 1,
    isOrdered: true,
    traffic: (second) => steadyOrders(second).filter(({ tenant }) => tenant === "acme"),
    effect: ({ Consumer, Producer }, { audit, database, orders }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({
          topic: orders,
          subscription,
          type: "keyShared",
          nackDelay: "1 second",
          deadLetter: { maxRedeliverCount: 2 }
        })
        const handle = Effect.fnUntraced(function*({ value }: { readonly value: OrderEvent }) {
          const validate = Effect.try(() => database.validate(value))
          const [producer] = yield* Effect.all([Producer.make({ topic: audit }), validate], { concurrency: 2 })
          yield* producer.send(value)
          yield* Effect.tryPromise((signal) => database.save(value, signal))
        }, Effect.scoped)
        yield* consumer.run(handle, { concurrency: 16 })
      })
  },

  /** It validates the event while its send is on the way. */
  notifying: {
    processes: 1,
    isOrdered: false,
    promises: async (client, { audit, database, orders }) => {
      const producer = await client.createProducer({ topic: audit })
      const consumer = await client.subscribe({
        topic: orders,
        subscription,
        type: "shared",
        nackDelay: "1 second",
        deadLetter: { maxRedeliverCount: 2 }
      })
      await consumer.run(async ({ value }) => {
        const sent = producer.send(value).catch(() => {})
        database.validate(value)
        await Promise.all([sent, database.save(value)])
      }, { concurrency: 16 })
    }
  }
} satisfies Record<string, Worker>
