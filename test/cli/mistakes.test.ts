/** Commands that would lose messages by a slip. Each is refused, and the command that follows the advice passes. */
import { assert, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { assertFailure, folder, run, runOk } from "./runCli.ts"

const prepare = Effect.map(TestBroker.make({ adminPort: 0 }), (broker) => {
  broker.publishRaw("older", {}, "a")
  broker.createSubscription("t", "s", "earliest")
  const command = (name: string, ...args: Array<string>) => [name, "t", ...args, "--url", broker.serviceUrl]
  return { broker, command, admin: ["--admin-url", broker.adminUrl!] }
})

it.live("produce refuses an empty file with --key or --no-empty, before it sends any file", () =>
  Effect.gen(function*() {
    const [{ broker, command }, path] = [yield* prepare, yield* folder]
    const [full, empty] = [join(path, "a"), join(path, "b")]
    writeFileSync(full, Buffer.alloc(4 * 1024 * 1024 + 1))
    writeFileSync(empty, "")
    const produce = (...args: Array<string>) => command("produce", "-q", ...args)
    for (const file of [empty, path]) {
      assertFailure(yield* run(produce("--file", file, "--key", "k")), 1, /b is empty.*--message "" --key=?.k/)
      assertFailure(yield* run(produce("--file", file, "--no-empty")), 1, /b is empty, so nothing was sent/)
    }
    assert.strictEqual(broker.backlog("t", "s"), 0)
    writeFileSync(full, "a")
    yield* runOk(produce("--file", full, "--key", "k", "--no-empty"))
    yield* runOk(produce("--file", empty))
    yield* runOk(produce("--message", "", "--key", "k"))
    assert.strictEqual(broker.backlog("t", "s"), 3)
  }))

it.live("reset refuses a future time and an id before the topic's messages, also in a dry run", () =>
  Effect.gen(function*() {
    const { admin, broker, command } = yield* prepare
    broker.publishRaw("t", {}, "b")
    const reset = (to: string, ...more: Array<string>) => command("reset", "-s", "s", "--to", to, ...admin, ...more)
    const { messageId } = JSON.parse(`${yield* runOk(["read", "older", "--json", "--url", broker.serviceUrl])}`)
    for (const flag of ["--yes", "--dry-run"]) {
      assertFailure(yield* run(reset("2062-12-25", flag)), 2, /in the future.*--to latest/)
      assertFailure(yield* run(reset(messageId, flag)), 2, /deleted or on another topic.*--to earliest/)
    }
    assert.strictEqual(broker.backlog("t", "s"), 1)
    for (const [to, backlog] of [["earliest", 1], ["latest", 0]] as const) {
      assert.strictEqual((yield* run(reset(to, "--yes"))).code, 0)
      assert.strictEqual(broker.backlog("t", "s"), backlog)
    }
  }))

it.live("policies takes and shows a retention's size, in JSON as bytes", () =>
  Effect.gen(function*() {
    const { admin, command } = yield* prepare
    const set = yield* run(command("policies", "--set", "retention=1h,20GiB", "--yes", "--json", ...admin))
    const expected = { retention: { time: 3_600_000, size: 20 * 2 ** 30 } }
    assert.deepStrictEqual(JSON.parse(`${set.stdout}`).changes, expected, set.stderr)
    assert.deepStrictEqual(JSON.parse(`${yield* runOk(command("policies", "--json", ...admin))}`), expected)
    assert.match(`${yield* runOk(command("policies", ...admin))}`, /time 1h, size 20\.0 GiB/)
  }))
