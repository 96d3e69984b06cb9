/**
 * The broker's error numbers: one reason each, whatever comes with them. What is tried again is in `ErrorTable.test.ts`.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause } from "effect"
import { inspect } from "node:util"
import * as ServerError from "../../src/Client/serverError.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../src/PulsarError.ts"

const errorOf = (code: number, text = "because") =>
  PulsarError.make("createProducer", ServerError.toReason(code, text), "t")

describe("ServerError", () => {
  it("an error without text has its name for one", () => {
    assert.strictEqual(errorOf(4, "").reason.message, "AuthorizationError")
    assert.strictEqual(errorOf(15, "").reason.message, "TopicTerminatedError")
    for (let code = -1; code < 40; code++) assert.isTrue(errorOf(code, "").reason.message.length > 0)
  })

  it("a broker's text is printed once and in one line, also where it repeats itself", () => {
    // As Pulsar 4.0.8 says it of a schema, which is longer.
    const text =
      "a.b.IncompatibleSchemaException: Unable to read schema: \n{\n  \"type\" : \"record\"\n}\nusing schema:\n{ }"
    const error = errorOf(18, `${text} caused by ${text}`)
    const line =
      "a.b.IncompatibleSchemaException: Unable to read schema: { \"type\" : \"record\" } using schema: { }; change"
    assert.include(error.message, line)
    for (const printed of [Cause.pretty(Cause.fail(error)), JSON.stringify(error), inspect(error)]) {
      assert.strictEqual(printed.split("Unable to read schema").length, 2, printed)
    }
    const two = errorOf(6, "a.B: not served here caused by c.D: it is moving")
    assert.strictEqual(two.reason.message, "a.B: not served here caused by c.D: it is moving")
  })

  it("what an error goes back to is printed, too", () => {
    const cause = new Error("ECONNREFUSED")
    const error = PulsarError.make("lookup", new PulsarError.ConnectionError({ message: "no connection", cause }))
    assert.strictEqual(error.cause, cause)
    assert.include(Cause.pretty(Cause.fail(error)), "ECONNREFUSED")
  })

  it("a number of a newer broker is kept, and worth another try", () => {
    for (const code of [26, 99, -1, 2147483647]) {
      const error = errorOf(code, "")
      assert.deepInclude(error.reason, { _tag: "ServerError", code, message: `unknown error ${code}` })
      assert.deepStrictEqual(ServerError.retryPolicyOf(error), { create: "again", reconnect: "again" })
    }
  })

  it.each([
    "the broker do not have nowhere listener",
    "The broker 'localhost:8080' does not have 'nowhere' listener configured."
  ])("a missing listener fails at once, and names the option: %s", (text) => {
    const error = errorOf(6, text)
    assert.deepStrictEqual([error.reason._tag, ServerError.retryPolicyOf(error).create], ["NotAllowedError", "fails"])
    assert.include(error.message, "option listenerName")
  })

  it("busy keeps who holds it apart", () => {
    assert.deepInclude(errorOf(5).reason, { holder: "consumer" })
    assert.deepInclude(errorOf(16).reason, { holder: "producer" })
  })

  it("A message's refusal ends the producer, fails that message, or is no matter of the message", () => {
    const ways = Object.entries(pulsar.proto.ServerError).map(([name, code]) => [
      name,
      ServerError.sendErrorOutcome(PulsarError.make("send", ServerError.toMessageReason(code, "")))
    ])
    assert.deepStrictEqual(ways.filter(([, way]) => way === "ends").map(([name]) => name), [
      "TopicTerminatedError",
      "ProducerFenced"
    ])
    const failing = ways.filter(([, way]) => way === "fails").map(([name]) => name)
    assert.includeMembers(failing, ["MetadataError", "NotAllowedError"])
    for (const name of ["PersistenceError", "ChecksumError", "UnknownError"]) assert.notInclude(failing, name)
  })
})
