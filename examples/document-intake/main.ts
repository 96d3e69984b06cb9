/**
 * A document intake: files of any size that are dropped into a folder go through Pulsar to a worker.
 *
 *     node main.ts --folder ./intake                                 a broker in this process
 *     node main.ts --folder ./intake --url pulsar://127.0.0.1:6650   a real one
 *
 * `intake/inbox` is watched; move files there when they are whole. A file from 64 KiB on is streamed into a store
 * (`intake/store`), and its message is the key; a smaller one is the message itself. The worker gets either as a stream of
 * bytes, and writes what it found to `intake/done/NAME.json`. Nothing of a large file is ever whole in memory.
 *
 * What happens when things go wrong:
 *
 * - a file that can't be sent, because the broker or the disk is gone: it stays in the inbox and is tried again.
 * - killed after storing, before sending: the file is still in the inbox and is taken again; its object is the same one.
 * - killed after sending, before the file was removed: the message comes twice, and the worker writes the same file twice.
 * - an object that is missing, or is not the one that was stored: the worker's stream fails with an error that names the
 *   key; the message is redelivered, and after 3 times goes to the dead letter topic, where
 *   `effect-pulsar claim show documents-intake-worker-DLQ --store intake/store` tells which objects are wanted.
 *
 * With `--once` it ends when the inbox is empty and every document is done.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import * as NodeServices from "@effect/platform-node/NodeServices"
import { Context, Effect, FileSystem, Layer, Option, Path, Schedule, Stream } from "effect"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  type Message,
  NodeTransport,
  Producer,
  PulsarClient,
  Topic
} from "effect-pulsar"
import manifest from "effect-pulsar/package.json" with { type: "json" }
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import { Command, Flag } from "effect/cli"
import { createHash } from "node:crypto"

/** The sender's end: whatever is large is stored. */
const outgoing = Topic.make("documents", { codec: ClaimCheck.wrap(Codec.bytes) })
/** The worker's end: the messages as they are, since it streams what they claim. */
const incoming = Topic.make("documents", { codec: ClaimCheck.frames })

class Intake extends Context.Service<Intake, Producer.Producer<Uint8Array>>()("intake/Intake") {
  static readonly layer = Producer.layer(this, { topic: outgoing })
}

class Documents extends Context.Service<Documents, Consumer.Consumer<Uint8Array>>()("intake/Documents") {
  static readonly layer = Consumer.layer(this, {
    topic: incoming,
    subscription: "intake-worker",
    type: "shared",
    initialPosition: "earliest",
    nackDelay: "10 seconds",
    deadLetter: { maxRedeliverCount: 3 }
  })
}

/** Sends a file, and takes it out of the inbox when the broker has its message. Whether it was one: folders stay. */
const send = Effect.fnUntraced(function*(file: string, name: string) {
  const fs = yield* FileSystem.FileSystem
  const intake = yield* Intake
  const { size, type } = yield* fs.stat(file)
  if (type !== "File") return false
  yield* intake.sendStream(fs.stream(file), { length: Number(size), key: name, properties: { name } })
  yield* fs.remove(file)
  yield* Effect.log(`sent ${name}, ${size} bytes`)
  return true
})

/** Reads a document to its end, and writes down what it found. */
const work = (done: string) =>
  Effect.fnUntraced(function*(message: Message.Message<Uint8Array>) {
    const fs = yield* FileSystem.FileSystem
    const { join, basename } = yield* Path.Path
    const hash = createHash("sha256")
    let bytes = 0
    let lines = 0
    yield* Stream.runForEach(ClaimCheck.getStream(message.value), (piece) =>
      Effect.sync(() => {
        hash.update(piece)
        bytes += piece.length
        for (const byte of piece) if (byte === 0x0a) lines++
      }))
    const name = basename(message.properties.name ?? String(message.messageId))
    const found = { name, bytes, lines, sha256: hash.digest("hex"), claim: ClaimCheck.keyOf(message.value) ?? null }
    yield* fs.writeFileString(join(done, `${name}.json`), `${JSON.stringify(found)}\n`)
    yield* Effect.log(`done ${name}: ${bytes} bytes, ${lines} lines`)
  })

const service = Effect.fnUntraced(function*(folder: string, once: boolean) {
  const fs = yield* FileSystem.FileSystem
  const { join } = yield* Path.Path
  const [inbox, done] = [join(folder, "inbox"), join(folder, "done")]
  for (const path of [inbox, done]) yield* fs.makeDirectory(path, { recursive: true })
  const documents = yield* Documents
  yield* Effect.log(`taking files from ${inbox}`)
  let sent = 0
  let finished = 0

  /** Sends what is in the inbox, and says whether that is all. What fails stays there for the next time. */
  const sweep = Effect.gen(function*() {
    let isAll = true
    for (const name of (yield* fs.readDirectory(inbox)).sort()) {
      yield* Effect.matchEffect(send(join(inbox, name), name), {
        onFailure: ({ message }) => {
          isAll = false
          return Effect.logWarning(`${name} was not sent, and will be tried again: ${message}`)
        },
        onSuccess: (isFile) => Effect.sync(() => isFile && sent++)
      })
    }
    return isAll
  })
  const handle = work(done)
  const worker = documents.run((message) => Effect.tap(handle(message), () => Effect.sync(() => finished++)))
  const everySecond = Schedule.spaced("1 second")
  if (!once) return yield* Effect.raceFirst(worker, Effect.repeat(sweep, everySecond))
  const allDone = Effect.suspend(() => finished >= sent ? Effect.void : Effect.fail("not yet" as const)).pipe(
    Effect.retry(Schedule.spaced("50 millis"))
  )
  const allSent = Effect.repeat(sweep, { schedule: everySecond, until: (isAll) => isAll })
  yield* Effect.raceFirst(worker, Effect.andThen(allSent, allDone))
})

const command = Command.make("document-intake", {
  folder: Flag.String("folder").pipe(
    Flag.withDescription("Where inbox, store and done are"),
    Flag.withDefault("intake")
  ),
  url: Flag.String("url").pipe(Flag.withDescription("The broker. Default: one in this process"), Flag.optional),
  once: Flag.Boolean("once").pipe(Flag.withDescription("End when everything is done"), Flag.withDefault(false))
}, ({ folder, once, url }) =>
  Effect.gen(function*() {
    const serviceUrl = Option.isSome(url) ? url.value : (yield* TestBroker.make()).serviceUrl
    const client = PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer))
    const store = ClaimCheckStore.layerFileSystem({ folder: `${folder}/store` })
    const resources = Layer.mergeAll(Intake.layer, Documents.layer).pipe(
      Layer.provide(client),
      Layer.provideMerge(store)
    )
    yield* Effect.provide(service(folder, once), resources)
  }).pipe(Effect.scoped))

Command.run(command, { version: manifest.version }).pipe(Effect.provide(NodeServices.layer), NodeRuntime.runMain())
