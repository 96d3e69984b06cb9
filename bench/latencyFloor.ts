/**
 * The latency table's row "no client": frames on a bare socket to the same broker. The orders of each millisecond leave at once, as
 * the lines of one entry. The receiver parses them. There is no fiber, schema, batch delay, queue or flow control.
 */
import { Result } from "effect"
import { EventEmitter, once } from "node:events"
import { connect } from "node:net"
import * as Frame from "../src/Protocol/frame.ts"
import { FrameSplitter } from "../src/Protocol/frameSplitter.ts"
import type { BaseCommandInput, MessageIdDataInput } from "../src/Protocol/PulsarApiGenerated.js"
import { serveReceiver, serveSender, Stamps } from "./drivers/latencyPeriods.ts"
import { orderOf } from "./drivers/phases.ts"

const [serviceUrl, role, name] = process.argv.slice(2)
const topic = `persistent://public/default/${name}`
const { CommandType: Type } = Frame
const { hostname, port } = new URL(serviceUrl)
const socket = connect({ host: hostname, port: Number(port), noDelay: true })
const write = (command: BaseCommandInput) => socket.write(Frame.encodeCommand(command))
const frames = new EventEmitter<Record<string, [Frame.Frame]>>()
const splitter = new FrameSplitter()
socket.on("data", (bytes: Buffer) =>
  splitter.push(bytes, (whole) => {
    const frame = Result.getOrThrow(Frame.decodeFrame(whole))
    if (!frames.emit(`${frame.command.type}`, frame)) throw new Error(`unexpected: ${JSON.stringify(frame.command)}`)
  }))
frames.on(`${Type.PING}`, () => write({ type: Type.PONG, pong: {} }))

const ask = (command: BaseCommandInput, answer: number) => {
  write(command)
  return once(frames, `${answer}`)
}

const stamps = new Stamps()

const send = async () => {
  await ask({ type: Type.PRODUCER, producer: { topic, producerId: 0, requestId: 1 } }, Type.PRODUCER_SUCCESS)
  const note = "n".repeat(800)
  const lines: Array<string> = []
  const pendingCounts: Array<number> = []
  let sequenceId = 0
  frames.on(`${Type.SEND_RECEIPT}`, () => {
    for (let left = pendingCounts.shift()!; left > 0; left--) stamps.add()
  })
  const flush = () => {
    pendingCounts.push(lines.length)
    const metadata = Frame.encodeMetadata({ producerName: name, sequenceId: ++sequenceId, publishTime: Date.now() })
    const { head, payload } = Frame.encodeSend(
      { producerId: 0, sequenceId },
      metadata,
      Buffer.from(lines.splice(0).join("\n"))
    )
    socket.cork()
    socket.write(head)
    socket.write(payload)
    socket.uncork()
  }
  await serveSender(stamps, (i) => {
    if (lines.length === 1000) flush()
    if (lines.push(JSON.stringify(orderOf(i, note))) === 1) queueMicrotask(() => lines.length > 0 && flush())
  })
}

const receive = async () => {
  const [shared, individual] = [1, 0]
  const subscribe = { topic, subscription: "latency", subType: shared, consumerId: 0, requestId: 1 }
  await ask({ type: Type.SUBSCRIBE, subscribe }, Type.SUCCESS)
  write({ type: Type.FLOW, flow: { consumerId: 0, messagePermits: 1e9 } })
  const decoder = new TextDecoder()
  const ids: Array<MessageIdDataInput> = []
  const acknowledge = () =>
    write({ type: Type.ACK, ack: { consumerId: 0, ackType: individual, messageId: ids.splice(0) } })
  frames.on(`${Type.MESSAGE}`, ({ body, command }) => {
    for (const line of decoder.decode(Result.getOrThrow(Frame.decodeEntry(body)).payload).split("\n")) {
      JSON.parse(line)
      stamps.add()
    }
    const { entryId, ledgerId } = command.message!.messageId
    if (ids.push({ ledgerId, entryId }) === 1) setTimeout(acknowledge, 100)
  })
  await serveReceiver(stamps)
}

await ask({ type: Type.CONNECT, connect: { clientVersion: "no client", protocolVersion: 19 } }, Type.CONNECTED)
await ask({ type: Type.LOOKUP, lookupTopic: { topic, requestId: 0 } }, Type.LOOKUP_RESPONSE)
await (role === "send" ? send() : receive())
