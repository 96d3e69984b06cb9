import { assert, it } from "@effect/vitest"
import { spawnSync } from "node:child_process"
import * as Compression from "../../../src/Protocol/compression.ts"

/** The native codecs give buffers that Node must detach when the process ends. */
const program = (compression: string) => `
  import { Effect } from "effect"
  import { consumer, start, topic } from "./test/support/memoryClient.ts"
  import { Producer, PulsarClient } from "./src/index.ts"
  globalThis.kept = await Effect.runPromise(Effect.scoped(Effect.gen(function*() {
    const { client } = yield* start()
    const messages = yield* consumer(client)
    const producer = yield* Producer.make({ topic, compression: "${compression}" })
      .pipe(Effect.provideService(PulsarClient.PulsarClient, client))
    yield* producer.sendAll(["a".repeat(20_000), "b".repeat(20_000)])
    return [yield* messages.receive, yield* messages.receive]
  })))
`

it.for(Compression.types)("a process that has kept a batch's messages ends normally, with compression %s", (type) => {
  const cwd = new URL("../../..", import.meta.url)
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program(type)], { cwd })
  assert.strictEqual(status, 0, String(stderr))
})
