/**
 * The mapping from the broker's error codes to reasons. `ErrorTable.test.ts` tests which errors are retried.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause } from "effect"
import { inspect } from "node:util"
import * as ServerError from "../../../src/Client/connection/serverError.ts"
import { pulsar } from "../../../src/Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../../src/PulsarError.ts"

const errorOf = (code: number, text = "because") =>
  PulsarError.make("createProducer", ServerError.toReason(code, text), "t")

describe("ServerError", () => {
  it("a broker error without a message uses its code's name as the text", () => {
    assert.strictEqual(errorOf(4, "").reason.message, "AuthorizationError")
    assert.strictEqual(errorOf(15, "").reason.message, "TopicTerminatedError")
    for (let code = -1; code < 40; code++) assert.isTrue(errorOf(code, "").reason.message.length > 0)
  })

  it("a missing topic is described in words when the broker sends no text", () => {
    assert.strictEqual(errorOf(pulsar.proto.ServerError.TopicNotFound, "").reason.message, "the topic doesn't exist")
  })

  it("a broker's multi-line, repeated error text is printed once and on one line", () => {
    // A shortened form of Pulsar 4.0.8's error for an incompatible schema.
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

  it("a PulsarError prints its underlying cause", () => {
    const cause = new Error("ECONNREFUSED")
    const error = PulsarError.make("lookup", new PulsarError.ConnectionError({ message: "no connection", cause }))
    assert.strictEqual(error.cause, cause)
    assert.include(Cause.pretty(Cause.fail(error)), "ECONNREFUSED")
  })

  it("an unknown error code is kept in a ServerError, and is retried", () => {
    for (const code of [26, 99, -1, 2147483647]) {
      const error = errorOf(code, "")
      assert.deepInclude(error.reason, { _tag: "ServerError", code, message: `unknown error ${code}` })
      assert.deepStrictEqual(ServerError.retryPolicyOf(error), { create: "again", reconnect: "again" })
    }
  })

  it.each([
    "the broker do not have nowhere listener",
    "The broker 'localhost:8080' does not have 'nowhere' listener configured."
  ])("the broker's error for an unknown listener isn't retried, and names the option listenerName: %s", (text) => {
    const error = errorOf(6, text)
    assert.deepStrictEqual([error.reason._tag, ServerError.retryPolicyOf(error).create], ["NotAllowedError", "fails"])
    assert.include(error.message, "option listenerName")
  })

  it("BusyError tells whether a producer or a consumer is in the way", () => {
    assert.deepInclude(errorOf(5).reason, { holder: "consumer" })
    assert.deepInclude(errorOf(16).reason, { holder: "producer" })
  })

  it("a SEND_ERROR's code decides whether the producer fails, the message fails, or the message is resent", () => {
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
