/** Workers as people write them with promises. They use only the public API. */
import { fewJobs, subscription, tenants } from "./shop.ts"
import type { PromiseWorker } from "./worker.ts"

export const promiseWorkers = {
  /** All options have their defaults, and the producer mixes keys. */
  plain: {
    processes: 1,
    isOrdered: true,
    mixesKeys: true,
    promises: async (client, { database, orders }) => {
      const consumer = await client.subscribe({ topic: orders, subscription })
      await consumer.run(({ value }) => database.save(value))
    }
  },

  /** It counts on `retry` to outlast a failing database. */
  retrying: {
    processes: 1,
    isOrdered: false,
    promises: async (client, { database, orders }) => {
      const consumer = await client.subscribe({
        topic: orders,
        subscription,
        type: "shared",
        nackDelay: "10 seconds",
        deadLetter: { maxRedeliverCount: 1 }
      })
      await consumer.run(({ value }, { signal }) => database.save(value, signal), {
        concurrency: 2,
        retry: { times: 3 }
      })
    }
  },

  /** A job takes 75 seconds, and can't be stopped. */
  longJobs: {
    processes: 1,
    isOrdered: true,
    traffic: fewJobs,
    writeMillis: 75_000,
    promises: async (client, { database, orders }) => {
      const consumer = await client.subscribe({ topic: orders, subscription, type: "keyShared" })
      await consumer.run(({ value }) => database.save(value), { concurrency: 16 })
    }
  },

  /** It has a time limit, but ignores its signal. */
  careless: {
    processes: 2,
    isOrdered: true,
    promises: async (client, { database, orders, pod }) => {
      const consumer = await client.subscribe({ topic: orders, subscription, consumerName: pod, type: "keyShared" })
      await consumer.run(({ value }) => database.save(value), { concurrency: 16, timeout: "2 seconds" })
    }
  },

  /** It sends each event to its tenant's topic. */
  fanOut: {
    processes: 1,
    isOrdered: false,
    meetsFlood: true,
    promises: async (client, { codec, feedOf, orders }) => {
      const feeds = await client.createMultiProducer({ codec })
      const consumer = await client.subscribe({ topic: orders, subscription, type: "shared" })
      await consumer.run(({ value }) => feeds.send(feedOf(value.tenant).name, value), { concurrency: 256 })
    }
  },

  /** It sends too, and wraps the error of a send in its own. */
  wrapping: {
    processes: 2,
    isOrdered: true,
    promises: async (client, { codec, feedOf, orders, pod }) => {
      const feeds = await client.createMultiProducer({ codec, sendTimeout: "5 seconds" })
      const consumer = await client.subscribe({
        topic: orders,
        subscription,
        consumerName: pod,
        type: "failover",
        nackDelay: "1 second",
        deadLetter: { maxRedeliverCount: 1 }
      })
      await consumer.run(async ({ key, value }) => {
        try {
          await feeds.send(feedOf(value.tenant).name, value, { key })
        } catch (cause) {
          throw new Error(`can't publish the order ${value.order}`, { cause })
        }
      }, { concurrency: 64 })
    }
  },

  /** It reads a topic for each tenant. */
  manyTenants: {
    processes: 1,
    isOrdered: true,
    hasTenantTopics: true,
    meetsFlood: true,
    promises: async (client, { database, ordersOf }) => {
      const consumer = await client.subscribe({ topic: tenants.map(ordersOf), subscription, type: "keyShared" })
      await consumer.run(({ value }, { signal }) => database.save(value, signal), {
        concurrency: 32,
        timeout: "8 seconds"
      })
    }
  },

  /** It settles each message itself. */
  iterating: {
    processes: 2,
    isOrdered: false,
    promises: async (client, { database, orders }) => {
      const consumer = await client.subscribe({ topic: orders, subscription, type: "shared", nackDelay: "5 seconds" })
      for await (const message of consumer) {
        await database.save(message.value).then(() => consumer.ack(message), () => consumer.nack(message))
      }
    }
  }
} satisfies Record<string, PromiseWorker>
