/**
 * A folder of files through Pulsar into another folder, whatever their size, in a few megabytes of memory:
 *
 *     node file-drop.ts <from> <to>                                      a broker in this process
 *     PULSAR_URL=pulsar://127.0.0.1:6650 node file-drop.ts <from> <to>   a real one
 *
 * Each file is one message. It is read while its chunks leave, and written while they arrive: neither side has it in
 * memory. A file gets its name when its last byte is there, and the message is acknowledged after that; after any
 * earlier failure, the whole message is redelivered.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import * as NodeServices from "@effect/platform-node/NodeServices"
import {
  ByteSize,
  Config,
  Console,
  Context,
  Deferred,
  Effect,
  FileSystem,
  Layer,
  Option,
  Path,
  Stdio,
  Stream
} from "effect"
import { Codec, Consumer, type Message, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import { randomUUID } from "node:crypto"

const drop = Topic.make(`effect-pulsar-drop-${randomUUID()}`, { codec: Codec.bytes })

class Outbox extends Context.Service<Outbox, Producer.Producer<Uint8Array>>()("drop/Outbox") {
  // Small files travel in one piece, large ones in chunks.
  static readonly layer = Producer.layer(this, { topic: drop, sending: "auto" })
}

class Inbox extends Context.Service<Inbox, Consumer.Consumer<Consumer.ByteStream>>()("drop/Inbox") {
  static readonly layer = Consumer.layer(this, {
    topic: drop,
    subscription: "drop",
    // On Shared, a consumer that stops inside a file could stall the subscription.
    type: "failover",
    initialPosition: "earliest",
    nackDelay: "1 second",
    assembly: "stream"
  })
}

const filesIn = Effect.fn("filesIn")(function*(folder: string) {
  const fs = yield* FileSystem.FileSystem
  const entries = yield* fs.readDirectoryEntries(folder)
  return entries.filter(({ type }) => type === "File").map(({ name }) => name)
})

const send = Effect.fn("send")(function*(from: string, name: string) {
  const fs = yield* FileSystem.FileSystem
  const file = (yield* Path.Path).join(from, name)
  const outbox = yield* Outbox
  const { size } = yield* fs.stat(file)
  yield* outbox.sendStream(fs.stream(file), {
    length: Number(ByteSize.toBigInt(size)),
    properties: { filename: name }
  })
})

/** Writes what arrives. The name comes from the sender: only its last part is used. */
const store = Effect.fn("store")(function*(to: string, message: Message.Message<Consumer.ByteStream>) {
  const fs = yield* FileSystem.FileSystem
  const path = yield* Path.Path
  const name = path.basename(message.properties["filename"] ?? `${message.messageId}`)
  const part = path.join(to, `.${name}.part`)
  // Fails when the message is cut off: then `run` asks for it again, and the next attempt begins from nothing.
  yield* Stream.run(message.value, fs.sink(part))
  yield* fs.rename(part, path.join(to, name))
  yield* Console.log(`${name}: ${message.numBrokerMessages} broker messages`)
  return name
})

const program = Effect.gen(function*() {
  const [from, to] = yield* (yield* Stdio.Stdio).args
  if (from === undefined || to === undefined) return yield* Effect.fail(new Error("usage: file-drop.ts <from> <to>"))
  const fs = yield* FileSystem.FileSystem
  yield* fs.makeDirectory(to, { recursive: true })
  const inbox = yield* Inbox
  const names = yield* filesIn(from)
  const left = new Set(names)
  const done = yield* Deferred.make<void>()
  // `run` acknowledges what was stored, and asks again for what was not.
  yield* Effect.forkScoped(inbox.run((message) =>
    Effect.andThen(store(to, message), (name) => {
      left.delete(name)
      return left.size === 0 ? Deferred.succeed(done, undefined) : Effect.void
    })
  ))
  yield* Effect.forEach(names, (name) => send(from, name), { discard: true })
  if (names.length > 0) yield* Deferred.await(done)
  yield* Console.log(`${names.length} files`)
  yield* inbox.unsubscribe
})

const client = Layer.unwrap(Effect.gen(function*() {
  const url = yield* Config.option(Config.String("PULSAR_URL"))
  const serviceUrl = Option.isSome(url) ? url.value : (yield* TestBroker.make()).serviceUrl
  return PulsarClient.layer({ serviceUrl })
})).pipe(Layer.provide(NodeTransport.layer))

program.pipe(
  Effect.scoped,
  Effect.provide(Layer.mergeAll(Outbox.layer, Inbox.layer).pipe(Layer.provide(client))),
  Effect.provide(NodeServices.layer),
  NodeRuntime.runMain
)
