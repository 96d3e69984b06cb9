/** The steps of docs/operations.md for a held key, and the limit that a broker sets to holds on Key_Shared. */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { inject } from "vitest"
import { Consumer, Producer, PulsarAdmin } from "../../src/index.ts"
import { jsonLines, runOk } from "../cli/runCli.ts"
import { isBefore } from "../conformance/support.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { tester, texts } from "../PulsarAdmin/suite.ts"
import { until } from "../support/eventually.ts"

const broker = inject("broker")
const same = assert.deepStrictEqual
const keyOf = (value: string) => ({ key: value.split(":")[0] })

/** Runs a service whose handler fails for the values that end in `bad`. */
const serve = Effect.fnUntraced(function*(name: string, type: Consumer.Options<string>["type"], done: Array<string>) {
  const scope = yield* Scope.fork(yield* Effect.scope)
  const options = { topic: texts(name), subscription: "s", type, nackDelay: "1 hour" } as const
  const consumer = yield* Scope.provide(Consumer.make(options), scope)
  yield* Effect.forkIn(
    consumer.run(({ value }) => value.endsWith("bad") ? Effect.fail("no") : Effect.succeed(done.push(value))),
    scope
  )
  return { consumer, stop: Scope.close(scope, Exit.void) }
})

describe.skipIf("missing" in broker).concurrent("a held key on a real broker", () => {
  const urls = "missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker
  const test = tester(clientsOf(urls))
  const env = { PULSAR_URL: urls.serviceUrl, PULSAR_ADMIN_URL: urls.adminUrl }
  const cli = (...args: ReadonlyArray<string>) => runOk([...args, "--quiet"], { env })
  const drained = (name: string) =>
    PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => until(subscriptions.backlog(name, "s"), (left) => left === 0))

  for (const type of ["exclusive", "failover", "keyShared"] as const) {
    test(`goes on after skip and a restart: ${type}`, function*({ topics }, name) {
      yield* topics.create(name, { partitions: 2 })
      const done: Array<string> = []
      const { consumer, stop } = yield* serve(name, type, done)
      const producer = yield* Producer.make({ topic: texts(name) })
      // The failing message shares a batch with the next, except on Exclusive.
      if (type === "exclusive") yield* producer.send("a:bad", keyOf("a"))
      yield* producer.sendAll([...type === "exclusive" ? [] : ["a:bad"], "a:1", "b:1", "a:2"], keyOf)
      const [{ messageId }] = yield* until(consumer.heldKeys, ([held]) => held?.waiting === 2 && done.length === 1)
      if (type === "exclusive") yield* stop
      yield* cli("skip", name, "-s", "s", "--id", String(messageId), "--dead-letter", "--yes")
      yield* Effect.andThen(stop, serve(name, type, done))
      yield* drained(name)
      same(done, ["b:1", "a:1", "a:2"])
      same(jsonLines(yield* cli("read", `${name}-s-DLQ`, "--json")).map(({ value }) => value), ["a:bad"])
    })
  }

  test("goes on without a restart when its consumer acknowledges the message of a batch", function*(_, name) {
    const done: Array<string> = []
    const { consumer } = yield* serve(name, "keyShared", done)
    yield* (yield* Producer.make({ topic: texts(name) })).sendAll(["a:1", "a:bad", "a:2"], keyOf)
    const [held] = yield* until(consumer.heldKeys, ([held]) => held?.waiting === 1)
    yield* Effect.andThen(consumer.ack(held), drained(name))
    same(done, ["a:1", "a:2"])
  })

  test("stops all keys after a join, until the consumer that stats names has gone", function*({ topics }, name) {
    // Older brokers have no such limit, because there a joiner gets nothing at all.
    if (yield* isBefore("4.0.0")) return
    const done: Array<string> = []
    const first = yield* serve(name, "keyShared", done)
    const producer = yield* Producer.make({ topic: texts(name), batching: false })
    const keys = Array.from({ length: 40 }, (_, i) => `k${i}`)
    yield* producer.sendAll(keys.map((key) => `${key}:bad`), keyOf)
    yield* until(first.consumer.heldKeys, (held) => held.length === keys.length)
    const second = yield* serve(name, "keyShared", done)
    // A key has moved if the broker withholds its next message.
    yield* producer.sendAll(keys.map((key) => `${key}:later`), keyOf)
    const [moved] = yield* until(
      Effect.all([
        Effect.map(first.consumer.heldKeys, (all) => all.filter((it) => it.waiting === 0)),
        topics.stats(name)
      ]),
      ([moved, { subscriptions }]) => moved.length === subscriptions.s.msgInReplay
    )
    // They exceed the limit of Pulsar 5.0 for two consumers, and fit into one consumer's budget.
    const later = Array.from({ length: 8700 }, (_, i) => `${moved[i % moved.length].key}:later`)
    yield* producer.sendAll([...later, "healthy:1"], keyOf)
    const { findings: [{ cause, message }] } = yield* until(
      PulsarAdmin.diagnose(name, { stalledAfter: "1 second" }),
      ({ findings }) => findings.some(({ message }) => message.includes("stopped all keys"))
    )
    same([cause, done], ["notDelivering", []])
    assert.include(message, "stop that consumer without a replacement")
    yield* Effect.andThen(first.stop, until(() => done.length > 0))
    same([done, (yield* second.consumer.heldKeys).length], [["healthy:1"], keys.length])
  })
})
