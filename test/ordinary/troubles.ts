/** What happens to a worker in a run. Each trouble begins while handlers run, and further messages wait behind them. */
import { Effect } from "effect"
import { replyError, type TestBroker } from "../../src/testing/TestBroker.ts"
import { unloadWithoutAckSets } from "../support/forgetfulBroker.ts"
import type { DatabaseServer } from "./database.ts"
import type { Instance } from "./instance.ts"
import { type Tenant, tenants, type Topics } from "./shop.ts"

export interface Stage {
  readonly broker: TestBroker
  readonly database: DatabaseServer
  readonly instances: ReadonlyArray<Instance>
  readonly topics: Topics
}

export interface Trouble {
  /** Ends when the trouble is over. */
  readonly cause: (stage: Stage) => Effect.Effect<unknown, unknown>
  /** For how many seconds from the start of the run events are sent. Default 15. */
  readonly trafficSeconds?: number
  /** The only tenant that it concerns. The messages of all others have no reason to wait for its end. */
  readonly victim?: Tenant
}

/** Closes the producers of these tenants' feeds, and refuses new ones until the result is called. */
const refuseFeeds = (
  { broker, topics }: Stage,
  owners: ReadonlyArray<Tenant>,
  error: Parameters<typeof replyError>[0]
) => {
  const names = owners.map((tenant) => topics.feedOf(tenant).name)
  const allow = broker.on("PRODUCER", "always", replyError(error), {
    where: ({ command }) => names.includes(command.producer!.topic)
  })
  for (const topic of names) broker.closeProducer({ topic })
  return allow
}

const [victim] = tenants

export const troubles = {
  unload: {
    cause: ({ broker }) =>
      Effect.sync(() => {
        for (const topic of broker.topics()) unloadWithoutAckSets(broker, topic)
      })
  },

  /** The first process can't reach the broker for two seconds. */
  cut: { cause: ({ instances }) => instances[0].cutOff(2000) },

  /** A rolling deploy. */
  restart: {
    cause: ({ instances }) =>
      Effect.forEach(instances, ({ terminate }) => Effect.andThen(terminate, Effect.sleep(3000)))
  },

  kill: { cause: ({ instances }) => instances[0].kill },

  brokerRestart: {
    cause: ({ broker }) => broker.stop.pipe(Effect.andThen(Effect.sleep("10 seconds")), Effect.andThen(broker.start))
  },

  /** The database is down for 45 seconds, and so is the broker of the feeds. */
  outage: {
    trafficSeconds: 55,
    cause: Effect.fnUntraced(function*(stage) {
      stage.database.isDown = true
      const allow = refuseFeeds(stage, tenants, "ServiceNotReady")
      yield* Effect.sleep("45 seconds")
      stage.database.isDown = false
      allow()
    })
  },

  /** One tenant's shard is down for 90 seconds, and the backlog quota of its feed is full. */
  deadTarget: {
    trafficSeconds: 55,
    victim,
    cause: Effect.fnUntraced(function*(stage) {
      stage.database.deadShard = victim
      const allow = refuseFeeds(stage, [victim], "ProducerBlockedQuotaExceededException")
      yield* Effect.sleep("90 seconds")
      stage.database.deadShard = undefined
      allow()
    })
  }
} satisfies Record<string, Trouble>
