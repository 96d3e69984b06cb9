/**
 * `effect-pulsar claim` on any broker: what it says of messages and objects, and what it deletes. Both brokers run it.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import { randomBytes, randomUUID } from "node:crypto"
import * as Fs from "node:fs"
import { basename, join } from "node:path"
import { gzipSync } from "node:zlib"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as ClaimCheckStore from "../../../src/ClaimCheckStore.ts"
import * as Codec from "../../../src/Codec.ts"
import type * as Encryption from "../../../src/Encryption.ts"
import * as NodeTransport from "../../../src/NodeTransport.ts"
import * as Producer from "../../../src/Producer.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import * as Topic from "../../../src/Topic.ts"
import * as Transaction from "../../../src/Transaction.ts"
import { makePair, sourceOf } from "../../support/keys.ts"
import { assertFailure, folder, run, runOk, sendDirectly } from "../runCli.ts"
import type { Broker } from "../suite.ts"

const newTopic = () => `persistent://public/default/cli-claims-${randomUUID()}`

/** Sends values through a claim check of 1000 bytes; their keys and ids. */
const send = (
  url: string,
  topic: string,
  store: string,
  values: ReadonlyArray<Uint8Array>,
  encryption?: Encryption.ProducerOptions
) =>
  Effect.gen(function*() {
    const codec = ClaimCheck.wrap(Codec.bytes, { threshold: 1000, encrypted: true })
    const producer = yield* Producer.make({ topic: Topic.make(topic, { codec }), encryption })
    return yield* Effect.forEach(values, (value) =>
      Effect.gen(function*() {
        const receipt = yield* producer.send(value)
        return { id: String(receipt), key: ClaimCheck.keyOf(yield* codec.encode(value)) }
      }))
  }).pipe(
    Effect.scoped,
    Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: url }), NodeTransport.layer)),
    Effect.provide(Layer.provide(ClaimCheckStore.layerFileSystem({ folder: store }), NodeServices.layer)),
    Effect.orDie
  )

const objectsIn = (store: string): ReadonlyArray<string> =>
  Fs.readdirSync(store, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))

const age = (file: string, hours: number) => {
  const then = new Date(Date.now() - hours * 3_600_000)
  Fs.utimesSync(file, then, then)
}

const linesOf = (out: Buffer) => out.toString().split("\n").slice(0, -1)

/** Other tests have topics in the same namespace. */
const deleting = ["--older-than", "1h", "--delete", "--only-these-topics"]

const deleteOrphans = (url: string, store: string, ...args: ReadonlyArray<string>) => {
  for (const file of objectsIn(store)) age(file, 5)
  return run(["claim", "orphans", ...args, "--url", url, "--store", store, "-q", ...deleting])
}

