/** A dead letter records why it was written, without leaking message data. */
import { assert, describe, it } from "@effect/vitest"
import { Data, Effect, Result, Schema } from "effect"
import { ClaimStoreError, isStoreOutage } from "../../../src/ClaimCheck/errors.ts"
import { Codec, Consumer, Producer, Topic } from "../../../src/index.ts"
import { maxMessageLength, messageOf, tagOf } from "../../../src/internal/errors/errorText.ts"
import { decodeErrorText, errorLine, LoggedError } from "../../../src/internal/errors/loggedError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"

class Declined extends Data.TaggedError("Declined")<{ readonly message: string; readonly card: string }> {}

const topic = Topic.make("t", { codec: Codec.string })
const decline = ({ redeliveryCount }: { readonly redeliveryCount: number }) =>
  new Declined({ message: `attempt ${redeliveryCount}`, card: "4111" })

const whyOf = Effect.fnUntraced(
  function*(
    work: (consumer: Consumer.Consumer<unknown>) => Effect.Effect<unknown, unknown>,
    options?: Partial<Consumer.Options<unknown>>
  ) {
    const dead = yield* Consumer.make({ topic: Topic.make("t-s-DLQ", { codec: Codec.bytes }), subscription: "s" })
    const consumer = yield* Consumer.make<unknown>({
      topic,
      subscription: "s",
      type: "shared",
      nackDelay: 1,
      ...options,
      deadLetter: { maxRedeliverCount: 1, ...options?.deadLetter }
    })
    yield* (yield* Producer.make({ topic })).send("private words", {
      properties: { a: "b", DEAD_LETTER_ERROR_MESSAGE: "old" }
    })
    yield* Effect.forkScoped(work(consumer))
    const letter = yield* dead.receive
    assert.deepStrictEqual(Consumer.sentWith(letter).properties, { a: "b" })
    assert.notMatch(JSON.stringify(letter.properties), /4111|private/)
    const { error, reason } = Consumer.letterInfo(letter)
    return [reason, error?.tag, error?.message].filter(Boolean).join(" | ")
  },
  Effect.scoped,
  Effect.provide(TestBroker.layer())
)

describe("a dead letter", () => {
  const broken = (): string => {
    throw new Error("broken")
  }
  const cases: Record<string, readonly [RegExp, ...Parameters<typeof whyOf>]> = {
    "has the last attempt's error": [/^redelivered . Declined . attempt 1$/, ({ run }) => run(decline)],
    "has the error that was passed to onFailure": [
      /^requested . Declined . attempt 0$/,
      ({ run }) => run(decline, { onFailure: () => "deadLetter" })
    ],
    "has the error of the last retry": [
      /^reconsumed . Declined/,
      ({ run }) => run(decline, { onFailure: () => ({ reconsumeLater: 0 }) }),
      { deadLetter: { retryTopic: true } }
    ],
    "has the error of a transaction's handler": [
      /^redelivered . Declined . attempt 1$/,
      (one) => one.runTransactions(([first]) => decline(first))
    ],
    "has a defect's text without the payload": [
      /TypeError . bad …$/,
      ({ run }) => run(({ value }) => Effect.die(new TypeError(`bad ${value}`)))
    ],
    "has the error that Effect.tryPromise has caught, without the payload": [
      /^redelivered . RangeError . card expired: …$/,
      ({ run }) => run(({ value }) => Effect.tryPromise(() => Promise.reject(new RangeError(`card expired: ${value}`))))
    ],
    "names the ack timeout": [/^redelivered . AckTimeout/, ({ receive }) => Effect.forever(receive), {
      ackTimeout: "1 second"
    }],
    "names the codec's error": [/^undecodable . DecodeError/, ({ receive }) => receive, {
      topic: Topic.make("t", { codec: Codec.withoutSchema(Codec.json(Schema.Struct({ id: Schema.String }))) }),
      onUndecodable: "deadLetter"
    }],
    "has only the error's tag with errorMessage false": [/Declined$/, ({ run }) => run(decline), {
      deadLetter: { errorMessage: false }
    }],
    "has the text of a custom errorMessage": [/Declined . mine$/, ({ run }) => run(decline), {
      deadLetter: { errorMessage: () => "mine" }
    }],
    "is written when errorMessage is async and rejects": [/Declined$/, ({ run }) => run(decline), {
      deadLetter: { errorMessage: (async () => broken()) as never }
    }],
    "is written when errorMessage throws": [/Declined$/, ({ run }) => run(decline), {
      deadLetter: { errorMessage: broken }
    }]
  }
  for (const [title, [expected, ...given]] of Object.entries(cases)) {
    it.live(`a dead letter ${title}`, () => Effect.map(whyOf(...given), (why) => assert.match(why, expected)))
  }
})

