/**
 * Topic lookup: redirects, proxies, several service hosts, and brokers that reject lookups. In memory and under
 * TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import * as Lookup from "../../../src/Client/lookup/lookup.ts"
import * as ServiceUrl from "../../../src/Client/lookup/serviceUrl.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { clientOf, failureWithin, memory, poolTo, settle, start, targetOf, type } from "../../support/sessions.ts"

const topic = "persistent://public/default/t"

/** Creates a lookup service whose service URL lists these brokers in order, or is the given URL. */
const lookupOf = Effect.fnUntraced(function*(
  brokers: ReadonlyArray<TestBroker.TestBroker>,
  options: Partial<Lookup.Options> & { readonly url?: string; readonly reachable?: typeof brokers } = {}
) {
  const url = options.url ?? `pulsar://${brokers.map(({ host, port }) => `${host}:${port}`).join(",")}`
  const serviceUrl = yield* Effect.fromResult(ServiceUrl.parse(url))
  const pool = yield* poolTo(options.reachable ?? brokers)
  return Lookup.make(pool, {
    serviceUrl,
    maxRedirects: 20,
    maxRejectedLookups: 50,
    maxConcurrent: 500,
    listenerName: undefined,
    ...options
  })
})

const answer = (fields: {
  readonly url?: string
  readonly tlsUrl?: string
  readonly proxy?: boolean
  readonly redirect?: boolean
  readonly authoritative?: boolean
}) =>
  TestBroker.reply(({ command }) => ({
    type: type.LOOKUP_RESPONSE,
    lookupTopicResponse: {
      requestId: command.lookupTopic!.requestId,
      response: fields.redirect === true ? 0 : 1,
      authoritative: fields.authoritative ?? true,
      brokerServiceUrl: fields.url,
      brokerServiceUrlTls: fields.tlsUrl,
      proxyThroughServiceUrl: fields.proxy ?? false
    }
  }))

const lookups = (broker: TestBroker.TestBroker) =>
  broker.commands.filter(({ command }) => command.lookupTopic != null).map(({ command }) => command.lookupTopic!)

describe("redirects", () => {
  it.effect("a lookup follows an authoritative redirect with that flag, and the producer connects to the target broker", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      const b = yield* memory({ cluster: a })
      a.redirect("t", b, { authoritative: true })
      const client = yield* clientOf([a, b])
      yield* client.producer("t")
      assert.deepStrictEqual(lookups(a).map((it) => it.authoritative), [false])
      assert.deepStrictEqual(lookups(b).map((it) => it.authoritative), [true])
      assert.strictEqual(b.connections[0].producers.length, 1)
      assert.strictEqual(a.connections[0].producers.length, 0)
    }))

  it.effect("a lookup follows a non-authoritative redirect without the authoritative flag", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      const b = yield* memory({ cluster: a })
      a.redirect("t", b, { authoritative: false })
      const lookup = yield* lookupOf([a], { reachable: [a, b] })
      assert.deepStrictEqual(yield* lookup.broker(topic), targetOf(b))
      assert.deepStrictEqual(lookups(b).map((it) => it.authoritative), [false])
    }))

  it.effect("a redirect loop between two brokers fails the lookup after the redirect limit", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      const b = yield* memory({ cluster: a })
      a.redirect("t", b)
      b.redirect("t", a)
      const lookup = yield* lookupOf([a], { reachable: [a, b], maxRedirects: 5 })
      const error = yield* failureWithin(lookup.broker(topic), 0)
      assert.strictEqual(error.reason._tag, "ServiceNotReadyError")
      assert.match(error.message, /gave up after 5 redirects/)
      assert.strictEqual(lookups(a).length + lookups(b).length, 6)
    }))

  it.effect("a lookup follows 2000 redirects within its limit, and none with a limit of 0", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      const b = yield* memory({ cluster: a })
      let hops = 0
      for (const [from, to] of [[a, b], [b, a]] as const) {
        from.on(
          "LOOKUP",
          "always",
          TestBroker.run(({ connection, handle, received }) => {
            const { requestId } = received.command.lookupTopic!
            if (++hops > 2000) return handle()
            connection.send({
              type: type.LOOKUP_RESPONSE,
              lookupTopicResponse: { requestId, response: 0, authoritative: true, brokerServiceUrl: to.serviceUrl }
            })
          })
        )
      }
      const patient = yield* lookupOf([a], { reachable: [a, b], maxRedirects: 2000 })
      assert.deepStrictEqual(yield* patient.broker(topic), targetOf(a))
      hops = 0
      const strict = yield* lookupOf([a], { reachable: [a, b], maxRedirects: 0 })
      assert.match((yield* failureWithin(strict.broker(topic), 0)).message, /gave up after 0 redirects/)
    }))
})

