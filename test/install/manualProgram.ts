/**
 * The first program of docs/promises.md, in an application that has installed the package, on a real broker.
 */
import { randomUUID } from "node:crypto"
import { once } from "node:events"
import { readFileSync, writeFileSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { assert, inject, it } from "vitest"
import { start } from "./shell.ts"

/** `folder` has the package and zod. */
export const testPromiseProgram = (folder: string) => {
  const broker = inject("broker")

  it.skipIf("missing" in broker)(
    "a program of 20 lines without Effect sends, listens, reads, logs in and closes",
    async () => {
      assert("serviceUrl" in broker)
      const page = readFileSync(join(folder, "node_modules/effect-pulsar/docs/promises.md"), "utf8")
      const [, program] = /^```ts\n([\s\S]*?)^```$/m.exec(page)!
      assert.isAtMost(program.trimEnd().split("\n").length, 20)
      assert.notMatch(program, /from "(effect|@effect\/.*)"/)
      writeFileSync(join(folder, "promises.ts"), program.replace(`"orders"`, `"orders-${randomUUID()}"`))

      const logins: Array<string> = []
      await using issuer = createServer(async (request, response) => {
        if (request.method === "POST") logins.push(await text(request))
        const answer = { issuer: url, token_endpoint: `${url}/token`, access_token: "token", token_type: "Bearer" }
        response.setHeader("content-type", "application/json").end(JSON.stringify(answer))
      })
      await once(issuer.listen(0, "127.0.0.1"), "listening")
      const url: string = `http://127.0.0.1:${(issuer.address() as AddressInfo).port}`

      const variables = { PULSAR_URL: broker.serviceUrl, ISSUER_URL: url, CLIENT_SECRET: "s3cret" }
      const running = start(folder, ["node", "promises.ts"], variables)
      await running.printed(/^stored 1\ncharging 9\.5\n$/)
      assert.strictEqual(await running.stop(), 0)
      assert.include(logins[0], "client_secret=s3cret")
    }
  )
}
