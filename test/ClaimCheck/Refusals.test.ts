/** A store that refuses one object holds up nothing else, and no failure of a store drops a message. */
import { assert, it } from "@effect/vitest"
import { Effect, Latch, Option } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Producer, TableView, Topic } from "../../src/index.ts"
import { minutes, numbered, program } from "../Warnings/support.ts"

const errorWith = (fields: object) => Object.assign(new Error("no"), fields)
const denied = errorWith({ name: "AccessDenied", message: "not for assumed-role/timeout-worker or quota@example.com" })
const values = ["a", "b", "c"]

/** Sends each value under its own key, to a store that fails where `state.fails` says. */
const stage = Effect.fnUntraced(function*(fails: (value: string) => boolean, error: unknown = denied) {
  const memory = yield* ClaimCheckStore.makeMemory
  const state = { fails, mayServeB: Latch.makeUnsafe(true) }
  const get = (key: string) =>
    Effect.tap(memory.get(key), (bytes) => {
      const value = Buffer.from(bytes!).toString()
      return state.fails(value) ? Effect.die(error) : value === "b" ? state.mayServeB.await : Effect.void
    })
  const topic = Topic.make("t", { codec: ClaimCheck.wrap(Codec.string, { threshold: 0, store: { ...memory, get } }) })
  const producer = yield* Producer.make({ topic })
  for (const value of values) yield* producer.send(value, { key: value })

  const consume = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>>) {
    const seen: Array<string> = []
    const dead = yield* Consumer.make({ topic: Topic.make("t-s-DLQ", { codec: ClaimCheck.frames }), subscription: "s" })
    const consumer = yield* Consumer.make<string>({
      topic,
      subscription: "s",
      type: "shared",
      initialPosition: "earliest",
      nackDelay: "1 second",
      ...options
    })
    yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => seen.push(value))))
    yield* Effect.forkScoped(dead.run(({ key }) => Effect.sync(() => seen.push(`dead ${key}`))))
    yield* minutes(0.2)
    state.fails = () => false
    yield* minutes(0.1)
    return seen.sort()
  })
  return { consume, producer, state, topic }
})

const deadLetter = { maxRedeliverCount: 1, initialSubscription: "s" }
const valuesOf = (view: TableView.TableView<string>) => Effect.map(view.entries, (it) => [...it.values()].sort())

for (const [refused, code] of [["a", "KMS.DisabledException"], ["b", "AccessDenied"], ["c", "ENOENT"]]) {
  const others = values.filter((it) => it !== refused)
  const refusing = stage((it) => it === refused, errorWith({ code }))

  it.effect(
    `a view opens despite ${code} for ${refused}, fails the reads of that key, and retries it`,
    program(function*(log) {
      const { state, topic } = yield* refusing
      const view = yield* TableView.make({ topic })
      const skipping = yield* TableView.make({ topic, onUndecodable: "skip" })
      yield* view.refresh
      assert.strictEqual((yield* Effect.flip(view.get(refused))).reason._tag, "DecodeError")
      assert.strictEqual((yield* Effect.flip(view.entries)).reason._tag, "DecodeError")
      assert.deepStrictEqual(yield* Effect.forEach(others, view.get), others)
      assert.deepStrictEqual([yield* valuesOf(skipping), log.codes()[0]], [others, "view_behind"])
      state.fails = () => false
      yield* minutes(0.1)
      assert.deepStrictEqual(yield* valuesOf(view), values)
    })
  )

  for (const onUndecodable of ["nack", "ack", "deadLetter"] as const) {
    it.effect(
      `${code} for ${refused} makes a dead letter with "${onUndecodable}"`,
      program(function*() {
        assert.deepStrictEqual(yield* (yield* refusing).consume({ deadLetter, onUndecodable }), [
          ...others,
          `dead ${refused}`
        ])
      })
    )
  }
}

it.effect(
  `"ack" drops no refused message`,
  program(function*() {
    assert.deepStrictEqual(yield* (yield* stage((it) => it === "b")).consume({ onUndecodable: "ack" }), values)
  })
)

