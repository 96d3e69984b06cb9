/**
 * The guides' programs that need PostgreSQL, and the steps of their two routine jobs, on a real broker.
 * Only the topic's name is replaced, and a command that would ask gets `--yes`.
 */
import { assert } from "@effect/vitest"
import { Effect, Schema } from "effect"
import type { SqlClient } from "effect/sql"
import { randomUUID } from "node:crypto"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { jsonLines, run } from "../cli/runCli.ts"
import { receiveN } from "../conformance/support.ts"
import { until } from "../support/eventually.ts"
import { apis, programOf, startProgram, stepsOf } from "../support/guides.ts"
import { besidePostgres } from "./suite.ts"
import { count } from "./support.ts"

const Payment = Schema.Struct({ id: Schema.String, customer: Schema.String, cents: Schema.Int })

besidePostgres("the guides", ({ broker, test }) => {
  const env = { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl }

  /** A page's programs and commands, for a new topic in place of the one that the page names. */
  const withTopic = (named: string, databaseUrl: string) => {
    const name = `${named}-${randomUUID()}`
    const attempt = (line: string) => {
      const args = line.replace(named, name).split(" ").slice(1)
      return run(/ (policies|reset|unsubscribe|resend) /.test(line) ? [...args, "--yes"] : args, { env })
    }
    const command = (line: string) =>
      Effect.map(attempt(line), ({ code, stderr, stdout }) => {
        assert.strictEqual(code, 0, `${line}\n${stderr}`)
        return stdout
      })
    const launch = (code: string) => {
      const program = startProgram(code.replace(`"${named}"`, `"${name}"`), { ...env, DATABASE_URL: databaseUrl })
      return {
        printed: (pattern: RegExp) => Effect.promise(() => program.printed(pattern)),
        stop: Effect.promise(() => program.stop())
      }
    }
    return { attempt, command, launch, name }
  }

  for (const { api, exitCode } of apis) {
    test(`Outbox and inbox writes an invoice for its order, with ${api}`, function*(_, url) {
      const shop = withTopic("purchases", url).launch(programOf("database", api))
      yield* until(Effect.orElseSucceed(count("invoices"), () => 0), (rows) => rows === 1)
      assert.strictEqual(yield* shop.stop, exitCode)
    })
  }

  test("dead letters from before the retry topic are resent to one subscription", function*(_, url) {
    const { attempt, command, launch, name } = withTopic("orders", url)
    const [list, resendOne, resendRest] = stepsOf("redelivery", "Resend dead letters", "sh")
    const letters = Effect.map(command(`${list} --json`), (output) => jsonLines(output).length)
    const topic = Topic.make(name, { codec: Codec.string })
    const audit = yield* Consumer.make({ topic, subscription: "audit" })
    const producer = yield* Producer.make({ topic })
    yield* producer.sendAll(["a lamp", "a lamp", "a lamp", "a desk"], { key: "customer-7" })

    const program = programOf("redelivery", "Effect")
    const old = launch(program.replace(", retryTopic: true", ""))
    yield* old.printed(/charged for a desk/)
    assert.include(`${yield* command(list)}`, "Declined")
    assert.strictEqual((yield* attempt(resendOne)).code, 1, "the worker has no retry topic yet")
    assert.strictEqual(yield* letters, 3)
    yield* old.stop

    // A letter that fails again becomes a new dead letter.
    const unmended = launch(programOf("redelivery", "promises"))
    yield* producer.send("a shelf", { key: "customer-7" })
    yield* unmended.printed(/charged for a shelf/)
    yield* command(resendOne)
    yield* until(letters, (found) => found === 3)
    yield* unmended.stop

    const mended = launch(program.replace(`"a lamp"`, `"nothing"`))
    yield* producer.send("a chair", { key: "customer-7" })
    yield* mended.printed(/charged for a chair/)
    yield* command(resendOne)
    yield* mended.printed(/charged for a lamp/)
    assert.strictEqual(yield* letters, 2)
    yield* command(resendRest)
    yield* mended.printed(/(charged for a lamp[^]*){3}/)
    assert.strictEqual(yield* letters, 0)

    yield* producer.send("the end")
    const audited = (yield* receiveN(audit, 7)).map(({ value }) => value)
    assert.deepStrictEqual(audited.slice(3), ["a desk", "a shelf", "a chair", "the end"])
  })

  const execute = (sql: SqlClient.SqlClient, script: string) =>
    Effect.scoped(
      Effect.flatMap(
        sql.reserve,
        (connection) =>
          Effect.forEach(script.split(";").filter(Boolean), (statement) => connection.executeRaw(statement, []))
      )
    )

  test("a read model is rebuilt in place, and beside the old table", function*(sql, url) {
    const { command, launch, name } = withTopic("payments", url)
    const [retain] = stepsOf("recipes", "Before you start", "sh")
    const [readOldest, reset, stats] = stepsOf("recipes", "Rebuild in place", "sh")
    const [empty] = stepsOf("recipes", "Rebuild in place", "sql")
    const totalsOf = (table: string) => sql`SELECT cents FROM ${sql(table)} ORDER BY customer`.values
    const caughtUp = (subscription: string) =>
      until(
        Effect.map(command(`${stats} --json`), (output) => jsonLines(output)[0].subscriptions),
        (all: ReadonlyArray<{ name: string; backlog: number }>) =>
          all.some((it) => it.name === subscription && it.backlog === 0)
      )

    const producer = yield* Producer.make({ topic: Topic.make(name, { codec: Codec.json(Payment) }) })
    yield* command(retain)
    const payments = [["1", "a", 100], ["2", "b", 20], ["3", "a", 3], ["1", "a", 100]] as const
    for (const [id, customer, cents] of payments) yield* producer.send({ id, customer, cents }, { key: customer })

    const program = stepsOf("recipes", "Rebuild a read model", "ts")[0]
    const withBug = launch(program.replace("totals.cents + ", ""))
    yield* caughtUp("totals")
    assert.deepStrictEqual(yield* totalsOf("totals"), [[3], [20]])
    assert.include(`${yield* command(readOldest)}`, `"id":"1"`)
    yield* withBug.stop

    // The trap of the third step: the inbox still knows the messages.
    yield* execute(sql, empty.replace(/DELETE.*/, ""))
    yield* command(reset)
    const skipping = launch(program)
    yield* caughtUp("totals")
    assert.deepStrictEqual(yield* totalsOf("totals"), [])
    yield* skipping.stop

    yield* execute(sql, empty)
    yield* command(reset)
    const mended = launch(program)
    yield* caughtUp("totals")
    assert.deepStrictEqual(yield* totalsOf("totals"), [[103], [20]])

    launch(program.replaceAll("totals", "totals_v2"))
    yield* caughtUp("totals_v2")
    yield* mended.stop
    yield* command(stepsOf("recipes", "Rebuild beside the old table", "sh")[0])
    yield* execute(sql, stepsOf("recipes", "Rebuild beside the old table", "sql")[0])
    assert.deepStrictEqual(yield* totalsOf("totals_v2"), [[103], [20]])
    assert.deepStrictEqual(yield* sql`SELECT DISTINCT name FROM pulsar_inbox`.values, [["totals_v2"]])
  })
})
