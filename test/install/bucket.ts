/** The S3 store's own HTTP client, which depends on the runtime. Prints one line for each check. */
import { ClaimCheck } from "effect-pulsar/promises"
import assert from "node:assert/strict"
import { createHash, randomBytes } from "node:crypto"
import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"

let stored = Buffer.alloc(0)
let trouble: "none" | "closed" | "sick" = "none"
/** The clients' ports of the connections that were open when the trouble began. */
const known = new Set<number | undefined>()

const server = createServer(async (request, response) => {
  const port = request.socket.remotePort
  if (trouble === "none") known.add(port)
  if (trouble === "closed" && known.has(port)) return void request.socket.destroy()
  const body = Buffer.concat(await request.toArray())
  if (trouble === "sick" && known.has(port)) return void response.writeHead(500, { "content-length": 0 }).end()
  if (request.method === "GET") {
    return void response.writeHead(200, { etag: `"a"`, "content-length": stored.length }).end(stored)
  }
  const isWhole = request.headers["content-length"] === `${body.length}` &&
    request.headers["content-md5"] === createHash("md5").update(body).digest("base64")
  if (isWhole) stored = body
  response.writeHead(isWhole ? 200 : 400, { etag: `"a"`, "content-length": 0 }).end()
})
await once(server.listen(0, "127.0.0.1"), "listening")

const store = await ClaimCheck.s3Store({
  bucketUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}/bucket`,
  credentials: { accessKeyId: "id", secretAccessKey: "secret" },
  requestTimeout: "1 hour"
})

for (const next of ["closed", "sick"] as const) {
  for (trouble of ["none", next] as const) {
    const value = randomBytes(300_000)
    await store.put("key", value)
    assert.ok(value.equals((await store.get("key"))!))
  }
  console.log(next)
}
server.close().closeAllConnections()
