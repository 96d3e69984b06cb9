/**
 * Transactions whose connection breaks, on the TestBroker and on a real Pulsar.
 */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Fiber } from "effect"
import type { Consumer } from "../../src/index.ts"
import type { CommandEndTxn } from "../../src/Protocol/PulsarApiGenerated.js"
import { eventually } from "../support/eventually.ts"
import { committed, contentOf, pipeline, valuesOf } from "../Transaction/support.ts"
import { type Tap, tappedTestOn } from "../Transaction/tap.ts"
import type { Broker } from "./broker.ts"
import { allAcked, needs } from "./support.ts"

const ends = (wire: Tap, count: number) =>
  eventually("ended transactions", async () => wire.commands("END_TXN_RESPONSE").length, (n) => n >= count)

/** A loop that moves messages of one key, one entry in each transaction. It has committed "0". */
const warmLoop = Effect.fnUntraced(function*(wire: Tap, options: Partial<Consumer.Options<string>>) {
  const line = yield* pipeline(options)
  yield* Effect.forkScoped(
    line.consumer.runTransactions((messages) => line.producer.sendAll(valuesOf(messages)), { maxMessages: 1 })
  )
  const feed = (...values: ReadonlyArray<string>) =>
    Effect.forEach(values, (value) => line.source.send(value, { key: "k" }))
  yield* feed("0")
  yield* ends(wire, 1)
  return { ...line, feed }
})

export const cutTransactions = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = tappedTestOn(getBroker)

    for (const type of ["exclusive", "failover", "keyShared", "shared"] as const) {
      const expect = Effect.fnUntraced(function*(broker: Broker, line: Effect.Success<ReturnType<typeof warmLoop>>) {
        yield* allAcked(broker, line.input.name)
        const content = yield* contentOf(line.output)
        assert.deepStrictEqual(type === "shared" ? content.sort() : content, ["0", "1", "2"])
      })

      test(`${type}: an acknowledgement that arrives long after the cut withholds nothing`, function*(broker, wire) {
        const line = yield* warmLoop(wire, { type })
        const stranded = wire.strandAt("ACK")
        yield* Effect.forkScoped(Effect.flatMap(stranded, (arrive) =>
          // On Exclusive, a right client ends no transaction while the broker has the old connection.
          Effect.map(Effect.timeoutOption(ends(wire, 2), "2 seconds"), arrive)))
        yield* line.feed("1")
        yield* stranded
        yield* ends(wire, 2)
        yield* line.feed("2")
        yield* expect(broker, line)
      })

      test(`${type}: later messages wait for an acknowledgement whose answer is lost`, function*(broker, wire) {
        const line = yield* warmLoop(wire, { type })
        const held = wire.hold("ADD_SUBSCRIPTION_TO_TXN")
        yield* line.feed("1", "2")
        const release = yield* held
        wire.cutAt("ACK_RESPONSE")
        // A slow abort gives the later message time to overtake.
        wire.onEach("END_TXN", (forward) => setTimeout(forward, 300))
        release()
        yield* expect(broker, line)
      })

      test(`${type}: a cut between two acknowledgements doesn't wait for the time to live`, function*(broker, wire) {
        const line = yield* pipeline({ type })
        yield* Effect.forEach(["0", "1", "2"], (value) => line.source.send(value, { key: "k" }))
        let count = 0
        // Of the three commands, only the first arrives, and its answer is lost.
        wire.onEach("ACK", (forward) => ![2, 3].includes(++count) && forward())
        wire.cutAt("ACK_RESPONSE")
        const move = (messages: ReadonlyArray<{ readonly value: string }>) => line.producer.sendAll(valuesOf(messages))
        yield* Effect.forkScoped(line.consumer.runTransactions(move, { maxMessages: 3, maxWait: "1 second" }))
        yield* expect(broker, line)
      })
    }

    const shapes = { "a message": ["1"], "a batch": ["1", "2"], "a chunked message": ["1".repeat(6_000_000)] }
    for (const [shape, values] of Object.entries(shapes)) {
      for (const when of ["before", "after"]) {
        test(`${shape} is handled again that comes back ${when} a commit is inferred`, function*(broker, wire) {
          yield* needs("3.2", "an operator can't abort a transaction")
          const { consumer, input, output, producer, source } = yield* pipeline()
          yield* source.sendAll(values)
          // The consumer remembers its acknowledgements only for entries that were redelivered.
          for (const _ of values) yield* consumer.nack(yield* consumer.receive)
          const { transactions } = wire.client.internals.clusters.link.coordinators
          const lost = yield* Deferred.make<CommandEndTxn>()
          wire.onEach("END_TXN", (_, __, { command }) => Deferred.doneUnsafe(lost, Effect.succeed(command.endTxn!)))
          yield* Effect.forkScoped(consumer.runTransactions((messages) => producer.sendAll(valuesOf(messages))))
          const { txnidLeastBits, txnidMostBits } = yield* Deferred.await(lost)
          const copies: Array<() => void> = []
          wire.onEach("MESSAGE", (forward) => when === "after" ? copies.push(forward) : forward())
          yield* Effect.promise(() => broker.abortTransaction(txnidMostBits.low, txnidLeastBits.low))
          wire.onEach("END_TXN")
          yield* ends(wire, 1)
          yield* eventually("the outcome", async () => transactions.size, (size) => size === 0 || when === "before")
          wire.onEach("MESSAGE")
          for (const forward of copies) forward()
          yield* allAcked(broker, input.name)
          const lengths = (all: ReadonlyArray<string>) => all.map((value) => `${value[0]} ${value.length}`)
          assert.deepStrictEqual(lengths(yield* contentOf(output)), lengths(values))
        }, { operationTimeout: "3 seconds" })
      }
    }

    test("a transaction that is interrupted while it begins is aborted when its id arrives", function*(_, wire) {
      const held = wire.hold("NEW_TXN_RESPONSE")
      const working = yield* Effect.forkChild(committed(Effect.die("the work has begun")))
      const release = yield* held
      yield* Fiber.interrupt(working)
      release()
      yield* ends(wire, 1)
      assert.deepStrictEqual(wire.commands("END_TXN").map(({ endTxn }) => endTxn!.txnAction), [1])
    })
  })
