/** The log and a dead letter show neither an error's values, nor credentials, nor the payload. */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Data, Effect, Logger, References, Schema, Stream } from "effect"
import { format, inspect } from "node:util"
import { vi } from "vitest"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Producer, PulsarError, Topic } from "../../src/index.ts"
import { messageOf } from "../../src/internal/errors/errorText.ts"
import { findPassages } from "../../src/internal/errors/passages.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { setUp, work } from "../promises/support.ts"
import { noise } from "../support/producing.ts"

class Login extends Data.TaggedError("Login")<{ password: string; authorization: string; name?: string }> {}

const fields = { password: "SECRET1", authorization: "SECRET2" }
const passage = "a SECRET passage near the payload's end"
const value = `${"x".repeat(70_000)}${passage}.`
const store = Effect.runSync(ClaimCheckStore.makeMemory)
const claimed = ClaimCheck.wrap(Codec.string, { store })

/** Returns all that is logged, in every way of printing it, and the dead letter's error text. */
const shownOf = (
  run: (consumer: Consumer.Consumer<any>) => Effect.Effect<unknown, unknown>,
  { sent = Codec.string, read = sent as Codec.Codec<any>, text = value } = {}
) => {
  let log = ""
  const logger = Logger.make(({ cause, message }) => {
    log += `${message} ${Cause.pretty(cause)} ${inspect(cause, { depth: 9 })}\n`
  })
  return Effect.gen(function*() {
    const dead = yield* Consumer.make({ topic: Topic.make("t-s-DLQ", { codec: ClaimCheck.frames }), subscription: "s" })
    const consumer = yield* Consumer.make({
      topic: Topic.make("t", { codec: Codec.withoutSchema(read) }),
      subscription: "s",
      type: "shared",
      nackDelay: 1,
      deadLetter: { maxRedeliverCount: 1 }
    })
    yield* (yield* Producer.make({ topic: Topic.make("t", { codec: Codec.withoutSchema(sent) }) })).send(text)
    yield* Effect.forkScoped(run(consumer))
    const letter = Consumer.letterInfo(yield* dead.receive).error?.message ?? ""
    assert.notInclude(log + letter, "SECRET")
    return { log, letter }
  }).pipe(
    Effect.scoped,
    Effect.provide(TestBroker.layer()),
    Effect.provideService(References.CurrentLoggers, new Set([logger])),
    Effect.provideService(References.MinimumLogLevel, "Debug")
  )
}

describe.each([
  ["a tagged error", new Login({ ...fields, name: "SECRET" }), /Login:? \{ password, authorization \}/],
  ["a plain object", { ...fields, "SECRET@example.com": 1 }, /\{ password, authorization \}/],
  ["a cause", new Error("not saved", { cause: { ...fields } }), /not saved/],
  ["a secret field in a message", Object.assign(new Error("SECRET1 is wrong"), fields), /… is wrong/],
  ["a tagged cause", new Error("not saved", { cause: new Login(fields) }), /not saved \(cause: Login\)/],
  ["a URL", new Error("no postgres://app:SECRET@db/orders"), /postgres:..…@db/],
  ["a passage", `bad ${passage}`, /bad …/]
])("%s shows no value", (_, error, expected) => {
  for (const loop of ["run", "runBatches", "runTransactions"] as const) {
    it.live(`as a failure or a defect in ${loop}`, () =>
      Effect.gen(function*() {
        for (const failure of [Effect.fail(error), Effect.die(error)]) {
          const { log } = yield* shownOf((consumer) => consumer[loop as "run"](() => failure))
          assert.match(log, expected)
        }
      }))
  }

  it("on the console with promises", async ({ onTestFinished }) => {
    const printed = Promise.withResolvers<string>()
    const warn = vi.spyOn(console, "warn").mockImplementation((...parts) => printed.resolve(format(...parts)))
    onTestFinished(() => warn.mockRestore())
    const { client, fill } = await setUp({ logger: undefined })
    await fill(value)
    void (await client.subscribe(work)).run(() => Promise.reject(error))
    assert.match(await printed.promise, expected)
    assert.notInclude(await printed.promise, "SECRET")
  })
})

describe.each([["stored", value], ["inline", "a SECRET"]])("a claim check's %s value", (_, text) => {
  const quote = (value: string): never => {
    throw new Error(`bad ${value.slice(-40)}`)
  }

  it.live("is not quoted by a handler's error", () =>
    Effect.map(
      shownOf(({ run }) => run(({ value }) => Effect.try(() => quote(value))), { sent: claimed, text }),
      ({ letter }) => assert.strictEqual(letter, "bad …")
    ))

  it.live("is not quoted by a codec's exception", () => {
    const decode = (bytes: Uint8Array | null) => quote(Buffer.from(bytes!).toString())
    const read = ClaimCheck.wrap({ ...Codec.string, decode }, { store })
    return Effect.map(
      shownOf(({ receive }) => receive, { sent: claimed, read, text }),
      ({ letter }) => assert.strictEqual(letter, "the codec died: Error: bad …")
    )
  })

  it.live("is named as the cause if the codec lacks the claim check", () =>
    Effect.gen(function*() {
      for (const read of [Codec.string, Codec.json(Schema.String), Codec.double]) {
        const { letter } = yield* shownOf(({ receive }) => receive, { sent: claimed, read, text })
        assert.include(letter, "may lack ClaimCheck.wrap")
      }
    }))
})

