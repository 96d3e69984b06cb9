/** `claim show` with a distant bucket, and with a folder that an operator has tidied. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from "node:fs"
import type { ServerResponse } from "node:http"
import { join } from "node:path"
import * as FileSystemStore from "../../../src/ClaimCheck/fileSystemStore.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { until } from "../../support/eventually.ts"
import { startGateway } from "../../support/gateway.ts"
import { assertFailure, begin, folder, run } from "../runCli.ts"

const claimOf = (key: string) => Buffer.concat([Buffer.of(0xac, 1, 1), Buffer.from(key)])
const sizesIn = (stdout: Buffer) => `${stdout}`.split("\n").slice(0, -1).map((line) => Number(line.split("\t")[2]))

/** Starts the command on the objects `0`, `1` and so on, in a bucket that answers when the test says so. */
const showing = Effect.fnUntraced(function*(count: number) {
  const broker = yield* TestBroker.make()
  for (let i = 0; i < count; i++) broker.publishRaw("t", {}, claimOf(`${i}`))
  const waiting = new Map<number, ServerResponse>()
  const { url } = yield* startGateway(undefined, ({ method, url }, response) =>
    // The store repeats a refused HEAD as a GET.
    method === "GET" ? response.writeHead(400).end() : waiting.set(Number(url!.slice(3)), response))
  const env = { PULSAR_URL: broker.serviceUrl, AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" }
  const { ended } = yield* begin(["claim", "show", "t", "--store", `${url}/b`], { env })
  /** Answers the open requests once there are so many, the last one first. An object's size is its number. */
  const answer = Effect.fnUntraced(function*(open: number, refused?: number) {
    yield* until(() => waiting.size >= open)
    assert.strictEqual(waiting.size, open)
    for (const [size, response] of [...waiting].sort(([a], [b]) => b - a)) {
      waiting.delete(size)
      const headers = { "content-length": size, etag: "\"e\"", "last-modified": new Date(0).toUTCString() }
      yield* Effect.callback((resume) =>
        void response.writeHead(size === refused ? 400 : 200, headers).end(() => resume(Effect.void))
      )
    }
  })
  return { answer, ended }
})

it.live("claim show asks for 16 objects at once and then for more, and prints in the topic's order", () =>
  Effect.gen(function*() {
    const { answer, ended } = yield* showing(48)
    yield* Effect.andThen(answer(16), answer(32))
    const { code, stderr, stdout } = yield* ended
    assert.deepStrictEqual([code, stderr, sizesIn(stdout)], [0, "", Array.from({ length: 48 }, (_, i) => i)])
  }))

it.live("claim show prints all lines before an object that fails, and none after it", () =>
  Effect.gen(function*() {
    const { answer, ended } = yield* showing(16)
    yield* answer(16, 5)
    const { code, stderr, stdout } = yield* ended
    assert.deepStrictEqual([code, sizesIn(stdout)], [1, [0, 1, 2, 3, 4]])
    assert.include(stderr, "400")
  }))

it.live("claim show knows a store without .incoming by its objects", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.make()
    broker.publishRaw("t", {}, claimOf("k"))
    const [store, photos] = [yield* folder, yield* folder]
    yield* (yield* FileSystemStore.make({ folder: store })).put("k", new Uint8Array(7))
    rmdirSync(join(store, ".incoming"))
    mkdirSync(join(photos, "12/24"), { recursive: true })
    writeFileSync(join(photos, "12/24/tree.jpg"), "")
    const show = (path: string) => run(["claim", "show", "t", "--store", path, "--url", broker.serviceUrl])
    assert.deepStrictEqual(sizesIn((yield* show(store)).stdout), [7])
    assertFailure(yield* show(photos), 1, /is not a claim store/)
    assert.deepStrictEqual(readdirSync(photos), ["12"])
  }).pipe(Effect.provide(NodeServices.layer)))
