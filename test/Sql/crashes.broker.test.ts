/**
 * The recipe for a message that kills its process, in processes that die. The page's programs get another `convert`, another topic,
 * and the options that a test names.
 */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import type { SqlClient } from "effect/sql"
import { randomUUID } from "node:crypto"
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { onTestFinished } from "vitest"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { until } from "../support/eventually.ts"
import { apis, startProgram, stepsOf } from "../support/guides.ts"
import { scopedProxy } from "../support/proxy.ts"
import type { Event } from "./crashingConverter.ts"
import { besidePostgres } from "./suite.ts"
import { count } from "./support.ts"

const heading = "A message that kills its process"
const [createTable] = stepsOf("recipes", heading, "sql")
const [withEffect, withPromises] = stepsOf("recipes", heading, "ts")

const converter = `import { convert as convertChunks } from "../../test/Sql/crashingConverter.ts"`
const pages = {
  Effect: {
    program: withEffect,
    whole: "const convert = (bytes) => Effect.tryPromise((signal) => convertChunks([bytes], signal))",
    stream: `import { Stream } from "effect"
      const convert = (bytes) => Effect.tryPromise((signal) => convertChunks(Stream.toAsyncIterable(bytes), signal))`
  },
  promises: {
    program: withPromises,
    whole: "const convert = (bytes, signal) => convertChunks([bytes], signal)",
    stream: "const convert = (message, signal) => convertChunks(consumer.bytesOf(message), signal)"
  }
}

type Change = readonly [from: string | RegExp, to: string]

const changed = (code: string, [from, to]: Change) => {
  const result = code.replace(from, to)
  assert.notStrictEqual(result, code, `the page has no ${from}`)
  return result
}

const programOf = (api: keyof typeof pages, assembly: "whole" | "stream", changes: ReadonlyArray<Change>) => {
  const wholeMessage: ReadonlyArray<Change> = [
    ["{ messageId, topic, value }, { signal }) => {", "value, { signal }) => { const { messageId, topic } = value"]
  ]
  const all: ReadonlyArray<Change> = [
    [/^const convert = .*/m, `${converter}\n${pages[api][assembly]}`],
    // On Shared, Pulsar 4 withholds a chunked message for minutes after a kill.
    ...assembly === "stream" ? [[`type: "shared"`, `type: "keyShared", assembly: "stream"`] as const] : [],
    ...api === "promises" && assembly === "stream" ? wholeMessage : [],
    ...changes
  ]
  return all.reduce(changed, pages[api].program)
}

const neighbours = Array.from({ length: 11 }, (_, i) => `neighbour ${i}`)
const bytesOf = (name: string, length = 0) => Buffer.from(name.padEnd(length))

