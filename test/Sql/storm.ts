/**
 * Orders go through outbox and inbox while relays and workers are killed, and both servers fail.
 */
import { Effect, Schedule, Stream } from "effect"
import { SqlClient } from "effect/sql"
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { randomUUID } from "node:crypto"
import { join } from "node:path"
import { Consumer } from "../../src/index.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { admin } from "../pulsar/admin.ts"
import { until } from "../support/eventually.ts"
import { count, ordersTopic } from "./support.ts"

/** Starts `process.ts`. */
export const startProcess = (...args: ReadonlyArray<string>) =>
  Effect.acquireRelease(
    Effect.sync(() => {
      const child = spawn(process.execPath, [join(import.meta.dirname, "process.ts"), ...args], {
        stdio: ["pipe", "pipe", "inherit"]
      })
      let output = ""
      child.stdout.setEncoding("utf8").on("data", (text: string) => output += text)
      const hasSaid = (line: string) => output.split("\n").includes(line)
      return { child, hasSaid, says: (line: string) => until(Effect.sync(() => hasSaid(line)), Boolean) }
    }),
    ({ child }) => Effect.sync(() => child.kill("SIGKILL"))
  )

export interface Storm {
  readonly transactions: number
  /** The number of relays, and of workers. All but one of each are killed. */
  readonly processes: number
  readonly databaseUrl: string
  /** Whether `databaseUrl` leads to a pooler, for which the workers need `prepare: false`. */
  readonly isPooled?: boolean
  readonly serviceUrl: string
  readonly adminUrl: string
  /** It runs while the other transactions go on. */
  readonly crashDatabase: () => Promise<void>
  readonly disturbBroker: (topic: string) => Promise<void>
}

const keys = 50
const isRolledBack = (id: number) => id % 10 === 9

export const storm = Effect.fnUntraced(function*(plan: Storm) {
  const { databaseUrl, processes, serviceUrl, transactions } = plan
  const sql = yield* SqlClient.SqlClient
  const api = admin(plan.adminUrl)
  const topic = ordersTopic(`persistent://public/default/storm-${randomUUID()}`)
  yield* Effect.promise(() => api.createPartitionedTopic(topic.name, 3))
  for (const name of ["worker", "witness"]) {
    yield* Effect.promise(() => api.createSubscription(topic.name, name, "earliest"))
  }
  yield* sql`CREATE TABLE orders (id int PRIMARY KEY)`
  yield* sql`CREATE TABLE effects (id int)`
  yield* sql`CREATE TABLE places AS SELECT key::text, 0 AS place FROM generate_series(0, ${keys - 1}::int) AS key`

  // They all create their tables at the same time.
  const start = (role: string, atCall: number) =>
    Effect.forEach(
      Array.from({ length: processes }),
      (_, index) =>
        startProcess(role, databaseUrl, serviceUrl, topic.name, ...index === 0 ? [] : ["die", String(index * atCall)])
    )
  const groups = [
    yield* start("relay", 2),
    yield* start(plan.isPooled ? "pooledWorker" : "worker", Math.ceil(transactions / 50))
  ]
  yield* Effect.forEach(groups.flat(), ({ says }) => says("ready"))
  const outbox = yield* SqlOutbox.make({ topic })

  /** The primary key makes it safe to repeat, after a commit whose answer was lost. */
  const order = (id: number) =>
    sql.withTransaction(Effect.gen(function*() {
      if ((yield* sql`INSERT INTO orders VALUES (${id}) ON CONFLICT DO NOTHING RETURNING 1`).length === 0) return
      const key = String(id * 7 % 53 % keys)
      const [{ place }] = yield* sql<
        { place: number }
      >`UPDATE places SET place = place + 1 WHERE key = ${key} RETURNING place`
      yield* outbox.send({ id, key, place }, { key })
      if (isRolledBack(id)) return yield* Effect.fail("rollback" as const)
    })).pipe(
      Effect.catchIf((error) => error === "rollback", () => Effect.void),
      Effect.sandbox,
      Effect.retry(Schedule.spaced(100))
    )

  const ids = Array.from({ length: transactions }, (_, id) => id)
  const faults = new Map([
    [Math.floor(transactions * 0.5), plan.crashDatabase],
    [Math.floor(transactions * 0.7), () => plan.disturbBroker(topic.name)]
  ])
  yield* Effect.forEach(
    ids,
    (id) =>
      Effect.andThen(Effect.promise(faults.get(id) ?? (async () => {})), Effect.andThen(Effect.sleep(20), order(id))),
    { concurrency: 8, discard: true }
  )

  const committed = ids.filter((id) => !isRolledBack(id))
  yield* until(count("pulsar_outbox"), (rows) => rows === 0)
  yield* until(Effect.promise(() => api.backlog(topic.name, "worker")), (entries) => entries === 0)
  const effects = yield* sql<{ id: number }>`SELECT id FROM effects ORDER BY id`
  assert.deepEqual(effects.map(({ id }) => id), committed)

  const witness = yield* Consumer.make({ topic, subscription: "witness" })
  const places = new Map<string, number>()
  const copies = new Map<number, number>()
  let [firstCopies, duplicates] = [0, 0]
  yield* Stream.runForEachWhile(witness.messages, ({ value: { id, key, place } }) =>
    Effect.sync(() => {
      const last = places.get(key) ?? 0
      assert.ok(!isRolledBack(id), `order ${id} was rolled back`)
      assert.ok(place <= last + 1, `key ${key}: ${place} came after ${last}`)
      places.set(key, Math.max(place, last))
      copies.set(id, (copies.get(id) ?? 0) + 1)
      if (place > last) firstCopies++
      else duplicates++
      return firstCopies < committed.length
    }))
  const [killedRelays, killedWorkers] = groups.map((group) => group.filter(({ hasSaid }) => hasSaid("die")).length)
  assert.ok(killedRelays > 0 && killedWorkers > 0 && duplicates > 0, "the storm has killed nobody")
  const mostCopies = Math.max(...new Set(copies.values()))
  assert.ok(mostCopies <= 1 + killedRelays + 2 * faults.size, `a relay has sent one order ${mostCopies} times`)
  return { transactions, effects: effects.length, duplicates, mostCopies, killedRelays, killedWorkers }
})
