/**
 * Each way to receive, in both APIs, through a cut connection, an unload and a seek. The application is in the middle of its work
 * then, and the rest of the topic is in the consumer's queue.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Latch, Layer, Schedule, Stream } from "effect"
import type { Socket } from "node:net"
import { Consumer, type Message, Producer, PulsarClient } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import { testServices } from "../../src/promises/start.ts"
import { eventually, until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { passBytes, scopedProxy, type TcpProxy, transportThrough } from "../support/proxy.ts"
import type { Broker } from "./broker.ts"
import { idOf, testOn, textTopic } from "./support.ts"

type Messages = ReadonlyArray<Message.Delivery<string>>
type Work = (messages: Messages) => Effect.Effect<void>

interface Way {
  readonly effect: (consumer: Consumer.Consumer<string>, work: Work) => Effect.Effect<unknown, unknown>
  readonly promises: (consumer: Promises.Consumer<string>, work: (all: Messages) => Promise<void>) => Promise<unknown>
}

const byKey = { concurrency: 4, ordering: "key" } as const
const pairs = { maxMessages: 2, maxWait: 20 }

const streamed = (name: "messages" | "deliveries"): Way => ({
  effect: (it, work) => Stream.runForEach(it[name], (one) => Effect.andThen(work([one]), it.ack(one))),
  promises: async (it, work) => {
    for await (const one of it[name]()) await work([one]).then(() => it.ack(one))
  }
})

const ways: Record<string, Way> = {
  run: {
    effect: (it, work) => it.run((one) => work([one])),
    promises: (it, work) => it.run((one) => work([one]))
  },
  "run by key": {
    effect: (it, work) => it.run((one) => work([one]), byKey),
    promises: (it, work) => it.run((one) => work([one]), byKey)
  },
  runBatches: {
    effect: (it, work) => it.runBatches(work, pairs),
    promises: (it, work) => it.runBatches(work, pairs)
  },
  runTransactions: {
    effect: (it, work) => it.runTransactions(work, pairs),
    promises: (it, work) => it.runTransactions(work, pairs)
  },
  messages: streamed("messages"),
  deliveries: streamed("deliveries"),
  receive: {
    effect: (it, work) => it.receive.pipe(Effect.tap((one) => work([one])), Effect.tap(it.ack), Effect.forever),
    promises: async (it, work) => {
      while (true) await it.receive().then((one) => work([one]).then(() => it.ack(one)))
    }
  },
  receiveBatch: {
    effect: (it, work) => it.receiveBatch(pairs).pipe(Effect.tap(work), Effect.tap(it.ackAll), Effect.forever),
    promises: async (it, work) => {
      while (true) await it.receiveBatch(pairs).then((all) => work(all).then(() => it.ackAll(all)))
    }
  }
}

type Options = Pick<Consumer.Options<string>, "topic" | "subscription" | "type" | "maxReceiveBytes">

const backoff = { initial: 20, max: 100 }

/** Opens a consumer behind the proxy. With promises too, the test steers it by the Effect consumer inside. */
const apis = {
  Effect: Effect.fnUntraced(function*(proxy: TcpProxy, options: Options, way: Way, work: Work) {
    const { lines, within } = logs()
    const layer = Layer.provide(PulsarClient.layer({ serviceUrl: proxy.serviceUrl, backoff }), transportThrough(proxy))
    const consumer = yield* within(Effect.provide(Consumer.make(options), yield* within(Layer.build(layer))))
    return { consumer, lines, loop: within(way.effect(consumer, work)) }
  }),
  promises: Effect.fnUntraced(function*(proxy: TcpProxy, options: Options, way: Way, work: Work) {
    const { serviceUrl } = proxy
    const lines: Array<string> = []
    testServices.set(serviceUrl, yield* Layer.build(transportThrough(proxy)))
    const client = new Promises.Client({ serviceUrl, backoff, logger: ({ message }) => lines.push(message) })
    yield* Effect.addFinalizer(() => Effect.promise(() => client.close().then(() => testServices.delete(serviceUrl))))
    const consumer = yield* Effect.promise(() => client.subscribe(options))
    const loop = Effect.tryPromise(() => way.promises(consumer, (all) => Effect.runPromise(work(all))))
    return { consumer: consumer["core"], lines, loop }
  })
}

const keys = 3
const values = Array.from({ length: 20 }, (_, i) => i)
/** The work stops here. A Stream whose pulls grow has then emitted the messages up to 14. */
const stopAt = 8
const seekTo = 17
const last = values.length

