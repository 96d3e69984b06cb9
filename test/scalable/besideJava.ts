/**
 * Situations around a split or a merge, each run by this client and by the Java v5 client on a topic of its own. This client's
 * messages must be whole. Java's result is only printed, because it depends on timing and on its version.
 */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Fiber, type Scope } from "effect"
import { randomUUID } from "node:crypto"
import { PulsarClient } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { type Tap, tap } from "../Transaction/tap.ts"
import type { ScalableBroker } from "./broker.ts"
import { javaPeer } from "./javaPeer.ts"
import { collect, type Kind, ownPeer, type Peer, type Receiver, underTraffic } from "./peer.ts"
import { byKey, keyed, runsSlowTests, scalableTopic, type Suite, testsOn } from "./support.ts"

interface Stage {
  readonly peer: Peer
  readonly topic: string
  /** All of the peer's connections pass here. */
  readonly wire: Tap
  /** Splits the first segment into 1 and 2. `merge` joins those again. */
  readonly split: Effect.Effect<void>
  readonly merge: Effect.Effect<void>
}

type Values = ReadonlyArray<string>

interface Outcome {
  readonly sent: Values
  readonly received: Values
}

interface Scenario {
  readonly title: string
  readonly kind: Kind
  /** Those of the namespace. */
  readonly policies: object
  readonly run: (stage: Stage, kind: Kind) => Effect.Effect<Outcome, unknown, Scope.Scope>
}

const keeping = { retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } }

/** The broker looks for segments to delete once a minute. */
const twoPrunings = Effect.sleep("130 seconds")

const receiveAll = Effect.fnUntraced(function*(receiver: Receiver, sent: Values) {
  return { sent, received: yield* (yield* collect(receiver)).until(sent) }
})

const running: Scenario["run"] = Effect.fnUntraced(function*({ merge, peer, split, topic }, kind) {
  const received = yield* collect(yield* peer.consumer(topic, kind))
  const sent = yield* underTraffic(yield* peer.producer(topic), (sendMore) => Effect.all([split, sendMore, merge]))
  return { sent, received: yield* received.until(sent) }
})

const closedDuringSplit = (pause: Effect.Effect<void>): Scenario["run"] =>
  Effect.fnUntraced(function*({ peer, split, topic }, kind) {
    yield* Effect.scoped(peer.consumer(topic, kind))
    const producer = yield* peer.producer(topic)
    const sent = keyed(100)
    yield* Effect.all([producer.send(sent.slice(0, 50)), split, producer.send(sent.slice(50)), pause])
    return yield* receiveAll(yield* peer.consumer(topic, kind), sent)
  })

const slowConsumer: Scenario["run"] = Effect.fnUntraced(function*({ peer, split, topic }, kind) {
  const consumer = yield* peer.consumer(topic, kind)
  // More than the receiver queues hold.
  const sent = keyed(5000)
  yield* Effect.all([(yield* peer.producer(topic)).send(sent), split, twoPrunings])
  return yield* receiveAll(consumer, sent)
})

const newSubscription: Scenario["run"] = Effect.fnUntraced(function*({ peer, split, topic }, kind) {
  const producer = yield* peer.producer(topic)
  yield* Effect.andThen(producer.send(keyed(20)), split)
  const consumer = yield* peer.consumer(topic, kind)
  const sent = keyed(20, 20, 20)
  yield* producer.send(sent)
  return yield* receiveAll(consumer, sent)
})

const commitAfterSplit: Scenario["run"] = Effect.fnUntraced(function*({ peer, split, topic }, kind) {
  const received = yield* collect(yield* peer.consumer(topic, kind))
  const producer = yield* peer.producer(topic)
  const sent = keyed(40)
  // The pause gives the reader time to take the sealed segment for finished.
  yield* peer.transaction(Effect.all([producer.send(sent.slice(0, 20)), split, Effect.sleep("3 seconds")]))
  yield* producer.send(sent.slice(20))
  return { sent, received: yield* received.until(sent) }
})

