/**
 * A process of its own that stores values in a folder, for tests that kill it or run several at once:
 *
 *     node writer.ts FOLDER together SIZE BYTE    says that it is ready, waits for a word, then puts ten values
 *     node writer.ts FOLDER forever SIZE BYTE     puts value after value, another each time, until it is killed
 *     node writer.ts FOLDER stream SIZE BYTE      puts a stream that never ends, and says when SIZE bytes are written
 *
 * It imports single modules, because loading the whole package would take most of its time.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import * as NodePath from "@effect/platform-node/NodePath"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Stream from "effect/Stream"
import { once } from "node:events"
import * as ClaimCheck from "../../src/ClaimCheck.ts"
import * as ClaimCheckStore from "../../src/ClaimCheckStore.ts"
import * as Codec from "../../src/Codec.ts"

const [folder, mode, size, byte] = process.argv.slice(2)
const value = new Uint8Array(Number(size)).fill(Number(byte))
const codec = ClaimCheck.wrap(Codec.bytes, { threshold: 0 })

const together = Effect.gen(function*() {
  process.stdout.write("ready\n")
  yield* Effect.promise(() => once(process.stdin, "data"))
  for (let n = 0; n < 10; n++) {
    value[0] = n
    yield* codec.encode(value)
  }
  process.stdin.destroy()
})

const forever = Effect.gen(function*() {
  for (let n = 0;; n++) {
    value.set([n, n >> 8, n >> 16])
    process.stdout.write(`putting ${n}\n`)
    yield* codec.encode(value)
  }
})

// The store takes a piece when it has written the one before; one more may wait.
const stream = ClaimCheck.putStream(Stream.concat(
  Stream.make(value, value.subarray(0, 1), value.subarray(0, 1)),
  Stream.fromEffect(Effect.sync(() => {
    process.stdout.write("written\n")
    // Something to keep the process alive.
    setInterval(() => {}, 1000)
  })).pipe(Stream.flatMap(() => Stream.never))
))

const layer = ClaimCheckStore.layerFileSystem({ folder }).pipe(Layer.provide([NodeFileSystem.layer, NodePath.layer]))
const modes: Record<string, Effect.Effect<unknown, unknown, ClaimCheckStore.ClaimCheckStore>> = {
  together,
  forever,
  stream
}
Effect.runPromise(Effect.provide(modes[mode], layer)).catch((error) => {
  process.stderr.write(`${error}\n`)
  process.exitCode = 1
})