const scenario = Effect.fnUntraced(function*(
  broker: Broker,
  type: Consumer.SubscriptionType,
  event: "a cut connection" | "an unload" | "a seek",
  name: string,
  api: keyof typeof apis
) {
  const topic = textTopic()
  const options = { topic, subscription: "s", type, maxReceiveBytes: 0 }
  const sockets: Array<Socket> = []
  const proxy = yield* scopedProxy(broker.serviceUrl, (client, dial) => {
    sockets.push(client)
    passBytes(client, dial)
  })
  const gate = yield* Latch.make()
  const begun: Array<number> = []
  const done = new Set<number>()
  const work: Work = Effect.fnUntraced(function*(messages) {
    const numbers = messages.map((one) => one._tag === "Message" ? Number(one.value) : NaN)
    begun.push(...numbers)
    if (numbers.some((number) => number >= stopAt)) yield* gate.await
    for (const number of numbers) done.add(number)
  })
  const { consumer, lines, loop } = yield* apis[api](proxy, options, ways[name], work)
  const producer = yield* Producer.make({ topic, batching: false })
  const receipts = yield* producer.sendAll(values.map(String), (_, i) => ({ key: `k${i % keys}` }))
  yield* until(consumer.permits, ([{ queued }]) => queued === values.length)
  yield* Effect.forkScoped(loop)
  yield* until(() => begun.length >= stopAt + (name === "run by key" ? keys : 1))
  begun.length = 0

  const isOrdered = type !== "shared"
  if (event === "a seek") {
    yield* consumer.seek(idOf(receipts[seekTo]), { inclusive: true })
    yield* gate.open
  } else {
    if (event === "a cut connection") yield* Effect.promise(() => proxy.set("hanging up"))
    else {
      // The consumer hears of the unload, and its next subscribe is held up.
      for (const socket of sockets) socket.pause()
      yield* Effect.promise(() => broker.unload(topic.name))
    }
    yield* until(consumer.connection.state, ({ _tag }) => _tag !== "Connected")
    yield* Effect.scoped(Effect.gen(function*() {
      const peer = yield* Effect.retry(Consumer.make({ ...options, ackGrouping: { maxDelay: 0 } }), {
        while: ({ reason }) => reason._tag === "BusyError",
        schedule: Schedule.spaced(25)
      })
      yield* Effect.forkScoped(peer.run(({ value }) => Effect.sync(() => done.add(Number(value)))))
      yield* until(() => broker.backlog(topic.name, "s"), (backlog) => backlog === 0)
      yield* gate.open
    }))
    // A Shared consumer works through its queue during the outage, unless the work needs the broker.
    if (!isOrdered && name !== "runTransactions") yield* until(() => begun.includes(last - 1))
    if (event === "a cut connection") yield* Effect.promise(() => proxy.set("open"))
    else for (const socket of sockets) socket.resume()
  }
  yield* producer.send(String(last), { key: "k0" })
  yield* until(() => done.has(last))
  yield* consumer.flushAcks
  yield* eventually("no backlog", () => broker.backlog(topic.name, "s"), (backlog) => backlog === 0)

  assert.includeMembers([...done], values.slice(event === "a seek" ? seekTo : 0))
  const emitsMany = api !== "promises" && !isOrdered && (name === "messages" || name === "deliveries")
  if (event === "a seek") {
    assert.deepStrictEqual(begun.filter((number) => number < seekTo), emitsMany ? values.slice(stopAt + 1, 15) : [])
    assert.lengthOf(lines.filter((line) => line.includes("maxMessagesPerPull")), emitsMany ? 1 : 0)
  } else if (isOrdered) assert.deepStrictEqual(begun.filter((number) => number !== last), [])
})

export const takeover = (
  title: string,
  getBroker: () => Broker,
  types: ReadonlyArray<Consumer.SubscriptionType>,
  hasWay: (name: string) => boolean = () => true
) =>
  describe.each(types)(`${title}: %s`, (type) => {
    for (const event of ["a cut connection", "an unload", "a seek"] as const) {
      for (const name of Object.keys(ways).filter(hasWay)) {
        for (const api of ["Effect", "promises"] as const) {
          // The wrapper knows no subscription type, and only its `for await` holds messages.
          if (api === "promises" && type !== "keyShared" && name !== "messages") continue
          testOn(getBroker)(`${name} with ${api}, through ${event}`, (it) => scenario(it, type, event, name, api))
        }
      }
    }
  })
