/**
 * When a client switches: by probes, by a Stream, by hand. All time is the TestClock's.
 */
import { assert, describe, it } from "@effect/vitest"
import { type Duration, Effect, Fiber, Metric, Queue, Redacted, Schema, Stream } from "effect"
import { TestClock } from "effect/testing"
import { chooseCluster } from "../../src/Client/clusters/failoverPolicy.ts"
import { Auth, Clusters, Consumer, Producer, type PulsarClient, Reader } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { logs } from "../support/logs.ts"
import { topic } from "../support/memoryClient.ts"
import { connect, fork, startClusters, startPair, typesOf } from "./support.ts"

/** Three clusters, of which the first `count` are in the list. `after` lets time pass, and names the cluster in use. */
const startFailover = Effect.fnUntraced(function*(count: number) {
  const brokers = yield* startClusters({}, {}, {})
  const [a, b, c] = brokers
  const { client, use } = yield* connect(brokers, { clusters: Clusters.failover(brokers.slice(0, count)) })
  const reasons: Array<string> = []
  yield* fork(Stream.runForEach(client.cluster, ({ reason }) => Effect.sync(() => reasons.push(reason))))
  const after = (time: Duration.Input) =>
    Effect.map(
      TestClock.adjust(time),
      () => "abc"[brokers.findIndex(({ serviceUrl }) => serviceUrl === client.serviceUrl)]
    )
  yield* after("1 second")
  return { a, b, c, client, use, after, reasons }
})

