/** Overlapping messages with `chunks.spooling`, on a real broker and a real disk. support.ts explains the sizes. */
import { assert } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Consumer } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { digestOf } from "./digest.ts"
import { assertArrive, broker, limits, megabytes, newTopic, onPulsar, recording } from "./support.ts"
import { writeOverlapping } from "./uploads.ts"

const newFolder = Effect.acquireRelease(
  Effect.sync(() => mkdtempSync(join(tmpdir(), "spool-"))),
  (folder) => Effect.sync(() => rmSync(folder, { recursive: true }))
)

/** Only Linux shows a process's files. */
const countOpenFiles = (folder: string): number =>
  process.platform !== "linux" ? 0 : readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(folder)
    } catch {
      return false
    }
  }).length

const overlap = { writers: 8, ...megabytes(30) }

for (const way of ["assembled", "streamed"]) {
  onPulsar(
    `the broker sends 8 overlapping messages once, and no file has a name or stays open: ${way}`,
    Effect.fnUntraced(function*() {
      const [topic, folder] = [yield* newTopic(), yield* newFolder]
      const sent = yield* writeOverlapping(topic.name, overlap)
      const chunks = { ...limits.chunks, spooling: { folder } }
      const options = { topic, subscription: "s", initialPosition: "earliest", ...limits, chunks } as const
      const names: Array<string> = []
      const arrivals = yield* recording(Effect.fnUntraced(function*(record) {
        const handle = (key: string | undefined, value: Uint8Array) => {
          names.push(...readdirSync(folder))
          return record(digestOf({ key, value }))
        }
        if (way === "assembled") return yield* (yield* Consumer.make(options)).run((it) => handle(it.key, it.value))
        const { run } = yield* Consumer.make({ ...options, assembly: "stream" })
        yield* run((it) => Effect.flatMap(Stream.runCollect(it.value), (all) => handle(it.key, Buffer.concat(all))))
      }))
      yield* assertArrive(arrivals, sent)
      yield* eventually("the open files", async () => countOpenFiles(folder), (count) => count === 0)
      const { bytesOutCounter } = yield* Effect.promise(() =>
        admin(broker().adminUrl).request<{ bytesOutCounter: number }>("GET", `${topic.name.replace(":/", "")}/stats`)
      )
      assert.deepStrictEqual(names, [])
      assert.isBelow(bytesOutCounter / (overlap.writers * overlap.size), 1.05)
    })
  )
}
