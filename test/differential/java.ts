/** The Java client's side: one JVM (`interop/java/Differential.java`) for all histories of a run. */
import { once } from "node:events"
import { createInterface } from "node:readline"
import { spawnJava } from "../interop/peers.ts"
import type { KeyPair } from "../support/keys.ts"
import {
  chunkSize,
  type Content,
  delayMillis,
  keyName,
  type Limit,
  type NewReader,
  type Side,
  subscriptionsOf
} from "./side.ts"

export interface JavaSide extends Side {
  /** Java's `hasMessageAvailable` can't be relied on, so the limit names the last messages. */
  newReader(reader: NewReader, limit: Limit): Promise<ReadonlyArray<Content>>
}

export const startJava = async (serviceUrl: string, pair: KeyPair): Promise<JavaSide> => {
  const jvm = await spawnJava("Differential", JSON.stringify({ serviceUrl, chunkSize, delayMillis, keyName, ...pair }))
  const ended = once(jvm, "exit")
  const waiting = new Map<number, (answer: { readonly result?: unknown; readonly error?: string }) => void>()
  createInterface({ input: jvm.stdout }).on("line", (line) => {
    const answer = JSON.parse(line)
    waiting.get(answer.id)?.(answer)
    waiting.delete(answer.id)
  })
  const fail = (error: string) => waiting.forEach((answer) => answer({ error }))
  jvm.on("exit", () => fail("the JVM has ended"))
  jvm.stdin.on("error", (error) => fail(error.message))

  let lastId = 0
  const call = <A>(command: string, fields: object) =>
    new Promise<A>((resolve, reject) => {
      waiting.set(
        ++lastId,
        ({ error, result }) =>
          error === undefined ? resolve(result as A) : reject(new Error(`Java's ${command}: ${error}`))
      )
      jvm.stdin.write(`${JSON.stringify({ ...fields, id: lastId, command })}\n`)
    })

  return {
    send: (topic, { isEncrypted, shape }, messages) => call("send", { topic, shape, isEncrypted, messages }),
    async observe(topic, setup, linkPort) {
      await call("observe", { ...setup, ...subscriptionsOf("java"), topic, linkPort })
      return {
        take: (who, limit) => call("take", { ...limit, topic, who }),
        entries: () => call("entries", { topic }),
        close: () => call("close", { topic })
      }
    },
    newReader: (reader, limit) => call("newReader", { ...reader, ...limit }),
    async seek(topic, to) {
      await call("seek", { topic, to })
      return (limit) => call("readAfterSeek", { ...limit, topic })
    },
    newView: (topic) => call("newView", { topic }),
    async close() {
      jvm.stdin.end()
      await ended
    }
  }
}
