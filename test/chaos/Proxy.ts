/**
 * A relay for the tests' proxy that does to a client's connections what networks do. It knows where frames
 * begin, so that a cut is in the middle of one, and nothing else of the protocol.
 *
 * It refuses to change the bytes of a command, or of a payload on its way to the client. No checksum covers a command:
 * an acknowledgement with another id in it is a valid one, and no client could tell. A damaged payload is told to the
 * broker as damaged, which is the end of that message by the protocol.
 */
import type * as Net from "node:net"
import { type Relay, startProxy, type TcpProxy } from "../support/proxy.ts"
import type { Direction, Fault } from "./Schedule.ts"
import type { Trace } from "./Trace.ts"

/** The faults that a proxy can do; the others need the broker. */
export type NetworkFault = Exclude<Fault, { readonly _tag: "Unload" | "PauseBroker" | "KillBroker" }>

/** Called for each new connection. Its result is told each frame that is passed on. */
export type Observer = () => (direction: Direction, frame: Uint8Array) => void

/** A queue of this many bytes stops the socket that fills it. */
const highWater = 2 * 1024 * 1024

type Plan =
  | { readonly _tag: "Cut"; readonly bytes: number }
  | { readonly _tag: "CorruptLength" }
  | { readonly _tag: "CorruptPayload" }

/** Whether a frame's body has the magic number of a checksum: then what is behind the checksum is covered by it. */
const payloadStart = (frame: Buffer): number | undefined => {
  const command = frame.length > 8 ? frame.readUInt32BE(4) : 0
  const magic = 8 + command
  return magic + 10 < frame.length && frame.readUInt16BE(magic) === 0x0e01 ? magic + 6 : undefined
}

/** One way of one connection: frames are cut from what comes in, wait out the delay, and go on. */
class Pump {
  private readonly from: Net.Socket
  private readonly to: Net.Socket
  private readonly direction: Direction
  private readonly proxy: ChaosProxy
  private readonly end: () => void
  private readonly seen: ReturnType<Observer>
  private partial: Buffer = Buffer.alloc(0)
  private queue: Array<{ readonly due: number; readonly bytes: Buffer }> = []
  private queued = 0
  private timer: NodeJS.Timeout | undefined
  /** What happens to the next frame that suits it. */
  plan: Plan | undefined
  dead = false

  constructor(
    from: Net.Socket,
    to: Net.Socket,
    direction: Direction,
    proxy: ChaosProxy,
    end: () => void,
    seen: ReturnType<Observer>
  ) {
    this.from = from
    this.to = to
    this.direction = direction
    this.proxy = proxy
    this.end = end
    this.seen = seen
    from.on("data", (bytes: Buffer) => this.take(bytes))
    to.on("drain", () => this.pump())
  }

  private take(bytes: Buffer): void {
    if (this.dead) return
    this.partial = this.partial.length === 0 ? bytes : Buffer.concat([this.partial, bytes])
    while (this.partial.length >= 4) {
      const size = 4 + this.partial.readUInt32BE(0)
      if (this.partial.length < size) break
      this.frame(this.partial.subarray(0, size))
      this.partial = this.partial.subarray(size)
    }
    if (this.queued > highWater) this.from.pause()
    this.pump()
  }

  private frame(bytes: Buffer): void {
    const due = Date.now() + this.proxy.delayMillis
    this.queue.push({ due, bytes })
    this.queued += bytes.length
  }

  /** Writes what is due. Called when something came in, when the socket has room, and by timers. */
  readonly pump = (): void => {
    while (this.queue.length > 0 && !this.dead && !this.to.destroyed) {
      if (this.proxy.isStalled(this.direction) || this.to.writableNeedDrain) return
      const { bytes, due } = this.queue[0]
      const wait = due - Date.now()
      if (wait > 0) {
        this.timer ??= setTimeout(() => {
          this.timer = undefined
          this.pump()
        }, wait)
        return
      }
      this.queue.shift()
      this.queued -= bytes.length
      this.seen(this.direction, bytes)
      this.write(bytes)
      if (this.queued <= highWater / 2) this.from.resume()
    }
  }

  private write(frame: Buffer): void {
    const { plan } = this
    switch (plan?._tag) {
      case undefined:
        return this.pieces(frame)
      case "Cut": {
        const bytes = 1 + plan.bytes % (frame.length - 1)
        this.dead = true
        this.to.write(frame.subarray(0, bytes), () => this.end())
        return
      }
      case "CorruptLength": {
        this.plan = undefined
        const copy = Buffer.from(frame)
        copy[0] ^= 0x40
        this.to.write(copy)
        return
      }
      case "CorruptPayload": {
        const start = payloadStart(frame)
        if (start === undefined) return this.pieces(frame)
        this.plan = undefined
        const copy = Buffer.from(frame)
        copy[copy.length - 1 - ((copy.length - start) >> 2)] ^= 0x10
        this.to.write(copy)
      }
    }
  }

  private pieces(frame: Buffer): void {
    const size = this.proxy.pieceBytes
    if (size === undefined || frame.length > 64 * 1024) {
      this.to.write(frame)
      return
    }
    for (let at = 0; at < frame.length; at += size) this.to.write(frame.subarray(at, at + size))
  }

  stop(): void {
    this.dead = true
    clearTimeout(this.timer)
    this.queue = []
  }
}

class Link {
  readonly client: Net.Socket
  readonly broker: Net.Socket
  readonly up: Pump
  readonly down: Pump

