/** The resend job of docs/consumer-reference.md, beside a worker that meets a cancelled upload and its repetition. */
import { assert, it } from "@effect/vitest"
import { Effect, Layer, type Scope, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import { admin } from "../../pulsar/admin.ts"
import { until } from "../../support/eventually.ts"
import { broker, home, root } from "./support.ts"

type Job = (
  from: string,
  to: string,
  subscription: string
) => Effect.Effect<void, unknown, PulsarClient.PulsarClient | Scope.Scope>

const loadJob = async (): Promise<Job> => {
  const [job] = /^const resend = [^]*?^\}\)$/m.exec(readFileSync(join(root, "docs/consumer-reference.md"), "utf8"))!
  const imports =
    `import { Effect, Stream } from "effect"\nimport { Codec, Consumer, Producer, Topic } from "../../src/index.ts"`
  writeFileSync(join(home, "resend.ts"), `${imports}\nexport ${job}`)
  return (await import(join(home, "resend.ts"))).resend
}

export const testResendJob = () =>
  it.live.each([undefined, "deadLetter"] as const)(
    "the manual's resend job neither resends nor drops a fragment, with onIncomplete %s",
    (onIncomplete) =>
      Effect.gen(function*() {
        const api = admin(broker().adminUrl)
        const topic = Topic.make(`persistent://public/default/resent-${randomUUID()}`, { codec: Codec.bytes })
        const deadLetter = { topic: `${topic.name}-dead` }
        const chunks = { onIncomplete, expireIncompleteAfter: 5000 }
        const worker = yield* Consumer.make({ topic, subscription: "work", type: "shared", deadLetter, chunks })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        yield* Effect.flip(producer.sendStream(Stream.succeed(Buffer.alloc(1500)), { length: 3000 }))
        yield* producer.send(Buffer.alloc(3000))
        const file = yield* worker.receive
        // The letter of the whole file comes last, so its return shows that the job has passed the fragment.
        yield* until(() => api.backlog(topic.name, "work"), (entries) => entries === file.numBrokerMessages)
        yield* worker.deadLetter(file)

        yield* Effect.forkScoped((yield* Effect.promise(loadJob))(deadLetter.topic, topic.name, "work"))
        const resent = yield* Effect.tap(worker.receive, (message) => worker.ack(message))
        assert.deepStrictEqual([file.value.length, resent.value.length], [3000, 3000])
        yield* until(() => api.backlog(deadLetter.topic, "work"), (left) => left === (onIncomplete ? 1 : 0))
      }).pipe(
        Effect.scoped,
        Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: broker().serviceUrl }), NodeTransport.layer))
      )
  )
