/**
 * The Java v5 client as a `Peer`. It runs in a process of its own, `test/interop/java/ScalablePeer.java`, until the scope closes.
 */
import { Context, Effect } from "effect"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import { makeLink } from "../differential/link.ts"
import { javaV5Args } from "../interop/peers.ts"
import { javaCommand } from "../pulsar/cache.ts"
import type { Peer } from "./peer.ts"

const source = fileURLToPath(new URL("../interop/java/ScalablePeer.java", import.meta.url))

const OpenTransaction = Context.Reference<number | undefined>("test/JavaTransaction", { defaultValue: () => undefined })

interface Access {
  readonly token?: string
  readonly caFile?: string | undefined
  readonly listenerName?: string | undefined
  readonly transactions?: boolean
  /** The only ports that the client can reach. */
  readonly ports?: ReadonlyArray<number>
}

/** With `through`, each connection goes to that URL, whichever address the broker names. */
export const javaPeer = Effect.fnUntraced(function*(serviceUrl: string, through?: string, access: Access = {}) {
  const args = [
    "-Xmx512m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    ...yield* Effect.promise(() => javaV5Args(source))
  ]
  const reachable = through ?? access.ports
  if (reachable !== undefined) {
    const link = yield* Effect.acquireRelease(Effect.promise(() => makeLink(reachable)), (it) => Effect.sync(it.close))
    args.push(`-Dsocks5Proxy.address=http://127.0.0.1:${link.port}`)
  }
  const child = yield* Effect.acquireRelease(
    Effect.sync(() =>
      spawn(javaCommand(), [...args, "ScalablePeer", serviceUrl, JSON.stringify(access)], {
        stdio: ["pipe", "pipe", "inherit"]
      })
    ),
    (it) => Effect.sync(() => it.kill())
  )
  const waiting = new Map<number, (answer: Effect.Effect<unknown, Error>) => void>()
  createInterface(child.stdout).on("line", (line) => {
    if (!line.startsWith(`{"number"`)) return
    const { error, number, result } = JSON.parse(line)
    waiting.get(number)!(error === undefined ? Effect.succeed(result) : Effect.fail(new Error(error)))
    waiting.delete(number)
  })
  const exit = once(child, "exit")
  const ended = Effect.andThen(Effect.promise(() => exit), Effect.fail(new Error("the Java client has ended")))
  child.stdin.on("error", () => {})
  let calls = 0
  const call = <A>(name: string, fields?: object) =>
    Effect.callback<unknown, Error>((resume) => {
      waiting.set(++calls, resume)
      child.stdin.write(`${JSON.stringify({ ...fields, do: name, number: calls })}\n`)
    }).pipe(Effect.raceFirst(ended), Effect.timeout("2 minutes")) as Effect.Effect<A, Error>
  const make = (name: string, fields: object) =>
    Effect.acquireRelease(call<number>(name, fields), (on) => Effect.ignore(call("close", { on })))

  const peer: Peer & { readonly readAndWriteId: (id: string) => Effect.Effect<string, Error> } = {
    producer: (topic, options) =>
      Effect.map(make("producer", { topic, ...options }), (on) => ({
        send: (values, padding) =>
          Effect.flatMap(OpenTransaction, (transaction) => call("send", { on, values, padding, transaction }))
      })),
    consumer: (topic, kind, options) =>
      Effect.map(make("consumer", { topic, kind, ...options }), (on) => ({
        receive: (most) => call("receive", { on, most }),
        ack: call("ack", { on }),
        nack: call("nack", { on }),
        ackId: (bytes) => call("ackId", { on, bytes }),
        checkpoint: call("checkpoint", { on })
      })),
    transaction: (work) =>
      Effect.flatMap(call<number>("begin"), (on) =>
        Effect.provideService(work, OpenTransaction, on).pipe(
          Effect.tapError(() => Effect.ignore(call("abort", { on }))),
          Effect.tap(call("commit", { on }))
        )),
    deadLetterTopicOf: (topic) => `${topic}-DLQ`,
    readAndWriteId: (bytes) => call("id", { bytes })
  }
  return peer
})
