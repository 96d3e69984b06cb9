/**
 * Checks that the table of errors in docs/protocol.md matches the code.
 */
import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import * as ServerError from "../../../src/Client/connection/serverError.ts"
import { pulsar } from "../../../src/Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../../src/PulsarError.ts"

const page = readFileSync(new URL("../../../docs/protocol.md", import.meta.url), "utf8")
const rows = [...page.matchAll(/^\| (\d+) \| (\w+) \| `(\w+)` \| (\w+) \| (\w+) \|$/gm)]
const others = [...page.matchAll(/^\| (\D[^|]+) \| `(\w+)` \| (again|fails) \| (again|ends) \|$/gm)]

describe("docs/protocol.md", () => {
  it("the error table has a row for every error code of the protocol", () => {
    assert.deepStrictEqual(
      rows.map(([, code, name]) => [name, Number(code)]),
      Object.entries(pulsar.proto.ServerError)
    )
  })

  it.each(rows.map(([, code, name, tag, create, later]) => ({ code: Number(code), name, tag, create, later })))(
    "the error table's row for code $code $name has the reason and retry policy that the code uses",
    ({ code, create, later, tag }) => {
      const error = PulsarError.make("createProducer", ServerError.toReason(code, ""))
      assert.strictEqual(error.reason._tag, tag)
      assert.deepStrictEqual(ServerError.retryPolicyOf(error), { create, reconnect: later })
    }
  )

  it("the error table has the retry policy of each failure without an error code", () => {
    const message = ""
    const reasons: ReadonlyArray<PulsarError.Reason> = [
      new PulsarError.ConnectionError({ message }),
      new PulsarError.TimeoutError({ message, afterMillis: 1 }),
      new PulsarError.TimeoutError({ message, afterMillis: 1 }),
      new PulsarError.ProtocolError({ message }),
      new PulsarError.ProtocolError({ message }),
      new PulsarError.CertificateError({ message, code: "" }),
      new PulsarError.InvalidConfigError({ message }),
      new PulsarError.AlreadyClosedError({ message })
    ]
    const said = others.map(([, failure, tag, create, later]) => [/handshake/.test(failure), tag, create, later])
    assert.deepStrictEqual(
      said,
      reasons.map((reason, i) => {
        const isHandshake = i === 2 || i === 4
        const line = ServerError.retryPolicyOf(PulsarError.make(isHandshake ? "connect" : "lookup", reason))
        return [isHandshake, reason._tag, line.create, line.reconnect]
      })
    )
  })
})
