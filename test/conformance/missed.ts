/** A reader whose unread messages the broker has deleted says so, also where no answer of the broker proves the loss. */
import { assert, describe } from "@effect/vitest"
import { Effect, type Scope, Stream } from "effect"
import { Producer, PulsarClient, Reader, TableView } from "../../src/index.ts"
import type { Admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { type Tap, tap } from "../Transaction/tap.ts"
import { type Log, logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { across, behindAddress, numbers, readAll, readN } from "./continuity.ts"
import { idOf, isBefore, needs, testOn, textTopic } from "./support.ts"

const code = "reader_missed_messages"

/** A topic whose subscription stands in for a retention. `trim` ends that ledger by ledger. */
export const keptTopic = (getAdmin: () => Admin) => Effect.gen(function*() {
  yield* needs("3.0", "a topic can't be trimmed on request")
  const [api, topic] = [getAdmin(), textTopic()]
  yield* Effect.promise(() => api.createSubscription(topic.name, "keeper", "earliest"))
  const producer = yield* Producer.make({ topic, batching: false })
  const put = (keys: ReadonlyArray<string>) =>
    Effect.map(producer.sendAll(keys, (key) => ({ key })), (ids) => ids.map(idOf))
  const stats = () =>
    api.request("POST", `${topic.name.replace("://", "/")}/trim`).catch(() => {})
      .then(() => api.internalStats(topic.name))
  const release = (count: number) =>
    Effect.promise(() => api.run(({ subscriptions }) => subscriptions.skip(topic.name, "keeper", count)))
  return {
    topic,
    put,
    unload: Effect.promise(() => api.unload(topic.name)),
    /** Releases this many further messages, and waits until the ledger of `id` is deleted. */
    trim: (count: number, id: { readonly ledgerId: bigint }) =>
      Effect.andThen(
        release(count),
        eventually("trimmed", stats, ({ ledgers }) => ledgers.every((it) => BigInt(it.ledgerId) > id.ledgerId))
      )
  }
})

/** The next read fails for deleted messages, before it gives any. */
export const missesOnce = (reader: Reader.Reader<string>) =>
  Effect.map(
    Effect.flip(Stream.runHead(reader.messagesToEnd)),
    ({ reason }) => assert.strictEqual(reason._tag, "MessagesMissedError")
  )

export const missed = (name: string, getBroker: () => Broker, getAdmin: () => Admin, isReal: boolean) =>
  describe(name, () => {
    const inBroker = testOn(getBroker)
    const test = (
      title: string,
      body: (
        log: Log,
        broker: Broker
      ) => Generator<Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>, void, never>
    ) => inBroker(title, (broker) => logged((log) => Effect.gen(() => body(log, broker))))

    const kept = keptTopic(getAdmin)

    for (const readCompacted of [false, true]) {
      const how = `with readCompacted ${readCompacted}`

      for (const newer of [[], ["new"]]) {
        test(
          `a start or seek at a deleted id is reported, with ${newer.length} newer messages and ${how}`,
          function*(log) {
            const { put, topic, trim, unload } = yield* kept
            const [id] = yield* put(numbers(21))
            yield* Effect.all([unload, put(newer), trim(21, id)])
            const seeker = yield* Reader.make({ topic, start: "earliest", readCompacted })
            assert.deepStrictEqual([yield* readAll(seeker), log.codes()], [newer, []])
            for (const inclusive of [false, true]) {
              yield* logged(Effect.fnUntraced(function*(log) {
                const reader = yield* Reader.make({ topic, start: id, inclusive, readCompacted })
                if (inclusive && !readCompacted && !(yield* isBefore("3.2.3"))) yield* missesOnce(reader)
                assert.deepStrictEqual([yield* readAll(reader), log.codes()], [newer, [code]])
              }))
            }
            yield* seeker.seek(id)
            assert.deepStrictEqual([yield* readAll(seeker), [...new Set(log.codes())]], [newer, [code]])
            yield* seeker.seek(id, { inclusive: true })
            if (!readCompacted && !(yield* isBefore("3.2.3"))) yield* missesOnce(seeker)
            assert.deepStrictEqual(yield* readAll(seeker), newer)

            const atLast = yield* Reader.make({ topic, start: "latest", inclusive: true, readCompacted })
            assert.deepStrictEqual(yield* readAll(atLast), newer)

            const skipping = yield* Reader.make({ topic, start: id, inclusive: true, readCompacted, onMissed: "skip" })
            const strict = yield* Reader.make({ topic, start: id, readCompacted, onMissed: "failInDoubt" })
            yield* missesOnce(strict)
            assert.deepStrictEqual([yield* readAll(skipping), yield* readAll(strict)], [newer, newer])
          }
        )

        test(
          `a start at a stored ledger's end doesn't warn, with ${newer.length} newer messages and ${how}`,
          function*(log) {
            const { put, topic, unload } = yield* kept
            const [first, last] = yield* put(["a", "b"])
            yield* Effect.all([unload, unload, put(newer)])
            assert.deepStrictEqual(yield* readAll(yield* Reader.make({ topic, start: last, readCompacted })), newer)
            const whole = yield* Reader.make({ topic, start: first, inclusive: true, readCompacted })
            assert.deepStrictEqual([yield* readAll(whole), log.codes()], [["a", "b", ...newer], []])
          }
        )
      }

      test(`a reader warns of what was sent and deleted during its outage, ${how}`, function*(log, broker) {
        const { put, topic, trim, unload } = yield* kept
        const { pointTo, use } = yield* behindAddress(broker.serviceUrl)
        const reader = yield* use(Reader.make({ topic, start: "earliest", readCompacted }))
        const [id] = yield* put(["read"])
        yield* readN(reader, 1)
        const outage = [
          pointTo(undefined),
          put(["lost"]),
          unload,
          put(["new"]),
          trim(2, id),
          pointTo(broker.serviceUrl)
        ]
        yield* across(reader, Effect.all(outage))
        assert.deepStrictEqual(yield* readAll(reader), ["new"])
        assert.include(log.codes(), code)
      })
    }

    if (isReal) {
      test(
        "a reader warns of what was sent and deleted while it was long away after an unload",
        function*(log, broker) {
          const { put, topic, trim, unload } = yield* kept
          const link = yield* tap(broker.serviceUrl)
          const reader = yield* Effect.provideService(
            Reader.make({ topic, start: "earliest" }),
            PulsarClient.PulsarClient,
            link.client
          )
          const [id] = yield* put(["read"])
          yield* readN(reader, 1)
          const held = link.hold("LOOKUP")
          yield* unload
          const release = yield* held
          // A shorter absence is that of a healthy unload.
          yield* Effect.all([
            Effect.all([put(["lost"]), unload, put(["new"]), trim(2, id)]),
            Effect.sleep("5100 millis")
          ], { concurrency: 2 })
          release()
          assert.deepStrictEqual(yield* readN(reader, 1), ["new"])
          assert.include(log.codes(), code)
        }
      )
    }

    /** Three ledgers of 10 messages, and a client whose commands the test can hold. */
    const backlog = Effect.fnUntraced(function*(broker: Broker) {
      const { put, topic, trim, unload } = yield* kept
      const ledger = (start: number) => Effect.map(Effect.tap(put(numbers(10, start)), unload), ([id]) => id)
      const [first, second] = [yield* ledger(0), yield* ledger(10), yield* put(numbers(10, 20))]
      const link = yield* tap(broker.serviceUrl)
      const use = Effect.provideService(PulsarClient.PulsarClient, link.client)
      const options = { topic, start: "earliest", readCompacted: true, receiverQueueSize: 1, onMissed: "skip" } as const
      const isSent = eventually("a full queue", () => link.commands("MESSAGE").length > 0)
      return { isSent, link, options, trimFirst: trim(10, first), trimSecond: trim(11, second), use }
    })

    const untilLast = (reader: Reader.Reader<string>) =>
      Stream.runCollect(Stream.takeUntil(Stream.map(reader.messages, ({ value }) => value), (it) => it === "29"))

    describe("a slow reader warns of a trim", () => {
      // Pulsar 4.0.8 often keeps the second ledger while the reader stands in it.
      if (!isReal) {
        test("that goes on while the reader asks about it", function*(log, broker) {
          const { isSent, link, options, trimFirst, trimSecond, use } = yield* backlog(broker)
          const reader = yield* use(Reader.make(options))
          yield* Effect.all([isSent, trimFirst])
          const asked = link.hold("SUBSCRIBE")
          const [values] = yield* Effect.all([
            readN(reader, 2),
            Effect.flatMap(asked, (release) => Effect.map(trimSecond, release))
          ], { concurrency: 2 })
          assert.notInclude(values, "1")
          assert.include(log.codes(), code)
        })
      }

      test("although the broker had permits", function*(log, broker) {
        const { link, options, trimFirst, use } = yield* backlog(broker)
        // The last of the first four messages arrives after the reader has granted more, and the broker is slow to get that grant.
        let [count, deliverLast] = [0, () => {}]
        link.onEach("MESSAGE", (forward) => ++count === 4 ? deliverLast = forward : forward())
        const reader = yield* use(Reader.make({ ...options, receiverQueueSize: 4 }))
        yield* eventually("four messages", () => count === 4)
        const grants: Array<() => void> = []
        link.onEach("FLOW", (forward) => grants.push(forward))
        yield* Effect.all([readN(reader, 3), eventually("a grant", () => grants.length > 0), trimFirst])
        link.onEach("FLOW")
        for (const forward of [deliverLast, ...grants]) forward()
        assert.notInclude(yield* untilLast(reader), "9")
        assert.include(log.codes(), code)
      })

      // A session waits five seconds for the answer after a subscribe, which is too long for the quick tests.
      if (!isReal) return

      /** Drops the question that follows the next subscribe with such a name. */
      const dropQuestion = (link: Tap, name: RegExp) =>
        link.onEach("SUBSCRIBE", (forward, _, { command }) => {
          if (name.test(command.subscribe!.subscription)) {
            link.onEach("GET_LAST_MESSAGE_ID", () => link.onEach("GET_LAST_MESSAGE_ID"))
            link.onEach("SUBSCRIBE")
          }
          forward()
        })

      for (const [which, name] of [["first subscribe", /./], ["resubscribe", /again/]] as const) {
        // Only a compacted read from the beginning starts without an answer.
        for (const readCompacted of which === "resubscribe" ? [false, true] : [true]) {
          test(
            `if the question after its ${which} times out, with readCompacted ${readCompacted}`,
            function*(log, broker) {
              const { isSent, link, options, trimFirst, use } = yield* backlog(broker)
              dropQuestion(link, name)
              const reader = yield* use(Reader.make({ ...options, readCompacted }))
              yield* Effect.all([isSent, trimFirst])
              assert.notInclude(yield* untilLast(reader), "9")
              assert.include(log.codes(), code)
            }
          )
        }

        test(`in a table view, if the question after its ${which} times out`, function*(log, broker) {
          const { link, options: { topic }, trimFirst, use } = yield* backlog(broker)
          dropQuestion(link, name)
          const first = link.hold("MESSAGE")
          const [view] = yield* Effect.all([
            use(TableView.make({ topic, receiverQueueSize: 1 })),
            Effect.flatMap(first, (release) => Effect.map(trimFirst, release))
          ], { concurrency: 2 })
          assert.isUndefined(yield* view.get("9"))
          assert.include(log.codes(), code)
        })
      }

      test("if the broker refuses its temporary subscriptions", function*(log, broker) {
        const { isSent, options, options: { topic }, trimFirst, use } = yield* backlog(broker)
        const reader = yield* use(Reader.make(options))
        yield* Effect.promise(() => getAdmin().request("POST", `${topic.name.replace("://", "/")}/maxConsumers`, 1))
        const another = Effect.scoped(Reader.make({ topic, start: "latest" }))
        yield* Effect.repeat(Effect.isFailure(Effect.timeout(another, "2 seconds")), { until: (isFull) => isFull })
        yield* Effect.all([isSent, trimFirst])
        assert.notInclude(yield* untilLast(reader), "9")
        assert.include(log.codes(), code)
      })
    })
  })
