/** A reader of classic topics resumes at the text of a checkpoint with exactly the unread messages. */
import { assert, describe } from "@effect/vitest"
import { Effect, type Scope, Stream } from "effect"
import { Checkpoint, MessageId, Producer, type PulsarClient, Reader, type Topic } from "../../src/index.ts"
import type { Admin } from "../pulsar/admin.ts"
import { type Log, logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { across, numbers, readAll, readN, values } from "./continuity.ts"
import { keptTopic, missesOnce } from "./missed.ts"
import { idOf, needs, rawProducer, testOn, textTopic } from "./support.ts"

type Options = Reader.Options<string>

/** The checkpoint as a later process gets it. */
const stored = (reader: Reader.Reader<string>) =>
  Effect.flatMap(reader.checkpoint, (it) => Effect.fromResult(Checkpoint.fromText(Checkpoint.toText(it))))

/** Reads some messages with a reader of its own. A Stream takes more from the queue than it emits. */
const visit = Effect.fnUntraced(function*(options: Options, count: number) {
  const reader = yield* Reader.make(options)
  const read = count === 0 ? [] : values(yield* Stream.runCollect(Stream.take(reader.messagesToEnd, count)))
  return { read, start: yield* stored(reader) }
}, Effect.scoped)

const rest = (options: Options) => Effect.scoped(Effect.flatMap(Reader.make(options), readAll))

/** Reads to the end, with a new reader after every `step` messages. */
const inSteps = Effect.fnUntraced(function*(options: Options, step: number) {
  const all: Array<string> = []
  for (let { start } = options; all.length < 200;) {
    const next = yield* visit({ ...options, start }, step)
    if (next.read.length === 0) break
    all.push(...next.read)
    start = next.start
  }
  return all
})

const sendTo = (topic: Topic.Topic<string>, all: ReadonlyArray<string>) =>
  Effect.scoped(Effect.flatMap(Producer.make({ topic }), (producer) => producer.sendAll(all)))

export const checkpoints = (name: string, getBroker: () => Broker, getAdmin: () => Admin) =>
  describe(name, () => {
    const inBroker = testOn(getBroker)
    const test = (
      title: string,
      body: (
        log: Log,
        broker: Broker
      ) => Generator<Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>, void, never>
    ) => inBroker(title, (broker) => logged((log) => Effect.gen(() => body(log, broker))))

    const partitioned = Effect.fnUntraced(function*(broker: Broker, count: number) {
      const topic = textTopic()
      yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, count))
      const put = (partition: number, all: ReadonlyArray<string>) =>
        sendTo({ ...topic, name: `${topic.name}-partition-${partition}` }, all)
      return { put, topic }
    })

    test(
      "each checkpoint resumes with the rest, over topics and partitions, and inside batches",
      function*(log, broker) {
        const [{ put, topic }, other] = [yield* partitioned(broker, 3), textTopic()]
        const lists = [numbers(7), numbers(7, 10), numbers(5, 20)]
        yield* Effect.all([put(0, lists[0].slice(0, 6)), put(0, ["6"]), put(2, lists[1]), sendTo(other, lists[2])])
        const all = yield* inSteps({ topic: [topic, other], start: "earliest", inclusive: true }, 3)
        assert.deepStrictEqual(lists.map((list) => all.filter((it) => list.includes(it))), lists)
        assert.deepStrictEqual(log.codes(), [])
      }
    )

    test("a checkpoint keeps the start of a partition from which nothing was read", function*(log, broker) {
      const { put, topic } = yield* partitioned(broker, 2)
      const [id] = yield* put(0, ["old"])
      const { publishTime } = yield* (yield* Reader.make({ topic, start: "earliest" })).readNext
      const starts: Array<Options["start"]> = [
        "latest",
        new Date(publishTime + 1),
        ({ partition }) => partition === 0 ? idOf(id) : "earliest"
      ]
      const visits = yield* Effect.forEach(starts, (start) => visit({ topic, start }, 0))
      yield* Effect.all([put(0, ["a"]), put(1, ["b"])])
      for (const { start } of visits) assert.sameMembers(yield* rest({ topic, start }), ["a", "b"])
      assert.deepStrictEqual(log.codes(), [])
    })

    test("a seek goes back and forth between checkpoints, and the next checkpoint follows it", function*(log) {
      const topic = textTopic()
      yield* sendTo(topic, numbers(9))
      const reader = yield* Reader.make({ topic, start: "earliest" })
      const marks = [yield* stored(reader)]
      for (let i = 0; i < 3; i++) marks.push(yield* Effect.andThen(readN(reader, 3), stored(reader)))
      for (const at of [1, 3, 0, 2]) {
        yield* reader.seek(marks[at], { inclusive: true })
        const expected = numbers(9).slice(3 * at)
        assert.deepStrictEqual(yield* rest({ topic, start: yield* stored(reader) }), expected)
        assert.deepStrictEqual(yield* readAll(reader), expected)
      }
      yield* Effect.all([reader.seek("earliest"), reader.seek("latest")])
      const start = yield* stored(reader)
      yield* sendTo(topic, ["new"])
      assert.deepStrictEqual([yield* rest({ topic, start }), log.codes()], [["new"], []])
    })

    test("a new partition is read from its beginning, and a reader that lacks it refuses a seek", function*(_, broker) {
      const { put, topic } = yield* partitioned(broker, 1)
      const old = yield* Reader.make({ topic, start: "latest", partitionUpdateInterval: Infinity })
      const before = yield* stored(old)
      const following = yield* Reader.make({ topic, start: before, partitionUpdateInterval: 100 })
      yield* Effect.promise(() => broker.setPartitions(topic.name, 2))
      yield* put(1, ["a", "b"])
      assert.deepStrictEqual([yield* rest({ topic, start: before }), yield* readN(following, 1)], [["a", "b"], ["a"]])

      const after = yield* stored(following)
      assert.deepStrictEqual(yield* rest({ topic, start: after }), ["b"])
      const { message, reason } = yield* Effect.flip(old.seek(after))
      assert.strictEqual(reason._tag, "InvalidConfigError")
      assert.include(message, "-partition-1")
      yield* put(0, ["c"])
      assert.deepStrictEqual(yield* readAll(old), ["c"])
    })

    test("a checkpoint between interleaved chunks loses and repeats no message", function*(log, broker) {
      const topic = textTopic()
      const [one, two] = [yield* rawProducer(broker, topic.name, "one"), yield* rawProducer(broker, topic.name, "two")]
      const [a, b, c] = [["a", "a", "a"], ["b", "b"], ["c", "c"]]
      yield* Effect.all([one.chunk("a", 0, a), two.chunk("b", 0, b), one.chunk("a", 1, a), two.chunk("b", 1, b)])
      yield* Effect.all([
        two.plain("x"),
        one.chunk("a", 2, a),
        two.chunk("c", 0, c),
        two.chunk("c", 1, c),
        one.plain("y")
      ])
      assert.deepStrictEqual(yield* inSteps({ topic, start: "earliest" }, 1), ["bb", "x", "aaa", "cc", "y"])
      assert.deepStrictEqual(log.codes(), [])
    })

    test("a checkpoint outlasts an unload, and ends a terminated topic", function*(log, broker) {
      const { put, topic, unload } = yield* keptTopic(getAdmin)
      yield* put(numbers(3))
      const reader = yield* Reader.make({ topic, start: "earliest" })
      yield* Effect.all([readN(reader, 1), across(reader, unload), put(["3"])])
      yield* Effect.promise(() => broker.terminate(topic.name))
      assert.deepStrictEqual(yield* inSteps({ topic, start: yield* stored(reader) }, 2), ["1", "2", "3"])
      yield* readAll(reader)
      const atEnd = yield* Reader.make({ topic, start: yield* stored(reader) })
      assert.deepStrictEqual(yield* Stream.runCollect(atEnd.messages), [])
      // Only the producer warns, because it has failed.
      assert.deepStrictEqual(log.codes().filter((code) => code !== "failed_for_good"), [])
    })

    test("a checkpoint resumes inside a compacted topic whose ledger is deleted", function*(log) {
      const { put, topic, trim, unload } = yield* keptTopic(getAdmin)
      const [id] = yield* put(["a", "b", "a", "c"])
      yield* Effect.all([Effect.promise(() => getAdmin().compact(topic.name)), unload, put(["d"]), trim(4, id)])
      const all = yield* inSteps({ topic, start: "earliest", readCompacted: true }, 1)
      assert.deepStrictEqual([all, log.codes()], [["b", "a", "c", "d"], []])
    })

    for (const isTrimmed of [false, true]) {
      test(
        `a checkpoint at an empty ledger is a start and a seek's target, with isTrimmed ${isTrimmed}`,
        function*(log) {
          const { put, topic, trim, unload } = yield* keptTopic(getAdmin)
          const [id] = yield* put(["old"])
          yield* Effect.all([unload, isTrimmed ? trim(1, id) : Effect.void])
          const starts: Array<Checkpoint.Checkpoint> = []
          // On a trimmed topic "latest" can be the deleted message, after which a reader is always in doubt.
          for (const from of [isTrimmed ? "earliest" : "latest", new Date(Date.now() + 1)] as const) {
            starts.push((yield* visit({ topic, start: from }, 0)).start)
          }
          // A reader also gets to the start of the empty ledger after a loss. Only a real broker lists that ledger.
          const { ledgers } = yield* Effect.promise(() => getAdmin().internalStats(topic.name))
          for (const { ledgerId } of ledgers.filter((it) => BigInt(it.ledgerId) > id.ledgerId)) {
            starts.push(
              Checkpoint.ofPartitions(new Map([[topic.name, new MessageId.MessageId(BigInt(ledgerId), -1n)]]))
            )
          }
          const resume = (expected: ReadonlyArray<string>) =>
            Effect.forEach(
              starts,
              Effect.fnUntraced(function*(start) {
                const seeker = yield* Reader.make({ topic, start: "latest" })
                yield* seeker.seek(start)
                assert.deepStrictEqual([yield* rest({ topic, start }), yield* readAll(seeker)], [expected, expected])
              }, Effect.scoped)
            )
          yield* Effect.all([resume([]), put(["new"]), resume(["new"])])
          assert.deepStrictEqual(log.codes(), [])
        }
      )
    }

    for (const newer of [[], ["new"]]) {
      test(
        `a deleted checkpoint fails once if the loss is certain, with ${newer.length} newer messages`,
        function*(log) {
          yield* needs("3.2.3", "a reader is never certain of a loss")
          const { put, topic, trim, unload } = yield* keptTopic(getAdmin)
          const [id] = yield* sendTo(topic, numbers(3))
          const inside = yield* visit({ topic, start: "earliest" }, 2)
          const atEnd = yield* visit({ topic, start: "earliest" }, 3)
          yield* Effect.all([put(["lost"]), unload, put(newer), trim(2, idOf(id))])

          assert.deepStrictEqual(yield* rest({ topic, start: atEnd.start }), newer)
          assert.deepStrictEqual(log.codes(), ["reader_missed_messages"])
          // A loss that only warns gives a read nothing, so a loop of `hasNext` and `readNext` would wait for ever.
          assert.strictEqual(yield* (yield* Reader.make({ topic, start: atEnd.start })).hasNext, newer.length > 0)
          for (const [{ start }, onMissed] of [[inside, "fail"], [atEnd, "failInDoubt"]] as const) {
            const reader = yield* Reader.make({ topic, start, onMissed })
            const unreported = yield* stored(reader)
            yield* missesOnce(reader)
            yield* missesOnce(yield* Reader.make({ topic, start: unreported, onMissed }))
            assert.deepStrictEqual(yield* rest({ topic, start: yield* stored(reader), onMissed: "failInDoubt" }), newer)
            assert.deepStrictEqual(yield* readAll(reader), newer)
          }
        }
      )
    }
  })
