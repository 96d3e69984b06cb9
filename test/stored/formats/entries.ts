/**
 * The entries on a topic: batches, chunks, encrypted messages, the mark after a broken upload, and letters.
 */
import { Effect, Redacted, Stream } from "effect"
import { TestClock } from "effect/testing"
import assert from "node:assert/strict"
import { createPublicKey } from "node:crypto"
import { readFileSync } from "node:fs"
import { Codec, Consumer, Encryption, type Message, type Producer } from "../../../src/index.ts"
import { type Build, format } from "../sample.ts"
import { entriesOf, name, reading, subscribeTo, textOf, writing } from "../topics.ts"

type Sent = ReadonlyArray<readonly [string | null, Producer.SendOptions]>
type Options = Partial<Producer.Options<string | null>>

const small: Sent = [
  ["é\0", { key: "k", properties: { a: "1", é: "" }, eventTime: 5 }],
  ["", { key: Uint8Array.of(0, 255), orderingKey: Uint8Array.of(1, 0) }],
  [null, {}]
]
const large: Sent = [[textOf(900), small[0][1]]]
const chunking = { sending: "chunk", maxMessageSize: 400 } as const

const codecOf = (from: typeof Codec) => from.withoutSchema(from.nullable(from.string))
const topicOf = (build: Build) => build.Topic.make(name, { codec: codecOf(build.Codec) })

const store = (build: Build, sent: Sent, options: Options) =>
  writing(build, function*(broker) {
    const producer = yield* build.Producer.make({ topic: topicOf(build), name: "p", ...options } as any)
    yield* producer.sendAll(sent.map(([value]) => value), (_, i) => sent[i][1])
    if (sent === large) assert.ok(broker.entries(name).length > 1)
    return entriesOf(broker)
  })

const plain = (it: unknown) => it instanceof Uint8Array ? [...it] : it

/** A letter has more properties than its original. */
const assertSent = (message: Message.Message<string | null>, [value, options]: Sent[number]) => {
  assert.equal(message.value, value)
  assert.partialDeepStrictEqual({ ...message.properties }, options.properties ?? {})
  for (const field of ["key", "orderingKey", "eventTime"] as const) {
    assert.deepEqual(plain(Consumer.sentWith(message)[field]), plain(options[field]))
  }
}

const receive = (consumer: Consumer.Consumer<string | null>, sent: Sent) =>
  Effect.forEach(sent, (it) => Effect.map(consumer.receive, (message) => assertSent(message, it)))

const messagesOf = (sent: Sent, options: Options) =>
  format({
    since: "5104725",
    write: (build) => store(build, sent, options),
    open: (entries) =>
      reading(function*(broker) {
        yield* receive(yield* subscribeTo(broker, entries, codecOf(Codec)), sent)
      })
  })

const privatePemOf = (kind: string): string =>
  JSON.parse(readFileSync(`${import.meta.dirname}/../../fixtures/encryption.json`, "utf8")).entries
    .find((entry: { kind: string }) => entry.kind === kind).privateKey

const encrypted = (kind: "rsa" | "P-256", sent: Sent, options: Options) =>
  format({
    since: "5104725",
    write: (build) => {
      const publicPem = createPublicKey(privatePemOf(kind)).export({ format: "pem", type: "spki" }).toString()
      const encryption = { keyNames: ["k"] as const, keys: build.Encryption.fromPem({ publicKeys: { k: publicPem } }) }
      return store(build, sent, { ...options, encryption })
    },
    open: (entries) =>
      reading(function*(broker) {
        const keys = Encryption.fromPem({ privateKeys: { k: Redacted.make(privatePemOf(kind)) } })
        yield* receive(yield* subscribeTo(broker, entries, codecOf(Codec), { encryption: { keys } }), sent)
      })
  })

const brokenUpload = format({
  since: "fa8f3fff",
  write: (build) =>
    writing(build, function*(broker) {
      const topic = build.Topic.make(name, { codec: build.Codec.bytes })
      const producer = yield* build.Producer.make({ topic, name: "p", ...chunking })
      const breakOff = Effect.andThen(broker.received("SEND"), Effect.fail("broken"))
      const source = Stream.concat(Stream.make(Buffer.from(textOf(500))), Stream.fromEffect(breakOff))
      yield* Effect.flip(producer.sendStream(source, { length: 900 }))
      yield* producer.send(Buffer.from("later"))
      return entriesOf(broker)
    }),
  open: (entries) =>
    reading(function*(broker) {
      const consumer = yield* subscribeTo(broker, entries, Codec.string)
      const values: Array<string> = []
      yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => values.push(value))))
      yield* TestClock.adjust("5 minutes")
      // Only the mark lets the consumer acknowledge the chunks.
      assert.deepEqual([values, broker.backlog(name, "s")], [["later"], 0])
    })
})

const letter = (kind: "DLQ" | "RETRY") =>
  format({
    since: "5104725",
    write: (build) =>
      writing(build, function*(broker) {
        const topic = topicOf(build)
        const deadLetter = { maxRedeliverCount: 3, retryTopic: true } as const
        const consumer = yield* build.Consumer.make({ topic, subscription: "s", type: "shared", deadLetter })
        const producer = yield* build.Producer.make({ topic, name: "p", batching: false })
        yield* producer.send(...small[0])
        const action = kind === "DLQ" ? "deadLetter" : { reconsumeLater: 1 } as const
        const fail = () => Effect.fail({ _tag: "Declined", message: "no credit" })
        yield* Effect.forkScoped(consumer.run(fail, { onFailure: () => action }))
        yield* broker.received("ACK")
        const [{ entryId, ledgerId }] = broker.entries(name)
        return { original: `${ledgerId}:${entryId}:-1`, entries: entriesOf(broker, `${name}-s-${kind}`).slice(0, 1) }
      }),
    open: ({ entries, original }, release) =>
      reading(function*(broker) {
        const message = yield* (yield* subscribeTo(broker, entries, codecOf(Codec))).receive
        assertSent(message, small[0])
        const hasReason = kind === "DLQ" && release !== "5104725"
        assert.partialDeepStrictEqual(Consumer.letterInfo(message), {
          topic: name,
          subscription: "s",
          messageId: original,
          retries: kind === "DLQ" ? 0 : 1,
          isIncomplete: false,
          ...(hasReason && { reason: "requested", error: { tag: "Declined" } })
        })
      })
  })

export const entries = {
  "single messages": messagesOf(small, { batching: false }),
  "a batch": messagesOf(small, {}),
  ...Object.fromEntries(
    (["lz4", "zlib", "zstd", "snappy"] as const).map((compression) => [
      `a batch with the compression ${compression}`,
      messagesOf([[textOf(40).repeat(150), small[0][1]], ...small], { compression })
    ])
  ),
  "chunks": messagesOf(large, chunking),
  "compressed chunks": messagesOf(large, { ...chunking, compression: "zstd" }),
  "messages that are encrypted with RSA": encrypted("rsa", small.slice(0, 2), {}),
  "chunks that are encrypted with an elliptic curve": encrypted("P-256", large, { ...chunking, maxMessageSize: 800 }),
  "the mark after a broken upload": brokenUpload,
  "a dead letter": letter("DLQ"),
  "a retry message": letter("RETRY")
}
