/** A client or a producer for each request, which nobody closes. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import { startTestBroker } from "../../src/testing/promises.ts"
import { Transport } from "../../src/Transport.ts"
import { OpenClients, OpenCount } from "../../src/Warnings/leftOpen.ts"
import { type Log, program } from "./support.ts"

const topicOf = (index: number) => Topic.make(`t${index}`, { codec: Codec.string })
const each = <E, R>(count: number, request: (index: number) => Effect.Effect<unknown, E, R>) =>
  Effect.forEach(Array.from({ length: count }, (_, index) => index), request, { concurrency: "unbounded" })
const textsOf = ({ lines }: Log) => lines.filter(({ code }) => code === "left_open").map(({ text }) => text)

it.effect(
  "clients draw one warning, unless they are closed",
  program(function*(log) {
    const open = PulsarClient.make({ serviceUrl: "pulsar://127.0.0.1:1" }).pipe(
      Effect.provideService(Transport, { connect: () => Effect.never }),
      Effect.provideService(OpenClients, new OpenCount())
    )
    yield* Effect.replicateEffect(Effect.scoped(open), 120)
    assert.isEmpty(textsOf(log))
    yield* Effect.replicateEffect(open, 120)
    assert.match(textsOf(log).join("\n"), /^this process has 100 open clients.*$/)
  })
)

it.effect(
  "producers of a few topics draw one warning, unless they are closed",
  program(function*(log) {
    const open = (index: number) => Producer.make({ topic: topicOf(index % 3) })
    yield* Effect.replicateEffect(Effect.scoped(each(12, open)), 10)
    assert.isEmpty(textsOf(log))
    yield* each(120, open)
    assert.match(textsOf(log).join("\n"), /^\S+: the client has 102 open producers for 3 topics.*$/)
  })
)

it.effect(
  "producers of many topics draw none, and nor do those of many consumers with one dead letter topic",
  program(function*(log) {
    yield* each(120, (index) => Producer.make({ topic: topicOf(index) }))
    const deadLetter = { topic: "letters" }
    yield* each(120, (index) => Consumer.make({ topic: topicOf(index), subscription: "s", deadLetter }))
    assert.isEmpty(textsOf(log))
  })
)

it("with promises, the warning reaches the logger", async () => {
  await using broker = await startTestBroker()
  const codes: Array<unknown> = []
  await using client = new Promises.Client({ serviceUrl: broker.serviceUrl, logger: ({ code }) => codes.push(code) })
  await Promise.all(Array.from({ length: 120 }, () => client.createProducer({ topic: topicOf(0) })))
  assert.lengthOf(codes.filter((code) => code === "left_open"), 1)
})