it.live("the log quotes no streamed payload, also without dead letters", () => {
  const line = Promise.withResolvers<string>()
  return Effect.gen(function*() {
    const topic = Topic.make("t", { codec: Codec.bytes })
    const consumer = yield* Consumer.make({ topic, subscription: "s", assembly: "stream" })
    yield* (yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 20_000 })).send(
      Buffer.from(passage + value)
    )
    yield* Effect.forkScoped(consumer.run((it) => Effect.andThen(Stream.runDrain(it.value), Effect.fail(passage))))
    assert.match(yield* Effect.promise(() => line.promise), /handler failed.*"…"$/)
  }).pipe(
    Effect.scoped,
    Effect.provide([TestBroker.layer(), Logger.layer([Logger.make(({ message }) => line.resolve(String(message)))])])
  )
})

it.each([
  "authorization: Token SECRET",
  "Cookie: a=1; id=SECRET",
  `"password": SECRET`,
  "AccountKey=SECRET",
  "Command failed: tool -u bob:SECRET",
  "tool --password SECRET",
  "DB_PASS=SECRET",
  "API key: SECRET",
  "postgres://bob:a/SECRET@db",
  "redis://:k3/SECRET+w@cache",
  "bob:SECRET@tcp(db:3306)/shop",
  "jdbc:oracle:thin:bob/SECRET@//db",
  `no key AKIA${"SECRET".padEnd(16, "0")}`,
  `near ann","pin":"SECRET","b`
])("the error text hides the secret in %s", (text) => {
  assert.notInclude(messageOf(text, [Buffer.from(`{"a":"ann","pin":"SECRET","b":1}`)]), "SECRET")
})

it("the error text hides a passage that the payload has escaped", () => {
  const address = "Jane Roe\n12 Elm Street\nSpringfield"
  assert.strictEqual(messageOf(`bad ${address}`, [Buffer.from(JSON.stringify({ address }))]), "bad …")
})

it.each([
  "Cannot find package '@a/b' imported from /app",
  "Cannot destructure property 'id' of 'order.user' as it is undefined",
  "no file:///app/node_modules/@a/b for ann@example.com",
  "Basic validation failed"
])("the error text keeps %s", (text) => assert.strictEqual(messageOf(text, []), text))

it.live("the log cleans a codec's own error", () => {
  const read = {
    ...Codec.string,
    decode: () => Effect.fail(new PulsarError.DecodeError({ message: `token=SECRET ${passage}` }))
  }
  return Effect.map(shownOf(({ receive }) => receive, { read }), ({ log }) => assert.include(log, "skipped: token=… …"))
})

it.live.each([
  Object.assign(new Error(passage), { _tag: "ClaimNotFoundError", name: "ClaimNotFoundError" }),
  Object.assign(new Error("SECRET1"), fields)
])("the log cleans a codec's error whose cause is a $name", (cause) => {
  const error = new PulsarError.DecodeError({ message: `bad ${cause.message}`, cause })
  const read = { ...Codec.string, decode: () => Effect.fail(error) }
  return Effect.map(shownOf(({ receive }) => receive, { read }), ({ log }) => assert.include(log, "skipped: bad …"))
})

it("the error text keeps the advice in an error of the client", () => {
  const error = PulsarError.invalidConfig("send", `set sending: "chunk"`)
  assert.strictEqual(messageOf(error, []), error.message)
})

it("passages are found at every position, also after characters of several bytes", () => {
  const payload = "0123456789abcdefghijklmnopqrstuvwxyz"
  for (let start = 0; start < payload.length; start++) {
    for (let end = start; end <= payload.length; end++) {
      const text = `ä😀${payload.slice(start, end)}`
      const expected = text.split("").map((_, at) => at >= 3 && end - start >= 16)
      assert.deepStrictEqual(findPassages(text, [Buffer.from(payload)]), expected)
    }
  }
})

it("passages are those that a plain search finds, also in repetitive texts", () => {
  const textOf = (size: number, seed: number) => Array.from(noise(size, seed), (it) => it < 200 ? "a" : "b").join("")
  for (let seed = 1; seed < 400; seed += 2) {
    const [text, ...payloads] = [textOf(seed, seed), textOf(200, seed + 1000), textOf(6 + seed % 12, seed + 2000)]
    const expected = Array.from(text, () => false)
    for (const payload of payloads) {
      const length = Math.min(16, payload.length)
      for (let at = 0; at + length <= text.length; at++) {
        if (payload.includes(text.slice(at, at + length))) expected.fill(true, at, at + length)
      }
    }
    assert.deepStrictEqual(findPassages(text, payloads.map((it) => Buffer.from(it))), expected)
  }
})
