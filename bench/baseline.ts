/**
 * Measures what Node and Effect cost for a workload without this client and without a socket. README.md has the commands.
 */
import "effect/Config"
import * as Effect from "effect/Effect"
import "effect/Schema"
import "effect/Stream"

/** Fibers that make a payload of 1 KiB and wait for a callback, as those of the driver wait for receipts. */
const sendSmall = (fibers: number, count: number) => {
  const waiting: Array<(receipt: Effect.Effect<void>) => void> = []
  const answerAll = () => waiting.splice(0).forEach((resume) => resume(Effect.void))
  let left = count
  const send = (payload: Buffer) =>
    Effect.callback<void>((resume) => {
      payload.fill(1)
      if (waiting.push(resume) === 1) setImmediate(answerAll)
    })
  const worker = Effect.whileLoop({ while: () => left-- > 0, body: () => send(Buffer.allocUnsafe(1024)), step() {} })
  return Effect.replicateEffect(worker, fibers, { concurrency: "unbounded", discard: true })
}

/** Copies the driver's payload into a new buffer for each message, chunk by chunk. */
const receiveLarge = Effect.fnUntraced(function*(count: number) {
  const payload = Buffer.alloc(25_000_000, 1)
  const chunkBytes = 5_000_000
  for (let i = 0; i < count; i++) {
    const message = Buffer.allocUnsafeSlow(payload.length)
    for (let at = 0; at < payload.length; at += chunkBytes) {
      payload.copy(message, at, at, at + chunkBytes)
      yield* Effect.yieldNow
    }
  }
})

const [workload, ...numbers] = process.argv.slice(2)
const [count, fibers = 1000] = numbers.map(Number)
if (!(["small", "large"].includes(workload) && count > 0 && fibers > 0)) {
  throw new Error("usage: baseline.js small COUNT [FIBERS] | large COUNT")
}

const before = process.cpuUsage()
await Effect.runPromise(workload === "large" ? receiveLarge(count) : sendSmall(fibers, count))
const { system, user } = process.cpuUsage(before)
console.log(JSON.stringify({ cpu_us: (system + user) / count, peak_rss_mb: process.resourceUsage().maxRSS / 1024 }))
