/** The options and calls that take or give plain values, where the Effect API has Effects, Streams and secrets. */
import { Result } from "effect"
import { AsyncLocalStorage } from "node:async_hooks"
import { generateKeyPairSync, randomBytes } from "node:crypto"
import { once } from "node:events"
import { createReadStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:https"
import type { AddressInfo } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { TLSSocket } from "node:tls"
import { inspect } from "node:util"
import { assert, describe, it, onTestFinished } from "vitest"
import { z } from "zod"
import { fromBytes } from "../../src/Checkpoint.ts"
import { Auth, Client, Codec, Encryption, MessageId, Topic } from "../../src/promises.ts"
import { makeTlsFiles } from "../pulsar/tls.ts"
import { lacksOpenssl } from "../support/skipping.ts"
import { collect, gate, input, output, rejectionOf, rejects, setUp, work } from "./support.ts"

const folderForTest = () => {
  const folder = mkdtempSync(join(tmpdir(), "promises-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

const fileWith = (content: string | Uint8Array) => {
  const path = join(folderForTest(), "file")
  writeFileSync(path, content)
  return path
}

describe("plain secrets", () => {
  it.each([
    ["text", () => Auth.token("s3cret")],
    ["an async function", () => Auth.token(async () => "s3cret")],
    ["a file", () => Auth.tokenFile(fileWith("s3cret\n"))]
  ])("a token is %s, and is not printed", async (_, authOf) => {
    const auth = authOf()
    const { client } = await setUp({ auth }, { token: "s3cret" })
    const producer = await client.createProducer({ topic: output })
    assert.notInclude(inspect([auth, client, producer], { depth: 10 }), "s3cret")
  })

  it("a token that is missing, or whose function fails, is an AuthenticationError", async () => {
    const unset = await setUp({ auth: Auth.token(undefined as never) })
    await rejects(unset.client.subscribe(work), "AuthenticationError", /the token is undefined/)
    const failing = await setUp({ auth: Auth.token(() => Promise.reject(new Error("the vault is sealed"))) })
    assert.include(inspect(await rejectionOf(failing.client.subscribe(work)), { depth: 10 }), "the vault is sealed")
  })

  it.skipIf(lacksOpenssl())(
    "tls takes the key as text, also from an async function and for an OAuth 2 issuer",
    async () => {
      const files = await makeTlsFiles(folderForTest())
      const [ca, cert, key] = [files.caFile, files.serverCertFile, files.serverKeyFile].map((it) =>
        readFileSync(it, "utf8")
      )
      const { broker } = await setUp({}, { tls: { cert, key }, token: "issued" })
      await using issuer = createServer(
        { cert, key, requestCert: true, rejectUnauthorized: false },
        (request, response) => {
          const hasCertificate = (request.socket as TLSSocket).getPeerX509Certificate() !== undefined
          response.end(JSON.stringify({ access_token: hasCertificate ? "issued" : "other" }))
        }
      )
      await once(issuer.listen(0, "127.0.0.1"), "listening")
      const issuerUrl = `https://127.0.0.1:${(issuer.address() as AddressInfo).port}`
      for (const tls of [{ ca, cert, key }, async () => ({ ca, cert, key })]) {
        const auth = Auth.oauth2Certificate({ issuerUrl, tokenEndpoint: issuerUrl, clientId: "shop", tls })
        await using client = new Client({ serviceUrl: broker.tlsServiceUrl!, tls, auth })
        assert.strictEqual((await client.subscribe(work)).connection.state._tag, "Connected")
      }
    }
  )

  it("encryption takes keys from texts and from files", async () => {
    const { broker, client } = await setUp()
    const { privateKey, publicKey } = generateKeyPairSync("ec", {
      namedCurve: "P-256",
      publicKeyEncoding: { type: "spki", format: "pem" },
      privateKeyEncoding: { type: "pkcs8", format: "pem" }
    })
    const keys = Encryption.fromPem({ publicKeys: { k: publicKey }, privateKeys: { k: privateKey } })
    await (await client.createProducer({ topic: input, encryption: { keys, keyNames: ["k"] } })).send("secret")
    await rejects(broker.messages(input), "DecodeError")
    for (const source of [keys, Encryption.fromFiles({ privateKeys: { k: fileWith(privateKey) } })]) {
      const reader = await client.createReader({ topic: input, start: "earliest", encryption: { keys: source } })
      assert.strictEqual((await reader.readNext()).value, "secret")
    }
    const deadLetter = { maxRedeliverCount: 1, topic: "output", encryption: { keys, keyNames: ["k"] } } as const
    const consumer = await client.subscribe({ ...work, encryption: { keys }, deadLetter })
    await consumer.deadLetter(await consumer.receive())
    await rejects(broker.messages(output), "DecodeError")
  })
})

describe("plain values", () => {
  it("a zod topic sends the input type and receives the output type", async () => {
    const { client } = await setUp()
    const topic = Topic.make("orders", { codec: Codec.standard(z.object({ total: z.number().default(7) })) })
    const consumer = await client.subscribe({ topic, subscription: "work" })
    const producer = await client.createProducer({ topic })
    await producer.send({})
    assert.strictEqual((await consumer.receive()).value.total satisfies number, 7)
    // @ts-expect-error The total is a number.
    await rejects(producer.send({ total: "7" }), "EncodeError", /total/)
  })

  it("a codec of plain functions may be async, and refuses a value by throwing", async () => {
    const { client } = await setUp()
    const codec = Codec.make<string>({
      encode: (text) => text === "" ? assert.fail("it is empty") : Buffer.from(text),
      decode: async (bytes) => bytes!.length > 1 ? assert.fail("it is too long") : Buffer.from(bytes!).toString()
    })
    const topic = Topic.make("letters", { codec })
    const producer = await client.createProducer({ topic })
    await rejects(producer.send(""), "EncodeError", /it is empty/)
    await producer.sendAll(["a", "bc"])
    const reader = await client.createReader({ topic, start: "earliest" })
    assert.strictEqual((await reader.readNext()).value, "a")
    await rejects(reader.readNext(), "DecodeError", /it is too long/)
  })

  it("messageProperties is an async function that sees its caller's async context", async () => {
    const request = new AsyncLocalStorage<string>()
    const { broker, client } = await setUp({ messageProperties: async () => ({ request: request.getStore()! }) })
    const producer = await client.createProducer({ topic: output })
    await Promise.all(["1", "2"].map((id) => request.run(id, () => producer.send(id))))
    assert.deepStrictEqual((await broker.messages(output)).map(({ properties }) => properties.request), ["1", "2"])
  })

  it("a file goes from a Node stream to an async iterable, and a missing file rejects the send", async () => {
    const { client } = await setUp({}, { maxMessageSize: 10_000 })
    const [bytes, topic] = [randomBytes(100_000), Topic.make("files", { codec: Codec.bytes })]
    const consumer = await client.subscribe({ topic, subscription: "work", assembly: "stream" })
    const producer = await client.createProducer({ topic, sending: "chunk" })
    const path = fileWith(bytes)
    const [, error] = await Promise.all([
      producer.sendStream(createReadStream(path), { length: bytes.length }),
      rejectionOf(producer.sendStream(createReadStream(`${path}.missing`), { length: 1 }))
    ])
    assert.propertyVal(error, "code", "ENOENT")
    assert.isTrue(Buffer.concat(await collect(consumer.bytesOf(await consumer.receive()))).equals(bytes))
  })

  it("a table view is read without await", async () => {
    const { client } = await setUp()
    const view = await client.createTableView({ topic: input })
    await (await client.createProducer({ topic: input })).send("1", { key: "apples" })
    await view.refresh()
    assert.deepStrictEqual([view.get("apples"), view.size, [...view.entries()]], ["1", 1, [["apples", "1"]]])
  })

  it("a stored message id starts a reader", async () => {
    const { client } = await setUp()
    const producer = await client.createProducer({ topic: input })
    const [first] = await producer.sendAll(["a", "b"])
    assert(MessageId.isMessageId(first))
    const reader = await client.createReader({ topic: input, start: MessageId.fromBytes(MessageId.toBytes(first)) })
    const message = await reader.readNext()
    assert.deepStrictEqual([message.value, (await client.schemaOf(message))?.type], ["b", "STRING"])
    assert.throws(() => MessageId.fromBytes(Uint8Array.of(255)), /not the bytes of a message id/)
  })

  it("each cluster of a failover has its own plain credentials", async () => {
    const [one, two] = await Promise.all(["one", "two"].map((token) => setUp({}, { token })))
    const failover = [
      { serviceUrl: one.broker.serviceUrl, auth: Auth.token("one") },
      { serviceUrl: two.broker.serviceUrl, auth: Auth.token("two") }
    ]
    await using client = new Client({ clusters: { failover }, logLevel: "silent" })
    const producer = await client.createProducer({ topic: output })
    await producer.send("a")
    await client.switchTo(failover[1])
    await producer.send("b")
    assert.deepStrictEqual(
      [await one.sent(), await two.sent(), client.serviceUrl],
      [["a"], ["b"], failover[1].serviceUrl]
    )
  })
})

describe("observing", () => {
  const idle = { ...work, topic: Topic.matching("none", { codec: Codec.string }) }

  it("a logger like pino's is called as a method, from its level on", async () => {
    class Pino {
      lines: Array<unknown> = []
      warn(fields: object, message: string) {
        this.lines.push([fields, message.replace(/.*: /, "")])
      }
      debug = this.warn
      info = this.warn
      error = this.warn
    }
    const [logger, quiet, silenced] = [new Pino(), new Pino(), new Pino()]
    const settings = [
      { logger },
      { logger: quiet, logLevel: "error" },
      { logger: silenced, silence: ["pattern_matches_nothing"] }
    ] as const
    for (const options of settings) await (await setUp(options)).client.subscribe(idle)
    assert.deepStrictEqual(
      [logger.lines, quiet.lines, silenced.lines],
      [
        [[
          { pulsar_code: "pattern_matches_nothing", err: undefined },
          "no topic matches yet"
        ]],
        [],
        []
      ]
    )
  })

  it("a logger like pino's, which prints an error's fields, gets none of their values", async () => {
    const { promise, resolve: warn } = Promise.withResolvers<object>()
    const { client, fill } = await setUp({ logger: { debug() {}, info() {}, warn, error: warn } })
    await fill("a")
    const error = Object.assign(new Error("refused"), { password: "hunter22" })
    void (await client.subscribe(work)).run(() => Promise.reject(error))
    const printed = inspect(await promise)
    assert.include(printed, "Error: refused")
    assert.notInclude(printed, "hunter22")
  })

  it("a logger that throws or rejects stops nothing", async () => {
    for (const logger of [() => assert.fail("broken"), async () => assert.fail("broken")]) {
      const { client } = await setUp({ logger })
      assert.strictEqual((await client.subscribe(idle)).connection.state._tag, "Idle")
    }
  })

  it("each client has its own metrics as Prometheus text, and its events", async () => {
    const event = gate<string>()
    const [one, two] = [await setUp({ onEvent: ({ _tag }) => event.resolve(_tag) }), await setUp()]
    for (const [{ client }, values] of [[one, ["a"]], [two, ["a", "b"]]] as const) {
      await (await client.createProducer({ topic: output })).sendAll(values)
    }
    assert.match(await one.client.metrics(), /^pulsar_producer_receipts_total\{.*output.*\} 1$/m)
    assert.match(await two.client.metrics(), /^pulsar_producer_receipts_total\{.*output.*\} 2$/m)
    assert.strictEqual(await event.promise, "ConnectionStateChanged")
  })
})

describe("the test broker", () => {
  it("skips a delayed delivery and a nack delay, without a warning", async () => {
    const { broker, client, codes } = await setUp()
    const consumer = await client.subscribe(work)
    await (await client.createProducer({ topic: input })).send("a", { deliverAfter: "30 days" })
    await broker.advance("29 days")
    assert.strictEqual(consumer.queuedBytes, 0)
    await broker.advance("1 day")
    await consumer.nack(await consumer.receive())
    await broker.advance("1 minute")
    assert.strictEqual((await consumer.receive()).redeliveryCount, 1)
    assert.deepStrictEqual([codes(), broker.connectionCount], [[], 1])
    await rejects(broker.advance("soon" as never), "InvalidConfigError", /duration/)
  })

  it("a consumer's seek refuses a checkpoint", async () => {
    const consumer = await (await setUp()).client.subscribe({ topic: input, subscription: "work" })
    // @ts-expect-error Only a reader takes one.
    await rejects(consumer.seek(Result.getOrThrow(fromBytes(Uint8Array.of(1)))), "InvalidConfigError", /message id/)
  })
})

it("the name that Java and the addon give to different hashes is refused, and both of its cures work", async () => {
  const { client } = await setUp()
  const hashingScheme = "JavaStringHash" as never
  await rejects(client.createProducer({ topic: input, hashingScheme }), "InvalidConfigError", /"utf8StringHash"/)
  await rejects(
    client.createMultiProducer({ codec: input.codec, hashingScheme }),
    "InvalidConfigError",
    /"javaStringHash"/
  )
  for (const hashingScheme of ["utf8StringHash", "javaStringHash"] as const) {
    await client.createProducer({ topic: input, hashingScheme })
  }
})

describe("a topic's name from JavaScript", () => {
  const codec = Codec.string
  const openers = (client: Client, topic: Topic.Topic<string>) => [
    () => client.createProducer({ topic }),
    () => client.subscribe({ topic, subscription: "s" }),
    () => client.createReader({ topic, start: "earliest" }),
    () => client.createTableView({ topic })
  ]

  it.each([
    [7],
    [["7"]],
    [{ toString: () => "7" }],
    [["a", "b"]],
    [{}],
    [undefined],
    [null],
    [Promise.resolve("a")],
    [() => "a"]
  ])(
    "is refused: %o",
    async (name) => {
      const { client } = await setUp()
      for (const open of openers(client, Topic.make(name as never, { codec }))) {
        await rejects(
          open(),
          "InvalidConfigError"
        )
      }
      await rejects(
        client.subscribe({ topic: Topic.matching(name as never, { codec }), subscription: "s" }),
        "InvalidConfigError"
      )
    }
  )
})

describe("a client's key admin", () => {
  it.each([true, "http://127.0.0.1:8080", { url: "x" }, { adminUrl: undefined }, { topics: {} }])(
    "is refused if it is not the options of an admin client: %o",
    async (admin) => {
      await rejects((await setUp({ admin: admin as never })).fill("a"), "InvalidConfigError")
    }
  )
})
