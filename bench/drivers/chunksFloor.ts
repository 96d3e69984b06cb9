/**
 * Receives large messages from the stub broker without a client: `chunksFloor.js PORT TOPIC SIZE COUNT bare|stream`.
 *
 * The socket reads straight into a new buffer for each message, and no frame is parsed. `bare` does nothing else. `stream` also
 * computes the protocol's checksum, and passes each buffer through a Stream to a handler. The modules for schemas and
 * configuration are loaded, because the collector's work depends on the size of the heap.
 */
import { crc32c } from "@node-rs/crc32"
import "effect/Config"
import * as Effect from "effect/Effect"
import * as Queue from "effect/Queue"
import "effect/Schema"
import * as Stream from "effect/Stream"
import { connect } from "node:net"
import { commandFrame, connectFrame, Type } from "./bare/commands.js"
import { startRound } from "./round.js"

const [port, topic, sizeText, countText, mode] = process.argv.slice(2)
const [size, count] = [Number(sizeText), Number(countText)]

const requests = [
  connectFrame,
  commandFrame(Type.subscribe, { 1: topic, 2: "s", 3: 0, 4: 1, 5: 1 }),
  commandFrame(Type.flow, { 1: 1, 2: 2 ** 21 - 1 })
]

let left = count + (count >> 1)
let endRound = () => {}

const handle = (): void => {
  if (--left === count) endRound = startRound(count)
  if (left > 0) return
  endRound()
  process.exit(0)
}

const queue = Effect.runSync(Queue.unbounded<Uint8Array>())
Effect.runFork(Stream.runForEach(Stream.fromQueue(queue), () => Effect.sync(handle)))

let message = Buffer.allocUnsafeSlow(size)
let filled = 0
let checksum = 0

const onRead = (length: number): boolean => {
  if (mode === "stream") checksum = crc32c(message.subarray(filled, filled + length), checksum)
  if ((filled += length) < size) return true
  if (mode === "stream") Queue.offerUnsafe(queue, message)
  else handle()
  message = Buffer.allocUnsafeSlow(size)
  filled = 0
  return true
}

connect({ host: "127.0.0.1", port: Number(port), onread: { buffer: () => message.subarray(filled), callback: onRead } })
  .write(Buffer.concat(requests))
