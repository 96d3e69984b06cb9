/**
 * The network between the clients of one history and their broker. Every connection leads to that broker.
 *
 * Java connects to the address that a lookup names, unless it has a SOCKS5 proxy. So the link also answers that greeting.
 */
import type * as Net from "node:net"
import { startProxy } from "../support/proxy.ts"

export interface Link {
  readonly port: number
  /** Ends each open connection after so many more bytes from the broker. */
  cut(afterBytes: number): void
  /** Ends all connections, and refuses new ones until `restore`. */
  outage(): void
  /** Also takes back the cuts that have not happened yet. */
  restore(): void
  close(): void
}

const socksVersion = 5
const socksAnswers = [Buffer.of(socksVersion, 0), Buffer.of(socksVersion, 0, 0, 1, 0, 0, 0, 0, 0, 0)]

/** With ports in place of a URL, a SOCKS5 client reaches the port of this machine that it asks for, if that is one of them. */
export const makeLink = async (to: string | ReadonlyArray<number>): Promise<Link> => {
  const bytesLeft = new Map<Net.Socket, number>()
  let isDown = false

  const join = (near: Net.Socket, far: Net.Socket, first: Buffer) => {
    bytesLeft.set(near, Infinity)
    near.on("close", () => {
      bytesLeft.delete(near)
      far.destroy()
    })
    far.on("close", () => near.destroy())
    far.on("data", (bytes: Buffer) => {
      const left = bytesLeft.get(near)
      if (left === undefined) return
      bytesLeft.set(near, left - bytes.length)
      near.write(bytes.subarray(0, Math.max(0, left)), () => bytes.length >= left && near.destroy())
    })
    far.write(first)
    near.pipe(far)
  }

  const { port, stop } = await startProxy(typeof to === "string" ? to : to[0], (near, dial) => {
    // Even in an outage the greeting is answered: Java never connects again after a broken one.
    const greet = (answers: ReadonlyArray<Buffer>, asked = 0) =>
      near.once("data", (bytes: Buffer) => {
        if (bytes[0] === socksVersion) {
          near.write(answers[0])
          greet(answers.slice(1), bytes.readUInt16BE(bytes.length - 2))
        } else if (isDown || (typeof to !== "string" && !to.includes(asked))) near.destroy()
        else join(near, dial(typeof to === "string" ? to : asked), bytes)
      })
    greet(socksAnswers)
  })

  const cut = (afterBytes: number) => {
    for (const socket of bytesLeft.keys()) {
      if (afterBytes === 0) socket.destroy()
      else bytesLeft.set(socket, afterBytes)
    }
  }
  return {
    port,
    cut,
    outage() {
      isDown = true
      cut(0)
    },
    restore() {
      isDown = false
      for (const [socket, left] of bytesLeft) if (left > 0) bytesLeft.set(socket, Infinity)
    },
    close: stop
  }
}
