/** Chunked messages that hold a subscription up, on a real broker: each diagnosis and warning is right, and its command works. */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Layer, Scope, Stream } from "effect"
import { execFileSync } from "node:child_process"
import { randomBytes } from "node:crypto"
import { inject } from "vitest"
import { Codec, Consumer, Producer, PulsarAdmin, Topic } from "../../../src/index.ts"
import { clientsOf } from "../../PulsarAdmin/real.ts"
import { send, tester, texts } from "../../PulsarAdmin/suite.ts"
import { eventually } from "../../support/eventually.ts"
import { logs } from "../../support/logs.ts"
import { assertFailure, jsonLines, run, runOk } from "../runCli.ts"

const broker = inject("broker")
const chunking = { sending: "chunk", maxMessageSize: 1000 } as const

const soon = <A, E, R>(what: string, ask: Effect.Effect<A, E, R>, holds: (answer: A) => boolean) =>
  eventually(what, ask, holds, 30)

const child = Effect.flatMap(Effect.scope, Scope.fork)

/** Stores 3 of a message's 6 chunks. */
const upload = Effect.fnUntraced(function*(name: string) {
  const scope = yield* child
  const producer = yield* Scope.provide(
    Producer.make({ topic: Topic.make(name, { codec: Codec.bytes }), ...chunking }),
    scope
  )
  const stored = PulsarAdmin.PulsarAdmin.use(({ topics }) => Effect.map(topics.stats(name), (it) => it.msgInCounter))
  const before = yield* stored
  const rest = yield* Deferred.make<Uint8Array>()
  const bytes = Stream.concat(Stream.succeed(Buffer.alloc(3500, "L")), Stream.fromEffect(Deferred.await(rest)))
  const sending = yield* Effect.forkIn(producer.sendStream(bytes, { length: 6000 }), scope)
  yield* soon("the first chunks", stored, (count) => count === before + 3)
  return {
    breakOff: Scope.close(scope, Exit.void),
    finish: Effect.andThen(Deferred.succeed(rest, Buffer.alloc(2500, "L")), Fiber.join(sending))
  }
})

const orphan = (name: string) => Effect.flatMap(upload(name), ({ breakOff }) => breakOff)

const worker = Effect.fnUntraced(function*(name: string, options: Partial<Consumer.Options<string>>) {
  const { lines, within } = logs()
  const scope = yield* child
  const consumer = yield* Scope.provide(
    within(Consumer.make({ topic: texts(name), subscription: "s", ...options })),
    scope
  )
  let handled = ""
  yield* Effect.forkIn(consumer.run(({ value }) => Effect.sync(() => handled += value[0])), scope)
  return {
    handles: (initials: string) =>
      soon(initials, Effect.sync(() => handled.split("").sort().join("")), (all) => all === initials),
    advice: Effect.map(
      soon("the warning", Effect.sync(() => lines.find((line) => line.includes("with: effect-pulsar skip"))), Boolean),
      String
    ),
    close: Scope.close(scope, Exit.void)
  }
})

