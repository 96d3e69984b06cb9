/**
 * One consumer of the redelivery storm, in its own process so that it can be killed.
 *
 * It reports each handled message and waits for the parent's echo. Then it acknowledges, waits for the ack receipt, and
 * reports that too. So the parent knows every message that must not be redelivered, whenever the kill happens.
 */
import { Effect, Layer, References, Stream } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Topic } from "../../../src/index.ts"
import { type FromWorker, stampOf, type Task } from "./protocol.ts"

const task: Task = JSON.parse(process.argv[2] ?? "{}")
const waiting = new Map<number, () => void>()

const tell = (message: FromWorker): void => void process.send!(message)

process.on("message", (n: number) => {
  waiting.get(n)?.()
  waiting.delete(n)
})
// Exit when the parent is gone, because nothing else would kill this process.
process.on("disconnect", () => process.exit(1))

const told = (n: number, entry: string, id: string, received: number) =>
  Effect.callback<void>((resume) => {
    waiting.set(n, () => resume(Effect.void))
    tell({ _tag: "handled", n, entry, id, received })
  })

const program = Effect.gen(function*() {
  const consumer = yield* Consumer.make({
    topic: Topic.make(task.topic, { codec: Codec.bytes }),
    subscription: task.subscription,
    type: task.type,
    receiverQueueSize: 100,
    nackBackoff: { min: 500, max: 1000 },
    ackReceipt: true,
    batchIndexAck: true,
    deadLetter: { maxRedeliverCount: 2, topic: task.letters, initialSubscription: "letters" },
    ackGrouping: { maxDelay: 10 },
    chunks: { stallTimeout: "1 second" }
  })
  tell({ _tag: "ready" })
  yield* Effect.forkScoped(consumer.connection.changes.pipe(
    Stream.filter((state) => state._tag === "Reconnecting"),
    Stream.runForEach(() => Effect.sync(() => tell({ _tag: "reconnected" })))
  ))
  yield* consumer.run(
    (message) =>
      Effect.gen(function*() {
        const received = Date.now()
        const n = stampOf(message.value)
        if (typeof n === "string") return tell({ _tag: "broken", what: n })
        // Failing handlers take as long as successful ones.
        yield* Effect.sleep(Math.random() * 5)
        const entry = `${message.messageId.ledgerId}:${message.messageId.entryId}`
        if (Math.random() < task.failing) {
          tell({ _tag: "failed", entry })
          return yield* Effect.fail("by chance" as const)
        }
        yield* told(n, entry, `${message.messageId} (${message.redeliveryCount})`, received)
        yield* consumer.ack(message)
        tell({ _tag: "confirmed", n, at: Date.now() })
      }),
    { concurrency: 100 }
  )
}).pipe(
  Effect.scoped,
  Effect.provide(PulsarClient.layer({ serviceUrl: task.serviceUrl }).pipe(Layer.provide(NodeTransport.layer))),
  // Turn logging off, because one handler call in ten fails on purpose.
  Effect.provideService(References.MinimumLogLevel, "None")
)

Effect.runFork(program)
