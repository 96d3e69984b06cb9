/**
 * What the Node drivers of the byte workloads share. bench/README.md has the arguments and the output.
 */
import { openSync, readSync } from "node:fs"
import { parseArgs } from "node:util"
import { startRound } from "./round.js"

export const { values: args } = parseArgs({
  options: {
    url: { type: "string", default: "pulsar://127.0.0.1:6650" },
    topic: { type: "string", default: "" },
    mode: { type: "string", default: "" },
    size: { type: "string", default: "1024" },
    count: { type: "string", default: "1" },
    warmup: { type: "string", default: "0" },
    payload: { type: "string", default: "" },
    subscription: { type: "string", default: "bench" },
    "max-pending": { type: "string", default: "1000" },
    "pool-messages": { type: "boolean", default: false },
    variant: { type: "string", default: "" }
  }
})
export const [count, warmup, maxPending] = [args.count, args.warmup, args["max-pending"]].map(Number)
export const isChunked = args.mode.startsWith("chunked")
export const inFlight = isChunked ? 2 : args.mode === "produce-serial" ? 1 : maxPending
/** Two calls of `sendAll` are under way. */
export const arraySize = Math.ceil(inFlight / 2)

/** The options of this client, for both of its APIs. */
export const producerOptions = {
  maxPendingMessages: maxPending,
  ...isChunked ? { sending: "chunk" } as const : { batching: args.mode !== "produce-nobatch" && {} }
}
export const consumerOptions = {
  subscription: args.subscription,
  initialPosition: "earliest",
  poolMessages: args["pool-messages"]
} as const

const size = Number(args.size)
/** Large messages are all the same, because a copy for each would cost about as much as its send. */
const isLarge = size >= 65_536
/** A stub broker makes up the messages of such a topic, without their index. */
const isMadeUp = /nb-size\d/.test(args.topic)
const base = Buffer.alloc(size)
if (args.payload !== "" && readSync(openSync(args.payload, "r"), base) !== size) {
  throw new Error("the payload file is too short")
}

export const messageOf = (index: number): Buffer => {
  if (isLarge) return base
  const bytes = Buffer.allocUnsafe(size)
  base.copy(bytes)
  bytes.writeUInt32BE(0, 0)
  bytes.writeUInt32BE(index, 4)
  return bytes
}

/** Sends with promises. `send` gets up to `atOnce` messages. */
export const produce = async (atOnce: number, send: (messages: Array<Buffer>) => Promise<unknown>): Promise<never> => {
  let next = 0
  const sendUpTo = (end: number) =>
    Promise.all(Array.from({ length: Math.ceil(inFlight / atOnce) }, async () => {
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
  if (bytes.length !== size || (!isMadeUp && (isLarge ? !base.equals(bytes) : index !== received))) {
    console.error(`wrong message ${received}: ${bytes.length} bytes`)
    process.exit(1)
  }
  if (++received === warmup) end = startRound(count)
  if (received < warmup + count) return
  end()
  process.exit()
}
