/**
 * The parts of the client that depend on the runtime: TCP, TLS, checksums, compression, encryption, and code that loads late.
 * Prints one line for each. The arguments are a broker's three URLs and the file of its certificate authority.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import { Console, Effect, Layer, Redacted, Schema } from "effect"
import { Codec, Consumer, Encryption, NodeTransport, Producer, PulsarAdmin, PulsarClient, Topic } from "effect-pulsar"
import * as S3ClaimStore from "effect-pulsar/S3ClaimStore"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import { createHash, generateKeyPairSync, randomBytes, randomUUID } from "node:crypto"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import process from "node:process"

const [serviceUrl, tlsServiceUrl, adminUrl, caFile] = process.argv.slice(2)

class Note extends Schema.Class<Note>("Note")({ text: Schema.String }) {}

const publicKeyEncoding = { type: "spki", format: "pem" } as const
const privateKeyEncoding = { type: "pkcs8", format: "pem" } as const
const rsa = generateKeyPairSync("rsa", { modulusLength: 2048, publicKeyEncoding, privateKeyEncoding })
const ec = generateKeyPairSync("ec", { namedCurve: "P-256", publicKeyEncoding, privateKeyEncoding })
const keys = Encryption.fromPem({
  publicKeys: { rsa: rsa.publicKey, ec: ec.publicKey },
  privateKeys: { rsa: Redacted.make(rsa.privateKey), ec: Redacted.make(ec.privateKey) }
})

/** Sends a small message and a chunked one, and receives both. */
const roundTrip = Effect.fnUntraced(function*(
  name: string,
  options: Partial<Pick<Producer.Options<Note>, "compression" | "encryption">> = {},
  codec: Codec.Codec<Note> = Codec.json(Note)
) {
  const topic = Topic.make(randomUUID(), { codec })
  const consumer = yield* Consumer.make({ topic, subscription: "smoke", encryption: { keys } })
  const producer = yield* Producer.make({ topic, sending: "auto", maxMessageSize: 300_000, ...options })
  for (const text of ["small ".repeat(2000), randomBytes(500_000).toString("hex")]) {
    yield* producer.send({ text })
    const message = yield* consumer.receive
    if (message.value.text !== text) yield* Effect.fail(`${name}: another text has arrived`)
    yield* consumer.ack(message)
  }
  yield* Console.log(name)
}, Effect.scoped)

const overTcp = Effect.gen(function*() {
  for (const compression of ["lz4", "snappy", "zlib", "zstd"] as const) yield* roundTrip(compression, { compression })
  for (const name of ["rsa", "ec"]) yield* roundTrip(name, { encryption: { keyNames: [name], keys } })
  yield* roundTrip("avro", {}, Codec.avro(Note))
}).pipe(Effect.provide(PulsarClient.layer({ serviceUrl })))

const overTls = Effect.provide(
  roundTrip("tls"),
  PulsarClient.layer({ serviceUrl: tlsServiceUrl, tls: { ca: readFileSync(caFile, "utf8") } })
)

const overHttp = Effect.gen(function*() {
  const admin = yield* PulsarAdmin.PulsarAdmin
  yield* admin.topics.create(randomUUID())
  yield* Console.log("admin")
  yield* Effect.provide(roundTrip("http"), PulsarClient.layer({ serviceUrl: adminUrl }))
}).pipe(Effect.provide(Layer.provide(PulsarAdmin.layer({ adminUrl }), PulsarAdmin.layerHttpClient())))

/** The Python client compresses even an empty payload, to the single byte 0. */
const emptySnappy = Effect.gen(function*() {
  const broker = yield* TestBroker.TestBroker
  broker.publishRaw("t", { compression: 4, uncompressedSize: 0 }, Uint8Array.of(0))
  broker.publishRaw("t", {}, "next")
  const topic = Topic.make("t", { codec: Codec.string })
  const consumer = yield* Consumer.make({ topic, subscription: "smoke", initialPosition: "earliest" })
  const message = yield* consumer.receive
  if (message.value !== "") return yield* Effect.fail("the empty Snappy message is lost")
  yield* consumer.ack(message)
  yield* Console.log("empty")
}).pipe(Effect.scoped, Effect.provide(TestBroker.layer()))

const explicitKey = `-----BEGIN PUBLIC KEY-----
MIIBSzCCAQMGByqGSM49AgEwgfcCAQEwLAYHKoZIzj0BAQIhAP////8AAAABAAAA
AAAAAAAAAAAA////////////////MFsEIP////8AAAABAAAAAAAAAAAAAAAA////
///////////8BCBaxjXYqjqT57PrvVV2mIa8ZR0GsMxTsPY7zjw+J9JgSwMVAMSd
NgiG5wSTamZ44ROdJreBn36QBEEEaxfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5
RdiYwpZP40Li/hp/m47n60p8D54WK84zV2sxXs7LtkBoN79R9QIhAP////8AAAAA
//////////+85vqtpxeehPO5ysL8YyVRAgEBA0IABAv63qECfge968Y6VYzsf+bW
wIs5r4kPd9MkiePTLQfGG6tkZG1A0l7BfSNIdUwkePn+1k3TLgfEEg2R3LLnwu8=
-----END PUBLIC KEY-----`

/** Node reads an EC key with explicit curve parameters. A runtime that can't must say how to convert it. */
const explicitCurve = Effect.gen(function*() {
  const encryption = { keyNames: ["k"] as const, keys: Encryption.fromPem({ publicKeys: { k: explicitKey } }) }
  yield* Producer.make({ topic: Topic.make("t", { codec: Codec.string }), encryption }).pipe(
    Effect.flatMap((producer) => producer.send("text")),
    Effect.catchIf(({ message }) => message.includes("-param_enc named_curve"), () => Effect.void)
  )
  yield* Console.log("curve")
}).pipe(Effect.scoped, Effect.provide(TestBroker.layer()))

/** A bucket with Object Lock refuses a put without `Content-MD5`. This one notes the header, and refuses everything. */
const contentMd5 = Effect.gen(function*() {
  let sent: unknown
  const server = createServer((request, response) => {
    if (request.method === "PUT") sent = request.headers["content-md5"]
    response.writeHead(403, { connection: "close" }).end()
  })
  yield* Effect.addFinalizer(() => Effect.sync(() => server.close()))
  yield* Effect.promise(() => once(server.listen(0, "127.0.0.1"), "listening"))
  const store = yield* S3ClaimStore.make({
    bucketUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}/bucket`,
    credentials: { accessKeyId: "id", secretAccessKey: "secret" }
  })
  const bytes = randomBytes(100)
  yield* Effect.ignore(store.put("key", bytes))
  if (sent !== createHash("md5").update(bytes).digest("base64")) return yield* Effect.fail(`Content-MD5 is ${sent}`)
  yield* Console.log("md5")
}).pipe(Effect.scoped, Effect.provide(FetchHttpClient.layer))

const parts = [overTcp, overTls, overHttp, emptySnappy, explicitCurve, contentMd5] as const

NodeRuntime.runMain(Effect.provide(Effect.all(parts), NodeTransport.layer))
