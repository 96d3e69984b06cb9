/**
 * The periods of a latency driver: `PROGRAM URL receive TOPIC` or `PROGRAM URL send TOPIC`. `../latency.ts` begins a period with
 * the line "COUNT RATE", and gets the times of its messages as one line of JSON.
 */
import { PerformanceObserver } from "node:perf_hooks"
import { createInterface } from "node:readline"
import { setTimeout as sleep } from "node:timers/promises"

/** In milliseconds. All processes of a machine have this clock, and Java's `nanoTime` too. */
const now = () => Number(process.hrtime.bigint()) / 1e6

/** The times at which something happened to the messages of a period, which keep their order. */
export class Stamps {
  private readonly times = new Float64Array(100_000)
  private count = 0

  readonly add = (): void => {
    this.times[this.count++] = now()
  }

  /** Waits for `count` times, and empties the list. */
  async take(count: number): Promise<ReadonlyArray<number>> {
    while (this.count < count) await sleep(50)
    // The report must not take a core from the other process's last messages.
    await sleep(100)
    this.count = 0
    return Array.from(this.times.subarray(0, count))
  }
}

const serve = async (period: (count: number, rate: number) => Promise<object>): Promise<never> => {
  const pauses: Array<readonly [from: number, to: number]> = []
  new PerformanceObserver((list) => {
    const origin = now() - performance.now()
    for (const { duration, startTime } of list.getEntries()) {
      pauses.push([origin + startTime, origin + startTime + duration])
    }
  }).observe({ type: "gc" })
  console.log(`{"ready":true}`)
  for await (const line of createInterface(process.stdin)) {
    const [count, rate] = line.split(" ")
    const times = await period(Number(count), Number(rate))
    console.log(JSON.stringify({ ...times, pauses: pauses.splice(0) }))
  }
  process.exit(0)
}

export const serveReceiver = (handled: Stamps): Promise<never> =>
  serve(async (count) => ({ handled: await handled.take(count) }))

/** Wakes every millisecond, and sends the messages that are due without waiting for receipts. */
export const serveSender = (confirmed: Stamps, send: (i: number) => void): Promise<never> => {
  const sent = new Stamps()
  return serve(async (count, rate) => {
    const start = now()
    let next = 0
    const timer = setInterval(() => {
      // Read the clock once. A loop that chased it would keep the event loop from the socket, for which Java has a thread.
      const due = Math.min(count, (now() - start) * rate / 1000)
      while (next < due) {
        sent.add()
        send(next++)
      }
      if (next === count) clearInterval(timer)
    }, 1)
    return { start, confirmed: await confirmed.take(count), sent: await sent.take(count) }
  })
}
