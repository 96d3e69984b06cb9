/**
 * Several service hosts: the order in which they are tried, and what happens if one is unreachable or rejects every
 * request.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import * as Schema from "effect/Schema"
import { TestClock } from "effect/testing"
import * as ServiceHosts from "../../../src/Client/lookup/serviceHosts.ts"
import { CommandType } from "../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { clientOf, connectionTo, producer, start, targetOf, urlOf } from "../../support/memoryClient.ts"

const fork = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

describe("ServiceHosts", () => {
  const three = ServiceHosts.make([1, 2, 3].map((port) => ({ host: "h", port })))

  it("a failed service host is tried last for a minute, and the host that answered last is tried first", () => {
    assert.deepStrictEqual(ServiceHosts.inOrder(three, 0), [0, 1, 2])
    let hosts = ServiceHosts.after(three, 0, "failed", 1000)
    assert.deepStrictEqual(ServiceHosts.inOrder(hosts, 1000), [1, 2, 0])
    hosts = ServiceHosts.after(hosts, 1, "failed", 2000)
    assert.deepStrictEqual(ServiceHosts.inOrder(hosts, 2000), [2, 0, 1])
    hosts = ServiceHosts.after(hosts, 2, "answered", 3000)
    assert.deepStrictEqual(ServiceHosts.inOrder(hosts, 3000), [2, 0, 1])
    assert.deepStrictEqual(ServiceHosts.inOrder(hosts, 100_000), [2, 0, 1])
    hosts = ServiceHosts.after(hosts, 2, "failed", 50_000)
    assert.deepStrictEqual(
      ServiceHosts.inOrder(hosts, 50_000),
      [0, 1, 2],
      "those that failed longest ago, when all did"
    )
    assert.deepStrictEqual(ServiceHosts.inOrder(hosts, 61_000), [0, 1, 2])
  })

  it("a service host is demoted only after it has rejected every request for two seconds", () => {
    let hosts = three
    for (const now of [0, 500, 1000]) hosts = ServiceHosts.after(hosts, 0, "refused", now)
    assert.deepStrictEqual(ServiceHosts.inOrder(hosts, 1000), [0, 1, 2])
    const good = ServiceHosts.after(hosts, 0, "answered", 1500)
    assert.deepStrictEqual(ServiceHosts.inOrder(ServiceHosts.after(good, 0, "refused", 2500), 2500), [0, 1, 2])
    assert.deepStrictEqual(ServiceHosts.inOrder(ServiceHosts.after(hosts, 0, "refused", 2500), 2500), [1, 2, 0])
  })

  it.prop(
    "the host order always has each host once, with healthy hosts before recently failed ones",
    [Schema.Array(Schema.Struct({
      host: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 2 })),
      outcome: Schema.Literals(["answered", "refused", "failed"]),
      later: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 70_000 }))
    }))],
    ([events]) => {
      let hosts = three
      let now = 0
      for (const { host, later, outcome } of events) {
        now += later
        hosts = ServiceHosts.after(hosts, host, outcome, now)
        const order = ServiceHosts.inOrder(hosts, now)
        assert.deepStrictEqual([...order].sort(), [0, 1, 2])
        const isBad = order.map((it) => now - (hosts.failedAt[it] ?? -Infinity) < ServiceHosts.quarantineMillis)
        assert.deepStrictEqual(isBad, [...isBad].sort())
        if (outcome === "answered") assert.strictEqual(order[0], host)
      }
    }
  )
})

describe("service hosts", () => {
  it.effect("a silent service host costs connectTimeout only once, despite later brief failures of the good host", () =>
    Effect.gen(function*() {
      const good = yield* TestBroker.make({ transport: "memory" })
      const silent = yield* TestBroker.make({ transport: "memory" })
      silent.on("CONNECT", "always", TestBroker.drop)
      const client = yield* clientOf([good, silent], {
        serviceUrl: urlOf(targetOf(silent).address, targetOf(good).address)
      })
      const first = yield* fork(producer(client))
      yield* TestClock.adjust("10 seconds")
      yield* Fiber.join(first)
      for (let i = 0; i < 5; i++) {
        good.on("LOOKUP", 1, TestBroker.replyError("ServiceNotReady", "moving"))
        const creating = yield* fork(producer(client))
        yield* TestClock.adjust("1 second")
        assert.isDefined(creating.pollUnsafe())
        good.dropConnections()
        yield* TestClock.adjust("1 second")
      }
      assert.strictEqual(silent.connectionCount, 1)
    }))

  for (const command of ["PARTITIONED_METADATA", "LOOKUP"] as const) {
    for (
      const [what, action] of [
        ["closes the socket on", TestBroker.closeSocket],
        ["rejects", TestBroker.replyError("ServiceNotReady", "starting")]
      ] as const
    ) {
      it.effect(`a service host that ${what} every ${command} is skipped for the next host`, () =>
        Effect.gen(function*() {
          const useless = yield* TestBroker.make({ transport: "memory" })
          const good = yield* TestBroker.make({ transport: "memory" })
          useless.on(command, "always", action)
          const client = yield* clientOf([useless, good], {
            serviceUrl: urlOf(targetOf(useless).address, targetOf(good).address)
          })
          const creating = yield* fork(producer(client))
          yield* TestClock.adjust("5 seconds")
          assert.isDefined(creating.pollUnsafe(), "within five seconds")
          yield* Fiber.join(creating)
          yield* good.received("PRODUCER")
        }))
    }
  }

  it.effect.each(["PARTITIONED_METADATA", "LOOKUP"] as const)(
    "three service hosts that never answer %s use one operationTimeout in total",
    (command) =>
      Effect.gen(function*() {
        const hosts = yield* Effect.all([1, 2, 3].map(() => TestBroker.make({ transport: "memory" })))
        for (const host of hosts) host.on(command, "always", TestBroker.drop)
        const client = yield* clientOf(hosts, {
          serviceUrl: urlOf(...hosts.map((host) => targetOf(host).address)),
          operationTimeout: "3 seconds"
        })
        const creating = yield* fork(Effect.flip(producer(client)))
        yield* TestClock.adjust("4100 millis")
        assert.isDefined(creating.pollUnsafe(), "a second of grace for the last attempt")
        assert.strictEqual((yield* Fiber.join(creating)).reason._tag, "TimeoutError")
        const asked = hosts.map((host) => host.commands.filter(({ type }) => type === command).length)
        yield* TestClock.adjust("1 minute")
        assert.deepStrictEqual(hosts.map((host) => host.commands.filter(({ type }) => type === command).length), asked)
      })
  )

  it.effect("an ERROR that the broker sends before closing a connection becomes the connection's error", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const connection = yield* connectionTo(client, broker)
      const [peer] = broker.connections
      const noRequest = { low: -1, high: -1, unsigned: true }
      peer.send({
        type: CommandType.ERROR,
        error: { requestId: noRequest, error: 3, message: "the token has expired" }
      })
      peer.close()
      yield* TestClock.adjust("1 millis")
      assert.strictEqual(connection.lost?.reason._tag, "AuthenticationError")
      assert.include(connection.lost?.message, "the token has expired")
    }))
})
