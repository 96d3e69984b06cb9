/**
 * What a broker does with scalable topics, frame by frame and without the client. It holds TestBroker to Pulsar 5.0.1, also where that
 * loses messages. Pulsar 5.0.2 has mended three of those faults, and `isMended` expects that.
 */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { randomUUID } from "node:crypto"
import { CommandType as type } from "../../src/Protocol/frame.ts"
import { toNumber } from "../../src/Protocol/uint64.ts"
import { eventually } from "../support/eventually.ts"
import { keepingNamespace, type ScalableBroker } from "./broker.ts"
import { errorIn, rawPeer, segmentOf, segmentsIn } from "./rawPeer.ts"
import { scalableName, scalableTopic, testsOn } from "./support.ts"

const [notFound, terminated, busy, notAllowed] = [11, 15, 5, 22]
const checkpoint = 1
const latest = { initialPosition: 0 }
const [low, high] = ["0000-7fff", "8000-ffff"]

const start = Effect.fnUntraced(function*(broker: ScalableBroker, segments = 1, namespace?: string) {
  const { name } = yield* scalableTopic(broker, segments, namespace)
  return { name, peer: yield* rawPeer(broker), split: (id = 0) => Effect.promise(() => broker.split(name, id)) }
})

const classicOf = (topic: string) => topic.replace("topic:", "persistent:")

const http = (broker: ScalableBroker, method: string, topic: string, rest = "", body?: unknown) =>
  Effect.promise(() =>
    fetch(`${broker.adminUrl}/admin/v2/scalable/${topic.slice("topic://".length)}${rest}`, {
      method,
      headers: { "content-type": "application/json" },
      body: body === undefined ? null : JSON.stringify(body)
    })
  )

const statusOf = (...request: Parameters<typeof http>) => Effect.map(http(...request), ({ status }) => status)

const statsOf = (broker: ScalableBroker, topic: string) =>
  Effect.flatMap(http(broker, "GET", topic, "/stats"), (it) => Effect.promise(() => it.json()))

const withSchema = (type: number) => ({ schema: { name: "", schemaData: new Uint8Array(), type } })

const inBuckets = (consumerName: string, count = 4) => ({
  consumerName,
  subType: 3,
  keySharedMeta: {
    keySharedMode: 1,
    entryBucketDispatch: true,
    hashRanges: Array.from(
      { length: count },
      (_, i) => ({ start: i * 0x10000 / count, end: (i + 1) * 0x10000 / count - 1 })
    )
  }
})

