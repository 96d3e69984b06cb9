/**
 * What the drivers of the byte workloads with promises share. bench/README.md has the arguments and the output.
 */
import { openSync, readSync } from "node:fs"
import { parseArgs } from "node:util"
import { startRound } from "./round.js"

const names = [
  "url",
  "topic",
  "mode",
  "size",
  "count",
  "warmup",
  "payload",
  "subscription",
  "max-pending",
  "variant"
] as const
const options = Object.fromEntries(names.map((name) => [name, { type: "string", default: "" } as const]))

export const args = parseArgs({ options }).values as Record<typeof names[number], string>
export const maxPending = Number(args["max-pending"])
export const isChunked = args.mode.startsWith("chunked")

const [size, count, warmup] = [args.size, args.count, args.warmup].map(Number)
/** A stub broker makes up the messages of such a topic, without their index. */
const isMadeUp = /nb-size\d/.test(args.topic)
const base = Buffer.alloc(size)
if (args.payload !== "") readSync(openSync(args.payload, "r"), base)

const messageOf = (index: number): Buffer => {
  if (isChunked) return base
  const bytes = Buffer.from(base)
  bytes.writeUInt32BE(0, 0)
  bytes.writeUInt32BE(index, 4)
  return bytes
}

/** `send` gets up to `atOnce` messages. */
export const produce = async (atOnce: number, send: (messages: Array<Buffer>) => Promise<unknown>): Promise<never> => {
  let next = 0
  const sendUpTo = (end: number) =>
    Promise.all(Array.from({ length: isChunked ? 2 : Math.ceil(maxPending / atOnce) }, async () => {
      while (next < end) {
        const messages = [messageOf(next++)]
        while (messages.length < atOnce && next < end) messages.push(messageOf(next++))
        await send(messages)
      }
    }))
  await sendUpTo(warmup)
  const end = startRound(count)
  await sendUpTo(warmup + count)
  end()
  process.exit()
}

let received = 0
let end = startRound(count)

/** Checks a received message, and ends the process after the last one. */
export const check = (bytes: Uint8Array): void => {
  const index = (bytes[4] << 24 | bytes[5] << 16 | bytes[6] << 8 | bytes[7]) >>> 0
  if (bytes.length !== size || (!isMadeUp && (isChunked ? !base.equals(bytes) : index !== received))) {
    console.error(`wrong message ${received}: ${bytes.length} bytes`)
    process.exit(1)
  }
  if (++received === warmup) end = startRound(count)
  if (received < warmup + count) return
  end()
  process.exit()
}
