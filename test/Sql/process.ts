/**
 * A relay or a worker in a process of its own, which can die or freeze at the worst moment:
 *
 *     node process.ts relay|worker|pooledWorker DATABASE_URL SERVICE_URL TOPIC [die|freeze|freezeExclusive] [AT_CALL]
 */
import { Effect, Layer } from "effect"
import { SqlClient } from "effect/sql"
import { writeSync } from "node:fs"
import { connect } from "node:net"
import { Consumer } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { database, ordersTopic, pulsar } from "./support.ts"

const [role, databaseUrl, serviceUrl, topicName, fault = "", atCall = "1"] = process.argv.slice(2)
const topic = ordersTopic(topicName)
const freezes = fault.startsWith("freeze")

let calls = 0
const strike = Effect.sync(() => {
  if (fault === "" || ++calls !== Number(atCall)) return
  writeSync(1, `${fault}\n`)
  process.kill(process.pid, freezes ? "SIGSTOP" : "SIGKILL")
})

const relay = Effect.gen(function*() {
  const outbox = yield* SqlOutbox.make({ topic })
  writeSync(1, "ready\n")
  return yield* outbox.relay({
    // A relay that is to die must get the lock early.
    pollInterval: fault === "die" ? 5 : 50,
    ...(freezes && {
      lockTimeout: "2 seconds",
      producer: {
        accessMode: fault === "freezeExclusive" ? "exclusiveWithFencing" : "shared",
        // This runs after the rows have been read, and before they are sent.
        messageProperties: () => Effect.as(strike, {})
      }
    })
  })
})

/** A connection that strikes when the relay has sent its rows, just before it commits their deletion. */
const strikingAtCommit = () => {
  const { hostname, port } = new URL(databaseUrl)
  const socket = connect({ host: hostname, port: Number(port), noDelay: true })
  const write = socket.write.bind(socket)
  let hasDeleted = false
  socket.write = (bytes: Uint8Array) => {
    const text = Buffer.from(bytes).toString("latin1")
    if (hasDeleted && text.includes("COMMIT\0")) Effect.runSync(strike)
    hasDeleted = text.includes("DELETE") || (hasDeleted && !text.includes("BEGIN"))
    return write(bytes)
  }
  return socket
}

const worker = Effect.gen(function*() {
  const sql = yield* SqlClient.SqlClient
  const inbox = yield* SqlInbox.make({ name: "worker" })
  const consumer = yield* Consumer.make({ topic, subscription: "worker", type: "keyShared", nackDelay: 200 })
  writeSync(1, "ready\n")
  const handle = inbox.once(({ value }: { value: { id: number } }) => sql`INSERT INTO effects VALUES (${value.id})`)
  yield* consumer.run((message) => Effect.andThen(handle(message), strike), { concurrency: 4 })
})

// A parent that is killed closes the pipe.
process.stdin.on("end", () => process.exit(1)).resume()

const options = {
  prepare: role !== "pooledWorker",
  stream: role === "relay" && fault === "die" ? strikingAtCommit : undefined
}

await Effect.scoped(role === "relay" ? relay : worker).pipe(
  Effect.provide(Layer.merge(database(databaseUrl, options), pulsar(serviceUrl))),
  Effect.catchTag("PulsarError", ({ reason }) => Effect.sync(() => writeSync(1, `${reason._tag}\n`))),
  Effect.runPromise
)
process.exit(1)