describe("automatic failover", () => {
  const answers = [
    ["LOOKUP", "ServiceNotReady", TestBroker.replyError("ServiceNotReady"), "b"],
    ["LOOKUP", "silence", TestBroker.drop, "b"],
    ["CONNECT", "silence", TestBroker.drop, "b"],
    ["CONNECT", "a closed socket", TestBroker.closeSocket, "b"],
    ["CONNECT", "AuthenticationError", TestBroker.replyError("AuthenticationError"), "b"],
    ["LOOKUP", "TopicNotFound", TestBroker.replyError("TopicNotFound"), "a"],
    ["LOOKUP", "AuthorizationError", TestBroker.replyError("AuthorizationError"), "a"]
  ] as const
  for (const [command, answer, action, expected] of answers) {
    it.effect(`${expected === "a" ? "stays on" : "leaves"} a cluster that answers ${command} with ${answer}`, () =>
      Effect.gen(function*() {
        const { a, after } = yield* startFailover(2)
        a.on(command, "always", action)
        assert.deepStrictEqual([yield* after("30 seconds"), yield* after("25 seconds")], ["a", expected])
      }))
  }

  it.effect("failover switches back after a minute without any outage, even between probes", () =>
    Effect.gen(function*() {
      const { a, after, reasons } = yield* startFailover(2)
      assert.strictEqual(yield* Effect.andThen(a.stop, after("40 seconds")), "b")
      yield* Effect.andThen(a.start, after("50 seconds"))
      yield* Effect.andThen(a.stop, after("1 second"))
      yield* a.start
      assert.deepStrictEqual([yield* after("60 seconds"), yield* after("10 seconds")], ["b", "a"])
      assert.deepStrictEqual(reasons, ["start", "failover", "switchBack"])
    }))

  it.effect("failover picks the first healthy cluster, and moves back as earlier ones recover", () =>
    Effect.gen(function*() {
      const { a, after, b } = yield* startFailover(3)
      const steps = [Effect.andThen(a.stop, b.stop), b.start, b.stop, a.start]
      assert.deepStrictEqual(yield* Effect.forEach(steps, Effect.andThen(after("80 seconds"))), ["c", "b", "c", "a"])
    }))

  it.effect("failover stays put while all clusters are down, then picks the first that recovers", () =>
    Effect.gen(function*() {
      const { a, after, b, reasons, use } = yield* startFailover(2)
      const producer = yield* use(Producer.make({ topic, batching: false }))
      yield* Effect.andThen(a.stop, b.stop)
      const sending = yield* fork(Effect.flip(producer.send("1")))
      yield* after("5 minutes")
      assert.strictEqual((yield* Fiber.join(sending)).reason._tag, "TimeoutError")
      assert.strictEqual(yield* Effect.andThen(b.start, after("10 seconds")), "b")
      // No backoff is left to wait for.
      yield* producer.send("2")
      assert.deepStrictEqual(reasons, ["start", "failover"])
    }))

  it.effect("a client with failover starts while its first cluster is down", () =>
    Effect.gen(function*() {
      const [a, b] = yield* startClusters({}, {})
      yield* a.stop
      const { use } = yield* connect([a, b], { clusters: Clusters.failover([a, b]) })
      const making = yield* fork(use(Producer.make({ topic, batching: false })))
      yield* TestClock.adjust("25 seconds")
      yield* (yield* Fiber.join(making)).send("1")
      assert.lengthOf(b.entries("t"), 1)
    }))

  const outages = [
    ["never answers the handshake", "CONNECT", TestBroker.drop],
    ["never answers a lookup", "LOOKUP", TestBroker.drop],
    ["closes every connection", "CONNECT", TestBroker.closeSocket],
    ["refuses the credentials", "CONNECT", TestBroker.replyError("AuthenticationError")]
  ] as const
  for (const [outage, command, action] of outages) {
    it.effect.each([[30, 13], [6, 3]])(
      `producers and consumers open on the standby when the first cluster ${outage}: %j seconds`,
      ([operationTimeout, seconds]) =>
        Effect.gen(function*() {
          const [a, b] = yield* startClusters({}, {})
          a.on(command, "always", action)
          for (const broker of [a, b]) broker.createPartitionedTopic("parts", 2)
          const { use } = yield* connect([a, b], {
            clusters: Clusters.failover([a, b]),
            operationTimeout: operationTimeout * 1000
          })
          const making = yield* fork(use(Effect.all([
            Producer.make({ topic }),
            Consumer.make({ topic, subscription: "s" }),
            // A single partition is opened without a question about partitions.
            Reader.make({ topic: { ...topic, name: "parts-partition-1" }, start: "earliest" })
          ], { concurrency: "unbounded" })))
          yield* TestClock.adjust(seconds * 1000)
          assert.strictEqual(making.pollUnsafe()?._tag, "Success")
          assert.sameMembers(typesOf(b).filter((type) => /PRODUCER|SUBSCRIBE/.test(type)), ["PRODUCER", "SUBSCRIBE"])
        })
    )
  }

  it.effect("wrong credentials are reported at once when no other cluster is up", () =>
    Effect.gen(function*() {
      const brokers = yield* startClusters({ token: "a" }, { token: "b" })
      const { use } = yield* connect(brokers, { clusters: Clusters.failover(brokers) })
      const making = yield* fork(Effect.flip(use(Producer.make({ topic }))))
      yield* TestClock.adjust("1 second")
      assert.strictEqual((yield* Fiber.join(making)).reason._tag, "AuthenticationError")
    }))

  it.effect("failover happens after failoverDelay, even if checkInterval is longer", () =>
    Effect.gen(function*() {
      const [a, b] = yield* startClusters({}, {})
      const { client } = yield* connect([a, b], { clusters: Clusters.failover([a, b], { failoverDelay: "2 seconds" }) })
      yield* Effect.andThen(TestClock.adjust("9 seconds"), a.stop)
      const after = (time: Duration.Input) => Effect.map(TestClock.adjust(time), () => client.serviceUrl)
      assert.deepStrictEqual([yield* after("2900 millis"), yield* after("100 millis")], [a.serviceUrl, b.serviceUrl])
    }))

  it.effect("failover skips a standby that lacks the client's listener", () =>
    Effect.gen(function*() {
      const brokers = yield* startClusters({ listeners: ["outside"] }, {}, { listeners: ["outside"] })
      const { client } = yield* connect(brokers, { clusters: Clusters.failover(brokers), listenerName: "outside" })
      yield* Effect.andThen(brokers[0].stop, TestClock.adjust("1 minute"))
      assert.strictEqual(client.serviceUrl, brokers[2].serviceUrl)
    }))

  it.effect("failover switches back from a cluster that was chosen with switchTo", () =>
    Effect.gen(function*() {
      const { after, c, client } = yield* startFailover(2)
      yield* Effect.andThen(after("5 minutes"), client.switchTo(c))
      assert.deepStrictEqual([yield* after("60 seconds"), yield* after("20 seconds")], ["c", "a"])
      assert.isEmpty(c.connections)
    }))

  it.effect("a probe needs one healthy host, keeps one connection, and ends with the client", () =>
    Effect.gen(function*() {
      const brokers = yield* startClusters({}, {}, {})
      const [silent, a, b] = brokers
      silent.on("CONNECT", "always", TestBroker.drop)
      const serviceUrl = `${silent.serviceUrl},${a.serviceUrl}`
      const open = Effect.map(TestClock.adjust("2 minutes"), () => brokers.map(({ connections }) => connections.length))
      yield* Effect.scoped(Effect.gen(function*() {
        const { client } = yield* connect(brokers, { clusters: Clusters.failover([{ serviceUrl }, b]) })
        assert.deepStrictEqual([yield* open, client.serviceUrl], [[0, 1, 1], serviceUrl])
      }))
      assert.deepStrictEqual(yield* open, [0, 0, 0])
    }))

  it.effect("a client with a single cluster sends no probes", () =>
    Effect.map(startFailover(1), ({ a }) => assert.strictEqual(a.connectionCount, 0)))

  const time = Schema.Literals([0, 40, 41, 70, 71, 100])
  it.prop(
    "chooseCluster switches only to a healthy cluster, and then stays there",
    [Schema.NonEmptyArray(Schema.Struct({ isUp: Schema.Boolean, since: time })), time],
    ([health, usedSince]) => {
      const delays = { failoverMillis: 30, switchBackMillis: 60 }
      health.forEach((own, current) => {
        const chosen = chooseCluster(health, current, usedSince, delays, 100)
        if (chosen === current) return assert.isTrue(own.isUp || own.since > 70 || !health.some(({ isUp }) => isUp))
        assert.isTrue(health[chosen].isUp && (chosen < current || !own.isUp))
        assert.strictEqual(chooseCluster(health, chosen, 100, delays, 100), chosen)
      })
    }
  )
})