describe("a dead letter's error text", () => {
  it.each([
    "connect postgres://app:SECRET@db/orders",
    "GET https://api/x?sig=SECRET failed",
    "Authorization: Bearer SECRET",
    "db_password = SECRET",
    `bad order {"a":{"b":1},"card":SECRET}`,
    `Expected number, got SECRET`,
    `no user "SECRET"`,
    "Duplicate entry 'O'SECRET' for key 'email'",
    "Key (email)=(SECRET) already exists",
    "Failing row contains (1, SECRET)",
    `insert into "users" ("pin") values (SECRET) - deadlock detected`,
    `not saved: /* shop */ INSERT INTO users (pin)\n VALUES (1 - SECRET) - deadlock detected`,
    `invalid input syntax for type uuid: "["SECRET"]"`,
    new Error("not saved", { cause: new Error("token=SECRET") }),
    Result.merge(Result.try(() => JSON.parse(`["a",SECRET]`)))
  ])("the error text hides the secret in %s", (error) => assert.notInclude(messageOf(error, []), "SECRET"))

  it("the error text has the database's reason, and no value of Drizzle's query", () => {
    const cause = new Error(`duplicate key value violates unique constraint "users_email_key"`)
    const error = new Error(`Failed query: insert into "users" values ($1, $2)\nparams: 7,a@example.com`, { cause })
    assert.strictEqual(messageOf(error, []), `Failed query: ${cause.message}`)
    assert.include(messageOf(new Error("long ".repeat(500), { cause }), []), cause.message)
    assert.strictEqual(messageOf(Object.assign(cause, { cause }), []), cause.message)
  })

  const reason = "deadlock detected"
  it.each([
    ["Knex", new Error(`insert into "users" values ${"($1), ".repeat(1000)} - ${reason}`)],
    [
      "Prisma",
      new Error(`\nInvalid \`prisma.users.create()\` invocation:\n\n${"{\n  a: 1\n".repeat(1000)}\n${reason}`)
    ],
    ["Sequelize", Object.assign(new Error("Validation error"), { original: new Error(reason) })],
    ["a host with two addresses", new AggregateError([new Error(reason)])],
    ["the application", new Error(`Failed query: ${reason}`)],
    ["a sentence", new Error(`update of the order: ${reason} - try later`)]
  ])("the error text and the log have the reason in an error of %s", (_, error) => {
    assert.include(messageOf(error, []), reason)
    assert.include(errorLine(error, []), reason)
  })

  const failsTwice = async (first: unknown) => {
    await using _lock = { [Symbol.asyncDispose]: () => Promise.reject(new RangeError(`the lock "7" is lost`)) }
    throw first
  }
  const suppressedOf = (first: unknown) => failsTwice(first).catch((error) => error as Error)

  it("the error text and the log have both reasons of a SuppressedError, also inside another error", async () => {
    const error = await suppressedOf(new TypeError(reason))
    const both = `${reason}; then disposal failed with RangeError: the lock … is lost`
    assert.deepStrictEqual([tagOf(error), messageOf(error, [])], ["TypeError", both])
    assert.strictEqual(errorLine(error, []), `TypeError: ${both}`)
    assert.strictEqual(new LoggedError(error, []).copy().message, both)
    assert.strictEqual(messageOf(new Error("no invoice", { cause: error }), []), `no invoice: ${both}`)
    assert.include(decodeErrorText(new Error(error.message, { cause: error }), []), both)
    assert.match(messageOf(await suppressedOf(error), []), /^deadlock detected(; then disposal failed [^;]+){2}$/)
    const long = messageOf(await suppressedOf(new Error("no ".repeat(1000))), [])
    assert.isTrue(long.length <= maxMessageLength && long.endsWith("is lost"), long)
  })

  it("a store's failure stays an outage whatever its disposal says", async () => {
    const failure = (cause: unknown) => new ClaimStoreError({ key: "k", operation: "get", message: "failed", cause })
    const [gone, down] = [Object.assign(new Error("gone"), { status: 404 }), new Error("down")]
    assert.isTrue(isStoreOutage(await suppressedOf(failure(down))))
    assert.isTrue(isStoreOutage(failure(new SuppressedError(gone, down))))
    assert.isFalse(isStoreOutage(failure(await suppressedOf(gone))))
  })

  it("the error text keeps a schema path, is one bounded line, and survives a throwing getter", () => {
    assert.strictEqual(messageOf(`Missing key\n  at ["total"]`, []), `Missing key at ["total"]`)
    assert.lengthOf(messageOf("😀\n".repeat(1e5), []), maxMessageLength)
    const odd = new Proxy({}, { get: () => assert.fail() })
    assert.deepStrictEqual([tagOf(odd), messageOf(odd, [])], ["Error", ""])
  })
})