describe("proxies", () => {
  it.effect("with proxyThroughServiceUrl, the client connects only to the proxy and names the broker in CONNECT", () =>
    Effect.gen(function*() {
      const proxy = yield* memory()
      proxy.on("LOOKUP", "always", answer({ url: "pulsar://10.255.255.1:6650", proxy: true }))
      const client = yield* clientOf([proxy])
      yield* client.producer("t")
      assert.deepStrictEqual([...new Set(client.dialled)], [`${proxy.host}:${proxy.port}`])
      assert.deepStrictEqual(proxy.connections.map((it) => it.proxyToBrokerUrl), ["", "10.255.255.1:6650"])
      assert.deepStrictEqual(proxy.connections.map((it) => it.producers.length), [0, 1])
    }))

  it.effect("a standalone broker that is its own proxy needs only one connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory({ proxyThroughServiceUrl: true })
      const client = yield* clientOf([broker])
      yield* client.producer("t")
      assert.strictEqual(broker.connectionCount, 1)
      assert.strictEqual(broker.connections[0].proxyToBrokerUrl, "")
    }))

  it.effect("behind a proxy, redirect targets and assigned brokers are reached through the proxy too", () =>
    Effect.gen(function*() {
      const proxy = yield* memory()
      proxy.on("LOOKUP", 1, answer({ url: "pulsar://10.255.255.1:6650", proxy: true, redirect: true }))
      proxy.on("LOOKUP", 2, answer({ url: "pulsar://10.255.255.2:6650", proxy: true }))
      const lookup = yield* lookupOf([proxy])
      assert.deepStrictEqual(yield* lookup.broker(topic), targetOf(proxy, "10.255.255.2:6650"))
      assert.deepStrictEqual(
        proxy.commands.filter((it) => it.type === "LOOKUP").map((it) => it.connection),
        [1, 2]
      )
      assert.deepStrictEqual(proxy.connections.map((it) => it.proxyToBrokerUrl), ["", "10.255.255.1:6650"])
      assert.deepStrictEqual(lookup.assigned("pulsar://10.255.255.3:6650"), targetOf(proxy, "10.255.255.3:6650"))
    }))

  it.effect("a proxy may name its brokers with or without TLS, regardless of the client's scheme", () =>
    Effect.gen(function*() {
      const proxy = yield* memory()
      proxy.on(
        "LOOKUP",
        1,
        answer({ url: "pulsar+ssl://10.0.0.1:6651", tlsUrl: "pulsar+ssl://10.0.0.1:6651", proxy: true })
      )
      proxy.on("LOOKUP", 2, answer({ url: "pulsar://10.0.0.1:6650", tlsUrl: "pulsar://10.0.0.1:6650", proxy: true }))
      const plain = yield* lookupOf([proxy])
      assert.deepStrictEqual(yield* plain.broker(topic), targetOf(proxy, "10.0.0.1:6651"))
      const secure = yield* lookupOf([proxy], { url: `pulsar+ssl://${proxy.host}:${proxy.port}` })
      assert.deepStrictEqual(yield* secure.broker(topic), targetOf(proxy, "10.0.0.1:6650"))
    }))
})

describe("an address that the client can't reach", () => {
  const hint = /a lookup gave the address pulsar-0:6650.*advertisedAddress.*listenerName/

  it.effect.each([false, true])(
    "the error for an unreachable address from a lookup mentions advertisedAddress and listenerName; redirect: %s",
    (redirect) =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.on("LOOKUP", "always", answer({ url: "pulsar://pulsar-0:6650", redirect }))
        const client = yield* clientOf([broker])
        const error = yield* failureWithin(client.producer("t"), "31 seconds")
        assert.strictEqual(error.reason._tag, "ConnectionError")
        assert.match(error.message, /connection refused/)
        assert.match(error.message, hint)
      })
  )

  it.effect.each([5, 30])(
    "the timeout for a silent address from a lookup mentions advertisedAddress; operationTimeout %i seconds",
    (seconds) =>
      Effect.gen(function*() {
        const [broker, silent] = [yield* memory(), yield* memory({ host: "pulsar-0", port: 6650 })]
        broker.on("LOOKUP", "always", answer({ url: silent.serviceUrl }))
        silent.on("CONNECT", "always", TestBroker.drop)
        const client = yield* clientOf([broker, silent], { operationTimeout: seconds * 1000 })
        const error = yield* failureWithin(client.consumer("t"), "10 seconds")
        assert.strictEqual(error.reason._tag, "TimeoutError")
        assert.match(error.message, hint)
      })
  )

  it.effect("the error for an unreachable address from the service URL has no hint about advertised addresses", () =>
    Effect.gen(function*() {
      const client = yield* clientOf([yield* memory()], { serviceUrl: "pulsar://pulsar-0:6650" })
      assert.match((yield* failureWithin(client.producer("t"), "31 seconds")).message, /connection refused$/)
    }))
})

