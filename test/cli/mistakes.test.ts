/** Commands that would lose messages by a slip. Each is refused, and the command that follows the advice passes. */
import { assert, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { createServer, request } from "node:http"
import type { AddressInfo } from "node:net"
import { join } from "node:path"
import * as MessageId from "../../src/MessageId.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { assertFailure, folder, jsonLines, run, runOk } from "./runCli.ts"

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

/** A gateway for a role that may move a subscription, but not read a topic's internal statistics. */
const withoutInternalStats = (adminUrl: string) =>
  Effect.acquireRelease(
    Effect.sync(() =>
      createServer((asked, reply) => {
        if (asked.url!.includes("internalStats")) return void reply.writeHead(403).end(`{"reason":"not authorized"}`)
        const { headers, method } = asked
        asked.pipe(request(adminUrl + asked.url, { headers, method }, (answer) => {
          answer.pipe(reply.writeHead(answer.statusCode!, answer.headers))
        }))
      }).listen(0, "127.0.0.1")
    ),
    (server) => Effect.sync(() => server.close().closeAllConnections())
  ).pipe(
    Effect.tap((server) => Effect.promise(() => once(server, "listening"))),
    Effect.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  )

it.live("a role that can't check an id is refused, and resets to the message's publish time", () =>
  Effect.gen(function*() {
    const { broker, command } = yield* prepare
    broker.publishRaw("t", { publishTime: Date.now() - 60_000 }, "a")
    broker.publishRaw("t", { publishTime: Date.now() }, "b")
    const { messageId, publishTime } = jsonLines(yield* runOk(command("read", "--json")))[1]
    const adminUrl = yield* withoutInternalStats(broker.adminUrl!)
    const reset = (to: string) => run(command("reset", "-s", "s", "--to", to, "--yes", "--admin-url", adminUrl))
    assertFailure(yield* reset(messageId), 2, /may not check.*pass its publish time/)
    yield* Effect.gen(function*() {
      const { subscriptions } = yield* PulsarAdmin.PulsarAdmin
      const id = yield* Effect.fromResult(MessageId.fromString(messageId))
      assert.match((yield* Effect.flip(subscriptions.reset("t", "s", id))).message, /may not check.*publish time/)
      assert.strictEqual(broker.backlog("t", "s"), 2)
      yield* subscriptions.reset("t", "s", new Date(publishTime))
      assert.strictEqual(broker.backlog("t", "s"), 1)
      yield* subscriptions.reset("t", "s", "earliest")
    }).pipe(Effect.provide(PulsarAdmin.layer({ adminUrl })), Effect.provide(PulsarAdmin.layerHttpClient()))
    assert.deepStrictEqual([(yield* reset(publishTime)).code, broker.backlog("t", "s")], [0, 1])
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
