/**
 * The API with promises beside other clients: the C++ core of the Node addon, and a Java service with OpenTelemetry.
 */
import * as api from "@opentelemetry/api"
import { Effect } from "effect"
import { join } from "node:path"
import { assert, describe, it } from "vitest"
import { Client, MessageId, PulsarAdmin, Topic } from "../../src/promises.ts"
import { jsonLines, run as runCli } from "../cli/runCli.ts"
import { activeHeaders, headersOf, inRequest, startSdk } from "../promises/openTelemetry.ts"
import { collect, gate, rejectionOf, rejects } from "../promises/support.ts"
import { ensureDistribution } from "../pulsar/broker.ts"
import { javaCommand, run } from "../pulsar/cache.ts"
import { adminUrl, lacksPython, missing, newTopic, serviceUrl } from "./interop.ts"
import { pythonPeer } from "./peers.ts"

const cli = async (...args: ReadonlyArray<string>) => {
  const { code, stderr, stdout } = await Effect.runPromise(runCli([...args, "--url", serviceUrl]))
  assert.strictEqual(code, 0, stderr)
  return stdout
}

const withPartitions = async () => {
  await using admin = await PulsarAdmin.make({ adminUrl })
  const topic = newTopic("keys")
  await admin.topics.create(topic.name, { partitions: 7 })
  await admin.subscriptions.create(topic.name, "s")
  return topic
}

const readAll = async (client: Client, topic: Topic.Topic<Uint8Array>) =>
  collect((await client.createReader({ topic, start: "earliest" })).messagesToEnd())

describe.skipIf(missing || lacksPython())("beside the C++ core", () => {
  const keys = Array.from(
    { length: 1000 },
    (_, i) => `${"k".repeat(i % 23)}${i}${i % 3 === 0 ? ["é", "订单", "😀", "ключ"][i % 4] : ""}`
  )

  it.each([["BoostHash", "boostHash"], ["JavaStringHash", "utf8StringHash"], ["Murmur3_32Hash", "murmur3"]] as const)(
    "1,000 keys reach the partitions of its %s with %s",
    async (theirs, hashingScheme) => {
      await using client = new Client({ serviceUrl, logLevel: "error" })
      const topic = await withPartitions()
      await (await pythonPeer()).run([
        "route",
        "--url",
        serviceUrl,
        "--topic",
        topic.name,
        "--hash",
        theirs,
        "--key",
        JSON.stringify(keys)
      ])
      const stored = await readAll(client, topic)
      assert.sameMembers(stored.map(({ key }) => key), keys)
      const producer = await client.createProducer({ topic, hashingScheme })
      const ids = await producer.sendAll(stored.map(({ value }) => value), (_, i) => ({ key: stored[i].key }))
      assert.deepStrictEqual(
        ids.map((id) => MessageId.isMessageId(id) && id.partition),
        stored.map((it) => it.messageId.partition)
      )
    }
  )

  it("MessageId and the command line read its id text, and produce and resend use its hash", async () => {
    await using client = new Client({ serviceUrl })
    const [topic, dead, python] = [await withPartitions(), `${newTopic("dead").name}-DLQ`, await pythonPeer()]
    const [, letter] = await python.produce([
      "--url",
      serviceUrl,
      "--topic",
      dead,
      "--count",
      "2",
      "--key",
      "订单"
    ])
    const { entryId, ledgerId } = MessageId.fromBytes(Buffer.from(letter.idBytesHex, "hex"))
    const text = `(${ledgerId},${entryId},-1,-1)`
    assert.deepStrictEqual(
      [text, "(760,15,1,0)", "(7,1,2,-1);(7,3,2,-1)"].map((it) => String(MessageId.fromString(it))),
      [`${ledgerId}:${entryId}:-1`, "760:15:1:0", "7:1:2;7:3:2"]
    )
    assert.strictEqual(MessageId.fromString("(-1,-1,-1,-1)"), MessageId.earliest)
    assert.throws(() => MessageId.fromString("(1,2)"), /not the text of a message id/)
    const hash = ["--hashing-scheme", "BoostHash"]
    await cli("produce", topic.name, "--message", "a", "--key", "订单", ...hash)
    const resent = await cli(
      "letters",
      "resend",
      dead,
      "--id",
      text,
      "--to",
      topic.name,
      "--yes",
      "--json",
      "--admin-url",
      adminUrl,
      ...hash
    )
    assert.lengthOf(jsonLines(resent), 1)
    assert.deepStrictEqual((await readAll(client, topic)).map((it) => it.messageId.partition), [4, 4])
  })
})

describe.skipIf(missing)("with promises", () => {
  it("a trace and its baggage pass a Java service", async () => {
    const { spans } = startSdk()
    await using client = new Client({ serviceUrl, tracing: api, logLevel: "error" })
    const [input, output, seen] = [newTopic("in"), newTopic("out"), gate<object>()]
    void (await client.subscribe({ topic: output, subscription: "s" })).run(() => seen.resolve(activeHeaders()))
    const producer = await client.createProducer({ topic: input })
    await inRequest(headersOf(1), () => producer.send(Uint8Array.of(1)))
    const { stdout } = await run(javaCommand(), [
      ...["-XX:TieredStopAtLevel=1", "-cp", join(await ensureDistribution(), "lib", "*")],
      ...[join(import.meta.dirname, "java/TracedService.java"), serviceUrl, input.name, output.name]
    ])
    assert.deepStrictEqual(await seen.promise, headersOf(1))
    await client.close()
    assert.include(stdout, `${spans("send")[0].spanContext().spanId} ${spans("process")[0].parentSpanContext!.spanId}`)
  })

  it("the admin client gives plain values", async () => {
    const [admin, { name }] = [await PulsarAdmin.make({ adminUrl }), await withPartitions()]
    assert.include(await admin.tenants.list(), "public")
    assert.isTrue(PulsarAdmin.isAlreadyThere(await rejectionOf(admin.topics.create(name))))
    await admin.topics.setPolicies(name, { ttl: "1 hour" })
    assert.deepStrictEqual(await admin.topics.policies(name), { ttl: "3600000 millis" })
    assert.strictEqual(await admin.subscriptions.backlog(name, "s"), 0)
    assert.isTrue(Object.values(await admin.topics.terminate(name)).every(MessageId.isMessageId))
    assert.isNotEmpty(await admin.diagnose(name))
    await admin.close()
    await rejects(admin.tenants.list(), "AlreadyClosedError")
  })
})
