/**
 * End-to-end encryption between this client and the Java client 5.0.2, both ways: RSA and EC keys, two recipients,
 * compression, batches and chunks.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { randomBytes } from "node:crypto"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Consumer, type Encryption, Producer } from "../../src/index.ts"
import { receiveN } from "../conformance/support.ts"
import { makePair, sourceOf, writePairs } from "../support/keys.ts"
import { missing, newTopic, serviceUrl, sha256, withClient } from "./interop.ts"
import { type ConsumedLine, javaPeer, type ProducedLine } from "./peers.ts"

const pairs = { rsa: makePair("rsa"), rsa2: makePair("rsa"), ec: makePair("P-256"), ec521: makePair("P-521") }
const keys = sourceOf(pairs)
/** What one of two recipients has. */
const onlyOf = (name: keyof typeof pairs) => sourceOf({ [name]: pairs[name] })

let folder = ""
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "keys-"))
  writePairs(folder, pairs)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const test = (title: string, body: Parameters<typeof withClient>[0]) =>
  it.live(title, () => withClient(body as Effect.Effect<void>), 60_000)

const java = (...args: ReadonlyArray<string>) =>
  Effect.promise(async () => (await javaPeer()).run([...args, "--url", serviceUrl]))

const javaSends = (topic: string, ...args: ReadonlyArray<string>) =>
  Effect.map(
    java("produce", "--topic", topic, "--key-dir", folder, ...args),
    (lines) => lines as ReadonlyArray<ProducedLine>
  )

const javaReads = (topic: string, count: number, ...args: ReadonlyArray<string>) =>
  Effect.map(
    java(
      ...["consume", "--topic", topic, "--subscription", "java", "--count", String(count), "--timeout-ms", "15000"],
      ...args
    ),
    (lines) => lines as ReadonlyArray<ConsumedLine>
  )

const hashes = (lines: ReadonlyArray<{ readonly sha256: string }>) => lines.map((line) => line.sha256)
const hashesOf = (messages: ReadonlyArray<{ readonly value: Uint8Array }>) => messages.map(({ value }) => sha256(value))

type KeyName = keyof typeof pairs
interface Case {
  readonly title: string
  readonly names: readonly [KeyName, ...Array<KeyName>]
  readonly size: number
  readonly count: number
  readonly ours: Pick<Producer.Options<Uint8Array>, "compression"> & Producer.SendingOptions
  readonly theirs: ReadonlyArray<string>
}

const batched = { ours: {}, theirs: ["--batching"] }
const alone = { ours: { batching: false }, theirs: [] } as const
const chunked = {
  ours: { sending: "chunk", maxMessageSize: 1000 },
  theirs: ["--chunking", "--max-chunk", "1000"]
} as const

const cases: ReadonlyArray<Case> = [
  {
    title: "RSA in compressed batches",
    names: ["rsa"],
    size: 3000,
    count: 10,
    ours: { compression: "lz4" },
    theirs: ["--batching", "--compression", "LZ4", "--text"]
  },
  { title: "EC on P-521, alone", names: ["ec521"], size: 100, count: 10, ...alone },
  { title: "EC on P-256 in chunks", names: ["ec"], size: 5100, count: 3, ...chunked },
  { title: "two recipients in batches", names: ["rsa2", "ec"], size: 100, count: 10, ...batched },
  {
    title: "two recipients in compressed chunks",
    names: ["rsa2", "ec"],
    size: 51_000,
    count: 2,
    ours: { sending: "chunk", maxMessageSize: 1000, compression: "lz4" },
    theirs: ["--chunking", "--max-chunk", "1000", "--compression", "LZ4"]
  }
]

const entriesOf = (message: { readonly encryption: Encryption.EncryptionContext | undefined }) =>
  message.encryption!.parts.map(({ keys }) => keys.map(({ name }) => name))

describe.skipIf(missing)("encryption between us and Java 5.0.2", () => {
  for (const { count, names, ours, size, theirs, title } of cases) {
    test(
      `we encrypt, Java decrypts: ${title}`,
      Effect.gen(function*() {
        const topic = newTopic("encrypt")
        const producer = yield* Producer.make<Uint8Array>({ topic, encryption: { keyNames: names, keys }, ...ours })
        const values = Array.from(
          { length: count },
          () => ours.compression === undefined ? randomBytes(size) : Buffer.from(randomBytes(size >> 1).toString("hex"))
        )
        yield* producer.sendAll(values)
        const lines = yield* javaReads(topic.name, count, "--key-dir", folder)
        assert.deepStrictEqual(hashes(lines), values.map(sha256))
        for (const { encryptedFor, isEncrypted } of lines) {
          assert.isFalse(isEncrypted)
          assert.sameMembers(encryptedFor!.split(","), [...names])
        }
      })
    )

    test(
      `Java encrypts, we decrypt: ${title}`,
      Effect.gen(function*() {
        const topic = newTopic("decrypt")
        const consumers = yield* Effect.forEach(names, (name) =>
          Consumer.make({
            topic,
            subscription: name,
            encryption: { keys: onlyOf(name) }
          }))
        const sent = yield* javaSends(
          topic.name,
          ...["--encrypt", names.join(","), "--count", String(count), "--size", String(size), ...theirs]
        )
        for (const consumer of consumers) {
          const messages = yield* receiveN(consumer, count)
          assert.deepStrictEqual(hashesOf(messages), hashes(sent))
          for (const message of messages) {
            assert.isFalse(message.encryption!.isEncrypted)
            const parts = entriesOf(message)
            assert.strictEqual(parts.length, message.numBrokerMessages)
            for (const keys of parts) assert.sameMembers(keys, [...names])
            assert.deepStrictEqual(message.encryption!.keys[0].metadata, { from: "java" })
          }
          yield* consumer.ackAll(messages)
        }
      })
    )
  }
})
