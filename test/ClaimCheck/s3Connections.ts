/**
 * The connections of the S3 store, which it keeps for its next requests.
 */
import { assert } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { randomBytes } from "node:crypto"
import type { Socket } from "node:net"
import * as Promises from "../../src/promises.ts"
import { toEffectStore } from "../../src/promises/claimStores.ts"
import { run } from "../pulsar/cache.ts"
import { until } from "../support/eventually.ts"
import { passBytes, scopedProxy } from "../support/proxy.ts"
import { keyOf, storeOf, suite, test } from "./s3Suite.ts"

const value = randomBytes(100_000)

/** A way to the bucket that lists the connections through it. */
const watched = Effect.gen(function*() {
  const sockets: Array<Socket> = []
  const { port } = yield* scopedProxy(suite.server.endpoint, (client, dial) => {
    sockets.push(client)
    passBytes(client, dial)
  })
  const allClosed = until(Effect.sync(() => sockets.every(({ destroyed }) => destroyed)), Boolean)
  return { allClosed, sockets, bucketUrl: `http://127.0.0.1:${port}/claims` }
})

const plainStore = (options: { bucketUrl: string; prefix: string }) =>
  Effect.promise(async () =>
    toEffectStore(await Promises.ClaimCheck.s3Store({ ...options, credentials: suite.server.accounts.service }))
  )

export const connections = () => {
  // The proxy passes bytes, so the certificate of a server with TLS would not fit.
  if (suite.server?.endpoint.startsWith("https:")) return

  for (const [api, open] of [["Effect", storeOf], ["promises", plainStore]] as const) {
    test(`requests in a row share connections, and outlive their loss (${api})`, function*(prefix) {
      const { bucketUrl, sockets } = yield* watched
      const store = yield* open({ bucketUrl, prefix })
      const calls = Effect.gen(function*() {
        yield* store.put("a", value)
        assert.isTrue(value.equals((yield* store.get("a"))!))
        assert.strictEqual(yield* store.size("a"), value.length)
        yield* Stream.runDrain(store.getStream(yield* store.putStream(Stream.make(value), keyOf)))
        yield* store.remove("a")
        assert.deepStrictEqual([yield* store.get("a"), yield* store.has("a")], [undefined, false])
      })
      yield* calls
      // undici frees a connection one turn after its answer, so two take turns.
      assert.isAtMost(sockets.length, 2)
      // The server closes a connection just as a request is on its way.
      for (const socket of sockets) socket.unpipe().once("data", () => socket.resetAndDestroy()).resume()
      yield* calls
      assert.isAtMost(sockets.length, 4)
    })
  }

  test("with promises an idle connection keeps no process alive, and closes by itself", function*(prefix) {
    const { allClosed, bucketUrl } = yield* watched
    yield* (yield* plainStore({ bucketUrl, prefix })).put("a", value)
    const options = JSON.stringify({ bucketUrl, prefix, credentials: suite.server.accounts.service })
    const program = `
      const { ClaimCheck } = await import(${JSON.stringify(import.meta.resolve("../../src/promises.ts"))})
      await (await ClaimCheck.s3Store(${options})).get("a")
      setTimeout(() => console.log("still alive"), 3000).unref()`
    const { stdout } = yield* Effect.promise(() => run(process.execPath, ["--input-type=module", "-e", program]))
    assert.strictEqual(stdout, "")
    yield* allClosed
  })
}
