/**
 * What a consumer costs with 200 and with 2,000 topics on TestBroker, of which one in twenty is down. Exit code 1 if ten times the topics cost more
 * than ten times as much.
 */
import { Effect } from "effect"
import { manyTenants } from "../test/Consumer/tenants/manyTenants.ts"

const measure = Effect.fnUntraced(function*(topics: number) {
  const { idle, pileUp, sendToQuiet } = yield* manyTenants(topics, "keyShared", "key")
  const piledUp = yield* pileUp
  // This warms the code up.
  yield* sendToQuiet(19_000)
  const handled = yield* sendToQuiet(19_000)
  return [
    ["CPU to subscribe", idle.cpuMillis, "ms"],
    ["CPU until the topics that are down have stopped", piledUp.cpuMillis, "ms"],
    ["CPU for 19,000 messages of the other topics", handled.cpuMillis, "ms"],
    ["memory when idle", idle.bytes / 2 ** 20, "MiB"],
    ["memory that the pile-ups add", (handled.bytes - idle.bytes) / 2 ** 20, "MiB"]
  ] as const
}, Effect.scoped)

const [few, many] = await Effect.runPromise(Effect.all([measure(200), measure(2000)]))
console.log("| cost | 200 topics | 2,000 topics | ratio |\n| --- | ---: | ---: | ---: |")
for (const [i, [name, small, unit]] of few.entries()) {
  const [, large] = many[i]
  console.log(
    `| ${name} | ${Math.round(small)} ${unit} | ${Math.round(large)} ${unit} | ${(large / small).toFixed(1)} |`
  )
  if (large > 10 * small) process.exitCode = 1
}
