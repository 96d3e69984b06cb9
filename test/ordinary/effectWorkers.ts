/** Workers as people write them with Effect. They use only the public API. */
import { Effect } from "effect"
import { DatabaseDown, ShardDown } from "./database.ts"
import { subscription, tenants } from "./shop.ts"
import type { EffectWorker } from "./worker.ts"

export const effectWorkers = {
  /** The usual handler, whose promise runs on after an interruption. */
  projector: {
    processes: 1,
    isOrdered: true,
    effect: ({ Consumer }, { database, orders }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: orders, subscription, type: "keyShared" })
        yield* consumer.run(({ value }) => Effect.tryPromise(() => database.save(value)), { concurrency: 16 })
      })
  },

  /** The same handler with a time limit, on Failover. */
  timedProjector: {
    processes: 1,
    isOrdered: true,
    effect: ({ Consumer }, { database, orders }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: orders, subscription, type: "failover" })
        yield* consumer.run(
          ({ value }) => Effect.tryPromise(() => database.save(value)).pipe(Effect.timeout("8 seconds")),
          { concurrency: 16 }
        )
      })
  },

  /** It follows the guide, but has no `onFailure`. */
  biller: {
    processes: 3,
    isOrdered: true,
    effect: ({ Consumer }, { database, orders, pod }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({
          topic: orders,
          subscription,
          consumerName: pod,
          type: "keyShared",
          nackBackoff: { min: "1 second", max: "1 minute" },
          deadLetter: { maxRedeliverCount: 6 }
        })
        yield* consumer.run(
          ({ value }) => Effect.tryPromise((signal) => database.save(value, signal)).pipe(Effect.timeout("8 seconds")),
          { concurrency: 16 }
        )
      })
  },

  /** All options have their defaults. The second process fails at its start, until it gets the subscription. */
  exclusiveWithStandby: {
    processes: 2,
    isOrdered: true,
    effect: ({ Consumer }, { database, orders }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: orders, subscription })
        yield* consumer.run(({ value }) => Effect.tryPromise((signal) => database.save(value, signal)))
      })
  },

  /** Bulk inserts, behind a producer that mixes keys. */
  archiver: {
    processes: 2,
    isOrdered: true,
    partitions: 2,
    mixesKeys: true,
    effect: ({ Consumer }, { database, orders, pod }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: orders, subscription, consumerName: pod, type: "failover" })
        yield* consumer.runBatches(
          (messages) => Effect.tryPromise((signal) => database.saveAll(messages.map(({ value }) => value), signal)),
          { maxMessages: 50 }
        )
      })
  },

  /** It sends through default producers, within the guide's time limit. */
  forwarder: {
    processes: 1,
    isOrdered: true,
    effect: ({ Consumer, Producer }, { feedOf, orders }) =>
      Effect.gen(function*() {
        const feeds = yield* Effect.forEach(tenants, (tenant) => Producer.make({ topic: feedOf(tenant) }))
        const consumer = yield* Consumer.make({
          topic: orders,
          subscription,
          type: "keyShared",
          nackDelay: "1 second",
          deadLetter: { maxRedeliverCount: 1 }
        })
        yield* consumer.run(
          ({ key, value }) =>
            feeds[tenants.indexOf(value.tenant)].send(value, { key }).pipe(Effect.timeout("8 seconds")),
          { concurrency: 64 }
        )
      })
  },

  /** It tries a tenant's failed events again soon. */
  throttled: {
    since: "6ca7d724",
    processes: 1,
    isOrdered: false,
    effect: ({ Consumer }, { database, orders }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic: orders, subscription, type: "shared" })
        yield* consumer.run(({ value }) => Effect.tryPromise((signal) => database.save(value, signal)), {
          onFailure: ({ cause }) => cause instanceof ShardDown ? { retryAfter: "300 millis" } : "outage"
        })
      })
  },

  /** It waits for the end of an outage, and has nothing to do for half of its events. */
  selective: {
    since: "6ca7d724",
    processes: 1,
    isOrdered: true,
    ignoresViews: true,
    effect: ({ Consumer }, { database, orders }) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({
          topic: orders,
          subscription,
          type: "keyShared",
          deadLetter: { maxRedeliverCount: 5 }
        })
        yield* consumer.run(
          ({ value }) =>
            value.kind === "viewed" ? Effect.void : Effect.tryPromise((signal) => database.save(value, signal)),
          {
            concurrency: 16,
            onFailure: ({ cause }) => cause instanceof DatabaseDown ? "outage" : { retryAfter: "10 seconds" }
          }
        )
      })
  }
} satisfies Record<string, EffectWorker>
