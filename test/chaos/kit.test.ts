/**
 * The chaos kit itself: a schedule is its seed's, the ledger sees what is wrong, the proxy does what it says.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { once } from "node:events"
import * as Net from "node:net"
import { Codec, Consumer, PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { eventually } from "../support/eventually.ts"
import { transportThrough } from "../support/proxy.ts"
import { Ledger, payloadOf, stampOf } from "./Ledger.ts"
import { ChaosProxy } from "./Proxy.ts"
import * as Schedule from "./Schedule.ts"
import { watchUnloads } from "./unloads.ts"

describe("schedule", () => {
  it("the fault schedule depends only on the seed, is in time order, and kills a broker once a minute", () => {
    const options = { durationMillis: 600_000 }
    for (const seed of [0, 1, 42]) {
      const faults = Schedule.schedule(seed, options)
      assert.deepStrictEqual(faults, Schedule.schedule(seed, options))
      assert.isAbove(faults.length, 450)
      assert.strictEqual(faults.filter(({ _tag }) => _tag === "KillBroker").length, 10)
      for (let i = 1; i < faults.length; i++) assert.isAtLeast(faults[i].at, faults[i - 1].at)
    }
    assert.notDeepEqual(Schedule.schedule(1, options), Schedule.schedule(2, options))
  })

  it("the fault schedule includes every kind of fault", () => {
    const kinds = new Set(Schedule.schedule(3, { durationMillis: 600_000 }).map(({ _tag }) => _tag))
    assert.strictEqual(kinds.size, 13)
  })
})

describe("ledger", () => {
  const sent = (count: number, guarantee: "atLeastOnce" | "exactlyOnce" = "atLeastOnce") => {
    const ledger = new Ledger()
    ledger.topic("t", guarantee)
    ledger.subscription("t", "s", true)
    ledger.producer("t", "p")
    for (let i = 0; i < count; i++) ledger.answered(ledger.send("p"))
    return ledger
  }
  const payload = (n: number) => payloadOf({ producer: "p", n }, 100)

  it("a payload's stamp is read back, and a changed or missing byte is detected", () => {
    const bytes = payload(3)
    assert.deepStrictEqual(stampOf(bytes), { producer: "p", n: 3 })
    assert.isString(stampOf(bytes.subarray(0, bytes.length - 1)))
    const changed = new Uint8Array(bytes)
    changed[changed.length - 5] ^= 1
    assert.isString(stampOf(changed))
  })

  it("an unload excuses the repeats of its topic's messages that were handled before the resubscribe", async () => {
    const ledger = new Ledger()
    const handle = (...messages: ReadonlyArray<string>) => messages.forEach((it) => ledger.acknowledged("t", 1, it))
    handle("before")
    ledger.acknowledged("other", 2, "before")
    await ledger.forgetting(async () => {}, "t")
    handle("late")
    ledger.subscribed(1)
    handle("before", "late", "after")
    ledger.subscribed(1)
    handle("after")
    ledger.acknowledged("other", 2, "before")
    assert.deepStrictEqual(ledger.repeats.map((it) => it.split(" of ")[0]), ["t after", "other before"])
  })

  it("a confirmed message that never arrives is missing, and a duplicate delivery is no fault", () => {
    const ledger = sent(3)
    for (const n of [0, 1, 1]) ledger.delivered("t", "s", payload(n))
    assert.deepStrictEqual(ledger.missing(), [{ topic: "t", subscription: "s", stamp: { producer: "p", n: 2 } }])
    assert.deepStrictEqual(ledger.deliveries, { all: 3, again: 1 })
    assert.deepStrictEqual(ledger.violations, [])
  })

  it("a message that first arrives after a later one is reported as out of order", () => {
    const ledger = sent(3)
    for (const n of [0, 2, 1]) ledger.delivered("t", "s", payload(n))
    assert.strictEqual(ledger.violations.length, 1)
  })

  it("a message that is stored twice is a fault if the broker deduplicates", () => {
    const contents = [0, 1, 1, 2].map(payload)
    const atLeast = sent(3)
    atLeast.audit("t", contents)
    assert.deepStrictEqual(atLeast.violations, [])
    const once = sent(3, "exactlyOnce")
    once.audit("t", contents)
    assert.strictEqual(once.violations.length, 1)
  })

  it("a receipt for what isn't stored is a fault; a failed send may be stored or not", () => {
    const ledger = sent(2)
    ledger.answered(ledger.send("p"), "TimeoutError")
    assert.strictEqual(ledger.unanswered, 0)
    ledger.audit("t", [payload(0)])
    assert.deepStrictEqual(ledger.violations, ["t: p 1 has a receipt and is not stored"])
    assert.deepStrictEqual([...ledger.failures], [["TimeoutError of p", 1]])
  })
})

describe("proxy", () => {
  /** A server that sends back what it gets, behind a proxy, and a connection to it. */
  const echo = async () => {
    const server = Net.createServer((socket) => void socket.on("error", () => {}).pipe(socket))
    server.listen(0, "127.0.0.1")
    await once(server, "listening")
    const proxy = await ChaosProxy.start((server.address() as Net.AddressInfo).port)
    const dial = async () => {
      const socket = Net.connect({ host: "127.0.0.1", port: proxy.port })
      let received = Buffer.alloc(0)
      socket.on("data", (bytes: Buffer) => {
        received = Buffer.concat([received, bytes])
      })
      socket.on("error", () => {})
      await once(socket, "connect")
      return {
        socket,
        bytes: async (count: number) => {
          while (received.length < count) await once(socket, "data")
          return received
        },
        get received() {
          return received
        }
      }
    }
    return {
      proxy,
      dial,
      stop: async () => {
        await proxy.stop()
        server.close()
      }
    }
  }
  const frame = (size: number, fill = 7) => {
    const bytes = Buffer.alloc(4 + size, fill)
    bytes.writeUInt32BE(size, 0)
    return bytes
  }

  it.live("reports an unload, but neither a cut nor the client's own close", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const proxy = yield* Effect.acquireRelease(
        Effect.promise(() => ChaosProxy.start(Number(new URL(broker.serviceUrl).port))),
        (it) => Effect.promise(() => it.stop())
      )
      const unloads: Array<string> = []
      proxy.observers.push(watchUnloads((topic) => unloads.push(topic)))
      const transport = yield* Layer.build(transportThrough(proxy))
      const client = yield* Effect.provide(PulsarClient.make({ serviceUrl: proxy.serviceUrl }), transport)
      const topic = Topic.make("persistent://public/default/t", { codec: Codec.string })
      broker.createPartitionedTopic(topic.name, 1)
      const subscribe = Consumer.make({ topic, subscription: "s" }).pipe(
        Effect.provideService(PulsarClient.PulsarClient, client)
      )
      const subscribed = (count: number) =>
        eventually(
          "the subscribe",
          async () => broker.commands.filter(({ command }) => command.subscribe?.subscription === "s").length,
          (all) => all >= count
        )
      yield* Effect.andThen(Effect.scoped(subscribe), subscribe)
      proxy.inflict({ at: 0, _tag: "ResetAll" })
      yield* subscribed(3)
      assert.isEmpty(unloads)
      broker.unload(`${topic.name}-partition-0`)
      yield* subscribed(4)
      assert.deepStrictEqual(unloads, [topic.name])
    }))

  it("passes frames on, delayed and in pieces, and none is changed", async () => {
    const { dial, proxy, stop } = await echo()
    const connection = await dial()
    proxy.inflict({ at: 0, _tag: "Delay", delayMillis: 20, forMillis: 50 })
    proxy.inflict({ at: 0, _tag: "Trickle", bytes: 3, forMillis: 50 })
    const all = Buffer.concat([frame(1), frame(1000), frame(50)])
    for (const byte of all) connection.socket.write(Buffer.from([byte]))
    assert.isTrue((await connection.bytes(all.length)).equals(all))
    await stop()
  })

  it("can cut a connection in mid-frame, corrupt a length, and stall one direction", async () => {
    const { dial, proxy, stop } = await echo()
    const cut = await dial()
    cut.socket.write(frame(10))
    await cut.bytes(14)
    proxy.inflict({ at: 0, _tag: "CutMidFrame", pick: 0, direction: "down", bytes: 99 })
    const closed = once(cut.socket, "close")
    cut.socket.write(frame(200))
    await closed
    assert.strictEqual(cut.received.length, 14 + 1 + 99)

    const corrupt = await dial()
    corrupt.socket.write(frame(10))
    await corrupt.bytes(14)
    proxy.inflict({ at: 0, _tag: "Corrupt", pick: 0, direction: "down", part: "length" })
    corrupt.socket.write(frame(10))
    assert.strictEqual((await corrupt.bytes(28))[14], 0x40)

    proxy.inflict({ at: 0, _tag: "Stall", direction: "up", forMillis: 60 })
    const since = Date.now()
    corrupt.socket.write(frame(10))
    await corrupt.bytes(42)
    assert.isAtLeast(Date.now() - since, 50)
    await stop()
  })

  it("a black hole answers nothing and stays open; refused connections end", async () => {
    const { dial, proxy, stop } = await echo()
    const dead = await dial()
    dead.socket.write(frame(10))
    await dead.bytes(14)
    proxy.inflict({ at: 0, _tag: "BlackHole", pick: 0 })
    dead.socket.write(frame(10))
    const alive = await dial()
    alive.socket.write(frame(10))
    await alive.bytes(14)
    assert.strictEqual(dead.received.length, 14)
    assert.isFalse(dead.socket.destroyed)

    proxy.inflict({ at: 0, _tag: "Refuse", pick: 0, forMillis: 30 })
    const refused = Net.connect({ host: "127.0.0.1", port: proxy.port })
    await new Promise((resolve) => refused.on("error", () => {}).on("close", resolve))
    await stop()
  })
})
