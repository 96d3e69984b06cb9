/** One worker's or one producer's trouble stops no other worker, on a real broker. All times are the defaults, so most tests need `FULL_SIZE=1`. */
import { assert, describe } from "@effect/vitest"
import { Effect, Latch, Stream } from "effect"
import { Consumer, NodeTransport, Producer, PulsarClient, Transaction } from "../../src/index.ts"
import { run as runCli } from "../cli/runCli.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { tap } from "../Transaction/tap.ts"
import { numbered } from "../Warnings/support.ts"
import { broker, isFull, newTopic, onPulsar, tiny } from "./support.ts"
import { writeOverlapping } from "./uploads.ts"

const subscription = "s"
const file = Buffer.alloc(2500)

const makeWorld = Effect.fnUntraced(function*(policies: Readonly<Record<string, number>> = {}) {
  const { adminUrl, serviceUrl } = broker()
  const api = admin(adminUrl)
  const topic = yield* newTopic({ policies })
  yield* Effect.promise(() => api.createSubscription(topic.name, subscription, "earliest"))
  const chunking = { topic, sending: "chunk", maxMessageSize: 1000 } as const
  const { send, sendStream } = yield* Producer.make(chunking)
  const { lines, within } = logs()
  const calls: Array<string | undefined> = []
  const stats = () => api.stats(topic.name)
  const stored = async () => (await api.internalStats(topic.name)).entriesAddedCounter
  const command = (words: ReadonlyArray<string>) =>
    runCli([...words, "--yes"], { env: { PULSAR_URL: serviceUrl, PULSAR_ADMIN_URL: adminUrl } }).pipe(
      Effect.map(({ code, stderr }) => assert.strictEqual(code, 0, stderr))
    )
  const delay = (count: number) =>
    Effect.forEach(numbered(count), () => send(Buffer.alloc(10), { deliverAfter: "1 hour" }), { concurrency: 500 })
  /** Runs `midway` between the chunks of a message. */
  const upload = Effect.fnUntraced(function*<E>(key: string, midway: Effect.Effect<unknown, E>) {
    const before = yield* Effect.promise(stored)
    const rest = eventually("two chunks", stored, (count) => count >= before + 2, 60).pipe(
      Effect.andThen(midway),
      Effect.as(file)
    )
    yield* sendStream(Stream.concat(Stream.make(file), Stream.fromEffect(rest)), { key, length: 2 * file.length })
  })
  return {
    ...{ api, calls, chunking, command, delay, lines, send, stats, topic, upload },
    sendTen: Effect.forEach(numbered(10), (key) => send(file, { key })),
    worker: (options: Partial<Consumer.Options<Uint8Array>> = {}, handler = (_key?: string) => Effect.void) =>
      Effect.tap(
        within(Consumer.make({ topic, subscription, type: "shared", ...options })),
        ({ run }) => Effect.forkScoped(run(({ key }) => (calls.push(key), handler(key))))
      ),
    called: (count: number, seconds: number) =>
      eventually("the handlers", Effect.sync(() => calls.length), (n) => n >= count, seconds),
    backlogIs: (count: number) =>
      eventually("the backlog", () => api.backlog(topic.name, subscription), (n) => n === count, 30),
    stallWarnings: () =>
      lines.filter((line) => /not got past|does not deliver|can't read chunks|was silent/.test(line)),
    followAdvice: Effect.flatMap(
      eventually(
        "the warning",
        Effect.sync(() => /effect-pulsar (skip .* --unfinished)/.exec(lines.join("\n"))),
        Boolean,
        // A worker that has had no chunk looks for a stall only once a minute.
        150
      ),
      (match) => command(match![1].split(" "))
    )
  }
})

type World = Effect.Success<ReturnType<typeof makeWorld>>

const aborted = <E>(sending: Effect.Effect<unknown, E>) =>
  Effect.map(
    Effect.flip(Transaction.withTransaction(Effect.andThen(sending, Effect.fail("no")))),
    (error) => assert.strictEqual<unknown>(error, "no")
  )

/** Stores a message and a copy of its last chunk, by cutting the connection in place of that chunk's receipt. */
const loseReceipt = Effect.fnUntraced(function*({ chunking }: World, isAborted = false) {
  const { client, commands, onEach } = yield* tap(broker().serviceUrl)
  let receipts = 0
  onEach("SEND_RECEIPT", (forward, cut) => ++receipts === 3 ? setTimeout(cut, 1000) : forward())
  yield* Effect.gen(function*() {
    const sending = (yield* Producer.make(chunking)).send(file)
    yield* isAborted ? aborted(sending) : sending
  }).pipe(Effect.provideService(PulsarClient.PulsarClient, client))
  assert.lengthOf(commands("SEND"), 4)
})

const test = (
  title: string,
  body: (world: World) => Generator<Effect.Effect<unknown, unknown, Effect.Services<ReturnType<typeof makeWorld>>>>,
  policies?: Readonly<Record<string, number>>
) => onPulsar(title, () => Effect.flatMap(makeWorld(policies), (world) => Effect.gen(() => body(world))))

const slowTest: typeof test = (...all) => isFull ? test(...all) : undefined

const unordered = { type: "keyShared", keyShared: { allowOutOfOrder: true } } as const

describe("a pool of workers", { concurrent: true }, () => {
  test("skip --id works beside Key_Shared workers without order", function*(world) {
    yield* world.worker(unordered)
    const [id] = yield* world.delay(1)
    yield* world.command(["skip", world.topic.name, "--subscription", subscription, "--id", String(id)])
    yield* world.backlogIs(0)
  })

  for (const [older, entries] of [["delayed", 1], ["broken", 2]] as const) {
    slowTest(`a resent chunk behind a ${older} message stalls nothing`, function*(world) {
      const other = yield* Producer.make(world.chunking)
      yield* older === "delayed" ? world.delay(1) : Effect.flip(world.upload("broken", Effect.fail("cancelled")))
      yield* Effect.all([world.worker(), loseReceipt(world), Effect.replicateEffect(other.send(file), 10)])
      yield* Effect.andThen(world.called(11, 90), world.backlogIs(entries))
    })
  }

  const assertCured = Effect.fnUntraced(function*(world: World, left = 0) {
    yield* world.sendTen
    yield* Effect.raceFirst(world.called(10, 210), Effect.andThen(world.followAdvice, Effect.never))
    yield* world.backlogIs(left)
  })

  for (const delayed of [0, 1]) {
    slowTest(`the warning's command removes an aborted copy behind ${delayed} delayed messages`, function*(world) {
      yield* Effect.all([world.delay(delayed), world.worker(), loseReceipt(world, true), assertCured(world, delayed)])
    })
  }

  for (const unloads of [false, true]) {
    slowTest(
      `the warning's command removes the rest of an aborted message${unloads ? " at a ledger's end" : ""}`,
      function*(world) {
        const { api, topic: { name } } = world
        yield* aborted(world.send(file))
        yield* Effect.promise(() => api.run(({ subscriptions }) => subscriptions.skip(name, subscription, 1)))
        if (unloads) yield* Effect.promise(() => api.run(({ topics }) => topics.unload(name)))
        yield* Effect.andThen(world.worker(), assertCured(world))
      }
    )
  }

  slowTest("no file is cut when three workers join a busy one on Key_Shared without order", function*(world) {
    const deadLetter = { topic: `${world.topic.name}-dead`, initialSubscription: subscription }
    const options = { ...unordered, deadLetter, receiverQueueSize: 2, chunks: { onIncomplete: "deadLetter" } } as const
    const free = yield* Latch.make()
    yield* world.worker(options, () => free.await)
    const context = yield* Effect.context<Effect.Services<ReturnType<World["worker"]>>>()
    const fillAndJoin = Effect.gen(function*() {
      yield* Effect.forEach(numbered(30), (key) => world.send(Buffer.alloc(10), { key }))
      yield* eventually(
        "a full queue",
        world.stats,
        (it) => it.subscriptions[subscription].consumers[0].availablePermits <= 0,
        30
      )
      yield* Effect.replicateEffect(world.worker(options), 3)
      return []
    }).pipe(Effect.provide(context))
    const sent = yield* writeOverlapping(world.topic.name, { writers: 10, ...tiny, afterFirstChunks: fillAndJoin })
    yield* Effect.all([Effect.sleep("125 seconds"), free.open, world.called(40, 60), world.backlogIs(0)])
    assert.includeMembers(world.calls, sent.map(({ key }) => key))
  })

  // The broker overlooks a permit only in a race, hence the many rounds.
  slowTest("Key_Shared workers with one permit each get all messages beside long handlers", function*(world) {
    let handled = 0
    const work = Effect.gen(function*() {
      const consumer = yield* Consumer.make({
        topic: world.topic,
        subscription,
        type: "keyShared",
        receiverQueueSize: 1
      })
      const takeOne = Effect.tap(consumer.receive, () => Effect.sync(() => handled++))
      yield* Effect.forkScoped(
        Effect.andThen(takeOne, Effect.forever(Effect.flatMap(takeOne, (it) => consumer.ack(it))))
      )
    })
    yield* Effect.replicateEffect(work, 3)
    for (let round = 1; round <= 60; round++) {
      yield* Effect.replicateEffect(world.send(Buffer.alloc(10), { key: `key-${round}` }), 10, { concurrency: 10 })
      yield* eventually(`round ${round}`, () => handled, (count) => count === 10 * round, 45)
    }
  })

  slowTest("a killed worker's file is rescued, and a slow handler's runs once", function*(world) {
    const { client, stop } = yield* tap(broker().serviceUrl)
    yield* Effect.provideService(world.worker(), PulsarClient.PulsarClient, client)
    const handler = (key?: string) => Effect.sleep(key === "slow" ? "5 minutes" : 0)
    const holder = yield* world.worker({ priorityLevel: 1 }, handler)
    yield* world.worker({ priorityLevel: 2 }, handler)
    const kill = Effect.gen(function*() {
      yield* eventually("the first chunks", world.stats, (it) => it.subscriptions[subscription].unackedMessages > 0, 30)
      stop()
      yield* eventually("the kill", world.stats, (it) => it.subscriptions[subscription].consumers.length === 2, 30)
    })
    yield* Effect.all([world.upload("cut", kill), world.send(file, { key: "slow" }), world.called(1, 30), holder.pause])
    yield* Effect.all([world.called(2, 180), Effect.sleep("5 minutes")], { concurrency: 2 })
    yield* world.backlogIs(0)
    assert.sameMembers(world.calls, ["slow", "cut"])
  })

  for (const policy of ["maxConsumersPerTopic", "maxSubscriptionsPerTopic"]) {
    slowTest(`a slow handler keeps no consumer from the last place of ${policy}`, function*(world) {
      const names = async () => Object.keys((await world.stats()).subscriptions)
      yield* Effect.all([world.worker({}, () => Effect.never), world.send(file)])
      // Pulsar 5 withholds no killed consumer's message, so a holder sets no mark there.
      if (process.env["PULSAR_TEST_VERSION"]?.startsWith("5.")) yield* world.called(1, 60)
      else yield* eventually("the holder's mark", names, (all) => all.some((name) => name.includes("-held-")), 60)
      const options = { serviceUrl: broker().serviceUrl, operationTimeout: "10 seconds" } as const
      const impatient = yield* Effect.provide(PulsarClient.make(options), NodeTransport.layer)
      yield* world.worker({ subscription: "t" })
      yield* Effect.provideService(world.worker({ subscription: "u" }), PulsarClient.PulsarClient, impatient)
      yield* eventually("no other subscription", names, (all) => all.toSorted().join() === "s,t,u", 30)
    }, { [policy]: 3 })
  }

  /** Starts workers, and returns a function that counts the entries which temporary subscriptions have got. */
  const countingWorkers = Effect.fnUntraced(
    function*(world: World, count: number, handler?: (key?: string) => Effect.Effect<void>) {
      const { client, commands } = yield* tap(broker().serviceUrl)
      yield* Effect.provideService(
        Effect.replicateEffect(world.worker({}, handler), count),
        PulsarClient.PulsarClient,
        client
      )
      const own = commands("SUBSCRIBE").map(({ subscribe }) => subscribe!.consumerId.low)
      return () => commands("MESSAGE").filter(({ message }) => !own.includes(message!.consumerId.low)).length
    }
  )

  slowTest("six workers that search 10,000 delayed messages leave room in a rate limit", function*(world) {
    const rate = { dispatchThrottlingRateInMsg: 200, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 }
    yield* world.delay(10_000)
    yield* Effect.promise(() =>
      world.api.request("POST", `namespaces/public/${world.topic.name.split("/")[3]}/dispatchRate`, rate)
    )
    const extraReads = yield* Effect.tap(countingWorkers(world, 6), Effect.sleep("2 minutes"))
    const sending = Effect.forEach(numbered(1600), () => world.send(Buffer.alloc(10)), { concurrency: 500 })
    const [took] = yield* Effect.timed(Effect.andThen(sending, world.called(1600, 120)))
    console.log(`${extraReads()} extra reads, and 1600 new messages take ${took}`)
    assert.isBelow(extraReads(), 0.75 * 120 * rate.dispatchThrottlingRateInMsg)
    assert.isEmpty(world.stallWarnings())
  })

  slowTest("each of four workers reads the messages after a slow one at most once", function*(world) {
    const extraReads = yield* countingWorkers(world, 4, (key) => Effect.sleep(key === "slow" ? "2 minutes" : 0))
    yield* Effect.forEach(["slow", ...numbered(3000)], (key) => world.send(Buffer.alloc(10), { key }), {
      concurrency: 100
    })
    yield* world.called(3001, 180)
    console.log(`${extraReads()} extra reads behind a slow handler`)
    // A reading that pauses has fetched some entries ahead in vain.
    assert.isBelow(extraReads(), 5 * 3000)
    assert.isEmpty(world.stallWarnings())
  })

  slowTest("a worker that may not look at delayed messages warns once, and advises no unload", function*(world) {
    yield* Effect.all([world.delay(20), world.worker(), Effect.sleep("2 minutes")])
    assert.lengthOf(world.stallWarnings(), 1)
    assert.match(world.stallWarnings()[0], /at \d+:0, .* may be delayed(?!.*unload)/)
  }, { maxSubscriptionsPerTopic: 1 })
})