for (
  const fields of [
    { code: "ETIMEDOUT" },
    { status: 429 },
    { message: "permission denied", response: { statusCode: 503 } },
    { code: 403, message: `{"reason":"rateLimitExceeded","user":"a@example.com"}` },
    { code: 403, message: "Quota exceeded" },
    { code: "EPERM", syscall: "connect" },
    { name: "AccessDenied", $metadata: { httpStatusCode: 503 } },
    { code: "KMS.ThrottlingException" },
    { code: 403, message: "rateLimitExceeded" },
    { code: "ENOENT", path: "credentials" },
    {}
  ]
) {
  it.effect(
    `${JSON.stringify(fields)} for one object is an outage`,
    program(function*() {
      const { consume, topic } = yield* stage((it) => it === "b", errorWith(fields))
      assert.isTrue((yield* Effect.flip(TableView.make({ topic }))).isRetryable)
      assert.deepStrictEqual(yield* consume({ deadLetter, onUndecodable: "deadLetter" }), values)
    })
  )
}

it.effect(
  "a refusal of all objects is an outage, also after the store has served some",
  program(function*() {
    const { consume, producer, state, topic } = yield* stage(() => false)
    const view = yield* TableView.make({ topic })
    state.fails = () => true
    yield* producer.send("d", { key: "a" })
    assert.isTrue((yield* Effect.flip(view.refresh)).isRetryable)
    assert.isTrue((yield* Effect.flip(TableView.make({ topic }))).isRetryable)
    assert.isTrue((yield* Effect.flip(view.get("a"))).isRetryable)
    assert.deepStrictEqual(yield* consume({ deadLetter, onUndecodable: "deadLetter" }), [...values, "d"])
    assert.strictEqual(yield* view.get("a"), "d")
  })
)

it.effect(
  "a slow retry holds up no newer value, and doesn't overwrite it",
  program(function*() {
    const { producer, state, topic } = yield* stage((it) => it === "b")
    const view = yield* TableView.make({ topic })
    state.fails = () => false
    yield* state.mayServeB.close
    yield* minutes(0.1)
    yield* producer.send("newer", { key: "b" })
    yield* view.refresh
    yield* state.mayServeB.open
    yield* minutes(0.1)
    assert.strictEqual(yield* view.get("b"), "newer")
  })
)

it.effect(
  "a view that rereads its topic and keeps its keys retries the old and the new refused ones",
  program(function*(log, broker) {
    const { state, topic } = yield* stage((it) => it === "b" || it === "e")
    const view = yield* TableView.make({ topic, onUndecodable: "skip" })
    broker.deleteTopic("t")
    const producer = yield* Producer.make({ topic })
    for (const value of ["d", "e"]) yield* producer.send(value, { key: value })
    yield* minutes(0.2)
    assert.deepStrictEqual(yield* valuesOf(view), ["a", "c", "d"])
    assert.include(log.codes(), "view_keys_missing")
    state.fails = () => false
    yield* minutes(0.1)
    assert.deepStrictEqual(yield* valuesOf(view), [...values, "d", "e"])
  })
)

it.effect(
  "a refusal of most objects is an outage",
  program(function*() {
    const { consume, producer, topic } = yield* stage((it) => it !== "c")
    for (const value of numbered(20)) yield* producer.send(value, { key: value })
    assert.isTrue((yield* Effect.flip(TableView.make({ topic }))).isRetryable)
    assert.sameMembers(yield* consume({ deadLetter }), [...values, ...numbered(20)])
  })
)

for (let seed = 1; seed <= 8; seed++) {
  it.effect(
    `a store that refuses requests at random loses nothing (seed ${seed})`,
    program(function*() {
      let random = seed
      const { consume, topic } = yield* stage(() => (random = random * 48271 % 2147483647) % 10 < 6)
      let view = Option.none<TableView.TableView<string>>()
      while (Option.isNone(view)) view = yield* Effect.option(TableView.make({ topic }))
      assert.deepStrictEqual(yield* consume({ onUndecodable: "ack" }), values)
      assert.deepStrictEqual(yield* valuesOf(view.value), values)
    })
  )
}
