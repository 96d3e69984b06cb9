import { assert, describe } from "@effect/vitest"
import { Effect, Schema, Stream } from "effect"
import { mkdirSync } from "node:fs"
import { markOf } from "../../src/ClaimCheck/fileSystemStore.ts"
import { Codec, Consumer, Producer, Reader, Topic } from "../../src/index.ts"
import { assertFailure, begin, folder, jsonLines, type Options, run, runOk } from "../cli/runCli.ts"
import { receiveN } from "../conformance/support.ts"
import { until } from "../support/eventually.ts"
import { waitFor } from "../support/waitFor.ts"
import { adminOf, sendEntries } from "./admin.ts"
import { keepingNamespace, type ScalableBroker } from "./broker.ts"
import { assertWhole, keyed, scalableName, scalableTopic, type Suite, testsOn } from "./support.ts"

/** Each function takes a command line, whose words are split at spaces. */
const cliOf = ({ adminUrl, clientUrl }: ScalableBroker) => {
  const env = { PULSAR_URL: clientUrl, PULSAR_ADMIN_URL: adminUrl }
  const ok = (line: string, options?: Options) =>
    waitFor(line, runOk([...line.split(" "), "--quiet"], { ...options, env }))
  return {
    text: (line: string, options?: Options) => Effect.map(ok(line, options), String),
    lines: (line: string) => Effect.map(ok(line), (output) => String(output).split("\n").filter(Boolean)),
    json: (line: string) => Effect.map(ok(`${line} --json`), jsonLines),
    begin: (line: string) => begin(line.split(" "), { env }),
    fails: (line: string, code: number, text: RegExp) =>
      Effect.map(run(line.split(" "), { env }), (ended) => assertFailure(ended, code, text))
  }
}

const claimStore = Effect.tap(folder, (path) => Effect.sync(() => mkdirSync(markOf(path))))

/** A topic with ten messages in a sealed segment, and ten in its children. */
const splitTopic = Effect.fnUntraced(function*(broker: ScalableBroker) {
  const topic = yield* scalableTopic(broker)
  yield* (yield* adminOf(broker)).subscriptions.create(topic.name, "s")
  yield* sendEntries(topic, keyed(10, 4))
  yield* Effect.promise(() => broker.split(topic.name, 0))
  const between = new Date().toJSON()
  yield* sendEntries(topic, keyed(10, 4, 10))
  return { topic, name: topic.name, between }
})