describe("lookup responses", () => {
  it.effect("a lookup picks the plain or TLS address to match the client, and rejects an address of the other kind", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const both = { url: "pulsar://one:6650", tlsUrl: "pulsar+ssl://one:6651" }
      const secureUrl = `pulsar+ssl://${broker.host}:${broker.port}`
      broker.on("LOOKUP", 1, answer(both))
      broker.on("LOOKUP", 2, answer(both))
      broker.on("LOOKUP", 3, answer({ url: "pulsar+ssl://one:6651" }))
      broker.on("LOOKUP", 4, answer({ url: "pulsar://one:6650" }))
      broker.on("LOOKUP", 5, answer({ url: "nonsense" }))
      const plain = yield* lookupOf([broker])
      const secure = yield* lookupOf([broker], { url: secureUrl })
      assert.deepStrictEqual((yield* plain.broker(topic)).address, { host: "one", port: 6650 })
      assert.deepStrictEqual((yield* secure.broker(topic)).address, { host: "one", port: 6651 })
      const cases = [
        [plain, /named "pulsar\+ssl:\/\/one:6651" as the topic's address$/],
        [secure, /named "" as the topic's TLS address$/],
        [plain, /named "nonsense" as the topic's address$/]
      ] as const
      for (const [lookup, message] of cases) {
        const error = yield* failureWithin(lookup.broker(topic), 0)
        assert.strictEqual(error.reason._tag, "ProtocolError")
        assert.match(error.message, message)
      }
      assert.deepStrictEqual(plain.assigned(both.url, both.tlsUrl)?.address.port, 6650)
      assert.deepStrictEqual(secure.assigned(both.url, both.tlsUrl)?.address.port, 6651)
      assert.isUndefined(secure.assigned(both.url))
      assert.isUndefined(plain.assigned(undefined, both.tlsUrl))
      assert.isUndefined(plain.assigned("", null))
      assert.isUndefined(plain.assigned("nonsense"))
    }))

  it.effect("LOOKUP carries the option listenerName", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory", listeners: ["outside"] })
      const lookup = yield* lookupOf([broker], { listenerName: "outside" })
      yield* lookup.broker(topic)
      assert.strictEqual(lookups(broker)[0].advertisedListenerName, "outside")
    }))

  it.effect("an absurd partition count from the broker is a ProtocolError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on(
        "PARTITIONED_METADATA",
        1,
        TestBroker.reply(({ command }) => ({
          type: type.PARTITIONED_METADATA_RESPONSE,
          partitionMetadataResponse: {
            requestId: command.partitionMetadata!.requestId,
            response: 0,
            partitions: 4_294_967_295
          }
        }))
      )
      const lookup = yield* lookupOf([broker])
      const error = yield* failureWithin(lookup.partitions(topic), 0)
      assert.strictEqual(error.reason._tag, "ProtocolError")
      assert.match(error.message, /4294967295 partitions$/)
      assert.strictEqual(yield* lookup.partitions(topic), 0)
    }))
})

