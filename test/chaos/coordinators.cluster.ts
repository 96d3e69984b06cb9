/**
 * Transactions while their coordinators move from one broker to the other. `npm run verify -- cluster`.
 */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { onTestFinished, vi } from "vitest"
import { ofPulsar } from "../conformance/broker.ts"
import { admin } from "../pulsar/admin.ts"
import { type ClusterBroker, startCluster } from "../pulsar/cluster.ts"
import { moveUnderFire } from "../Transaction/exactlyOnce.ts"

/** The broker of each coordinator, as this broker says. */
const ownersBy = async ({ adminUrl }: ClusterBroker) =>
  Object.values(
    await admin(adminUrl).run(({ topics }) =>
      topics.lookup("persistent://pulsar/system/transaction_coordinator_assign")
    )
  ).map(({ brokerUrl }) => brokerUrl)

it("50,000 messages are moved exactly once while the broker of the first coordinator is killed twice", async () => {
  const cluster = await startCluster({
    // With more threads, Pulsar 4 can forget its aborted transactions when two topics load together.
    settings: { transactionCoordinatorEnabled: "true", numTransactionReplayThreadPoolSize: "1" }
  })
  onTestFinished(() => cluster.stop())
  const [a, b] = cluster.brokers
  let moves = 0
  const kill = async () => {
    const [victim, heir] = (await ownersBy(a))[0] === a.serviceUrl ? [a, b] : [b, a]
    await victim.kill()
    await vi.waitFor(async () => assert.deepStrictEqual([...new Set(await ownersBy(heir))], [heir.serviceUrl]), {
      timeout: 90_000,
      interval: 500
    })
    moves++
    await victim.start()
  }
  const { missing, repeated } = await Effect.runPromise(
    moveUnderFire(
      {
        ...ofPulsar(cluster.proxy.serviceUrl, a.adminUrl),
        moveCoordinators: () => admin(a.adminUrl).unloadNamespace("pulsar/system"),
        kill
      },
      { type: "shared", messages: 50_000, faults: 8, kills: 2, seed: 1, log: console.log }
    )
  )
  assert.deepStrictEqual({ missing, repeated, moves }, { missing: [], repeated: [], moves: 2 })
}, 900_000)
