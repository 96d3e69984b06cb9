/**
 * Claim checks, the client's option `admin` and custom authentication, with plain values.
 */
import { randomBytes } from "node:crypto"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Readable } from "node:stream"
import { assert, describe, it, onTestFinished, vi } from "vitest"
import { Auth, ClaimCheck, Client, Codec, Topic } from "../../src/promises.ts"
import { collect, input, rejects, setUp, work } from "./support.ts"

describe("claim checks", () => {
  const large = randomBytes(200_000)
  const endsOn = async (store: ClaimCheck.Store) => {
    const { client } = await setUp()
    const topic = Topic.make("claims", { codec: ClaimCheck.wrap(Codec.bytes, { store }) })
    return { consumer: await client.subscribe({ ...work, topic }), producer: await client.createProducer({ topic }) }
  }

  it("a folder carries a value and a stream, and its objects can be removed", async () => {
    const folder = mkdtempSync(join(tmpdir(), "claims-"))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const store = await ClaimCheck.fileStore({ folder })
    const { consumer, producer } = await endsOn(store)
    await producer.send(large)
    await producer.sendStream(Readable.from([large, large]), { length: 2 * large.length })
    for (const sent of [large, Buffer.concat([large, large])]) {
      const { payload, value } = await consumer.receive()
      assert.isTrue(sent.equals(value))
      assert.isTrue(sent.equals(Buffer.concat(await collect(ClaimCheck.getStream(payload!, { store })))))
      await store.remove(ClaimCheck.keyOf(payload)!)
      assert.isUndefined(await store.get(ClaimCheck.keyOf(payload)!))
    }
    await rejects(ClaimCheck.fileStore({ folder: join(import.meta.filename, "a") }), "InvalidConfigError", /folder/)
  })

  it("a class with async methods is a store, and its failures keep their text", async () => {
    const store = new class {
      readonly objects = new Map<string, Uint8Array>()
      async put(key: string, bytes: Uint8Array) {
        if (this.objects.size > 0) throw new Error("the disk is full")
        this.objects.set(key, bytes)
      }
      async get(key: string) {
        return this.objects.get(key) ?? null
      }
    }()
    const { consumer, producer } = await endsOn(store)
    await producer.send(large)
    const { payload, value } = await consumer.receive()
    assert.isTrue(large.equals(value))
    await rejects(producer.send(large), "EncodeError", /not sent: put of .*the disk is full/)
    store.objects.clear()
    assert.instanceOf(
      await collect(ClaimCheck.getStream(payload!, { store })).catch((it) => it),
      ClaimCheck.ClaimNotFoundError
    )
    assert.throws(() => ClaimCheck.wrap(Codec.bytes, { store: Promise.resolve(store) as never }), /awaited/)
  })
})

describe("the client's option admin", () => {
  const withAdmin = async (brokerOptions: Parameters<typeof setUp>[1]) => {
    const world = await setUp({}, { ...brokerOptions, adminPort: 0 })
    const { broker: { adminUrl, serviceUrl }, logs } = world
    const managed = new Client({ serviceUrl, admin: { adminUrl: adminUrl! }, logger: (entry) => logs.push(entry) })
    onTestFinished(() => managed.close())
    return { ...world, managed }
  }

  it("protects a scalable subscription", async () => {
    const { broker, client, codes, managed } = await withAdmin({})
    const topic = Topic.make("topic://public/default/orders", { codec: Codec.string })
    broker.createScalableTopic(topic.name)
    await managed.subscribe({ ...work, topic })
    assert.notInclude(codes(), "subscription_unprotected")
    await client.subscribe({ ...work, topic, subscription: "other" })
    assert.include(codes(), "subscription_unprotected")
  })

  it("cures stalled chunks", async () => {
    const { broker, client, codes, managed } = await withAdmin({
      serverVersion: "Pulsar Server4.0.8",
      quirks: { strandsChunks: true }
    })
    const put = (chunkId: number) =>
      broker.publishRaw(
        input.name,
        { uuid: "a", sequenceId: 0, chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 },
        "a"
      )
    const unloading = { ...work, chunks: { unloadOnStall: true } }
    await rejects(client.subscribe(unloading), "InvalidConfigError", /the option admin/)
    const victim = await client.subscribe({ ...work, consumerName: "victim" })
    put(0)
    await broker.advance(0)
    const values: Array<string> = []
    void (await managed.subscribe(unloading)).run(({ value }) => values.push(value))
    broker.closeConsumer({ name: "victim" })
    await broker.advance(0)
    await victim.close()
    put(1)
    await vi.waitUntil(() => broker.advance(250).then(() => values.length > 0), { timeout: 50_000, interval: 1 })
    assert.deepStrictEqual([values, codes().includes("stall_unload")], [["aa"], true])
  })
})

describe("custom authentication", () => {
  it("sends its bytes, and gets new ones after a refusal", async () => {
    const secrets = ["old", "new"]
    const auth = Auth.custom({
      method: "token",
      data: async () => Buffer.from(secrets[0]),
      forget: (data) => Buffer.from(data).toString() === secrets.shift()
    })
    const { fill, sent } = await setUp({ auth }, { token: "new" })
    await fill("a")
    assert.deepStrictEqual(await sent(input), ["a"])
  })

  it("fails with an AuthenticationError if its function does", async () => {
    const { fill } = await setUp({
      auth: Auth.custom({ method: "vault", data: () => Promise.reject(new Error("sealed")) })
    })
    await rejects(fill("a"), "AuthenticationError", /Auth.custom failed/)
  })
})
