/** The command line on topics with transactions. It needs a real broker that has them. */
import { assert } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { Producer, Transaction } from "../../../src/index.ts"
import { isBefore } from "../../conformance/support.ts"
import { freePort } from "../../pulsar/ports.ts"
import { clientsOf } from "../../PulsarAdmin/real.ts"
import { tester, texts } from "../../PulsarAdmin/suite.ts"
import { until } from "../../support/eventually.ts"
import { claimsBehindTransactions } from "../claims/claims.ts"
import { run, runOk } from "../runCli.ts"

export const commandLine = (broker: () => { readonly adminUrl: string; readonly serviceUrl: string }): void => {
  const test = tester(Layer.suspend(() => clientsOf(broker())))
  const env = () => ({ PULSAR_URL: broker().serviceUrl, PULSAR_ADMIN_URL: broker().adminUrl })
  const attempt = (...args: ReadonlyArray<string>) => run(args, { env: env() })
  const cli = (...args: ReadonlyArray<string>) => runOk([...args, "--quiet"], { env: env() })

  claimsBehindTransactions(Effect.sync(() => ({ url: broker().serviceUrl })))

  test("a plan counts no marker and no aborted message", function*({ subscriptions, topics }, name) {
    yield* subscriptions.create(name, "s")
    const { sendAll } = yield* Producer.make({ topic: texts(name) })
    yield* Transaction.withTransaction(sendAll(["a", "b"]))
    yield* Effect.flip(Transaction.withTransaction(Effect.andThen(sendAll(["c"]), Effect.fail("abort"))))
    yield* until(topics.stats(name), (stats) => stats.subscriptions["s"].msgBacklog === 4)
    for (const command of ["skip --all -s s", "reset --to latest -s s", "unsubscribe -s s", "delete --force"]) {
      assert.include(`${yield* cli(...command.split(" "), name, "--dry-run")}`, "s loses 4 entries with 2 messages")
    }
    const plan = (url: string) =>
      Effect.map(runOk(["skip", name, "-s", "s", "--all", "--dry-run"], { env: { ...env(), PULSAR_URL: url } }), String)
    assert.include(yield* plan(""), "4 entries with 2 messages")
    assert.include(
      yield* plan(`pulsar://127.0.0.1:${yield* Effect.promise(() => freePort())}`),
      // Before Pulsar 3.3, the admin API can't count messages without harm. Pulsar 4.2 leaves out the two markers, and
      // the plan then counts one message for each entry.
      (yield* isBefore("3.3"))
        ? "s loses 4 entries\n"
        : `with at most ${(yield* isBefore("4.2")) ? 5 : 4} messages`
    )
  })

  test("letters warns of an open transaction, which hides letters", function*({ subscriptions }, name) {
    yield* subscriptions.create(name, "keep")
    const { send } = yield* Producer.make({ topic: texts(name) })
    const { stderr } = yield* Transaction.withTransaction(Effect.andThen(send("a"), attempt("letters", name)))
    assert.match(stderr, /warn: a transaction is open/)
  })
}