export const claims = (broker: Effect.Effect<Broker, never, Scope.Scope>): void => {
  it.live(
    "claim show reports stored, missing, damaged, inline and foreign payloads, and finds a message by its id",
    () =>
      Effect.gen(function*() {
        const { url } = yield* broker
        const topic = newTopic()
        const store = yield* folder
        const [first, second, third] = yield* send(url, topic, store, [
          ...[5000, 6000, 7000].map((size) => randomBytes(size)),
          randomBytes(10)
        ])
        yield* runOk(["produce", topic, "--url", url, "-m", "{\"id\":1}"])
        const fileOf = (key: string | undefined) => objectsIn(store).find((file) => file.endsWith(key!))!
        Fs.rmSync(fileOf(second.key))
        Fs.truncateSync(fileOf(third.key), 100)

        const show = ["claim", "show", topic, "--url", url, "--store", store]
        const lines = linesOf(yield* runOk(show)).map((line) => line.split("\t").slice(1))
        assert.deepStrictEqual(lines, [
          ["stored", "5000", first.key!],
          ["missing", "6000", second.key!, "not in the store"],
          ["stored", "100", third.key!, "the key says 7000 bytes"],
          ["inline", "10", "-"],
          ["foreign", "8", "-"]
        ])
        const one = linesOf(yield* runOk([...show, "--message-id", second.id, "--json"])).map((line) =>
          JSON.parse(line)
        )
        assert.deepStrictEqual(one, [{
          messageId: second.id,
          kind: "claim",
          key: second.key,
          stored: false,
          size: 6000,
          problem: "not in the store"
        }])
        // Nothing was acknowledged or moved by looking.
        assert.strictEqual(linesOf(yield* runOk(show)).length, 5)
        const [ledger] = second.id.split(":")
        assertFailure(
          yield* run([...show, "--message-id", `${ledger}:99999`]),
          1,
          /has no message .*check --message-id/
        )
        assertFailure(yield* run([...show, "--message-id", "x"]), 2, /expected an id like 12:3/)
      }),
    60_000
  )

  it.live("claim show refuses a missing folder or one that is not a store, and creates nothing", () =>
    Effect.gen(function*() {
      const { url } = yield* broker
      const somewhere = yield* folder
      const show = ["claim", "show", newTopic(), "--url", url, "--store"]
      assertFailure(yield* run([...show, join(somewhere, "missing")]), 1, /no such file or folder; check --store/)
      assertFailure(yield* run([...show, somewhere]), 1, /is not a claim store; check --store/)
      assert.deepStrictEqual(Fs.readdirSync(somewhere), [])
    }))

  it.live(
    "claim orphans lists unreferenced objects, and deletes only with --delete and only those above the given age",
    () =>
      Effect.gen(function*() {
        const { url } = yield* broker
        const [topic, other] = [newTopic(), newTopic()]
        const store = yield* folder
        const [kept] = yield* send(url, topic, store, [randomBytes(2000)])
        const [elsewhere] = yield* send(url, other, store, [randomBytes(2000)])
        // Stored by senders that never sent.
        const orphanOf = (size: number) =>
          Effect.gen(function*() {
            const codec = ClaimCheck.wrap(Codec.bytes, { threshold: 0 })
            return ClaimCheck.keyOf(yield* codec.encode(randomBytes(size)))!
          }).pipe(
            Effect.provide(Layer.provide(ClaimCheckStore.layerFileSystem({ folder: store }), NodeServices.layer)),
            Effect.orDie
          )
        const old = yield* orphanOf(300)
        for (const file of objectsIn(store)) age(file, 5)
        const young = yield* orphanOf(400)

        const quiet = ["--url", url, "--store", store, "--quiet"]
        const keysOf = (out: Buffer) => linesOf(out).map((line) => line.split("\t")[3]).toSorted()
        assert.deepStrictEqual(
          keysOf(yield* runOk(["claim", "orphans", topic, other, ...quiet])),
          [old, young].toSorted()
        )
        // A topic that isn't named needs nothing, as far as anybody can tell.
        assert.deepStrictEqual(
          keysOf(yield* runOk(["claim", "orphans", topic, ...quiet, "--older-than", "1h"])),
          [old, elsewhere.key!].toSorted()
        )
        assertFailure(
          yield* run(["claim", "orphans", topic, other, ...quiet, "--delete"]),
          2,
          /--delete needs --older-than/
        )
        assertFailure(
          yield* run(["claim", "orphans", topic, other, ...quiet, "--delete", "--older-than", "59s"]),
          2,
          /--older-than is below 1m/
        )
        assertFailure(
          yield* run(["claim", "orphans", topic, newTopic(), ...quiet, "--older-than", "1h", "--delete"]),
          1,
          /has no messages, and nothing was deleted/
        )
        assert.strictEqual(objectsIn(store).length, 4)
        const deleted = linesOf(
          yield* runOk(["claim", "orphans", topic, other, ...quiet, ...deleting, "--json"])
        ).map((line) => JSON.parse(line))
        assert.deepStrictEqual(deleted.map(({ deleted, key, size }) => [key, size, deleted]), [[old, 300, true]])
        assert.deepStrictEqual(
          objectsIn(store).map((file) => file.slice(file.lastIndexOf("/") + 1)).toSorted(),
          [kept.key!, elsewhere.key!, young].toSorted()
        )
      }),
    60_000
  )

  it.live("claim orphans keeps an object that a key/value pair refers to, and deletes nothing if a message may hide a key", () =>
    Effect.gen(function*() {
      const { url } = yield* broker
      const [topic, path] = [newTopic(), yield* folder]
      const objects = yield* Effect.gen(function*() {
        const claimed = ClaimCheck.wrap(Codec.string, { threshold: 0 })
        const producer = yield* Producer.make({ topic: Topic.make(topic, { codec: Codec.bytes }) })
        yield* producer.send(Buffer.from("from before the claim check"))
        yield* producer.send((yield* Codec.keyValue(Codec.string, claimed).encode({ key: "k", value: "paired" }))!)
        yield* claimed.encode("never sent")
        for (const file of objectsIn(path)) age(file, 5)
        const orphans = ["claim", "orphans", topic, "--url", url, "--store", path, "-q", ...deleting]
        assert.match(
          `${yield* runOk([...orphans, "--dry-run"])}`,
          /^This would delete 1 object from .*\n {2}- they hold 10 B/
        )
        assert.lengthOf(objectsIn(path), 2)

        yield* producer.send(gzipSync((yield* claimed.encode("never sent"))!))
        for (const file of objectsIn(path)) age(file, 5)
        const refused = yield* run(orphans)
        assertFailure(refused, 1, /nothing was deleted: message .* has no frame .* --unframed-until \S+Z\n$/)
        assert.lengthOf(objectsIn(path), 2)
        yield* runOk([...orphans, ...refused.stderr.trim().split(" ").slice(-2)])
        return objectsIn(path)
      }).pipe(
        Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: url }), NodeTransport.layer)),
        Effect.provide(Layer.provide(ClaimCheckStore.layerFileSystem({ folder: path }), NodeServices.layer))
      )
      assert.deepStrictEqual(objects.map((file) => Fs.readFileSync(file, "utf8")), ["paired"])
    }))

  it.live("claim orphans keeps the objects of dead letter and retry topics that it is not given", () =>
    Effect.gen(function*() {
      const { partition, url } = yield* broker
      const [topic, store] = [newTopic(), yield* folder]
      yield* Effect.promise(() => partition(`${topic}-audit-DLQ`, 2))
      yield* Effect.promise(() => partition(`${topic}-idle-DLQ`, 1))
      const needed = []
      for (const suffix of ["", "-index-DLQ", "-index-RETRY", "-audit-DLQ-partition-1"]) {
        needed.push(...yield* send(url, topic + suffix, store, [randomBytes(2000)]))
      }
      // This name fits too, but its dead letters are those of a topic without a claim check.
      yield* sendDirectly(url, `${topic}-eu-app-DLQ`, [{ text: "plain", properties: { REAL_TOPIC: `${topic}-eu` } }])
      for (const empty of [[], [`${topic}-idle-DLQ`, `${topic}-new-DLQ`]]) {
        yield* send(url, `${topic}2-index-DLQ`, store, [randomBytes(2000)])
        assert.include(yield* deleteOrphans(url, store, topic, ...empty), { code: 0, stderr: "" })
        assert.sameMembers(objectsIn(store).map((file) => basename(file)), needed.map(({ key }) => key))
      }
    }))

  it.live("claim orphans deletes nothing unless it has read all partitions of a topic", () =>
    Effect.gen(function*() {
      const { partition, url } = yield* broker
      const [topic, store] = [newTopic(), yield* folder]
      yield* Effect.promise(() => partition(topic, 2))
      const parts = [`${topic}-partition-0`, `${topic}-partition-1`]
      for (const name of [...parts, newTopic()]) yield* send(url, name, store, [randomBytes(2000)])
      assertFailure(yield* deleteOrphans(url, store, parts[0]), 1, /nothing was deleted: \S+-partition-1 was not read/)
      assert.include(yield* deleteOrphans(url, store, ...parts), { code: 0, stderr: "" })
      assert.lengthOf(objectsIn(store), 2)
    }))

  it.live(
    "`claim orphans` fails and deletes nothing if a message is encrypted, because it can't read that message's claim key",
    () =>
      Effect.gen(function*() {
        const { url } = yield* broker
        const topic = newTopic()
        const store = yield* folder
        const encryption = { keyNames: ["a"], keys: sourceOf({ a: makePair("P-256") }) } as const
        yield* send(url, topic, store, [randomBytes(2000)], encryption)
        for (const file of objectsIn(store)) age(file, 5)
        const orphans = ["claim", "orphans", topic, "--url", url, "--store", store, "--quiet", "--older-than", "1h"]
        for (const more of [[], ["--delete"]]) {
          const result = yield* run([...orphans, ...more])
          assertFailure(result, 1, /is encrypted/)
          assert.strictEqual(result.stdout.length, 0)
        }
        assert.strictEqual(objectsIn(store).length, 1)
      }),
    60_000
  )
}

