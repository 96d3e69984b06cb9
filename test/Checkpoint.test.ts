/** The text of a checkpoint, and what a reader refuses. `conformance/checkpoints.ts` resumes at one. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Result, Stream } from "effect"
import { Checkpoint, Codec, MessageId, Producer, Reader, Topic } from "../src/index.ts"
import * as Promises from "../src/promises.ts"
import { startTestBroker } from "../src/testing/promises.ts"
import { program } from "./Warnings/support.ts"

const name = "persistent://public/default/t"
const topicOf = (name: string) => Topic.make(name, { codec: Codec.string })
const topic = topicOf(name)

const at = (partitions: Record<string, MessageId.MessageId>) =>
  Checkpoint.ofPartitions(new Map(Object.entries(partitions)))

const classic = at({
  [`${name}-partition-0`]: new MessageId.MessageId(12n, 3n, 0, 4, 50),
  [`${name}-partition-1`]: MessageId.earliest,
  [`${name}-partition-2`]: new MessageId.MessageId(14n, 2n ** 64n - 1n, 2),
  [`${name}é`]: new MessageId.MessageId(15n, 9n, -1, -1, 0, undefined, { ledgerId: 13n, entryId: 7n })
})
const scalable = Checkpoint.make(new Map([[3, new MessageId.MessageId(5n, 6n, -1, -1, 0, undefined, undefined, 3)]]))

const whyNot = (text: string) => Result.getOrThrow(Result.flip(Checkpoint.fromText(text))).message

describe("the text of a checkpoint", () => {
  describe.each(Object.entries({ classic, scalable, latest: Checkpoint.make("latest") }))("%s", (_, checkpoint) => {
    const text = Checkpoint.toText(checkpoint)

    it("needs no escaping, and gives the same positions", () => {
      assert.match(text, /^[\w-]+$/)
      assert.deepStrictEqual(Result.getOrThrow(Checkpoint.fromText(text)), checkpoint)
      assert.deepStrictEqual(Result.getOrThrow(Checkpoint.fromBytes(Checkpoint.toBytes(checkpoint))), checkpoint)
    })

    it("is refused after any cut, and with any character changed, added or left out", () => {
      const characters = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_+/= \né", ""]
      const damaged = new Set<string>()
      for (let i = 0; i <= text.length; i++) {
        damaged.add(text.slice(0, i)).add(text.slice(i))
        for (const it of characters) damaged.add(text.slice(0, i) + it + text.slice(i + 1))
        for (const it of "A= ") damaged.add(text.slice(0, i) + it + text.slice(i))
      }
      damaged.delete(text)
      assert.deepStrictEqual([...damaged].filter((it) => !whyNot(it).includes("cut or changed")), [])
    })
  })

  it("no beginning of the bytes is a checkpoint, and nothing may follow them", () => {
    const bytes = Checkpoint.toBytes(classic)
    for (let i = 0; i < bytes.length; i++) assert.isTrue(Result.isFailure(Checkpoint.fromBytes(bytes.subarray(0, i))))
    assert.isTrue(Result.isFailure(Checkpoint.fromBytes(Uint8Array.of(...bytes, 0))))
  })

  it("a position that no reader gives is refused, although its checksum is right", () => {
    const ids = [
      MessageId.latest,
      new MessageId.MessageId(1n, -2n),
      new MessageId.MessageId(1n, 1n, -1, -1, 0, undefined, { ledgerId: 2n, entryId: 0n })
    ]
    for (const it of [at({}), ...ids.map((id) => at({ [name]: id }))]) {
      assert.include(whyNot(Checkpoint.toText(it)), "unknown")
    }
    // One topic "t" with the id 1:1:-1:0, in a batch of 2 or of 2^31 - 1 messages.
    const withSize = (id: string) => Checkpoint.fromBytes(Buffer.from(`8000010001740001${id}`, "hex"))
    assert.isTrue(Result.isSuccess(withSize("00080801100120003002")))
    assert.isTrue(Result.isFailure(withSize("000c08011001200030ffffffff07")))
  })

  it("has a limit, which both directions keep", () => {
    const wide = (length: number) =>
      at(Object.fromEntries(
        Array.from({ length }, (_, i) => [`${name}-partition-${i}`, new MessageId.MessageId(123456n, 12345n, i)])
      ))
    assert.isBelow(Checkpoint.toText(wide(100)).length, 2000)
    assert.strictEqual(Result.getOrThrow(Checkpoint.fromText(Checkpoint.toText(wide(10_000)))).partitions!.size, 10_000)
    assert.throws(() => Checkpoint.toText(wide(20_000)), /use toBytes/)
    assert.include(whyNot("A".repeat(262_145)), "more than 262144 characters")
    assert.include(whyNot(undefined as never), "no string")
  })
})

describe("a reader", () => {
  const id = new MessageId.MessageId(1n, 1n)
  const refusal = (options: Reader.Options<string>) =>
    Effect.map(Effect.flip(Reader.make(options)), ({ message, reason }) => {
      assert.strictEqual(reason._tag, "InvalidConfigError")
      return message
    })

  it.effect(
    "refuses the checkpoint of another topic before it connects",
    program(function*(_, broker) {
      assert.include(yield* refusal({ topic, start: at({ [name]: id, [`${name}2`]: id }) }), `"${name}2"`)
      const partition = topicOf(`${name}-partition-0`)
      assert.include(yield* refusal({ topic: partition, start: at({ [`${name}-partition-1`]: id }) }), "partition-1")
      assert.include(yield* refusal({ topic, start: scalable }), "of a scalable topic")
      assert.include(
        yield* refusal({ topic: topicOf("topic://public/default/t"), start: classic }),
        "of classic topics"
      )
      assert.notInclude(yield* refusal({ topic, start: at({ "a\nb": id }) }), "\n")
      assert.strictEqual(broker.connectionCount, 0)
    })
  )

  it.effect(
    "refuses a partition that its topic lacks before it subscribes",
    program(function*(_, broker) {
      broker.createPartitionedTopic(name, 2)
      for (const lacking of [`${name}-partition-2`, name]) {
        assert.include(yield* refusal({ topic, start: at({ [lacking]: id }) }), `"${lacking}"`)
      }
      assert.notInclude(broker.commands.map(({ type }) => type), "SUBSCRIBE")
    })
  )

  it.effect(
    "has no checkpoint on a non-persistent topic",
    program(function*() {
      const reader = yield* Reader.make({ topic: topicOf("non-persistent://public/default/t"), start: "latest" })
      assert.include((yield* Effect.flip(reader.checkpoint)).message, "stores no messages")
    })
  )

  const resumed = Effect.fnUntraced(function*(reader: Reader.Reader<string>) {
    const next = yield* Reader.make({ topic, start: yield* reader.checkpoint, onUndecodable: "skip" })
    return (yield* Stream.runCollect(next.deliveriesToEnd)).map(({ messageId }) => messageId)
  })

  it.effect(
    "moves its checkpoint back for the messages that an overtaken Stream gives back",
    program(function*() {
      const producer = yield* Producer.make({ topic })
      const ids = yield* producer.sendAll(["a", "b", "c"])
      const reader = yield* Reader.make({ topic, start: "earliest" })
      yield* Stream.runForEach(
        Stream.take(reader.messages, 1),
        () =>
          Effect.andThen(producer.send("d"), Effect.map(reader.readNext, ({ value }) => assert.strictEqual(value, "d")))
      )
      assert.deepStrictEqual((yield* resumed(reader)).slice(0, 2).map(String), ids.slice(1).map(String))
    })
  )

  it.effect(
    "keeps its checkpoint before a message that awaits its key",
    program(function*(_, broker) {
      const producer = yield* Producer.make({ topic })
      yield* producer.send("a")
      const encrypted = { encryptionKeys: [{ key: "k", value: Buffer.alloc(256) }], encryptionParam: Buffer.alloc(12) }
      broker.publishRaw(name, { ...broker.entries(name)[0].metadata, ...encrypted }, Buffer.alloc(32))
      yield* producer.send("c")
      const encryption = { keys: { privateKey: () => Effect.fail("no key") } }
      const reader = yield* Reader.make({ topic, start: "earliest", encryption })
      assert.deepStrictEqual([(yield* reader.readNext).value, (yield* reader.readNext).value], ["a", "c"])
      assert.strictEqual((yield* reader.checkpoint).partitions!.get(name)!.entryId, broker.entries(name)[0].entryId)
    })
  )

  it("with promises, has the checkpoint of each turn of a loop", async () => {
    await using broker = await startTestBroker()
    await using client = new Promises.Client({ serviceUrl: broker.serviceUrl })
    const topic = Promises.Topic.make(name, { codec: Promises.Codec.string })
    await (await client.createProducer({ topic })).sendAll(["a", "b", "c"])
    const reader = await client.createReader({ topic, start: "earliest" })
    const texts: Array<string> = []
    for await (const _ of reader.messagesToEnd()) texts.push(Promises.Checkpoint.toText(reader.checkpoint()))
    const later = await client.createReader({ topic, start: Promises.Checkpoint.fromText(texts[0]) })
    await reader.seek(Promises.Checkpoint.fromText(texts[1]))
    assert.deepStrictEqual([(await later.readNext()).value, (await reader.readNext()).value], ["b", "c"])
    assert.throws(() => Promises.Checkpoint.fromText(texts[0].slice(1)), /cut or changed/)
  })
})