  constructor(client: Net.Socket, broker: Net.Socket, proxy: ChaosProxy, onEnd: (link: Link) => void) {
    this.client = client
    this.broker = broker
    let ended = false
    const end = () => {
      if (ended) return
      ended = true
      this.up.stop()
      this.down.stop()
      client.destroy()
      broker.destroy()
      onEnd(this)
    }
    const observers = proxy.observers.map((observer) => observer())
    const seen: ReturnType<Observer> = (direction, frame) => observers.forEach((tell) => tell(direction, frame))
    this.up = new Pump(client, broker, "up", proxy, end, seen)
    this.down = new Pump(broker, client, "down", proxy, end, seen)
    for (const socket of [client, broker]) {
      socket.on("close", () => {
        // A black hole says nothing: not even that the other side has gone.
        if (!(this.up.dead && this.down.dead) || socket === client) end()
      })
    }
  }

  reset(): void {
    this.client.resetAndDestroy()
  }

  blackHole(): void {
    this.up.stop()
    this.down.stop()
    this.client.resume()
    this.broker.resume()
  }
}

export class ChaosProxy {
  delayMillis = 0
  /** Frames are written in pieces of this size. */
  pieceBytes: number | undefined
  /** Connections that were taken in since the start. */
  accepted = 0
  private proxy!: TcpProxy
  private readonly links = new Set<Link>()
  private readonly stalled: Record<Direction, number> = { up: 0, down: 0 }
  private refusing = 0
  /** Dials that wait to be let through. */
  private held: Array<() => void> | undefined
  private readonly timers = new Set<NodeJS.Timeout>()

  /** Told each frame as it is passed on. */
  readonly trace: Trace | undefined
  /** Each observes the connections that are made after it was added. */
  readonly observers: Array<Observer> = []

  private constructor(trace: Trace | undefined) {
    this.trace = trace
    if (trace !== undefined) this.observers.push(() => trace.link())
  }

  /** Listens on a free port of this machine; what it accepts goes to `targetPort`. */
  static async start(targetPort: number, trace?: Trace): Promise<ChaosProxy> {
    const chaos = new ChaosProxy(trace)
    chaos.proxy = await startProxy(targetPort, chaos.accept)
    return chaos
  }

  get port(): number {
    return this.proxy.port
  }

  get serviceUrl(): string {
    return this.proxy.serviceUrl
  }

  isStalled(direction: Direction): boolean {
    return this.stalled[direction] > 0
  }

  private readonly accept: Relay = (client, dial) => {
    if (this.refusing > 0) return void client.resetAndDestroy()
    const join = () => {
      if (client.destroyed) return
      this.accepted++
      this.links.add(new Link(client, dial(), this, (link) => this.links.delete(link)))
    }
    if (this.held === undefined) join()
    else this.held.push(join)
  }

  private after(millis: number, f: () => void): void {
    const timer = setTimeout(() => {
      this.timers.delete(timer)
      f()
    }, millis)
    this.timers.add(timer)
  }

  private picked(pick: number): Link | undefined {
    const open = [...this.links].filter((link) => !link.up.dead)
    return open[pick % Math.max(1, open.length)]
  }

  private pumpAll(): void {
    for (const link of this.links) {
      link.up.pump()
      link.down.pump()
    }
  }

  /** Does a fault now. What lasts ends by itself. */
  inflict(fault: NetworkFault): void {
    switch (fault._tag) {
      case "Reset":
        return this.picked(fault.pick)?.reset()
      case "ResetAll":
        for (const link of this.links) link.reset()
        return
      case "CutMidFrame": {
        const link = this.picked(fault.pick)
        if (link !== undefined) link[fault.direction].plan = { _tag: "Cut", bytes: fault.bytes }
        return
      }
      case "Corrupt": {
        const link = this.picked(fault.pick)
        if (link === undefined) return
        link[fault.direction].plan = { _tag: fault.part === "length" ? "CorruptLength" : "CorruptPayload" }
        return
      }
      case "BlackHole":
        return this.picked(fault.pick)?.blackHole()
      case "SilentCut":
        for (const link of this.links) link.blackHole()
        for (const direction of ["up", "down"] as const) this.inflict({ ...fault, _tag: "Stall", direction })
        return
      case "Delay":
        this.delayMillis = fault.delayMillis
        return this.after(fault.forMillis, () => {
          this.delayMillis = 0
        })
      case "Trickle":
        this.pieceBytes = fault.bytes
        return this.after(fault.forMillis, () => {
          this.pieceBytes = undefined
        })
      case "Stall":
        this.stalled[fault.direction]++
        return this.after(fault.forMillis, () => {
          this.stalled[fault.direction]--
          this.pumpAll()
        })
      case "Refuse":
        this.refusing++
        this.picked(fault.pick)?.reset()
        return this.after(fault.forMillis, () => {
          this.refusing--
        })
      case "ReorderDials":
        if (this.held !== undefined) return
        this.held = []
        for (const link of this.links) link.reset()
        return this.after(fault.forMillis, () => {
          const held = this.held ?? []
          this.held = undefined
          for (const join of held.reverse()) join()
        })
    }
  }

  /** No new damage from now on. A connection that is a black hole stays one: to find out is the client's work. */
  heal(): void {
    for (const { down, up } of this.links) {
      up.plan = undefined
      down.plan = undefined
    }
  }

  async stop(): Promise<void> {
    for (const timer of this.timers) clearTimeout(timer)
    this.proxy.stop()
  }
}