const lostReceipts: Scenario["run"] = Effect.fnUntraced(function*({ peer, split, topic, wire }, kind) {
  const producer = yield* peer.producer(topic)
  const sent = keyed(60)
  yield* producer.send(sent.slice(0, 10))
  // The connection goes deaf: the client hears of neither its receipts nor the seal.
  const names = ["SEND_RECEIPT", "CLOSE_PRODUCER", "SCALABLE_TOPIC_UPDATE"] as const
  const cuts = new Set<() => void>()
  const stored = yield* Deferred.make<void>()
  let unanswered = 0
  let written = 0
  wire.onEach("SEND", (forward, _, { command }) => {
    unanswered++
    written += command.send!.numMessages
    forward()
  })
  for (const name of names) {
    wire.onEach(name, (_, cut) => {
      cuts.add(cut)
      if (name === "SEND_RECEIPT" && --unanswered === 0 && written === 50) Deferred.doneUnsafe(stored, Effect.void)
    })
  }
  const sending = yield* Effect.forkScoped(producer.send(sent.slice(10)))
  yield* Effect.andThen(Deferred.await(stored), split)
  for (const name of names) wire.onEach(name)
  for (const cut of cuts) cut()
  yield* Fiber.join(sending)
  return yield* receiveAll(yield* peer.consumer(topic, kind), sent)
})

/** Lets some SEND commands pass, and holds the others back until the segment is sealed. */
const splitAfter = Effect.fnUntraced(function*(
  count: number,
  { split, wire }: Stage,
  send: Effect.Effect<unknown, unknown>
) {
  const held: Array<() => void> = []
  const reached = yield* Deferred.make<void>()
  let seen = 0
  wire.onEach("SEND", (forward) => {
    if (seen++ < count) return forward()
    held.push(forward)
    Deferred.doneUnsafe(reached, Effect.void)
  })
  const release = Effect.sync(() => {
    wire.onEach("SEND")
    for (const forward of held) forward()
  })
  yield* Effect.all([send, Effect.all([Deferred.await(reached), split, release])], { concurrency: 2 })
})

const cutChunks: Scenario["run"] = Effect.fnUntraced(function*(stage, kind) {
  const { peer, topic } = stage
  const received = yield* collect(yield* peer.consumer(topic, kind))
  const producer = yield* peer.producer(topic, { chunkSize: 10_000 })
  const sent = keyed(2, 1)
  yield* splitAfter(2, stage, producer.send([sent[0]], 45_000))
  yield* producer.send([sent[1]])
  return { sent, received: yield* received.until(sent) }
})

const sealInTransaction: Scenario["run"] = Effect.fnUntraced(function*(stage, kind) {
  const { peer, topic } = stage
  const received = yield* collect(yield* peer.consumer(topic, kind))
  const producer = yield* peer.producer(topic)
  const sent = keyed(40)
  yield* peer.transaction(
    Effect.andThen(producer.send(sent.slice(0, 20)), splitAfter(0, stage, producer.send(sent.slice(20))))
  )
  return { sent, received: yield* received.until(sent) }
})

const deadLetters: Scenario["run"] = Effect.fnUntraced(function*({ peer, split, topic }, kind) {
  const letters = yield* peer.consumer(peer.deadLetterTopicOf(topic), kind)
  const consumer = yield* peer.consumer(topic, kind, { deadLetter: true })
  yield* Effect.forkScoped(Effect.forever(Effect.andThen(consumer.receive(10), consumer.nack)))
  const producer = yield* peer.producer(topic, { chunkSize: 1_000_000 })
  const sent = keyed(11)
  yield* Effect.all([producer.send(sent.slice(0, 5)), split, producer.send(sent.slice(5, 10))])
  yield* producer.send(sent.slice(10), 6_000_000)
  return yield* receiveAll(letters, sent)
})

const twoSchemas: Scenario["run"] = Effect.fnUntraced(function*({ peer, split, topic }, kind) {
  const sent = keyed(40)
  yield* (yield* peer.producer(topic, { version: 1 })).send(sent.slice(0, 20))
  yield* split
  yield* (yield* peer.producer(topic, { version: 2 })).send(sent.slice(20))
  return yield* receiveAll(yield* peer.consumer(topic, kind, { version: 2 }), sent)
})

