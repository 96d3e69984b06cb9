/** The work of the processes of crashes.broker.test.ts. A document's text says what it does. */
import { appendFileSync } from "node:fs"
import { text } from "node:stream/consumers"
import { setTimeout } from "node:timers/promises"

export interface Event {
  readonly kind: "converted" | "hangs" | "killed"
  readonly name: string
  /** How many documents the process has been converting together since it was last idle. */
  readonly together: number
}

/** If this is set, no document ends, and the deadly one waits until so many are running. */
const crashAmong = Number(process.env.CRASH_AMONG ?? 0)
let running = 0
let together = 0
let failures = 0

const record = (kind: Event["kind"], name: string) =>
  appendFileSync(process.env.EVENTS!, `${JSON.stringify({ kind, name, together } satisfies Event)}\n`)

const act = async (name: string, signal: AbortSignal) => {
  if (name === "fails" || (name === "fails four times" && failures++ < 4)) throw new Error("a bad document")
  if (name === "deadly") {
    // The pause gives other documents the time to start, if the worker lets them.
    do await setTimeout(200)
    while (running < crashAmong)
    record("killed", name)
    process.kill(process.pid, "SIGKILL")
  }
  if (name === "hangs") record("hangs", name)
  await setTimeout(name === "hangs" || crashAmong > 0 ? 3_600_000 : 30, undefined, { signal })
  record("converted", name)
}

export const convert = async (chunks: AsyncIterable<Uint8Array> | Array<Uint8Array>, signal: AbortSignal) => {
  together = running++ === 0 ? 1 : together + 1
  try {
    await act((await text(ReadableStream.from(chunks))).trim(), signal)
  } finally {
    running--
  }
}