export const wire = (title: string, getBroker: () => ScalableBroker, { isMended = false } = {}) =>
  describe(title, () => {
    const { slow, test } = testsOn(getBroker)

    test("a watch hears of a split, a merge and a rebucket, with their ranges and buckets", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker, 3)
        assert.include(peer.featureFlags, { supportsScalableTopics: true, supportsTcMetadataDiscovery: true })
        const watch = yield* peer.layout(name)
        yield* Effect.promise(() => broker.rebucket(name, 0, 5))
        yield* split(3)
        yield* Effect.promise(() => broker.merge(name, 1, 5))
        const dag = yield* watch.when(({ epoch }) => toNumber(epoch) === 3)
        assert.deepStrictEqual(segmentsIn(dag), [
          "0 0000-5554 in 1 sealed",
          "1 5555-aaa9 in 1 sealed",
          "2 aaaa-ffff in 1",
          "3 0000-5554 of 0 in 5 sealed",
          "4 0000-2aaa of 3 in 2",
          "5 2aab-5554 of 3 in 2 sealed",
          "6 2aab-aaa9 of 1,5 in 3"
        ])
        const splits = dag.segments.find(({ segmentId }) => toNumber(segmentId) === 3)!.entryBucketSplits
        assert.deepStrictEqual(splits, [13107, 26214, 39321, 52428])
      }))

    test("a topic is created on request, a segment never, and a classic name gets a made-up layout", (broker) =>
      Effect.gen(function*() {
        const [peer, name] = [yield* rawPeer(broker), scalableName()]
        assert.strictEqual((yield* peer.layout(name)).error, notFound)
        assert.strictEqual((yield* peer.member(name, "s", "a")).error, 0)
        assert.deepStrictEqual(segmentsIn((yield* peer.layout(classicOf(name), true)).dag), ["0 0000-ffff in 1 legacy"])
        assert.strictEqual((yield* peer.producer(segmentOf(name))).error, notFound)
        assert.deepStrictEqual(segmentsIn((yield* peer.layout(name, true)).dag), ["0 0000-ffff in 4"])
        assert.strictEqual((yield* peer.consumer(segmentOf(name, 1), "s")).error, notFound)
        assert.strictEqual((yield* peer.producer(classicOf(name))).error, notFound)
      }))

    test("a seal closes the producers, and ends the consumers once the backlog is gone", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        const [consumer, producer] = [yield* peer.consumer(segmentOf(name), "s"), yield* peer.producer(segmentOf(name))]
        yield* producer.send("old")
        const message = yield* consumer.receive
        yield* split()
        yield* producer.closed
        assert.strictEqual((yield* peer.producer(segmentOf(name))).error, terminated)
        assert.isEmpty(yield* peer.others(200))
        yield* consumer.ack(message)
        yield* consumer.ended
      }))

    test("a seal refuses a producer that waits for exclusive access", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        yield* peer.producer(segmentOf(name), { producerAccessMode: 1 })
        yield* peer.producer(segmentOf(name), { producerAccessMode: 2 })
        yield* split()
        assert.strictEqual(yield* peer.take(({ error }) => errorIn(error)), terminated)
      }))

    const withCursors = isMended ? "every subscription" : "only a subscription with a member, or one of the admin API,"
    test(`${withCursors} gets cursors on new segments`, (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        for (const subscription of ["member", "left", "plain"]) yield* peer.consumer(segmentOf(name), subscription)
        yield* peer.member(name, "member", "a", checkpoint)
        yield* (yield* peer.member(name, "left", "a")).leave
        yield* http(broker, "PUT", name, "/subscriptions/admin?type=QUEUE")
        yield* split()
        const producer = yield* peer.producer(segmentOf(name, 1, low))
        yield* producer.send("before")
        const consumers = yield* Effect.forEach(
          ["member", "admin", "left", "plain"],
          (subscription) => peer.consumer(segmentOf(name, 1, low), subscription, latest)
        )
        yield* producer.send("after")
        const firsts = yield* Effect.forEach(consumers, ({ values }) => values(1))
        const ofOthers = isMended ? "before" : "after"
        assert.deepStrictEqual(firsts.flat(), ["before", "before", ofOthers, ofOthers])
      }))

    test("members get whole segments in the order of their names, then buckets, then nothing", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker, 2)
        const members = yield* Effect.forEach([..."badce"], (member) => peer.member(name, "s", member))
        assert.deepStrictEqual(members.map(({ firstShare }) => firstShare), ["0 1", "0", "1", "1/2", ""])
        const [b, a, d, c, e] = members
        assert.deepStrictEqual(yield* Effect.replicateEffect(b.nextShare, 4), ["1", "0/2", "0/2", "0/2"])
        for (const member of [a, b, c]) yield* member.leave
        yield* d.gets("0")
        yield* e.gets("1")
        const checkpoints = yield* Effect.forEach([..."abc"], (member) => peer.member(name, "t", member, checkpoint))
        assert.deepStrictEqual(checkpoints.map(({ firstShare }) => firstShare), ["0 1", "1", ""])
      }))

    test("a member is its name, and keeps its share when its connection is lost", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker, 2)
        yield* Effect.scoped(Effect.flatMap(rawPeer(broker), (lost) => lost.member(name, "s", "a")))
        assert.strictEqual((yield* peer.member(name, "s", "b")).firstShare, "1")
        assert.strictEqual((yield* peer.member(name, "s", "b")).firstShare, "1")
        assert.strictEqual((yield* peer.member(name, "s", "a")).firstShare, "0")
        assert.isEmpty(yield* peer.others(200))
      }))

    const hears = isMended ? "still hears" : "hears no more"
    test(`a member ${hears} when its older connection ends after it has registered on a new one`, (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        const [, newer] = yield* Effect.scoped(
          Effect.flatMap(
            rawPeer(broker),
            (older) => Effect.all([older.member(name, "s", "a"), peer.member(name, "s", "a")])
          )
        )
        if (isMended) return assert.strictEqual(yield* Effect.andThen(split(0), newer.nextShare), "0")
        const stats = () => Effect.runPromise(http(broker, "GET", name, "/stats")).then((it) => it.text())
        yield* eventually("taken for gone", stats, (it) => it.includes(`"connected":false`))
        yield* split(0)
        assert.isEmpty(yield* peer.others(200))
        const again = yield* peer.member(name, "s", "a")
        yield* split(1)
        assert.strictEqual(yield* again.nextShare, "0")
      }))

    test("a member leaves by its name and newest id, on any connection where it has registered", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker, 2)
        const other = yield* rawPeer(broker)
        const sameId = yield* peer.member(name, "s", "a")
        yield* other.member(name, "s", "a")
        yield* sameId.leave
        const olderId = yield* peer.member(name, "s", "b")
        assert.strictEqual(olderId.firstShare, "0 1")
        yield* other.member(name, "s", "b")
        yield* olderId.leave
        assert.strictEqual((yield* peer.member(name, "s", "c")).firstShare, "1")
      }))

    test("children are assigned only when all their ancestors have no backlog", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        const member = yield* peer.member(name, "s", "a")
        const consumer = yield* peer.consumer(segmentOf(name), "s")
        yield* (yield* peer.producer(segmentOf(name))).send("old")
        yield* split(0)
        yield* split(1)
        assert.deepStrictEqual(yield* Effect.replicateEffect(member.nextShare, 2), ["0", "0"])
        const stats = yield* statsOf(broker, name)
        assert.containSubset(stats, {
          subscriptions: {
            s: { msgBacklog: 1, segments: { 0: { blocked: false }, 2: { blocked: true }, 3: { blocked: true } } }
          }
        })
        yield* consumer.ack(yield* consumer.receive)
        yield* member.gets("3 4 2")
        assert.strictEqual((yield* peer.member(name, "late", "a")).firstShare, "0")
        assert.strictEqual((yield* peer.member(name, "unordered", "a", checkpoint)).firstShare, "3 1 0 4 2")
      }))

    test("a bucket goes to one consumer, by the entry's lowest hash or else by its key", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker)
        const [a, b, c] = yield* Effect.forEach([..."abc"], (it) => peer.consumer(segmentOf(name), "s", inBuckets(it)))
        assert.strictEqual((yield* peer.consumer(segmentOf(name), "s")).error, busy)
        assert.isDefined((yield* peer.consumer(segmentOf(name), "s", inBuckets("d", 2))).error)
        const producer = yield* peer.producer(segmentOf(name))
        for (const bucket of [0, 1, 2, 3]) {
          yield* producer.send(`${bucket}`, {
            partitionKey: "hello",
            entryHashMin: bucket << 14,
            entryHashMax: bucket << 14
          })
        }
        // The buckets of these keys are 1, 2 and 3.
        for (const key of ["a", "abc", "hello"]) yield* producer.send(key, { partitionKey: key })
        assert.deepStrictEqual(
          [yield* a.values(1), yield* b.values(2), yield* c.values(4)],
          [["0"], ["1", "a"], ["2", "3", "abc", "hello"]]
        )
      }))

    test("buckets are dealt by name and then id, and the first of too many consumers gets none", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker)
        const producer = yield* peer.producer(segmentOf(name))
        const higherId = yield* peer.consumer(segmentOf(name), "s", inBuckets("a", 2))
        yield* (yield* rawPeer(broker)).consumer(segmentOf(name), "s", inBuckets("a", 2))
        const last = yield* peer.consumer(segmentOf(name), "s", inBuckets("b", 2))
        for (const key of ["a", "hello"]) yield* producer.send(key, { partitionKey: key })
        assert.deepStrictEqual([yield* higherId.values(1), yield* last.values(1)], [["a"], ["hello"]])
      }))

    test("a bucket's new owner waits until the former one has acknowledged what it holds", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker)
        const first = yield* peer.consumer(segmentOf(name), "s", inBuckets("a"))
        const producer = yield* peer.producer(segmentOf(name))
        yield* producer.send("held", { partitionKey: "hello" })
        const held = yield* first.receive
        const second = yield* peer.consumer(segmentOf(name), "s", inBuckets("b"))
        yield* producer.send("same bucket", { partitionKey: "ab" })
        yield* producer.send("other bucket", { partitionKey: "abc" })
        assert.deepStrictEqual(yield* second.values(1), ["other bucket"])
        yield* first.ack(held)
        assert.deepStrictEqual(yield* second.values(1), ["same bucket"])
      }))

    test("all segments share the topic's schema", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        const first = yield* peer.producer(segmentOf(name), withSchema(1))
        yield* split()
        assert.strictEqual((yield* peer.producer(segmentOf(name, 1, low), withSchema(8))).error, 18)
        const second = yield* peer.producer(segmentOf(name, 2, high), withSchema(1))
        assert.deepStrictEqual(second.success!.schemaVersion, first.success!.schemaVersion)
        const answer = yield* peer.ask((requestId) => ({
          type: type.GET_SCHEMA,
          getSchema: { requestId, topic: name }
        }))
        assert.strictEqual(answer.getSchemaResponse!.schema?.type, 1)
      }))

    test("a watch of a namespace gets the topics with a property, and then the differences", (broker) =>
      Effect.gen(function*() {
        const [peer, value] = [yield* rawPeer(broker), randomUUID()]
        const [first, other, second] = [scalableName(), scalableName(), scalableName()]
        yield* http(broker, "PUT", first, "", { team: value })
        const { watchScalableTopicsUpdate } = yield* peer.ask((watchId) => ({
          type: type.WATCH_SCALABLE_TOPICS,
          watchScalableTopics: { watchId, namespace: keepingNamespace, propertyFilters: [{ key: "team", value }] }
        }))
        assert.deepStrictEqual(watchScalableTopicsUpdate!.snapshot!.topics, [first])
        const diff = peer.take((it) => it.watchScalableTopicsUpdate?.diff)
        yield* http(broker, "PUT", other)
        yield* http(broker, "PUT", second, "", { team: value })
        assert.deepStrictEqual({ ...yield* diff }, { added: [second], removed: [] })
        yield* http(broker, "DELETE", first)
        assert.deepStrictEqual({ ...yield* diff }, { added: [], removed: [first] })
        const classic = yield* peer.ask((requestId) => ({
          type: type.GET_TOPICS_OF_NAMESPACE,
          getTopicsOfNamespace: { requestId, namespace: keepingNamespace, mode: 2 }
        }))
        assert.notInclude(classic.getTopicsOfNamespaceResponse!.topics.join(), second.slice("topic://".length))
      }))

    test("a deletion is not told to a watch, and without force a producer goes on getting receipts", (broker) =>
      Effect.gen(function*() {
        for (const force of [false, true]) {
          const { name, peer } = yield* start(broker)
          const producer = yield* peer.producer(segmentOf(name))
          const watch = yield* peer.layout(name)
          yield* Effect.promise(() => broker.deleteScalable(name, force))
          if (force) yield* producer.closed
          else assert.isUndefined(yield* producer.send("lost"))
          assert.strictEqual((yield* peer.layout(name)).error, notFound)
          if (!force) continue
          assert.strictEqual((yield* peer.producer(segmentOf(name))).error, notFound)
          yield* Effect.promise(() => broker.createScalable(name, 2))
          assert.strictEqual(toNumber((yield* watch.when(({ segments }) => segments.length === 2)).epoch), 0)
        }
      }))

    test("a transaction's sends and acknowledgements commit after a seal", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        const watch = yield* peer.ask((watchId) => ({
          type: type.WATCH_TC_ASSIGNMENTS,
          watchTcAssignments: { watchId }
        }))
        const { assignments, parallelism } = watch.watchTcAssignmentsUpdate!.snapshot!
        assert.lengthOf(assignments, parallelism)
        const [consumer, producer] = [yield* peer.consumer(segmentOf(name), "s"), yield* peer.producer(segmentOf(name))]
        const [sending, acking] = [yield* peer.transaction(true), yield* peer.transaction(true)]
        assert.isUndefined(yield* producer.send("committed", {}, sending.id))
        yield* split()
        yield* producer.closed
        assert.isEmpty(yield* peer.others(200))
        assert.deepStrictEqual(
          [yield* sending.commit, yield* sending.commit, yield* sending.abort],
          [undefined, undefined, 21]
        )
        const message = yield* consumer.receive
        assert.isUndefined(errorIn((yield* consumer.ack(message, acking.id)).ackResponse))
        yield* acking.commit
        yield* consumer.ended
      }))

    test("a segment repeats its first last id, but a new subscription at its end shows the true one", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        const [consumer, producer] = [yield* peer.consumer(segmentOf(name), "s"), yield* peer.producer(segmentOf(name))]
        yield* producer.send("first")
        assert.strictEqual((yield* consumer.last).entry, 0)
        yield* Effect.all([producer.send("second"), producer.send("third")])
        assert.strictEqual((yield* consumer.last).entry, 0)
        yield* split()
        const fresh = yield* peer.consumer(segmentOf(name), "reader", { ...latest, durable: false })
        assert.deepStrictEqual(yield* fresh.last, { entry: 0, mark: 2 })
      }))

    test("a segment refuses a send in a transaction that is not an open scalable one", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker)
        const ended = yield* peer.transaction(true)
        yield* ended.abort
        for (const id of [{ txnidMostBits: 0, txnidLeastBits: 2 ** 40 }, ended.id]) {
          assert.strictEqual(yield* (yield* peer.producer(segmentOf(name))).send("refused", {}, id), notAllowed)
        }
      }))

    test("a migration waits for classic clients, and makes the partitions sealed parents", (broker) =>
      Effect.gen(function*() {
        const [peer, name] = [yield* rawPeer(broker), scalableName()]
        const partition = `${classicOf(name)}-partition-0`
        assert.strictEqual(yield* statusOf(broker, "POST", name, "/migrate"), 404)
        yield* Effect.promise(() => broker.createPartitionedTopic(classicOf(name), 2))
        const watch = yield* peer.layout(classicOf(name))
        assert.deepStrictEqual(segmentsIn(watch.dag), [`0 ${low} in 1 legacy`, `1 ${high} in 1 legacy`])
        const producer = yield* peer.producer(partition, { metadata: [{ key: "__pulsar.v5.managed", value: "true" }] })
        const consumer = yield* peer.consumer(partition, "s")
        assert.strictEqual(yield* statusOf(broker, "POST", name, "/migrate"), 409)
        yield* consumer.close
        assert.strictEqual(yield* statusOf(broker, "POST", name, "/migrate"), 204)
        yield* producer.closed
        const dag = yield* watch.when(({ segments }) => segments.length === 4)
        assert.strictEqual(toNumber(dag.epoch), 0)
        assert.deepStrictEqual(segmentsIn(dag), [
          "0 0000-ffff in 1 sealed legacy",
          "1 0000-ffff in 1 sealed legacy",
          `2 ${low} of 0,1 in 2`,
          `3 ${high} of 0,1 in 2`
        ])
        assert.strictEqual((yield* peer.producer(partition)).error, terminated)
        yield* (yield* peer.producer(segmentOf(name, 2, low))).send("new")
        assert.strictEqual(yield* Effect.promise(() => broker.scalableBacklog(name, "s")), 0)
      }))

    test("a classic topic that is deleted after its migration holds nothing back, and leaves its schema", (broker) =>
      Effect.gen(function*() {
        const [peer, name] = [yield* rawPeer(broker), scalableName()]
        const url = `${broker.adminUrl}/admin/v2/${classicOf(name).replace(":/", "")}`
        yield* Effect.promise(() => fetch(url, { method: "PUT" }))
        yield* peer.producer(classicOf(name), withSchema(1))
        yield* Effect.promise(() => broker.migrate(classicOf(name)))
        const member = yield* peer.member(name, "s", "a")
        yield* Effect.promise(() => fetch(`${url}?force=true`, { method: "DELETE" }))
        yield* member.gets("1")
        assert.strictEqual((yield* peer.producer(segmentOf(name, 1), withSchema(8))).error, 18)
      }))

    test("a deleted subscription stays on the segments where it has consumers", (broker) =>
      Effect.gen(function*() {
        const { name, peer } = yield* start(broker, 2)
        yield* http(broker, "PUT", name, "/subscriptions/s")
        yield* peer.consumer(segmentOf(name, 0, low), "s")
        assert.strictEqual(yield* statusOf(broker, "DELETE", name, "/subscriptions/s"), 204)
        assert.isEmpty(yield* peer.others(200))
        assert.deepNestedInclude(yield* statsOf(broker, name), { "subscriptions.s.uncoveredSegmentIds": [1] })
      }))

    test("statistics count a producer once, and show gaps and waits by the kind of subscription", (broker) =>
      Effect.gen(function*() {
        const { name, peer, split } = yield* start(broker)
        yield* split()
        for (const segment of [segmentOf(name, 1, low), segmentOf(name, 2, high)]) {
          yield* peer.producer(segment, { producerName: "p" })
        }
        yield* http(broker, "PUT", name, "/subscriptions/queue?type=QUEUE")
        for (const subscription of ["queue", "stream"]) yield* peer.member(name, subscription, "a")
        yield* peer.member(name, "unordered", "a", checkpoint)
        const stats = yield* statsOf(broker, name)
        assert.deepNestedInclude(stats, {
          "producers.length": 1,
          "subscriptions.stream.uncoveredSegmentIds": [1, 2],
          "subscriptions.queue.segments.1.blocked": false
        })
        assert.notNestedProperty(stats, "subscriptions.unordered.uncoveredSegmentIds")
      }))

    test("unloading a namespace closes its segments' clients", (broker) =>
      Effect.gen(function*() {
        const namespace = `public/n-${randomUUID()}`
        yield* Effect.promise(() => broker.createKeeping(namespace))
        const { name, peer } = yield* start(broker, 1, namespace)
        const producer = yield* peer.producer(segmentOf(name))
        yield* Effect.promise(() =>
          fetch(`${broker.adminUrl}/admin/v2/namespaces/${namespace}/unload`, { method: "PUT" })
        )
        yield* producer.closed
      }))

    test("the admin API refuses what can't be done, and confirms calls on a missing subscription", (broker) =>
      Effect.gen(function*() {
        const [{ name, split }, missing] = [yield* start(broker, 3), scalableName()]
        yield* split()
        const calls = [
          [409, "PUT", name],
          [412, "PUT", missing, "?numInitialSegments=0"],
          [404, "GET", missing],
          [404, "DELETE", missing],
          [500, "GET", missing, "/stats"],
          [500, "POST", name, "/split/0"],
          [500, "POST", name, "/split/9"],
          [500, "POST", name, "/merge/3/2"],
          [412, "POST", name, "/rebucket/1?bucketCount=1"],
          [412, "POST", name, "/rebucket/1?bucketCount=0"],
          [409, "POST", name, "/migrate"],
          [200, "GET", name, "/segments/0/stats"],
          [404, "GET", name, "/segments/9/stats"],
          [204, "POST", name, "/subscriptions/s/skip-all"],
          [204, "POST", name, "/subscriptions/s/seek?timestamp=1"],
          [204, "DELETE", name, "/subscriptions/s"]
        ] as const
        for (const [status, method, topic, rest] of calls) {
          assert.strictEqual(yield* statusOf(broker, method, topic, rest), status, `${method} ${rest}`)
        }
      }))

    slow(
      `pruning keeps the backlog of a member's subscription, and ${isMended ? "also" : "deletes"} that of any other`,
      (broker) =>
        Effect.gen(function*() {
          const filled = Effect.fnUntraced(function*(hasMember: boolean) {
            const { name, peer, split } = yield* start(broker, 1, "public/default")
            if (hasMember) {
              yield* peer.member(name, "s", "a", checkpoint)
            }
            const consumer = yield* peer.consumer(segmentOf(name), "s")
            yield* (yield* peer.producer(segmentOf(name))).send("unacknowledged")
            yield* Effect.all([split(0), split(1)])
            // It reads on while the test waits, because the broker closes a connection that answers no ping.
            const pruned = Effect.raceFirst(
              eventually(
                "pruned",
                () => broker.prune(name).then(() => ids()),
                (it) => it === "2,3,4",
                200
              ),
              peer.take(() => false)
            )
            const ids = async () => (await broker.segments(name)).map(({ id }) => id).join()
            return { name, peer, consumer, ids, pruned }
          })
          if (isMended) {
            // Each topic has its own timer, so the first is looked at before the last, whose pruning shows that the time has come.
            const [other, member, drained] = [yield* filled(false), yield* filled(true), yield* filled(true)]
            const answering = Effect.raceAll([other, member].map(({ peer }) => peer.take(() => false)))
            yield* drained.consumer.ack(yield* drained.consumer.receive)
            yield* Effect.raceFirst(drained.pruned, answering)
            for (const { consumer, ids } of [other, member]) {
              assert.strictEqual(yield* Effect.promise(ids), "0,1,2,3,4")
              yield* consumer.ack(yield* consumer.receive)
            }
            return void (yield* Effect.all([other.pruned, member.pruned], { concurrency: 2 }))
          }
          const [kept, lost] = [yield* filled(true), yield* filled(false)]
          yield* Effect.raceFirst(lost.pruned, kept.peer.take(() => false))
          yield* lost.consumer.closed
          assert.strictEqual((yield* lost.peer.consumer(segmentOf(lost.name), "s")).error, notFound)
          yield* Effect.promise(() => broker.prune(kept.name))
          assert.strictEqual(yield* Effect.promise(kept.ids), "0,1,2,3,4")
          yield* kept.consumer.ack(yield* kept.consumer.receive)
          yield* kept.pruned
          assert.strictEqual(toNumber((yield* kept.peer.layout(kept.name)).dag!.epoch), 4)
        })
    )
  })
