/**
 * The parts of the client that depend on the runtime: TCP, TLS, checksums, compression, encryption, and code that loads late.
 * Prints one line for each. The arguments are a broker's three URLs and the file of its certificate authority.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import { Console, Effect, Layer, Redacted, Schema } from "effect"
import { Codec, Consumer, Encryption, NodeTransport, Producer, PulsarAdmin, PulsarClient, Topic } from "effect-pulsar"
import { generateKeyPairSync, randomBytes, randomUUID } from "node:crypto"
import { readFileSync } from "node:fs"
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

NodeRuntime.runMain(Effect.provide(Effect.all([overTcp, overTls, overHttp]), NodeTransport.layer))
