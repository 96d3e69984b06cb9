/**
 * Receives large messages from the stub broker without a client: `chunksFloor.js PORT TOPIC SIZE COUNT`.
 *
 * The socket reads straight into a new buffer for each message, and nothing is parsed or checked. Effect is loaded, because
 * the collector's work depends on the size of the heap.
 */
import "effect/Config"
import "effect/Schema"
import "effect/Stream"
import { connect } from "node:net"
import { startRound } from "./round.js"

const [port, topic, sizeText, countText] = process.argv.slice(2)
const [size, count] = [Number(sizeText), Number(countText)]

const text = (field: number, value: string) => [field << 3 | 2, value.length, ...Buffer.from(value)]
const number = (field: number, value: number) => [field << 3, value]
const frame = (type: number, fields: ReadonlyArray<number>) => {
  const command = [...number(1, type), type << 3 | 2, fields.length, ...fields]
  return [0, 0, 0, command.length + 4, 0, 0, 0, command.length, ...command]
}
const connectFrame = frame(2, [...text(1, "floor"), ...number(4, 21)])
const subscribe = frame(4, [...text(1, topic), ...text(2, "s"), ...number(3, 0), ...number(4, 1), ...number(5, 1)])
const flow = frame(11, [...number(1, 1), 2 << 3, 0xff, 0xff, 0x7f])

let message = Buffer.allocUnsafeSlow(size)
let filled = 0
let left = count + (count >> 1)
let endRound = () => {}

const onRead = (length: number): boolean => {
  if ((filled += length) < size) return true
  message = Buffer.allocUnsafeSlow(size)
  filled = 0
  if (--left === count) endRound = startRound(count)
  if (left > 0) return true
  endRound()
  process.exit(0)
}

connect({ host: "127.0.0.1", port: Number(port), onread: { buffer: () => message.subarray(filled), callback: onRead } })
  .write(Uint8Array.from([...connectFrame, ...subscribe, ...flow]))