const each = (title: string, kinds: ReadonlyArray<Kind>, run: Scenario["run"], policies: object = keeping) =>
  kinds.map((kind): Scenario => ({ title: `${title} (${kind})`, kind, run, policies }))

const scenarios = [
  ...each(
    "a backlog with its consumer closed and no retention",
    ["queue", "stream"],
    closedDuringSplit(twoPrunings),
    {}
  ),
  ...each("a backlog under a slow consumer and no retention", ["queue"], slowConsumer, {}),
  ...each("a split and a merge under traffic", ["queue", "stream", "checkpoint"], running),
  ...each("a consumer that is closed during a split", ["queue", "stream"], closedDuringSplit(Effect.void)),
  ...each("a new subscription after a split", ["stream"], newSubscription),
  ...each("a commit after a split", ["checkpoint"], commitAfterSplit),
  ...each("50 lost receipts with deduplication", ["checkpoint"], lostReceipts, {
    ...keeping,
    deduplicationEnabled: true
  }),
  ...each("a chunked message that a split cuts", ["queue", "stream", "checkpoint"], cutChunks),
  ...each("a transaction with sends under way at the seal", ["stream"], sealInTransaction),
  ...each("dead letters, one of them of 6 MB", ["queue"], deadLetters),
  ...each("two versions of a schema", ["checkpoint"], twoSchemas)
]

/** A queue consumer promises no order. */
const verdictOf = ({ received, sent }: Outcome, kind: Kind): string => {
  const first = new Set(received)
  const places = new Map(sent.map((value, place) => [value, place]))
  const furthest = new Map<string, number>()
  const late = [...first].filter((value) => {
    const [{ key }, place] = [byKey(value), places.get(value) ?? -1]
    furthest.set(key, Math.max(place, furthest.get(key) ?? -1))
    return place < furthest.get(key)!
  })
  const faults = Object.entries({
    "lost or stalled": sent.filter((value) => !first.has(value)).length,
    doubled: received.length - first.size,
    unexpected: [...first].filter((value) => !places.has(value)).length,
    "out of order": kind === "queue" ? 0 : late.length
  }).flatMap(([fault, count]) => count === 0 ? [] : `${count} of ${sent.length} ${fault}`)
  return faults.join(", ") || "whole"
}

const play = Effect.fnUntraced(
  function*(broker: ScalableBroker, namespace: string, { kind, run }: Scenario, isJava: boolean) {
    const { name: topic } = yield* scalableTopic(broker, 1, namespace)
    const wire = yield* tap(broker.serviceUrl)
    const peer = isJava
      ? yield* javaPeer(broker.serviceUrl, wire.url)
      : yield* Effect.provideService(ownPeer(broker.adminUrl), PulsarClient.PulsarClient, wire.client)
    const split = Effect.promise(() => broker.split(topic, 0))
    const merge = Effect.promise(() => broker.merge(topic, 1, 2))
    return verdictOf(yield* Effect.timeout(run({ peer, topic, wire, split, merge }, kind), "5 minutes"), kind)
  },
  Effect.scoped,
  Effect.catch((error) => Effect.succeed(`failed: ${String(error).slice(0, 300)}`))
)

export const besideJava: Suite = (title, getBroker) =>
  describe.runIf(runsSlowTests)(title, () => {
    const { slow } = testsOn(getBroker)

    for (const scenario of scenarios) {
      slow(scenario.title, (broker) =>
        Effect.gen(function*() {
          const namespace = `public/n-${randomUUID()}`
          yield* Effect.promise(() =>
            admin(broker.adminUrl).request("PUT", `namespaces/${namespace}`, scenario.policies)
          )
          const [ours, java] = yield* Effect.forEach(
            [false, true],
            (isJava) => play(broker, namespace, scenario, isJava),
            {
              concurrency: 2
            }
          )
          console.log(`| ${scenario.title} | effect-pulsar: ${ours} | Java: ${java} |`)
          assert.strictEqual(ours, "whole")
        }))
    }
  })