describe("the credentials of a listed cluster", () => {
  const withToken = ({ serviceUrl }: TestBroker.TestBroker, token: string) => ({
    serviceUrl,
    auth: Auth.token(Redacted.make(token))
  })
  const startWithTokens = Effect.gen(function*() {
    const [a, b] = yield* startClusters({ token: "a" }, { token: "b" })
    const { client, use } = yield* connect([a, b], {
      clusters: Clusters.failover([withToken(a, "a"), withToken(b, "b")])
    })
    const producer = yield* use(Producer.make({ topic, batching: false }))
    const after = (time: Duration.Input) =>
      Effect.map(
        Effect.andThen(TestClock.adjust(time), producer.connection.state),
        ({ _tag }) => `${_tag} on ${client.serviceUrl === a.serviceUrl ? "a" : "b"}`
      )
    yield* after("1 second")
    return { a, b, client, after }
  })

  it.effect("switchTo with only a URL uses the listed cluster's credentials", () =>
    Effect.gen(function*() {
      const { a, after, b, client } = yield* startWithTokens
      yield* client.switchTo({ serviceUrl: b.serviceUrl })
      assert.strictEqual(yield* after("1 second"), "Connected on b")
      yield* client.switchTo({ serviceUrl: a.serviceUrl })
      assert.strictEqual(yield* after("1 second"), "Connected on a")
    }))

  it.effect("credentials from switchTo are also used for probes, and after a failover", () =>
    Effect.gen(function*() {
      const { a, after, client } = yield* startWithTokens
      a.setToken("renewed")
      yield* client.switchTo(withToken(a, "renewed"))
      assert.strictEqual(yield* after("2 minutes"), "Connected on a")
      assert.strictEqual(yield* Effect.andThen(a.stop, after("1 minute")), "Connected on b")
      assert.strictEqual(yield* Effect.andThen(a.start, after("2 minutes")), "Connected on a")
    }))

  it.effect("wrong credentials from switchTo make the cluster count as down", () =>
    Effect.gen(function*() {
      const { after, b, client } = yield* startWithTokens
      const error = yield* Effect.flip(client.switchTo(withToken(b, "wrong")))
      assert.strictEqual(error.reason._tag, "AuthenticationError")
      assert.strictEqual(yield* after("45 seconds"), "Connected on a")
    }))
})