describe("brokers that reject lookups", () => {
  for (const command of ["PARTITIONED_METADATA", "LOOKUP"] as const) {
    it.effect(`${command} is retried after two TooManyRequests errors, and the producer is created`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.on(command, 1, TestBroker.replyError("TooManyRequests"))
        broker.on(command, 2, TestBroker.replyError("TooManyRequests"))
        const client = yield* clientOf([broker], { operationTimeout: "10 seconds" })
        const fiber = yield* start(client.producer("t"))
        yield* TestClock.adjust("10 seconds")
        yield* Fiber.join(fiber)
        assert.strictEqual(broker.commands.filter((it) => it.type === command).length, 3)
        assert.strictEqual(broker.connectionCount, 1)
      }))

    it.effect(`${command} that is always rejected is retried with backoff until operationTimeout`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.on(command, "always", TestBroker.replyError("TooManyRequests", "later"))
        const client = yield* clientOf([broker], { operationTimeout: "10 seconds" })
        const since = yield* Clock.currentTimeMillis
        const fiber = yield* start(Effect.flip(client.producer("t")))
        yield* TestClock.adjust(9_999)
        assert.isUndefined(fiber.pollUnsafe())
        yield* TestClock.adjust(1)
        const error = yield* Fiber.join(fiber)
        assert.strictEqual(error.reason._tag, "ServiceNotReadyError")
        assert.include(error.message, "later")
        const times = broker.commands.filter((it) => it.type === command).map(({ at }) => at - since)
        // With backoff doubling from 100 ms, about seven attempts fit, and none follows another closely.
        assert.isAtMost(times.length, 10)
        times.slice(1, -1).forEach((at, i) => assert.isAtLeast(at - times[i], 80))
      }))

    it.effect(`a connection is replaced when rejected ${command} requests reach maxRejectedLookups`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.on(command, 1, TestBroker.replyError("TooManyRequests"))
        const client = yield* clientOf([broker], { maxRejectedLookups: 1 })
        const fiber = yield* start(client.producer("t"))
        yield* TestClock.adjust("1 second")
        yield* Fiber.join(fiber)
        assert.strictEqual(broker.connectionCount, 2)
        assert.strictEqual(broker.connections.length, 1)
      }))

    it.effect(`a connection that closes on the first ${command} is reopened, and the producer is created`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.on(command, 1, TestBroker.closeSocket)
        const client = yield* clientOf([broker])
        const fiber = yield* start(client.producer("t"))
        yield* TestClock.adjust("5 seconds")
        yield* Fiber.join(fiber)
        assert.strictEqual(broker.connectionCount, 2)
      }))
  }

  it.effect("a lookup that times out counts towards maxRejectedLookups", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("LOOKUP", 1, TestBroker.drop)
      const pool = yield* poolTo([broker])
      const connection = yield* pool.get(targetOf(broker))
      const lookup = Lookup.make(pool, {
        serviceUrl: { tls: false, hosts: [targetOf(broker).address] },
        maxRedirects: 1,
        maxRejectedLookups: 1,
        maxConcurrent: 500,
        listenerName: undefined
      })
      const error = yield* failureWithin(lookup.broker(topic), "30 seconds")
      assert.strictEqual(error.reason._tag, "TimeoutError")
      assert.match(connection.lost?.message ?? "", /too many lookups were turned down$/)
    }))

  it.effect("maxRejectedLookups counts rejections within one minute", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("LOOKUP", "always", TestBroker.replyError("TooManyRequests"))
      const pool = yield* poolTo([broker])
      const connection = yield* pool.get(targetOf(broker))
      const lookup = Lookup.make(pool, {
        serviceUrl: { tls: false, hosts: [targetOf(broker).address] },
        maxRedirects: 1,
        maxRejectedLookups: 3,
        maxConcurrent: 500,
        listenerName: undefined
      })
      for (let i = 0; i < 20; i++) {
        yield* Effect.flip(lookup.broker(topic))
        yield* TestClock.adjust("31 seconds")
      }
      assert.strictEqual(connection.state, "Ready")
      for (let i = 0; i < 3; i++) yield* Effect.flip(lookup.broker(topic))
      assert.strictEqual(connection.state, "Lost")
    }))

  it.effect("unanswered background partition checks of 60 topics don't close the connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      for (let i = 0; i < 60; i++) {
        broker.createPartitionedTopic(`p${i}`, 1)
        yield* client.producer(`p${i}`)
      }
      broker.on("PARTITIONED_METADATA", "always", TestBroker.drop)
      const before = broker.commands.length
      yield* TestClock.adjust("10 minutes")
      const asked = broker.commands.slice(before).filter(({ type }) => type === "PARTITIONED_METADATA").length
      assert.isAbove(asked, 300)
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("lookups that are rejected while 100 topics unload don't disturb other sessions on the connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      for (let i = 0; i < 100; i++) yield* client.producer(`unloaded${i}`)
      yield* client.consumer("t")
      const beDone = broker.on("LOOKUP", "always", TestBroker.replyError("ServiceNotReady", "is being unloaded"), {
        where: ({ command }) => command.lookupTopic!.topic.includes("unloaded")
      })
      for (let i = 0; i < 100; i++) broker.unload(`unloaded${i}`)
      yield* TestClock.adjust("8 seconds")
      beDone()
      yield* TestClock.adjust("20 seconds")
      assert.strictEqual(broker.connections[0].producers.length, 100)
      assert.strictEqual(broker.commands.filter(({ type }) => type === "SUBSCRIBE").length, 1)
      assert.strictEqual(broker.connectionCount, 1)
    }))
})

