/** What happens to a worker in a run. Each trouble begins while handlers run, and further messages wait behind them. */
import { Effect } from "effect"
import { delay, replyError, type TestBroker } from "../../src/testing/TestBroker.ts"
import { unloadWithoutAckSets } from "../support/forgetfulBroker.ts"
import type { DatabaseServer } from "./database.ts"
import type { Instance } from "./instance.ts"
import { type OrderEvent, steadyOrders, type Tenant, tenants, type Topics, type Traffic, trickle } from "./shop.ts"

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
  /** Replaces the worker's. */
  readonly traffic?: Traffic
  /** An event that fails in each attempt, so that it must become a dead letter. */
  readonly invalid?: OrderEvent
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

const unload = ({ broker }: Stage) =>
  Effect.sync(() => {
    for (const topic of broker.topics()) unloadWithoutAckSets(broker, topic)
  })

/** The next call hangs for three minutes, and then fails. */
const hang = ({ database }: Stage) => Effect.sync(() => database.nextCall = { millis: 180_000, outcome: "failed" })

/** The first event of an order. Three more wait behind it. */
const [invalid] = steadyOrders(8)

/** The troubles that all usual workers meet. */
export const usualTroubles = {
  unload: { cause: unload },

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

export const troubles = {
  ...usualTroubles,

  none: { cause: () => Effect.void },

  /** Nothing goes wrong, and little is sent. */
  trickle: { trafficSeconds: 305, traffic: trickle, cause: () => Effect.void },

  /** One consumer is back so late that its peers have handled its messages. */
  unevenUnload: {
    cause: (stage) =>
      Effect.suspend(() => {
        stage.broker.on("SUBSCRIBE", 1, delay("7 seconds"), { where: ({ command }) => command.subscribe!.durable })
        return unload(stage)
      })
  },

  /** The next call writes only after 20 seconds. */
  slowCall: { cause: ({ database }) => Effect.sync(() => database.nextCall = { millis: 20_000, outcome: "written" }) },

  hang: { cause: hang },

  hangAndUnload: {
    cause: (stage) => hang(stage).pipe(Effect.andThen(Effect.sleep("7 seconds")), Effect.andThen(unload(stage)))
  },

  /** The database refuses one event for two minutes, which outlasts each worker's attempts. */
  invalidEvent: {
    invalid,
    cause: Effect.fnUntraced(function*({ database }) {
      database.invalid = invalid
      yield* Effect.sleep("2 minutes")
      database.invalid = undefined
    })
  }
} satisfies Record<string, Trouble>
