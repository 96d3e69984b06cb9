/** The log says what has failed, and no field brings a secret back. `Consumer/ErrorText.test.ts` has the rule for messages. */
import { inspect } from "node:util"
import * as v from "valibot"
import { assert, it } from "vitest"
import { z } from "zod"
import { gate, setUp, work } from "./support.ts"

class PaymentError extends Error {}

/** What a logger like pino's gets when a handler throws the error. */
const logOf = async (error: unknown, payload = "a") => {
  const logged = gate<{ readonly err: Error; readonly line: string }>()
  const warn = (fields: object, line: string) => logged.resolve({ err: Reflect.get(fields, "err"), line })
  const { client, fill } = await setUp({ logger: { debug() {}, info() {}, warn, error: warn } })
  await fill(payload)
  void (await client.subscribe(work)).run(() => Promise.reject(error))
  return logged.promise
}

it.each(["ECONNRESET", "ERR_HTTP2_STREAM_ERROR", "42P01", "auth/user-not-found", "NoSuchKey", 11000, 0, -2147024891])(
  "the class, the status and the code %s stay",
  async (code) => {
    const { err, line } = await logOf(Object.assign(new PaymentError("declined"), { code, status: 402, card: "4242" }))
    assert.strictEqual(err.constructor.name, "PaymentError")
    assert.deepStrictEqual<object>({ ...err }, { code, status: 402 })
    assert.include(line, `PaymentError: declined (code: ${code}, status: 402)`)
  }
)

it("a cause keeps its code, and a status that is text is dropped", async () => {
  const cause = Object.assign(new Error("closed"), { code: "EPIPE", status: "divorced", statusCode: 502 })
  const { err, line } = await logOf(new TypeError("fetch failed", { cause }))
  assert.deepStrictEqual({ ...err.cause as object }, { code: "EPIPE", statusCode: 502 })
  assert.include(line, "TypeError: fetch failed: closed (code: EPIPE, status: 502)")
})

it("the paths of zod and valibot stay", async () => {
  const value = { items: [{ sku: 1 }] }
  const { err, line } = await logOf(z.object({ items: z.array(z.object({ sku: z.string() })) }).safeParse(value).error)
  assert.deepStrictEqual<object>({ ...err }, { issues: [{ code: "invalid_type", path: ["items", 0, "sku"] }] })
  assert.match(line, /ZodError: .*\(issues: invalid_type at items.0.sku\)/)
  const { issues } = v.safeParse(v.object({ items: v.array(v.object({ sku: v.string() })) }), value)
  assert.include((await logOf(new v.ValiError(issues!))).line, "(issues: items.0.sku)")
})

it.each([
  ["a known prefix", `ghp_${"a".repeat(20)}`],
  ["a JWT", "eyJhbGciOi.e30.abc"],
  ["random digits and letters", "9f86d081a84c7d659a2feaa0c55ad015"],
  ["an address", "ann@example.com"],
  ["a phone number", "202-555-0143"],
  ["an IP address", "192.0.2.7"],
  ["a date", "1980/02/29"],
  ["a passage of the payload", "correcthorsebattery"],
  ["the value of a secret field", "swordfish"]
])("a code or a record's key is hidden: %s", async (_, secret) => {
  const { error } = z.object({ by: z.record(z.string(), z.string()) }).safeParse({ by: { [secret]: 1 } })
  const logged = await logOf(Object.assign(error!, { code: secret, password: "swordfish" }), "a correcthorsebattery b")
  assert.notInclude(inspect(logged, { depth: 9, showHidden: true }), secret)
  assert.include(logged.line, "(issues: invalid_type at by.…)")
})

it("a long number is hidden, as a code and as a map's key", async () => {
  const { issues } = v.safeParse(v.map(v.number(), v.number()), new Map([[123456789, "a"]]))
  const { err } = await logOf(Object.assign(new v.ValiError(issues!), { code: 4222222222222 }))
  assert.deepStrictEqual<object>({ ...err }, { issues: [{ path: ["…"] }] })
})

it.each([{ logLevel: "silent" }, { silence: ["handler_failed"] }] as const)(
  "with %o no error is cleaned",
  async (options) => {
    const { client, fill } = await setUp(options)
    await fill("a")
    let reads = 0
    const error = Object.defineProperty({}, "message", { get: () => `read ${++reads}` })
    const redelivered = gate()
    const consumer = await client.subscribe({ ...work, nackDelay: 1 })
    void consumer.run((it) => it.redeliveryCount > 0 ? redelivered.resolve() : Promise.reject(error), {
      retry: { times: 1, min: 0 }
    })
    await redelivered.promise
    assert.strictEqual(reads, 0)
  }
)