describe("several hosts in the service URL", () => {
  for (const order of ["dead first", "live first"] as const) {
    it.effect(`the client finds the live one of two service hosts (${order})`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const hosts = order === "dead first" ? `dead:1,${hostOf(broker)}` : `${hostOf(broker)},dead:1`
        const client = yield* clientOf([broker], { serviceUrl: `pulsar://${hosts}` })
        // No time passes: trying the other host needs no backoff.
        yield* client.producer("t")
        yield* client.consumer("t")
        assert.strictEqual(client.dialled.filter((it) => it === "dead:1").length, order === "dead first" ? 1 : 0)
      }))
  }

  it.effect("a producer on 20 partitions is created without backoff when two of three service hosts are dead", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.createPartitionedTopic("p", 20)
      const hosts = [["dead:1", "dead:2", hostOf(broker)], ["dead:1", hostOf(broker), "dead:2"]]
      for (let i = 0; i < 10; i++) {
        const client = yield* clientOf([broker], { serviceUrl: `pulsar://${hosts[i % 2].join(",")}` })
        yield* Effect.scoped(client.producer("p"))
      }
    }))

  it.effect("with all service hosts dead, each attempt tries each host once, and the error is a ConnectionError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker], {
        serviceUrl: "pulsar://dead:1,dead:2,dead:3",
        operationTimeout: 50,
        backoff: { initial: "1 second", max: "1 second" }
      })
      const error = yield* failureWithin(client.producer("t"), 50)
      assert.strictEqual(error.reason._tag, "ConnectionError")
      // There are two attempts: one at once, and one at the end of the operation timeout.
      assert.deepStrictEqual(client.dialled.slice(0, 3), ["dead:1", "dead:2", "dead:3"])
      assert.strictEqual(client.dialled.length, 6)
    }))

  it.effect("a silent service host is skipped after connectTimeout", () =>
    Effect.gen(function*() {
      const silent = yield* memory()
      silent.on("CONNECT", "always", TestBroker.drop)
      const broker = yield* memory()
      const client = yield* clientOf([silent, broker], {
        serviceUrl: `pulsar://${hostOf(silent)},${hostOf(broker)}`,
        connectTimeout: "1 second"
      })
      const fiber = yield* start(client.producer("t"))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(fiber)
    }))

  it.effect("credentials that one service host rejected are not sent to the next host", () =>
    Effect.gen(function*() {
      const a = yield* memory({ token: "x" })
      const b = yield* memory({ token: "x" })
      const client = yield* clientOf([a, b], { serviceUrl: `pulsar://${hostOf(a)},${hostOf(b)}` })
      const error = yield* failureWithin(client.producer("t"), 0)
      assert.strictEqual(error.reason._tag, "AuthenticationError")
      assert.deepStrictEqual([a.connectionCount, b.connectionCount], [1, 0])
    }))

  it.effect("when a broker dies, its producer reconnects through the next service host within one backoff step", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      const b = yield* memory({ cluster: a })
      const client = yield* clientOf([a, b], { serviceUrl: `pulsar://${hostOf(a)},${hostOf(b)}` })
      const producer = yield* client.producer("t")
      assert.strictEqual(a.connections[0].producers.length, 1)
      yield* a.stop
      const fiber = yield* start(producer.send("after"))
      yield* TestClock.adjust("120 millis")
      assert.isFalse(PulsarError.isPulsarError(yield* Fiber.join(fiber)))
      assert.strictEqual(b.connections[0].producers.length, 1)
      yield* settle
    }))
})

const hostOf = ({ host, port }: TestBroker.TestBroker): string => `${host}:${port}`

describe("concurrent lookups", () => {
  it.effect("maxConcurrentLookups limits lookups in flight, and a response, timeout or interruption frees a slot", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const lookup = yield* lookupOf([broker], { maxConcurrent: 5 })
      const undo = broker.on("LOOKUP", "always", TestBroker.drop)
      const asking = yield* Effect.forEach(
        Array.from({ length: 20 }, (_, i) => i),
        (i) => start(Effect.exit(lookup.broker(`persistent://public/default/t${i}`)))
      )
      yield* settle
      assert.strictEqual(lookups(broker).length, 5)
      yield* Fiber.interrupt(asking[0])
      yield* settle
      assert.strictEqual(lookups(broker).length, 6)
      yield* TestClock.adjust("31 seconds")
      assert.strictEqual(lookups(broker).length, 11)
      undo()
      yield* TestClock.adjust("31 seconds")
      const exits = yield* Effect.forEach(asking.slice(1), Fiber.join)
      assert.strictEqual(exits.filter(({ _tag }) => _tag === "Success").length, 9)
      assert.strictEqual(lookups(broker).length, 20)
    }))
})
