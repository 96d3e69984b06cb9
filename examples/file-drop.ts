/**
 * Files go from HTTP requests through Pulsar to workers, and no process holds a whole file in memory. Run any number of each part:
 *
 *     export PULSAR_URL=pulsar://127.0.0.1:6650
 *     node file-drop.ts --serve            takes uploads: curl -T film.mp4 http://127.0.0.1:3000/files/
 *     node file-drop.ts --work <to>        writes them into a folder
 *     node file-drop.ts --letters <to>     writes the dead letters into a folder
 *
 * A file becomes a dead letter at once if it differs from its upload's header `x-sha256`, and after three tries for any other failure.
 * SIGTERM lets running uploads and files finish. After a kill, a file may be handled twice.
 *
 * `node file-drop.ts <from> <to>` sends a folder's files and stores them, on a broker in this process if PULSAR_URL is not set.
 */
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import * as NodeServices from "@effect/platform-node/NodeServices"
import { Config, Console, Context, Data, Effect, FileSystem, Layer, Option, Path, Stream } from "effect"
import { Codec, Consumer, type Message, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import { HttpRouter, HttpServerRequest, HttpServerResponse } from "effect/http"
import { createHash, randomUUID } from "node:crypto"
import { createServer } from "node:http"

type File = Message.Message<Consumer.ByteStream>

const [part = "", to] = process.argv.slice(2)
const topicName = part.startsWith("--") ? process.env["TOPIC"] ?? "files" : `files-${randomUUID()}`
const files = Topic.make(topicName, { codec: Codec.bytes })
const deadFiles = Topic.make(`${topicName}-dead`, { codec: Codec.bytes })

class Outbox extends Context.Service<Outbox, Producer.Producer<Uint8Array>>()("drop/Outbox") {
  static readonly layer = Producer.layer(this, {
    topic: files,
    sending: "chunk",
    compression: "zstd",
    spooling: { maxBytes: "500 MB", maxTotalBytes: "5 GB" },
    // The broker keeps the files that arrive before the first worker.
    initialSubscription: "drop"
  })
}

class Inbox extends Context.Service<Inbox, Consumer.Consumer<Consumer.ByteStream>>()("drop/Inbox") {
  static readonly layer = Consumer.layer(this, {
    topic: files,
    subscription: "drop",
    // On Pulsar 3, or for long jobs, use "shared".
    type: "keyShared",
    initialPosition: "earliest",
    assembly: "stream",
    nackDelay: "5 seconds",
    deadLetter: { topic: deadFiles.name, maxRedeliverCount: 2 },
    // A killed server leaves the first chunks of a file, which would stay in the backlog.
    chunks: { onIncomplete: "deadLetter" }
  })
}

class Letters extends Context.Service<Letters, Consumer.Consumer<Consumer.ByteStream>>()("drop/Letters") {
  static readonly layer = Consumer.layer(this, {
    topic: deadFiles,
    // The workers have given the dead letter topic a subscription of their own name.
    subscription: "drop",
    type: "failover",
    initialPosition: "earliest",
    assembly: "stream",
    // A killed worker can leave half a dead letter. Its file is still on the first topic, and gets a new one.
    // "ack" would remove that half too, but also the whole letters that lack room behind it.
    chunks: { onIncomplete: "deadLetter" },
    deadLetter: { topic: `${topicName}-scraps` }
  })
}

/** Answers 202 only after the broker has stored the file. */
const upload = Effect.gen(function*() {
  const request = yield* HttpServerRequest.HttpServerRequest
  const { filename = "" } = yield* HttpRouter.params
  const outbox = yield* Outbox
  const sha256 = request.headers["x-sha256"] ?? ""
  yield* outbox.sendStream(request, { spool: true, key: randomUUID(), properties: { filename, sha256 } })
  return HttpServerResponse.empty({ status: 202 })
}).pipe(Effect.catchTag("PulsarError", (error) => {
  const status = error.reason._tag === "MessageTooLargeError" ? 413 : error.reason._tag === "StreamError" ? 400 : 503
  return Effect.as(Effect.logWarning(error.message), HttpServerResponse.empty({ status }))
}))

/** A layer closes before the layers that it needs. So the last upload ends before the producer closes. */
const server = HttpRouter.serve(HttpRouter.add("PUT", "/files/:filename", upload)).pipe(
  Layer.provide(NodeHttpServer.layerConfig(createServer, {
    host: Config.withDefault(Config.String("HTTP_HOST"), "127.0.0.1"),
    port: Config.withDefault(Config.Int("HTTP_PORT"), 3000),
    gracefulShutdownTimeout: Config.succeed("5 minutes" as const)
  })),
  Layer.provide(Outbox.layer)
)

class WrongChecksum extends Data.TaggedError("WrongChecksum") {}

/** A file gets its name only when its stream has ended well, because a stream that fails has given only a part. */
const write = Effect.fn("write")(function*(file: File, name: string, sha256?: string) {
  const fs = yield* FileSystem.FileSystem
  const path = yield* Path.Path
  yield* fs.makeDirectory(to, { recursive: true })
  const partial = path.join(to, `.${randomUUID()}.part`)
  yield* Effect.addFinalizer(() => Effect.ignore(fs.remove(partial)))
  yield* Console.log(`writing ${name}`)
  const hash = createHash("sha256")
  yield* Stream.run(Stream.tap(file.value, (bytes) => Effect.sync(() => hash.update(bytes))), fs.sink(partial))
  if (sha256 && sha256 !== hash.digest("hex")) return yield* new WrongChecksum()
  // The name comes from the sender, so only its last part is used.
  yield* fs.rename(partial, path.join(to, path.basename(name)))
  yield* Console.log(`stored ${name}`)
}, Effect.scoped)

const nameOf = ({ properties }: File) => properties["filename"] ?? randomUUID()

const worker = Inbox.use((inbox) =>
  inbox.run((file) => write(file, nameOf(file), file.properties["sha256"]), {
    concurrency: 4,
    onFailure: (error) => error._tag === "WrongChecksum" ? "deadLetter" : "nack",
    drainTimeout: "20 seconds"
  })
)

const support = Letters.use((letters) =>
  letters.run((file) =>
    write(file, `${nameOf(file)}.${Consumer.letterInfo(file)?.isIncomplete ? "incomplete" : "dead"}`)
  )
)

/** A file on disk has a length and is never slow, so it needs no spool. */
const copyFolder = Effect.fn("copyFolder")(function*(from: string) {
  const [fs, path, outbox, inbox] = yield* Effect.all([FileSystem.FileSystem, Path.Path, Outbox, Inbox])
  const entries = (yield* fs.readDirectoryEntries(from)).filter(({ type }) => type === "File")
  for (const { name: filename } of entries) {
    const source = path.join(from, filename)
    const { size } = yield* fs.stat(source)
    yield* outbox.sendStream(fs.stream(source), { length: Number(size), properties: { filename } })
    const file = yield* inbox.receive
    yield* write(file, nameOf(file))
    yield* inbox.ack(file)
  }
  yield* Console.log(`${entries.length} files`)
  yield* inbox.unsubscribe
})

const program = Effect.gen(function*() {
  if (part === "--serve") return yield* Layer.launch(server)
  if (to === undefined) {
    return yield* Effect.fail(new Error("usage: file-drop.ts --serve | --work <to> | --letters <to> | <from> <to>"))
  }
  if (part === "--work") return yield* Effect.provide(worker, Inbox.layer)
  if (part === "--letters") return yield* Effect.provide(support, Letters.layer)
  yield* Effect.provide(copyFolder(part), [Outbox.layer, Inbox.layer])
})

const client = Layer.unwrap(Effect.gen(function*() {
  const url = Config.String("PULSAR_URL")
  if (part.startsWith("--") || Option.isSome(yield* Config.option(url))) {
    return PulsarClient.layer({ serviceUrl: yield* url })
  }
  const TestBroker = yield* Effect.promise(() => import("effect-pulsar/testing/TestBroker"))
  return PulsarClient.layer({ serviceUrl: (yield* TestBroker.make()).serviceUrl })
})).pipe(Layer.provide(NodeTransport.layer))

// `runMain` interrupts the program on SIGINT and SIGTERM.
NodeRuntime.runMain(Effect.provide(program, [client, NodeServices.layer]))