/** The broker must have transactions. */
export const claimsBehindTransactions = (broker: Effect.Effect<Pick<Broker, "url">, never, Scope.Scope>): void => {
  it.live("claim orphans deletes nothing while an open transaction hides messages, and goes on after its end", () =>
    Effect.gen(function*() {
      const { url } = yield* broker
      const [topic, store] = [newTopic(), yield* folder]
      yield* send(url, topic, store, [randomBytes(2000)])
      yield* send(url, newTopic(), store, [randomBytes(2000)])
      yield* Effect.gen(function*() {
        const producer = yield* Producer.make({ topic: Topic.make(topic, { codec: Codec.bytes }) })
        const whileOpen = Effect.gen(function*() {
          yield* producer.send(Buffer.of(0xac, 1, 0))
          yield* Effect.promise(() => Effect.runPromise(send(url, topic, store, [randomBytes(2000)])))
          const refused = yield* deleteOrphans(url, store, topic, "--timeout", "1500ms", "--unframed-until", "0s")
          assertFailure(refused, 1, /nothing was deleted: .* entries that cannot be read yet.*open transaction/)
          assert.lengthOf(objectsIn(store), 3)
          return yield* Effect.fail("abort")
        })
        yield* Effect.flip(Transaction.withTransaction(whileOpen))
        yield* Effect.flip(
          Transaction.withTransaction(Effect.andThen(producer.send(Buffer.of(1)), Effect.fail("abort")))
        )
      }).pipe(
        Effect.scoped,
        Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: url }), NodeTransport.layer))
      )
      // The topic now ends in entries that no reader gets: an aborted message, and markers.
      assert.include(yield* deleteOrphans(url, store, topic), { code: 0, stderr: "" })
      assert.lengthOf(objectsIn(store), 2)
    }))
}
