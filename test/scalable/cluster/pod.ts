/**
 * A consumer in a process of its own, which a test kills. It appends each value to a file before it acknowledges it.
 */
import { Effect, Schedule } from "effect"
import { appendFileSync } from "node:fs"
import { Codec, Consumer, Topic, Warnings } from "../../../src/index.ts"
import type { Access, WayName } from "../../pulsar/securedCluster.ts"
import { clientOn } from "./client.ts"

export interface Pod {
  readonly name: string
  /** Also the subscription's name. */
  readonly type: "keyShared" | "exclusive" | "shared"
  readonly way: WayName
}

const { access, file, name, topic, type, way }: Pod & { access: Access; topic: string; file: string } = JSON.parse(
  process.argv[2]
)
process.on("disconnect", () => process.exit())

await Consumer.make({ topic: Topic.make(topic, { codec: Codec.string }), subscription: type, type, name }).pipe(
  Effect.tapError((error) => Effect.logWarning("make has failed", error.message)),
  Effect.retry({
    while: ({ isRetryable, reason }) => isRetryable || reason._tag === "BusyError",
    schedule: Schedule.spaced(1000)
  }),
  Effect.flatMap((consumer) =>
    consumer.run(({ value }) => Effect.sync(() => appendFileSync(file, `${value}\n`)), {
      concurrency: 4,
      ordering: "key"
    })
  ),
  Effect.scoped,
  Effect.provide(clientOn(access, way)),
  Effect.provide(Warnings.silence("subscription_unprotected")),
  Effect.annotateLogs({ name }),
  Effect.runPromise
)
