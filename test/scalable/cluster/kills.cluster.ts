/**
 * Keyed traffic on a scalable topic that splits and merges, while brokers and consumers are killed. `npm run verify -- cluster -- kills`;
 * SCALABLE_MINUTES and SCALABLE_SEED change the run, and CLUSTER_DIR keeps the servers' logs.
 */
import { assert, it, vi } from "@effect/vitest"
import { Effect, Random } from "effect"
import { fork } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { askLayout } from "../../../src/Client/segments/layoutWatch.ts"
import { Producer, PulsarClient } from "../../../src/index.ts"
import { type SecuredCluster, startSecuredCluster } from "../../pulsar/securedCluster.ts"
import { eventually } from "../../support/eventually.ts"
import type { ScalableBroker } from "../broker.ts"
import { changeAtRandom, minutes, seed } from "../soak.ts"
import { assertWhole, byKey, keyed, scalableTopic } from "../support.ts"
import { clientOn } from "./client.ts"
import { operate } from "./operator.ts"
import type { Pod } from "./pod.ts"

const pods: ReadonlyArray<Pod> = [
  { name: "pod-0", type: "keyShared", way: "tls" },
  { name: "pod-1", type: "keyShared", way: "listener" },
  { name: "pod-2", type: "keyShared", way: "proxy" },
  { name: "audit", type: "exclusive", way: "https" },
  { name: "worker", type: "shared", way: "listener" }
]
const types = ["keyShared", "exclusive", "shared"] as const

/** An operator who repeats a change until the layout shows it, at whichever broker answers. */
const insisting = (brokers: ReadonlyArray<ScalableBroker>): ScalableBroker => {
  let turn = 0
  const insist = <A>(call: (broker: ScalableBroker) => Promise<A>) =>
    vi.waitFor(() => call(brokers[turn++ % 2]), { timeout: 240_000, interval: 1000 })
  const seal = (topic: string, id: number, change: (broker: ScalableBroker) => Promise<void>) =>
    insist(async (broker) => {
      if ((await broker.segments(topic)).some((it) => it.id === id && !it.isSealed)) await change(broker)
    })
  return {
    ...brokers[0],
    segments: (topic) => insist((broker) => broker.segments(topic)),
    split: (topic, id) => seal(topic, id, (broker) => broker.split(topic, id)),
    merge: (topic, first, second) => seal(topic, first, (broker) => broker.merge(topic, first, second))
  }
}

const underFire = Effect.fnUntraced(function*({ access, brokers, dir }: SecuredCluster) {
  const operator = yield* Effect.promise(() => operate(access))
  const topic = yield* scalableTopic(operator.brokers[0], 2, operator.namespace)
  for (const type of types) {
    yield* Effect.promise(() => operator.apis[0].createSubscription(topic.name, type, "earliest"))
  }

  const counts = { changes: 0, brokerKills: 0, controllerKills: 0, consumerKills: 0 }
  const crashed: Array<string> = []
  const start = (pod: Pod) =>
    fork(join(import.meta.dirname, "pod.ts"), [
      JSON.stringify({ ...pod, access, topic: topic.name, file: join(dir, pod.type) })
    ], { execArgv: [] })
      .on("exit", (_, signal) => signal === null && crashed.push(pod.name))
  const running = yield* Effect.acquireRelease(
    Effect.sync(() => pods.map(start)),
    (all) => Effect.sync(() => all.forEach((it) => it.kill("SIGKILL")))
  )

  const producer = yield* Producer.make({ topic, sendTimeout: "4 minutes" })
  const sent: Array<string> = []
  const send = Effect.suspend(() => {
    const more = keyed(50, 200, sent.length)
    return Effect.map(producer.sendAll(more, byKey), () => sent.push(...more))
  })
  const change = Effect.map(changeAtRandom(insisting(operator.brokers), topic.name), () => counts.changes++)
  const killConsumer = Effect.promise(async () => {
    assert.isEmpty(crashed)
    const at = counts.consumerKills++ % pods.length
    running[at].kill("SIGKILL")
    await once(running[at], "exit")
    running[at] = start(pods[at])
  })
  const killBroker = Effect.gen(function*() {
    const victim = brokers[counts.brokerKills++ % 2]
    const layout = yield* Effect.retry(askLayout(topic.name, false, (yield* PulsarClient.PulsarClient).internals), {
      times: 3
    })
    if (layout?.controllerBrokerUrl === victim.serviceUrl) counts.controllerKills++
    yield* Effect.log(`killing ${victim.serviceUrl}, with ${progress()} of ${sent.length} received`)
    yield* Effect.promise(victim.kill)
    // The other broker must carry the traffic alone.
    const enough = sent.length + 500
    yield* eventually("sends", async () => sent.length, (count) => count > enough || Date.now() > end, 240)
    yield* Effect.promise(victim.start)
  })
  const valuesOf = (type: string) =>
    readFileSync(join(dir, type), { encoding: "utf8", flag: "a+" }).split("\n").slice(0, -1)
  const progress = () => types.map((type) => new Set(valuesOf(type)).size)

  const end = Date.now() + minutes * 60_000
  const about = <E, R>(millis: number, step: Effect.Effect<unknown, E, R>) =>
    Random.nextBetween(millis / 2, millis * 1.5).pipe(
      Effect.flatMap(Effect.sleep),
      Effect.andThen(step),
      Effect.repeat({ while: () => Date.now() < end }),
      Random.withSeed(`${seed} ${millis}`)
    )
  yield* Effect.all([about(200, send), about(15_000, change), about(20_000, killConsumer), about(35_000, killBroker)], {
    concurrency: 4
  })

  yield* eventually(`of ${sent.length}`, async () => progress(), (all) => all.every((size) => size >= sent.length), 240)
  console.log({ sent: sent.length, ...counts, duplicates: types.map((type) => valuesOf(type).length - sent.length) })
  assert.isEmpty(crashed)
  assert.isAbove(counts.controllerKills, 0)
  // A set keeps the order of the first copies.
  for (const type of ["keyShared", "exclusive"]) assertWhole([...new Set(valuesOf(type))], sent)
})

it.live("nothing confirmed is lost, and first deliveries keep each key's order", () =>
  Effect.gen(function*() {
    const cluster = yield* Effect.acquireRelease(
      Effect.promise(() => startSecuredCluster(process.env["CLUSTER_DIR"])),
      (it) => Effect.promise(it.stop)
    )
    yield* Effect.provide(Effect.scoped(underFire(cluster)), clientOn(cluster.access, "listener"))
  }), (minutes + 20) * 60_000)
