/** An inbox's handler that writes, and then declines its message or sends it to itself again. */
import { assert, describe } from "@effect/vitest"
import { Effect, Result } from "effect"
import { Consumer, type Message, MessageId } from "../../src/index.ts"
import { until } from "../support/eventually.ts"
import { apis, type Setting, startWorker, type Tools } from "./inboxWorkers.ts"
import { besidePostgres } from "./suite.ts"

type Text = Message.Message<string>
type AfterWrite = NonNullable<Setting["afterWrite"]>

/** Each way has the value of its message as its name. */
const ways: Record<string, AfterWrite> = {
  nack: (message, { consumer }) => consumer.nack(message),
  id: ({ messageId }, { consumer }) => consumer.nack(Result.getOrThrow(MessageId.fromString(String(messageId)))),
  later: (message, { consumer }) => consumer.reconsumeLater(message, 1),
  dead: (message, { consumer }) => consumer.deadLetter(message)
}

/** Declines each message once, in the way that its value names. */
const decliningOnce = (): AfterWrite => {
  const declined = new Set<string>()
  return (message, tools) => {
    if (!(message.value in ways) || declined.has(message.value)) return undefined
    declined.add(message.value)
    return ways[message.value](message, tools)
  }
}

const ignoringFailure = (call: unknown) =>
  call instanceof Promise ? call.catch(() => {}) : Effect.ignore(call as Effect.Effect<unknown, unknown>)

const andThen = (call: unknown, next: () => any) =>
  call instanceof Promise ? call.then(next) : Effect.andThen(call as Effect.Effect<unknown, unknown>, next)

besidePostgres("an inbox's handler", (suite) => {
  const { test } = suite

  describe.each(apis)("with %s", (_, start) => {
    for (const loop of ["run", "runBatches"] as const) {
      for (const isJoined of [false, true]) {
        test(
          `commits nothing of a declined message in ${loop}${isJoined ? ", inside the application's transaction" : ""}`,
          function*(_, databaseUrl) {
            const setting = { databaseUrl, loop, isJoined, type: "shared", afterWrite: decliningOnce() } as const
            const { hasLogged, outcome, send } = yield* startWorker(suite, start, setting)
            yield* Effect.forEach(["a", "nack", "b", "id", "later", "dead", "c"], send, { concurrency: "unbounded" })
            const { handled, letters } = yield* outcome
            assert.sameMembers(handled, ["a#0", "b#0", "c#0", "nack#1", "id#1", "later#0"])
            assert.deepStrictEqual(letters, ["dead"])
            if (loop === "run" && !isJoined) assert.isFalse(hasLogged("the handler failed"))
          }
        )
      }
    }

    test("keeps the order of a key whose message is declined in a group", function*(_, databaseUrl) {
      const setting = { databaseUrl, loop: "runBatches", afterWrite: decliningOnce() } as const
      const { outcome, sendAll } = yield* startWorker(suite, start, setting)
      yield* sendAll(["n1", "nack", "n3", "other"])
      const { handled } = yield* outcome
      assert.sameMembers(handled, ["n1#0", "nack#1", "n3#0", "other#0"])
      assert.deepStrictEqual(handled.filter((it) => it.startsWith("n")), ["n1#0", "nack#1", "n3#0"])
    })

    describe("that acknowledges the other messages of a group itself", () => {
      const handledWith = Effect.fnUntraced(function*(setting: Omit<Setting, "loop">) {
        const decline = decliningOnce()
        const afterWrite: AfterWrite = (message, tools) => decline(message, tools) ?? tools.consumer.ack(message)
        const { outcome, sendAll } = yield* startWorker(suite, start, { ...setting, loop: "runBatches", afterWrite })
        yield* sendAll(["n1", "nack", "n3"])
        return (yield* outcome).handled
      })

      test("keeps their writes, and none of the declined message", function*(_, databaseUrl) {
        assert.deepStrictEqual(yield* handledWith({ databaseUrl }), ["n1#0", "n3#0", "nack#1"])
      })

      for (const option of ["isJoined", "poolMessages"]) {
        test(`keeps their writes with ${option}, and gets the declined message again`, function*(_, databaseUrl) {
          assert.includeMembers(yield* handledWith({ databaseUrl, [option]: true }), ["n1#0", "n3#0", "nack#1"])
        })
      }
    })

    test("gets its other messages handled while one is always declined", function*(sql, databaseUrl) {
      const afterWrite: AfterWrite = (message, tools) =>
        message.value === "nack" ? ways["nack"](message, tools) : undefined
      const setting = {
        databaseUrl,
        loop: "runBatches",
        type: "shared",
        maxRedeliverCount: 1_000_000,
        afterWrite
      } as const
      const { send } = yield* startWorker(suite, start, setting)
      yield* Effect.forEach(["a", "nack", "b"], send, { concurrency: "unbounded" })
      const rows = yield* until(sql`SELECT value, count FROM handled ORDER BY value`.values, ({ length }) => length > 1)
      assert.deepStrictEqual(rows, [["a", 0], ["b", 0]])
    })

    test("loses no message when it ignores that its retry message has failed", function*(_, databaseUrl) {
      const afterWrite: AfterWrite = (message, { consumer }) =>
        message.redeliveryCount === 0 ? ignoringFailure(consumer.reconsumeLater(message, "soon")) : undefined
      const { outcome, send } = yield* startWorker(suite, start, {
        databaseUrl,
        loop: "run",
        type: "shared",
        afterWrite
      })
      yield* send("a")
      assert.deepStrictEqual(yield* outcome, { handled: ["a#1"], letters: [] })
    })

    for (const way of ["send", "sendByOutbox"] satisfies Array<keyof Tools>) {
      for (const id of [undefined, ({ value }: Text) => value]) {
        test(
          `gets each copy that it sends to its own topic by ${way} once${id ? ", with the option id" : ""}`,
          function*(sql, databaseUrl) {
            const rounds: Array<number> = []
            // Round 1 comes through the retry topic. Round 2 is declined after its send, so that the send is repeated.
            const afterWrite: AfterWrite = (message, tools) => {
              const round = Number(message.properties["round"] ?? 0)
              const isFirstCall = rounds.push(round) === rounds.indexOf(round) + 1
              if (round === 1 && isFirstCall) return tools.consumer.reconsumeLater(message, 1)
              if (round === 3) return undefined
              const options = Consumer.sentWith(message)
              const properties = { ...options.properties, round: String(round + 1) }
              const sent = tools[way](message.value, { ...options, properties, deliverAfter: 1 })
              return round === 2 && isFirstCall ? andThen(sent, () => tools.consumer.nack(message)) : sent
            }
            const setting = { databaseUrl, loop: "run", type: "shared", id, afterWrite } as const
            const { outcome, send } = yield* startWorker(suite, start, setting)
            yield* Effect.forEach(["a", "a"], send)
            yield* until(sql`SELECT FROM handled`, ({ length }) => length >= 4)
            assert.lengthOf((yield* outcome).handled, 4)
            assert.sameMembers([...new Set(rounds)], [0, 1, 2, 3])
          }
        )
      }
    }
  })
})