export const commands: Suite = (title, getBroker) =>
  describe(title, () => {
    const { test } = testsOn(getBroker)

    test("a message has its schema after its sealed segment has closed", (broker) =>
      Effect.gen(function*() {
        const { name, topic } = yield* splitTopic(broker)
        const reader = yield* Reader.make({ topic: Topic.make(name, { codec: Codec.bytes }), start: "earliest" })
        const messages = yield* Stream.runCollect(reader.messagesToEnd)
        assert.strictEqual((yield* messages[0].schema)?.type, topic.codec.schemaInfo!.type)
        const lines = yield* cliOf(broker).json(`read ${name} --last 20`)
        assert.deepStrictEqual(
          lines.map((line) => [line.schema?.type, line.valueError]),
          Array.from({ length: 20 }, () => ["STRING", undefined])
        )
      }))

    test("a topic is created, split, merged and deleted, each with a plan", (broker) =>
      Effect.gen(function*() {
        const { fails, json, lines, text } = cliOf(broker)
        const name = scalableName()
        yield* text(`create ${name} --segments 2`)
        assert.include(yield* lines(`topics ${keepingNamespace}`), name)
        yield* text(`subscribe ${name} -s s`)
        yield* text(`produce ${name} -m one`)
        assert.match(
          yield* text(`topic split ${name} 0 --dry-run`),
          /split segment 0 \(0000-7fff\)[^]*s has no consumer.*1 entry/
        )
        yield* fails(`topic split ${name} 0`, 2, /pass --yes/)
        assert.deepInclude((yield* json(`topic split ${name} 0 --yes`))[0], { sealed: [0], opened: [2, 3] })
        yield* fails(`topic split ${name} 0 --yes`, 1, /segment 0 is sealed/)
        yield* fails(`topic merge ${name} 2 1 --dry-run`, 1, /not neighbours/)
        assert.strictEqual(yield* text(`topic merge ${name} 3 1 --yes`), "done; new: segment 4\n")
        assert.match((yield* lines(`topic layout ${name}`))[3], /^ +2  0000-3fff  active  0 /)
        assert.deepInclude((yield* json(`topic layout ${name}`))[0].segments[4], { start: 0x4000, isSealed: false })
        assert.include(yield* text(`delete ${name} --dry-run`), "s loses 1 entry")
        yield* text(`delete ${name} --yes`)
        for (const command of ["topic layout", "stats", "delete"]) yield* fails(`${command} ${name}`, 1, /not found/)
      }))

    test("a migration waits for --force, and keeps the subscriptions", (broker) =>
      Effect.gen(function*() {
        const { fails, json, text } = cliOf(broker)
        const name = scalableName()
        const classic = Topic.make(name.replace("topic:", "persistent:"), { codec: Codec.string })
        yield* text(`create ${classic.name} --partitions 2`)
        yield* text(`subscribe ${classic.name} -s s`)
        yield* Effect.scoped(Effect.gen(function*() {
          yield* (yield* Producer.make({ topic: classic })).send("old")
          yield* fails(`topic migrate ${classic.name} --yes`, 1, /1 client is connected.*--force/)
        }))
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* Consumer.make({ topic: classic, subscription: "a%b" })
          yield* fails(`topic migrate ${classic.name} --force --yes`, 1, /a%b could lose messages/)
          yield* consumer.unsubscribe
        }))
        yield* fails(`topic migrate ${classic.name}-partition-0 --dry-run`, 2, /whole/)
        assert.deepInclude((yield* json(`topic migrate ${classic.name} --yes`))[0], { scalableTopic: name })
        yield* fails(`topic migrate ${name} --dry-run`, 1, /exists already/)
        yield* text(`produce ${name} -m new`)
        assert.strictEqual(yield* text(`consume ${name} -s s -n 2`), "old\nnew\n")
      }))

    test("read --last and a plan count the messages of a topic that was terminated while idle", (broker) =>
      Effect.gen(function*() {
        const { lines, text } = cliOf(broker)
        const topic = Topic.make(scalableName().replace("topic:", "persistent:"), { codec: Codec.string })
        yield* Effect.forEach([`create ${topic.name}`, `subscribe ${topic.name} -s s`], (line) => text(line))
        yield* Effect.scoped(Effect.flatMap(Producer.make({ topic }), (producer) => producer.sendAll(["a", "b", "c"])))
        for (const step of [broker.unload, broker.terminate, broker.unload]) {
          yield* Effect.promise(() => step(topic.name))
        }
        assert.deepStrictEqual(yield* lines(`read ${topic.name} --last 2`), ["b", "c"])
        assert.include(yield* text(`skip ${topic.name} -s s --all --dry-run`), "3 messages")
      }))

    test("stats, subscriptions and top show backlogs, clients and a subscription's gap", (broker) =>
      Effect.gen(function*() {
        const { json, text } = cliOf(broker)
        const { name, topic } = yield* splitTopic(broker)
        yield* Producer.make({ topic })
        const [report] = yield* json(`stats ${name} --interval 0`)
        assert.deepInclude(report, { topic: name, partitions: 0, segments: 3, producers: 1, notes: [] })
        assert.deepInclude(report.subscriptions[0], { name: "s", backlog: 20, state: "noConsumer" })
        assert.match(yield* text(`top ${name} -n 1`), / s .* 20 .*no consumer/)
        for (const _ of [1, 2]) yield* Consumer.make({ topic, subscription: "s", type: "shared" })
        assert.deepInclude((yield* json(`subscriptions ${name}`))[0], { type: "Shared", consumerCount: 2 })
        yield* Reader.make({ topic, start: "earliest" })
        assert.deepStrictEqual((yield* json(`subscriptions ${name}`)).map(({ durable }) => durable), [false, true])
        assert.match(yield* text(`stats ${name} --interval 0`), /3 segments[^]*SEGMENT/)

        const other = scalableName()
        const classic = other.replace("topic:", "persistent:")
        yield* Effect.forEach([`create ${classic}`, `subscribe ${classic} -s s`], (line) => text(line))
        yield* Effect.promise(() => broker.migrate(classic))
        assert.include(yield* text(`stats ${other} --interval 0`), `run effect-pulsar subscribe ${other} -s s`)
      }))

    test("skip, reset and unsubscribe plan from the backlog", (broker) =>
      Effect.gen(function*() {
        const { json, text } = cliOf(broker)
        const { between, name } = yield* splitTopic(broker)
        const change = (line: string) => Effect.map(json(`${line} ${name} -s s --yes`), ([facts]) => facts)
        assert.deepInclude(yield* change("skip --all"), { dropped: { entries: 20, messages: null }, backlog: 0 })
        assert.deepInclude(yield* change("reset --to earliest"), { backlog: 20 })
        assert.deepInclude(yield* change(`reset --to ${between}`), { backlog: 10 })
        assert.include(yield* text(`unsubscribe ${name} -s s --dry-run`), "s loses 10 entries")
        yield* change("unsubscribe")
        assert.isEmpty(yield* json(`subscriptions ${name}`))
      }))

    test("read, consume, claim show and inspect cross a split", (broker) =>
      Effect.gen(function*() {
        const { begin, json, lines, text } = cliOf(broker)
        const { between, name } = yield* splitTopic(broker)
        const all = yield* json(`read ${name}`)
        assertWhole(all.map(({ text }) => text), keyed(20, 4))
        assert.match(all[0].messageId, /^\d+:0:-1@0$/)
        assertWhole(yield* lines(`read ${name} --from ${between}`), keyed(10, 4, 10))
        assertWhole(yield* lines(`read ${name} --until ${between}`), keyed(10, 4))
        assert.deepStrictEqual(yield* lines(`read ${name} --last 3 --key key1`), ["key1:9", "key1:13", "key1:17"])
        const { stderr, stdout } = yield* waitFor("consume", (yield* begin(`consume ${name} -s s -n 20`)).ended)
        assertWhole(String(stdout).trim().split("\n"), keyed(20, 4))
        assert.include(stderr, `effect-pulsar subscribe ${name} -s s`)
        assert.notInclude(stderr, "PulsarAdmin")
        const { messageId } = all[15]
        const claims = yield* json(`claim show ${name} --store ${yield* claimStore} --message-id ${messageId}`)
        assert.deepStrictEqual(claims.map((one) => one.messageId), [messageId])

        const following = yield* begin(`read ${name} --last 1 --key key1 --follow -n 2`)
        yield* waitFor("--last", until(() => following.written() !== ""))
        yield* text(`produce ${name} -k key1 -m later`)
        assert.strictEqual(String((yield* waitFor("--follow", following.ended)).stdout), "key1:17\nlater\n")

        const inspecting = yield* begin(`inspect ${name}`)
        yield* waitFor("inspect", until(() => inspecting.written() !== ""))
        const page: any = yield* Effect.promise(async () => (await fetch(`${inspecting.written().trim()}?json`)).json())
        assert.deepInclude(page.topics[0], { topic: name })
        assert.include(page.topics[0].subscriptions.map(({ name }: any) => name), "s")
      }))

    test("produce encodes by the topic's schema, and copies JSON lines", (broker) =>
      Effect.gen(function*() {
        const { json, text } = cliOf(broker)
        const [name, copy] = [scalableName(), scalableName()]
        yield* Producer.make({ topic: Topic.make(name, { codec: Codec.avro(Schema.Struct({ id: Schema.String })) }) })
        assert.include(yield* text(`schema ${name} --typescript`), `Topic.make("${name}"`)
        yield* text(`produce ${name} --encode -m {"id":"7"}`)
        yield* text(`produce ${copy} --json`, { stdin: yield* text(`read ${name} --json`) })
        assert.deepStrictEqual((yield* json(`read ${copy}`)).map(({ value }) => value), [{ id: "7" }])
      }))

    test("a dead letter goes back to its scalable topic", (broker) =>
      Effect.gen(function*() {
        const { fails, json, text } = cliOf(broker)
        const topic = yield* scalableTopic(broker, 2)
        const letters = `${topic.name.replace("topic:", "persistent:")}-s-DLQ`
        yield* Effect.forEach([`create ${letters}`, `subscribe ${letters} -s letters`], (line) => text(line))
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          deadLetter: { maxRedeliverCount: 1, initialSubscription: "letters" }
        })
        yield* sendEntries(topic, ["key:1"])
        const first = yield* consumer.receive
        yield* consumer.deadLetter(first)
        yield* fails(`letters ${topic.name}`, 2, new RegExp(`its dead letters are in ${letters.slice(13)}`))
        assert.deepInclude((yield* json(`letters ${letters}`))[0], {
          originTopic: topic.name,
          originMessageId: String(first.messageId)
        })
        yield* fails(
          `letters resend ${letters} --to-retry --yes --json --quiet`,
          1,
          /: public\S+-s-RETRY does not exist/
        )
        assert.strictEqual(yield* text(`letters resend ${letters} --yes`), "resent 1 letter\n")
        assert.strictEqual((yield* receiveN(consumer, 1))[0].value, "key:1")
        assert.lengthOf(yield* json(`letters ${topic.name} --all`), 2)
      }))

    test("what needs cursors or a classic route is refused", (broker) =>
      Effect.gen(function*() {
        const { fails } = cliOf(broker)
        const { name } = yield* scalableTopic(broker)
        for (
          const line of [
            "read -s s",
            "read --from 1:2:-1@0",
            "read --until 1h --follow",
            "inspect --from 1:2:-1@0",
            "reset -s s --to 1:2:-1@0 --dry-run",
            "skip -s s --count 1 --dry-run",
            "skip -s s --older-than 1h --dry-run",
            "skip -s s --id 1:2:-1@0 --dry-run",
            "subscribe -s s --at 1h --dry-run",
            "partitions --to 2 --dry-run",
            "unload --dry-run",
            "policies",
            "policies --set ttl=1d --dry-run",
            "transactions --topic",
            "letters drop --dry-run",
            "letters resend --dry-run",
            "consume -s s --type failover",
            `claim orphans --store ${yield* claimStore}`
          ]
        ) yield* fails(`${line} ${name}`, 2, /scalable topic/)
        yield* fails(`create ${name}2 --partitions 2 --dry-run`, 2, /--segments is for/)
        yield* fails("create classic --segments 2 --dry-run", 2, /--segments is for/)
        yield* fails("topic layout classic", 2, /needs a scalable topic/)
      }))
  })
