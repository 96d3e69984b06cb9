/**
 * This client and the Java v5 client on one scalable topic.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Result, Scope } from "effect"
import { PulsarClient } from "../../src/index.ts"
import * as Frame from "../../src/Protocol/frame.ts"
import { eventually } from "../support/eventually.ts"
import { tap } from "../Transaction/tap.ts"
import type { ScalableBroker } from "./broker.ts"
import { javaPeer } from "./javaPeer.ts"
import {
  arrival,
  collect,
  hexOfId,
  idFromHex,
  ownPeer,
  type Peer,
  type Received,
  type Receiver,
  underTraffic
} from "./peer.ts"
import { assertWhole, byKey, keyed, runsSlowTests, scalableTopic, type Suite, testsOn } from "./support.ts"

const bothOn = ({ adminUrl, serviceUrl }: ScalableBroker) =>
  Effect.all({ ours: ownPeer(adminUrl), java: javaPeer(serviceUrl) })

const take = Effect.fnUntraced(function*(receiver: Receiver, count: number) {
  const received: Array<Received> = []
  while (received.length < count) received.push(...yield* receiver.receive(count - received.length))
  return received
}, Effect.timeout("1 minute"))

export const java: Suite = (title, getBroker) =>
  describe.runIf(runsSlowTests)(title, () => {
    const { slow } = testsOn(getBroker)

    for (const client of ["ours", "java"] as const) {
      slow(
        `three Key_Shared consumers share a segment after a Shared one: ${client}`,
        (broker) =>
          Effect.gen(function*() {
            const { name } = yield* scalableTopic(broker)
            const peer: Peer = yield* client === "ours" ? ownPeer(broker.adminUrl) : javaPeer(broker.serviceUrl)
            const producer = yield* peer.producer(name)
            yield* Effect.scoped(
              Effect.flatMap(
                peer.consumer(name, "queue"),
                (it) => Effect.all([producer.send(["a:0"]), take(it, 1), it.ack])
              )
            )
            const members = yield* Effect.replicateEffect(
              Effect.flatMap(peer.consumer(name, "stream"), (it) => collect(it)),
              3
            )
            const counts = Effect.map(producer.send(keyed(100, 100)), () => members.map(({ values }) => values.length))
            yield* eventually("messages of each member", () => Effect.runPromise(counts), (all) => !all.includes(0), 30)
          })
      )
    }

    slow("both put 1,000 keys in the same segments and buckets", (broker) =>
      Effect.gen(function*() {
        const { name } = yield* scalableTopic(broker, 4)
        for (const id of [0, 1, 2, 3]) {
          yield* Effect.promise(() => broker.rebucket(name, id, 4))
        }
        const wire = yield* tap(broker.serviceUrl)
        let buckets: ReadonlyArray<number> = []
        wire.onEach("SEND", (forward, _, { body }) => {
          const { entryHashMax, entryHashMin } = Result.getOrThrow(Frame.decodeEntry(body)).metadata
          buckets = [entryHashMin, entryHashMax]
          forward()
        })
        const keys = ["größe", "日本語", "😀", ...Array.from({ length: 997 }, (_, i) => `customer-${i}`)]
        const placesOf = Effect.fnUntraced(function*(peer: Peer) {
          const producer = yield* peer.producer(name)
          // Two messages make a batch, which names the hashes of its keys.
          return yield* Effect.forEach(keys, (key) =>
            Effect.map(
              producer.send([`${key}:0`, `${key}:1`]),
              ([id]) => ({ key, segment: idFromHex(id).segment, buckets })
            ))
        })
        const ours = yield* placesOf(
          yield* Effect.provideService(ownPeer(broker.adminUrl), PulsarClient.PulsarClient, wire.client)
        )
        assert.deepStrictEqual(ours, yield* placesOf(yield* javaPeer(broker.serviceUrl, wire.url)))
        assert.strictEqual(new Set(ours.map(({ buckets, segment }) => `${segment} ${buckets[0] >> 14}`)).size, 16)
      }))

    slow(
      "Java's stream consumer gets 10,000 compressed sends whole, across a split, a merge and a rebucket",
      (broker) =>
        Effect.gen(function*() {
          const { name } = yield* scalableTopic(broker)
          const { java, ours } = yield* bothOn(broker)
          const received = yield* collect(yield* java.consumer(name, "stream"))
          const producer = yield* ours.producer(name, { compress: true })
          const sent = keyed(10_000)
          const changes = [
            async () => {},
            () => broker.split(name, 0),
            () => broker.merge(name, 1, 2),
            () => broker.rebucket(name, 3, 8)
          ]
          for (const [i, change] of changes.entries()) {
            const some = sent.slice(2500 * i, 2500 * (i + 1))
            yield* Effect.all([Effect.promise(change), producer.send(some)], { concurrency: 2 })
          }
          assertWhole(yield* received.until(sent), sent)
        })
    )

    slow(
      "six members, one of them Java, come and go under traffic, and no key is in two handlers at once",
      (broker) =>
        Effect.gen(function*() {
          const { name } = yield* scalableTopic(broker, 2)
          const { java, ours } = yield* bothOn(broker)
          const values: Array<string> = []
          const holders = new Map<string, number>()
          const clashes: Array<string> = []
          const handledBy = new Set<number>()
          const join = Effect.fnUntraced(function*(member: number) {
            const receiver = yield* (member === 1 ? java : ours).consumer(name, "stream")
            const handle = Effect.fnUntraced(function*(received: ReadonlyArray<Received>) {
              const keys = new Set(received.map(({ value }) => byKey(value).key))
              for (const key of keys) {
                if (holders.has(key)) {
                  clashes.push(`${key} in ${holders.get(key)} and ${member}`)
                }
                holders.set(key, member)
                handledBy.add(member)
              }
              yield* Effect.sleep(10)
              for (const key of keys) holders.delete(key)
            })
            const receive = (most: number) =>
              Effect.tap(receiver.receive(most), (received) => {
                values.push(...received.map(({ value }) => value))
                return handle(received)
              })
            yield* collect({ ...receiver, receive })
          })
          yield* join(0)
          const sent = yield* underTraffic(yield* ours.producer(name), (sendMore) =>
            Effect.gen(function*() {
              const scopes = yield* Effect.replicateEffect(Effect.flatMap(Effect.scope, (it) => Scope.fork(it)), 5)
              for (const [i, scope] of scopes.entries()) {
                yield* Effect.andThen(Scope.provide(join(i + 1), scope), sendMore)
              }
              yield* eventually(
                "members at work",
                async () => [...handledBy],
                (it) => it.includes(1) && it.length > 3,
                60
              )
              for (const i of [2, 0, 4, 1, 3]) {
                yield* Effect.andThen(Scope.close(scopes[i], Exit.void), sendMore)
              }
            }))
          assertWhole(yield* arrival(values, sent), sent)
          assert.deepStrictEqual(clashes, [])
        })
    )

    slow(
      "a Shared subscription is shared with Java's queue consumer, across a split",
      (broker) =>
        Effect.gen(function*() {
          const { name } = yield* scalableTopic(broker)
          const { java, ours } = yield* bothOn(broker)
          const values: Array<string> = []
          const counts = [0, 0]
          for (const [i, peer] of [ours, java].entries()) {
            const receiver = yield* peer.consumer(name, "queue")
            const receive = (most: number) =>
              Effect.tap(receiver.receive(most), (some) => Effect.sync(() => counts[i] += some.length))
            yield* collect({ ...receiver, receive }, values)
          }
          const sent = yield* underTraffic(
            yield* java.producer(name),
            () => Effect.promise(() => broker.split(name, 0))
          )
          assert.deepStrictEqual((yield* arrival(values, sent)).toSorted(), sent.toSorted())
          assert.isAbove(Math.min(...counts), 0)
          yield* eventually("backlog", () => broker.scalableBacklog(name, "s"), (count) => count === 0)
        })
    )

    for (const writer of ["ours", "java"] as const) {
      const other = writer === "ours" ? "java" : "ours"

      slow(
        `both resume with exactly the rest from a checkpoint inside a batch (taken by ${writer})`,
        (broker) =>
          Effect.gen(function*() {
            const { name } = yield* scalableTopic(broker)
            const peers = yield* bothOn(broker)
            const producer = yield* peers.ours.producer(name)
            const sent = [...keyed(50, 1), ...keyed(200, 20, 50)]
            const ids = (yield* producer.send(sent.slice(0, 50))).map(idFromHex)
            assert.strictEqual(ids[19].entryId, ids[20].entryId)
            const start = yield* Effect.scoped(Effect.flatMap(
              peers[writer].consumer(name, "checkpoint"),
              (reader) => Effect.andThen(take(reader, 20), reader.checkpoint)
            ))
            yield* Effect.promise(() => broker.split(name, 0))
            yield* producer.send(sent.slice(50, 150))
            yield* Effect.promise(() => broker.merge(name, 1, 2))
            yield* producer.send(sent.slice(150))
            for (const peer of [peers.ours, peers.java]) {
              const received = yield* collect(yield* peer.consumer(name, "checkpoint", { start }))
              assertWhole(yield* received.until(sent.slice(20)), sent.slice(20))
            }
          })
      )

      slow(
        `the bytes of a receipt's id name the message for the other client (sent by ${writer})`,
        (broker) =>
          Effect.gen(function*() {
            const { name } = yield* scalableTopic(broker, 4)
            const peers = yield* bothOn(broker)
            const consumer = yield* peers[other].consumer(name, "queue")
            const sent = keyed(100)
            const ids = yield* (yield* peers[writer].producer(name)).send(sent)
            const received = new Map((yield* take(consumer, sent.length)).map(({ id, value }) => [value, id]))
            const texts = (all: ReadonlyArray<string>) => all.map((id) => String(idFromHex(id)))
            assert.deepStrictEqual(texts(sent.map((value) => received.get(value)!)), texts(ids))
            assert.deepStrictEqual(
              texts(yield* Effect.forEach(ids.map(idFromHex).map(hexOfId), peers.java.readAndWriteId)),
              texts(ids)
            )
            assert.strictEqual(new Set(ids.map((id) => idFromHex(id).segment)).size, 4)
            yield* consumer.ack
            // Java's receipt doesn't tell the size of its batch, so only that of a single message serves to acknowledge.
            const singles = yield* (yield* peers[writer].producer(name, { chunkSize: 1000 })).send(sent)
            yield* take(consumer, sent.length)
            yield* Effect.forEach(singles, consumer.ackId)
            yield* eventually("backlog", () => broker.scalableBacklog(name, "s"), (count) => count === 0)
          })
      )
    }
  })