describe("switching clusters from the application", () => {
  it.effect("a Stream of clusters switches once per change, and its failures cause no switch", () => {
    const { lines, within } = logs()
    return within(Effect.gen(function*() {
      const [a, b] = yield* startClusters({}, {})
      const clusters = Stream.concat(
        Stream.make(a, a, b, { serviceUrl: ` ${b.serviceUrl}/` }, { serviceUrl: "no" }),
        Stream.fail("gone")
      )
      const { client } = yield* connect([a, b], { clusters })
      yield* TestClock.adjust("1 second")
      assert.include(client.serviceUrl, b.serviceUrl)
      assert.match(lines.join("\n"), /^.*switching.*\n.*is not a service URL.*\n.*Stream has ended.*gone$/)
      const series = (yield* Metric.snapshot).filter(({ id }) => id.startsWith("pulsar_client_cluster"))
      assert.deepStrictEqual<unknown>(series.map(({ attributes, state }) => [attributes, Object.values(state)[0]]), [
        [{ service_url: b.serviceUrl }, 1],
        [{ from: a.serviceUrl, to: b.serviceUrl }, 1]
      ])
    })).pipe(Effect.provideService(Metric.MetricRegistry, new Map()))
  })

  it.effect("new credentials for the same URL close nothing, and apply to the next connection", () =>
    Effect.gen(function*() {
      const [a] = yield* startClusters({ token: "old" })
      const tokens = yield* Effect.tap(Queue.unbounded<string>(), (queue) => Queue.offer(queue, "old"))
      const clusters = Stream.map(
        Stream.fromQueue(tokens),
        (token) => ({ serviceUrl: a.serviceUrl, auth: Auth.token(Redacted.make(token)) })
      )
      const producer = yield* (yield* connect([a], { clusters })).use(Producer.make({ topic }))
      yield* Effect.andThen(Queue.offer(tokens, "new"), TestClock.adjust("1 second"))
      a.setToken("new")
      a.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual([(yield* producer.connection.state)._tag, a.connectionCount], ["Connected", 2])
    }))

  it.effect("polling for the cluster continues after a failure and after a hang", () =>
    Effect.gen(function*() {
      const [a, b] = yield* startClusters({}, {})
      const answers: Array<Effect.Effect<Clusters.Cluster, string>> = [
        Effect.succeed(a),
        Effect.fail("503"),
        Effect.never
      ]
      const { client } = yield* connect([a, b], {
        clusters: Clusters.poll(Effect.suspend(() => answers.shift() ?? Effect.succeed(b)))
      })
      for (const expected of [a, b]) {
        yield* TestClock.adjust("100 seconds")
        assert.strictEqual(client.serviceUrl, expected.serviceUrl)
      }
    }))

  it.effect("switchTo rejects an invalid URL, and reports a cluster that refuses or is down", () =>
    Effect.gen(function*() {
      const { a, b, client } = yield* startPair({ token: "secret" })
      const outcomeOf = (to: Clusters.Cluster) =>
        Effect.map(Effect.flip(client.switchTo(to)), ({ reason }) => [reason._tag, client.serviceUrl])
      assert.deepStrictEqual(yield* outcomeOf({ serviceUrl: "ftp://b" }), ["InvalidConfigError", a.serviceUrl])
      assert.deepStrictEqual(yield* outcomeOf(b), ["AuthenticationError", b.serviceUrl])
      const away = yield* Effect.andThen(a.stop, fork(outcomeOf(a)))
      yield* TestClock.adjust("31 seconds")
      assert.deepStrictEqual(yield* Fiber.join(away), ["ConnectionError", a.serviceUrl])
    }))

  const one = { serviceUrl: "pulsar://a" }
  const wrong: ReadonlyArray<readonly [string, object]> = [
    ["both clusters and serviceUrl", { ...one, clusters: Clusters.failover([one]) }],
    ["both clusters and auth", { auth: Auth.none, clusters: Stream.make(one) }],
    ["is empty", { clusters: Clusters.failover([]) }],
    ["in the list twice", { clusters: Clusters.failover([one, { serviceUrl: "pulsar://A:6650/" }]) }],
    ["in the list twice", {
      clusters: Clusters.failover([{ serviceUrl: "pulsar://[::1]" }, { serviceUrl: "pulsar://[0:0::1],[::1]" }])
    }],
    // Paths that differ in their case are two clusters, so only the third is refused.
    ["http://a/b/ is in the list twice", {
      clusters: Clusters.failover(["http://a/b", "http://a/B", "http://a/b/"].map((serviceUrl) => ({ serviceUrl })))
    }],
    ["cluster 2: tls is set", { clusters: Clusters.failover([one, { serviceUrl: "pulsar://b", tls: {} }]) }],
    ["checkInterval", { clusters: Clusters.failover([one], { checkInterval: 0 }) }],
    ["must be Clusters.failover", { clusters: [one] }],
    ["Stream is empty", { clusters: Stream.empty }],
    ["no file", { clusters: Stream.fail("no file") }],
    ["was silent", { clusters: Stream.never, operationTimeout: 1 }]
  ]
  for (const [words, options] of wrong) {
    it.live(`invalid failover options are refused: ${words}`, () =>
      Effect.map(Effect.flip(connect([], options as PulsarClient.Options)), ({ reason }) => {
        assert.strictEqual(reason._tag, "InvalidConfigError")
        assert.include(reason.message, words)
      }))
  }
})
