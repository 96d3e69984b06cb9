/** `consume --to-end`. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { closeSync, mkdtempDisposableSync, openSync, readdirSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { run, runOk, start } from "../runCli.ts"

const withBacklog = Effect.fnUntraced(function*(...values: ReadonlyArray<string>) {
  const broker = yield* TestBroker.make()
  broker.createSubscription("t", "s", "earliest")
  for (const value of values) broker.publishRaw("t", {}, value)
  return { broker, args: ["consume", "t", "-s", "s", "--to-end", "--url", broker.serviceUrl] }
})

it.live("consume --to-end prints the backlog, or saves it, and ends", () =>
  Effect.gen(function*() {
    const { args, broker } = yield* withBacklog("a", "b")
    assert.strictEqual((yield* runOk(args)).toString(), "a\nb\n")
    const folder = yield* Effect.acquireDisposable(Effect.sync(() => mkdtempDisposableSync(join(tmpdir(), "to-end-"))))
    broker.publishRaw("t", { properties: [{ key: "filename", value: "c.txt" }] }, "c")
    yield* runOk([...args, "--output", folder.path])
    assert.deepStrictEqual([readdirSync(folder.path), broker.backlog("t", "s")], [["c.txt"], 0])
  }))

it.live("consume --to-end has the exit code 3 if a part of the backlog is left", () =>
  Effect.gen(function*() {
    const { args, broker } = yield* withBacklog("a")
    broker.publishRaw("t", { deliverAtTime: Date.now() + 3_600_000 }, "later")
    const { code, stderr, stdout } = yield* run([...args, "--type", "shared"])
    assert.deepStrictEqual([code, stdout.toString()], [3, "a\n"])
    assert.match(stderr, /the backlog of \S+\/t is not done, because the rest is delayed/)
  }))

it.live("consume --to-end ends at a write that fails, and acknowledges nothing", () =>
  Effect.gen(function*() {
    const { args, broker } = yield* withBacklog("a")
    const full = openSync("/dev/full", "w")
    const { code, stderr } = yield* (yield* start(args, { stdout: full })).ended
    closeSync(full)
    assert.deepStrictEqual([code, broker.backlog("t", "s")], [1, 1])
    assert.match(stderr, /the disk is full/)
  }))