describe.skipIf("missing" in broker).concurrent("a chunked message that holds a subscription up", () => {
  const urls = "missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker
  const test = tester(clientsOf(urls))
  const env = { PULSAR_URL: urls.serviceUrl, PULSAR_ADMIN_URL: urls.adminUrl }
  /** Runs the command at the end of a text, as a shell splits it, and confirms its plan. */
  const paste = (text: string) => {
    const words = execFileSync("sh", ["-c", `printf '%s\\n' ${text.split("with: effect-pulsar ")[1]}`])
    return run([...`${words}`.trimEnd().split("\n"), "--yes"], { env })
  }
  const cure = (text: string) =>
    Effect.map(
      paste(text),
      ({ code, stderr }) => assert.deepStrictEqual([code, /still in the/.test(stderr)], [0, false], stderr)
    )
  const stats = (name: string, ...more: Array<string>) =>
    runOk(["stats", name, "--interval", "0", "--stalled-after", "300ms", ...more], { env })
  const verdictOn = (name: string, state: PulsarAdmin.SubscriptionState) =>
    soon(
      `the state ${state}`,
      Effect.map(
        Effect.delay(PulsarAdmin.diagnose(name, { stalledAfter: 300 }), 200),
        ({ verdicts }) => verdicts.find((it) => it.chunkedMessage)!
      ),
      (verdict) => verdict?.state === state
    )
  const backlogIs = (name: string, count: number, subscription = "s") =>
    PulsarAdmin.PulsarAdmin.use(({ subscriptions }) =>
      soon(`a backlog of ${count}`, subscriptions.backlog(name, subscription), (n) => n === count)
    )

  for (const type of ["exclusive", "failover", "shared", "keyShared"] as const) {
    for (const partitions of [0, 2]) {
      test(`the warning's command removes an orphan: ${type}, ${partitions} partitions`, function*({ topics }, name) {
        yield* topics.create(name, { partitions })
        const [part, subscription] = partitions === 0 ? [name, "s"] : [`${name}-partition-1`, "-it's $ours"]
        const { advice, handles } = yield* worker(name, { type, subscription, chunks: { expireIncompleteAfter: 500 } })
        yield* orphan(part)
        // The next upload expires too, and its warning could come first.
        yield* advice
        yield* send(part, ["a"])
        const running = yield* upload(part)
        yield* backlogIs(name, 6, subscription)
        const { chunkedMessage, message } = yield* verdictOn(name, "notDelivering")
        assert.match(message, /^chunked message .* is unfinished, and its 3 of 6 chunks .* producer is gone/)
        assert.include(yield* advice, chunkedMessage!.command)
        yield* cure(yield* advice)
        yield* backlogIs(name, 3, subscription)
        yield* running.finish
        yield* handles("La")
        yield* backlogIs(name, 0, subscription)
      })
    }
  }

  test("a running upload is no finding, and the command spares it once it is whole", function*(_, name) {
    yield* Consumer.make({ topic: texts(name), subscription: "s", type: "failover" })
    const { finish } = yield* upload(name)
    const { message } = yield* verdictOn(name, "unknown")
    yield* send(name, ["a"])
    yield* finish
    assertFailure(yield* paste(message), 1, /is whole by now, so it stays/)
    yield* cure(message.replace(" --unfinished", ""))
    assert.strictEqual(`${yield* runOk(["read", name, "-s", "s"], { env })}`, "a\n")
  })

  test(
    "orphans that fill the limit of unacknowledged messages are named, also without a client",
    function*({ topics }, name) {
      yield* topics.create(name)
      yield* topics.setPolicies(name, { maxUnackedPerConsumer: 5 })
      const { handles } = yield* worker(name, { type: "shared" })
      yield* Effect.replicateEffect(orphan(name), 2)
      yield* send(name, ["a"])
      const onlyAdmin = Layer.provide(PulsarAdmin.layer({ adminUrl: urls.adminUrl }), PulsarAdmin.layerHttpClient())
      const { message } = yield* Effect.promise(() =>
        Effect.runPromise(Effect.provide(verdictOn(name, "blocked"), onlyAdmin))
      )
      assert.match(message, /^6 chunks of incomplete messages fill the broker's limit/)
      yield* cure(message)
      yield* handles("a")
      yield* backlogIs(name, 0)
    }
  )

  test("stats names a subscription inside a compressed message", function*({ subscriptions }, name) {
    yield* subscriptions.create(name, "s")
    const producer = yield* Producer.make({ topic: texts(name), ...chunking, compression: "zlib" })
    yield* producer.send(randomBytes(3000).toString("hex"))
    yield* subscriptions.skip(name, "s", 1)
    const { handles } = yield* worker(name, { type: "shared" })
    yield* Effect.forEach(["a", "b"], (value) => producer.send(value))
    const text = yield* soon("the finding", Effect.map(stats(name), String), (it) => it.includes("inside a message"))
    yield* cure(/s is stalled: the subscription stands inside.*/.exec(text)![0])
    yield* handles("ab")
    yield* backlogIs(name, 0)
  })

  test("stats names a whole message that the broker keeps for a consumer that has gone", function*({ topics }, name) {
    const first = yield* worker(name, { type: "shared" })
    const { finish } = yield* upload(name)
    // A busy broker could otherwise give the chunks to the second worker.
    yield* soon("the dispatch", topics.stats(name), (it) => it.subscriptions["s"].unackedMessages === 3)
    const { handles } = yield* worker(name, { type: "shared" })
    yield* first.close
    yield* finish
    yield* verdictOn(name, "notDelivering")
    const [{ findings: [finding], subscriptions }] = jsonLines(yield* stats(name, "--json"))
    assert.include(subscriptions[0].chunkedMessage, { problem: "withheld", chunks: 6, foundChunks: 6 })
    assert.match(finding.message, /is whole, .*wait for its rescue/)
    yield* cure(finding.message)
    yield* handles("L")
  })
})