besidePostgres("the recipe for a message that kills its process", ({ api: admin, broker, postgres, test }) => {
  const setUp = Effect.fnUntraced(function*(sql: SqlClient.SqlClient, databaseUrl: string, program: string) {
    const name = `documents-${randomUUID()}`
    const topic = Topic.make(name, { codec: Codec.bytes })
    const folder = mkdtempDisposableSync(join(tmpdir(), "crashes-"))
    onTestFinished(folder.remove)
    const file = join(folder.path, "events")
    writeFileSync(file, "")
    yield* sql.unsafe(createTable)
    yield* Effect.promise(() => admin.createPartitionedTopic(name, 2))
    yield* Effect.promise(() => admin.createSubscription(name, "converter", "earliest"))

    const lettersName = `${name}-converter-DLQ`
    const variables = { PULSAR_URL: broker.serviceUrl, DATABASE_URL: databaseUrl, EVENTS: file }
    const eventsOf = (kind: Event["kind"]) =>
      readFileSync(file, "utf8").split("\n").slice(0, -1).map((line): Event => JSON.parse(line))
        .filter((event) => event.kind === kind)
    return {
      topic,
      eventsOf,
      start: (more = {}) => startProgram(changed(program, [`"documents"`, `"${name}"`]), { ...variables, ...more }),
      happened: (kind: Event["kind"], times: number) => until(() => eventsOf(kind).length >= times),
      /** Waits for an empty backlog, and takes the dead letters. */
      letters: Effect.gen(function*() {
        yield* until(() => admin.backlog(name, "converter"), (entries) => entries === 0, "200 millis")
        const topic = Topic.make(lettersName, { codec: Codec.bytes })
        const consumer = yield* Consumer.make({ topic, subscription: "converter" })
        yield* (yield* Producer.make({ topic })).send(bytesOf("the end"))
        const letters = []
        while (true) {
          const letter = yield* consumer.receive
          yield* consumer.ack(letter)
          const text = Buffer.from(letter.value).toString()
          if (text === "the end") return letters
          letters.push({ text, error: letter.properties.DEAD_LETTER_ERROR_TAG })
        }
      }).pipe(Effect.scoped)
    }
  })

  describe.each(apis)("with $api", ({ api, exitCode }) => {
    for (
      const [what, assembly, length] of [["a batch", "whole", 0], ["streamed chunks", "stream", 300_000]] as const
    ) {
      test(`only the deadly message becomes a dead letter, among ${what}`, function*(sql, url) {
        const { eventsOf, happened, letters, start, topic } = yield* setUp(sql, url, programOf(api, assembly, []))
        const producer = yield* Producer.make({ topic, ...length > 0 && { sending: "chunk", maxMessageSize: 50_000 } })
        const names = neighbours.toSpliced(1, 0, "deadly")
        const key = "one partition"
        if (assembly === "whole") yield* producer.sendAll(names.map((name) => bytesOf(name)), { key })
        else for (const name of names) yield* producer.send(bytesOf(name, length), { key, orderingKey: bytesOf(name) })

        start({ CRASH_AMONG: "4" })
        yield* happened("killed", 1)
        start()
        // A worker that joins can break off a stream, and that failure would end the series of crashes.
        if (assembly === "stream") yield* happened("killed", 2)
        start()
        yield* happened("killed", 3)
        const survivor = start()

        assert.deepStrictEqual(yield* letters, [{ text: "deadly".padEnd(length), error: "Deadly" }])
        assert.deepStrictEqual(eventsOf("killed").map(({ together }) => together), [4, 1, 1])
        assert.sameMembers([...new Set(eventsOf("converted").map(({ name }) => name))], neighbours)
        assert.strictEqual(yield* count("starts"), 3)
        assert.strictEqual(yield* Effect.promise(() => survivor.stop()), exitCode)
      })
    }

    test("an outage of the database, a failure and a graceful stop are no crashes", function*(sql, url) {
      const proxy = yield* scopedProxy(postgres().port)
      const program = programOf(api, "whole", [
        ["deadLetter: {}", "deadLetter: { maxRedeliverCount: 4 }, nackDelay: 20"],
        ["onFailure:", "drainTimeout: 100, onFailure:"],
        ...api === "promises"
          ? [["new Client({", "new Client({ logger: (line) => console.log(line.message),"] as const]
          : []
      ])
      const { eventsOf, happened, letters, start, topic } = yield* setUp(
        sql,
        url.replace(`:${postgres().port}/`, `:${proxy.port}/`),
        program
      )
      const producer = yield* Producer.make({ topic })
      const send = (name: string) => producer.send(bytesOf(name))
      yield* sql`INSERT INTO starts VALUES ('old', ${randomUUID()}, now() - interval '8 days')`
      const worker = start()

      yield* send("fails")
      assert.deepStrictEqual((yield* letters).map(({ text }) => text), ["fails"])
      assert.strictEqual(yield* count("starts"), 0)

      // A worker that can't delete its rows doesn't take them for crashes.
      yield* sql`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE read_only_sql_transaction; END'`
      yield* sql`CREATE TRIGGER refuse BEFORE DELETE ON starts EXECUTE FUNCTION refuse()`
      yield* send("fails four times")
      assert.isEmpty(yield* letters)
      yield* sql`DROP TRIGGER refuse ON starts`
      yield* sql`DELETE FROM starts`

      yield* Effect.promise(() => proxy.set("not listening"))
      yield* Effect.forEach(neighbours, send)
      yield* Effect.promise(() => worker.printed(/has an outage/))
      yield* Effect.promise(() => proxy.set("open"))
      assert.isEmpty(yield* letters)
      assert.includeMembers(eventsOf("converted").map(({ name }) => name), neighbours)

      yield* send("hangs")
      yield* happened("hangs", 1)
      assert.strictEqual(yield* count("starts"), 1)
      assert.strictEqual(yield* Effect.promise(() => worker.stop()), exitCode)
      assert.strictEqual(yield* count("starts"), 0)
    })
  })
})
