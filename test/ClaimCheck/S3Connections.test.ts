/** The S3 store's own HTTP client, against servers on the loopback interface. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { execFile } from "node:child_process"
import { once } from "node:events"
import * as Http from "node:http"
import { type AddressInfo, connect, type Socket } from "node:net"
import { setTimeout } from "node:timers/promises"
import { promisify } from "node:util"
import { onTestFinished, vi } from "vitest"
import * as Index from "../../src/index.ts"
import { ClaimCheck, Codec } from "../../src/promises.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import { run } from "../pulsar/cache.ts"

const credentials = { accessKeyId: "a", secretAccessKey: "b" }
const value = Buffer.from("value")

const answer: Http.RequestListener = (request, response) =>
  request.resume().on(
    "end",
    () =>
      response.writeHead(200, { etag: `"a"`, "content-length": request.method === "PUT" ? 0 : value.length }).end(
        request.method === "GET" ? value : ""
      )
  )

const serve = async (listener = answer) => {
  const sockets: Array<Socket> = []
  const server = Http.createServer(listener).on("connection", (socket) => sockets.push(socket)).listen(0, "127.0.0.1")
  await once(server, "listening")
  onTestFinished(() => sockets.forEach((socket) => socket.destroy(), server.close()))
  const { port } = server.address() as AddressInfo
  return { server, sockets, port, bucketUrl: `http://127.0.0.1:${port}/b` }
}

/** A proxy whose tunnels all lead to this port. */
const serveProxy = async (port: number) => {
  const proxy = await serve()
  proxy.server.on("connect", (_, client: Socket) => {
    client.write("HTTP/1.1 200 OK\r\n\r\n")
    client.on("error", () => {}).pipe(connect(port, "127.0.0.1").on("error", () => {})).pipe(client)
  })
  return proxy
}

describe("the S3 store's connections", () => {
  it.each(["get", "put"] as const)("a %s succeeds after a load balancer has forgotten 16 idle ones", async (call) => {
    let forgotten: ReadonlyArray<Socket> = []
    const { bucketUrl, sockets } = await serve((request, response) =>
      forgotten.includes(request.socket) ? request.socket.resetAndDestroy() : answer(request, response)
    )
    const store = await ClaimCheck.s3Store({ bucketUrl, credentials })
    await Promise.all(Array.from({ length: 16 }, () => store.get("a")))
    forgotten = [...sockets]
    assert.isAbove(forgotten.length, 8)
    await store[call]("a", value)
  })

  it.each([500, 503])("a put leaves a node that answers %i and keeps its connection", async (status) => {
    const { bucketUrl, sockets } = await serve((request, response) =>
      request.socket === sockets[0]
        ? response.writeHead(status, { "content-length": 0 }).end()
        : answer(request, response)
    )
    const store = await ClaimCheck.s3Store({ bucketUrl, credentials })
    for (let i = 0; i < 5; i++) await store.put("a", value)
  })

  it.each([["1", true], [undefined, false]])(
    "with NODE_USE_ENV_PROXY=%s, using HTTP_PROXY is %s",
    async (flag, isUsed) => {
      const bucket = await serve()
      const proxy = await serveProxy(bucket.port)
      onTestFinished(() => void vi.unstubAllEnvs())
      for (const name of ["http_proxy", "no_proxy", "NO_PROXY"]) vi.stubEnv(name, undefined)
      vi.stubEnv("NODE_USE_ENV_PROXY", flag).stubEnv("HTTP_PROXY", `http://127.0.0.1:${proxy.port}`)
      const store = await ClaimCheck.s3Store({ bucketUrl: bucket.bucketUrl, credentials })
      assert.deepStrictEqual([String(await store.get("a")), proxy.sockets.length > 0], ["value", isUsed])
    }
  )

  it.skipIf(!process.allowedNodeEnvironmentFlags.has("--use-env-proxy")).each([
    [["--use-env-proxy"], {}, true],
    [[], { NODE_OPTIONS: "--no-warnings --use-env-proxy" }, true],
    [["--no-use-env-proxy"], { NODE_OPTIONS: "--use-env-proxy", NODE_USE_ENV_PROXY: "1" }, false]
  ])("with the flags %j and the variables %j, it uses the proxy as fetch does", async (flags, variables, isUsed) => {
    const { bucketUrl, port } = await serve()
    const proxy = await serveProxy(port)
    const program = `
      import { makeConnections } from ${JSON.stringify(import.meta.resolve("../../src/S3ClaimStore/connections.ts"))}
      import { runPromise } from "effect/Effect"
      await runPromise((await runPromise(makeConnections)).client().get("${bucketUrl}"))
      await fetch("${bucketUrl}")`
    const env = { ...variables, HTTP_PROXY: `http://127.0.0.1:${proxy.port}` }
    await promisify(execFile)(process.execPath, [...flags, "--input-type=module", "-e", program], { env })
    assert.lengthOf(proxy.sockets, isUsed ? 2 : 0)
  })

  it("loading undici leaves the dispatcher that the application has given to fetch", async () => {
    const program = `
      import { ClaimCheck } from ${JSON.stringify(import.meta.resolve("../../src/promises.ts"))}
      const name = Symbol.for("undici.globalDispatcher.1")
      const own = globalThis[name] = { dispatch: () => false }
      await ClaimCheck.s3Store(${JSON.stringify({ bucketUrl: (await serve()).bucketUrl, credentials })})
      console.log(globalThis[name] === own)`
    assert.strictEqual((await run(process.execPath, ["--input-type=module", "-e", program])).stdout, "true\n")
  })

  it("the Layer needs no set-up, keeps its connections, and closes them at its end", async () => {
    const { bucketUrl, sockets } = await serve()
    await Index.ClaimCheckStore.ClaimCheckStore.use((store) =>
      Effect.replicateEffect(Effect.all([store.get("a"), store.has("a")]), 10)
    ).pipe(
      Effect.provide(S3ClaimStore.layer({ bucketUrl, credentials })),
      Effect.runPromise
    )
    // undici frees a connection one turn after its answer.
    assert.isAtMost(sockets.length, 2)
    await vi.waitUntil(() => sockets.every(({ destroyed }) => destroyed), 3000)
  })

  it("an upload that the server reads steadily outlasts the timeout, with its length and type", async () => {
    const seen: Array<unknown> = []
    const { bucketUrl } = await serve(async (request, response) => {
      seen.push(request.headers["content-length"], request.headers["content-type"])
      for await (const piece of request) await setTimeout(piece.length / 3500)
      response.writeHead(200, { etag: `"a"` }).end()
    })
    const store = await ClaimCheck.s3Store({ bucketUrl, credentials, headers: { "content-type": "a/b" } })
    await Effect.runPromise(ClaimCheck.wrap(Codec.bytes, { store, timeout: 1200 }).encode(new Uint8Array(2 ** 23)))
    assert.deepStrictEqual(seen, [`${2 ** 23}`, "a/b"])
  })
})
