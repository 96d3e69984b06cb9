/**
 * The consumer of `bench/overlap.ts`. Its arguments are the service URL, the topic, the subscription, the number of messages, the
 * seconds to wait for each, and the option `chunks` as JSON. It prints one JSON line, whose
 * times run from the subscribe to the last message that arrived.
 */
import { Effect, Layer, Option } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Topic } from "effect-pulsar"
import { readFileSync } from "node:fs"
import { crc32 } from "node:zlib"

const [serviceUrl, name, subscription, count, patience, chunks = "{}"] = process.argv.slice(2)

await Effect.gen(function*() {
  const [startedAt, cpuAtStart] = [performance.now(), process.cpuUsage()]
  const topic = Topic.make(name, { codec: Codec.bytes })
  const consumer = yield* Consumer.make({ topic, subscription, type: "failover", chunks: JSON.parse(chunks) })
  const checksums: Array<number> = []
  let [seconds, cpu_s] = [0, 0]
  while (new Set(checksums).size < Number(count)) {
    const message = Option.getOrUndefined(yield* Effect.timeoutOption(consumer.receive, 1000 * Number(patience)))
    if (message === undefined) break
    checksums.push(crc32(message.value))
    yield* consumer.ack(message)
    const { system, user } = process.cpuUsage(cpuAtStart)
    seconds = (performance.now() - startedAt) / 1000
    cpu_s = (system + user) / 1e6
  }
  // `maxRSS` begins at the size of the parent process, which has written the messages.
  const peak_rss_mb = Number(/VmHWM:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))![1]) / 1024
  console.log(JSON.stringify({ checksums, seconds, cpu_s, peak_rss_mb }))
}).pipe(
  Effect.scoped,
  Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer)),
  Effect.runPromise
)
