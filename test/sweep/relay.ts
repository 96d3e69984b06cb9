/**
 * The network between one client and its brokers in memory. It numbers the frames of all connections, and disturbs one of them.
 */
import { Effect } from "effect"
import * as Frame from "../../src/Protocol/frame.ts"
import { accept } from "../../src/testing/internal/accept.ts"
import { makeSocket } from "../../src/testing/internal/memory.ts"
import { errorAnswer, type ReceivedCommand } from "../../src/testing/internal/script.ts"
import type { Session, Wire } from "../../src/testing/internal/wire.ts"
import type { TestBroker } from "../../src/testing/TestBroker.ts"
import type { Transport } from "../../src/Transport.ts"
import { Lane, type Passing } from "../support/lane.ts"

export const faults = {
  pause1: { seconds: 1 },
  pause4: { seconds: 4 },
  pause6: { seconds: 6 },
  pause40: { seconds: 40 },
  cut: {},
  error: { error: "PersistenceError" },
  notReady: { error: "ServiceNotReady" }
} as const

export type Fault = keyof typeof faults

export interface Disturbance {
  readonly frame: number
  readonly fault: Fault
}

export interface Relayed extends Passing {
  readonly isFromClient: boolean
  readonly at: number
}

/** Whether a broker answers this frame, so that the answer can be an error. */
export const isRequest = ({ frame, isFromClient, name }: Relayed): boolean =>
  isFromClient && (name === "SEND" || name === "CONNECT" || name === "SCALABLE_TOPIC_LOOKUP" ||
    Object.values(frame.command).some((body) => Object.hasOwn(body, "requestId")))

export class Relay {
  readonly frames: Array<Relayed> = []
  private readonly disturbance: Disturbance | undefined

  constructor(disturbance: Disturbance | undefined) {
    this.disturbance = disturbance
  }

  transportTo(brokers: ReadonlyArray<TestBroker>): Transport["Service"] {
    return {
      pause: Effect.sleep,
      connect: ({ port }) =>
        Effect.sync(() => makeSocket((client) => this.join(client, brokers.find((it) => it.port === port)!)))
    }
  }

  private join(client: Wire, { broker }: TestBroker): Session {
    let isCut = false
    /** After a failed write a broker stores nothing more of that producer, until it is created again. */
    let failedProducer: number | undefined
    const laneTo = (write: (bytes: Buffer) => void, isFromClient: boolean) => {
      const lane: Lane = new Lane((passing) => {
        const { command } = passing.frame
        if (command.producer?.producerId.low === failedProducer) failedProducer = undefined
        if (isCut || (failedProducer !== undefined && command.send?.producerId.low === failedProducer)) return
        const forward = () => write(passing.bytes)
        const number = this.frames.push({ ...passing, isFromClient, at: broker.now() }) - 1
        if (number !== this.disturbance?.frame) return forward()
        const fault = faults[this.disturbance.fault]
        if ("seconds" in fault) return void broker.cluster.options.schedule(fault.seconds * 1000, lane.pause(forward))
        if ("error" in fault) {
          failedProducer = command.send?.producerId.low
          down.push(Frame.encodeCommand(errorAnswer({ command } as ReceivedCommand, fault.error, "injected")))
          // A broker removes a producer or consumer before anything in its close can fail.
          return passing.name.startsWith("CLOSE_") ? forward() : undefined
        }
        isCut = true
        client.destroy()
        session.closed()
      })
      return lane
    }
    const up = laneTo((bytes) => session.receive(bytes), true)
    const down = laneTo((bytes) => client.write([bytes]), false)
    const session = accept(broker, {
      write: (chunks) => chunks.forEach((chunk) => down.push(chunk)),
      end: () => down.afterFrames(() => client.end()),
      destroy: () => down.afterFrames(() => client.destroy()),
      pause: () => client.pause(),
      resume: () => client.resume()
    })
    return { receive: (chunk) => up.push(chunk), closed: () => up.afterFrames(() => session.closed()) }
  }
}
