/** A topic for each tenant, of which one in twenty is down. The consumer has its own process, so its memory and CPU time are without the broker's. */
import { Effect } from "effect"
import { fork } from "node:child_process"
import { on } from "node:events"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import type { Goal, Reading } from "./worker.ts"

const payload = "x".repeat(1024)
/** With 100 topics that are down, that is more than the default `maxReceiveBytes`. It also exceeds each one's share among 200 topics. */
const backlogOfAll = 100_000

export const manyTenants = Effect.fnUntraced(
  function*(count: number, type: "keyShared" | "shared", scope: "key" | "topic") {
    const names = (kind: string, length: number) => Array.from({ length }, (_, i) => `tenant-${kind}-${i}`)
    const [down, quiet] = [names("down", count / 20), names("quiet", count - count / 20)]
    const broker = yield* TestBroker.make({ logLimit: 0 })
    for (const topic of [...down, ...quiet]) broker.createSubscription(topic, "s", "earliest")
    const publish = (topics: ReadonlyArray<string>, messages: number) => {
      for (let i = 0; i < messages; i++) {
        const key = Math.floor(i / topics.length) % 10
        broker.publishRaw(topics[i % topics.length], { partitionKey: `k${key}` }, payload)
      }
    }

    const worker = yield* Effect.acquireRelease(
      Effect.sync(() => fork(`${import.meta.dirname}/worker.ts`, [broker.serviceUrl, type, scope], { execArgv: [] })),
      (worker) => Effect.sync(() => worker.kill("SIGKILL"))
    )
    const readings = on(worker, "message", { close: ["exit"] })
    const nextReading = Effect.promise(async (): Promise<Reading> => {
      const { done, value } = await readings.next()
      if (done) throw new Error("the worker has ended")
      return value[0]
    })
    const reach = (goal: Goal) => Effect.andThen(Effect.sync(() => worker.send(goal)), nextReading)

    let handled = 0
    return {
      idle: yield* nextReading,
      /** Ends when each topic that is down has stopped or paused. */
      pileUp: Effect.suspend(() => {
        publish(down, backlogOfAll)
        return reach({ stuck: down.length })
      }),
      /** Spreads messages over the other topics, and ends when they are handled. */
      sendToQuiet: (messages: number) =>
        Effect.suspend(() => {
          publish(quiet, messages)
          return reach({ handled: handled += messages })
        })
    }
  }
)
