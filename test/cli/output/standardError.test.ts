/** What the command line writes to standard error: the progress bar and failures. */
import { assert, describe, it } from "@effect/vitest"
import * as Cause from "effect/Cause"
import * as CliError from "effect/cli/CliError"
import { systemError } from "effect/PlatformError"
import * as Errors from "../../../src/cli/output/errors.ts"
import * as Progress from "../../../src/cli/output/progress.ts"
import { advice } from "../../../src/internal/advice.ts"
import * as PulsarError from "../../../src/PulsarError.ts"

describe("the progress bar", () => {
  const state = (some: Partial<Progress.State>): Progress.State => ({
    verb: "sending",
    subject: "big.bin",
    bytes: 0,
    partial: 0,
    totalBytes: undefined,
    messages: 0,
    arrived: 0,
    totalMessages: undefined,
    since: 0,
    ...some
  })
  const MiB = 1024 * 1024

  it("shows the numbers that are known", () => {
    assert.strictEqual(
      Progress.render(state({ bytes: 10 * MiB, partial: 15 * MiB, totalBytes: 100 * MiB, totalMessages: 1 }), 90, 1000),
      "sending big.bin [########......................] 25%, 25.0 MiB of 100.0 MiB, 25.0 MiB/s"
    )
    assert.strictEqual(
      Progress.render(state({ verb: "receiving", subject: "", messages: 3, totalMessages: 10 }), 60, 500),
      "receiving [####.........] 30%, 0 B, 3 of 10 messages, 0 B/s"
    )
    assert.include(Progress.render(state({ messages: 1, arrived: 1.5, totalMessages: 2 }), 90, 1), " 75%, ")
    assert.strictEqual(
      Progress.render(state({ verb: "receiving", subject: "", messages: 1, bytes: 100 }), 60, 1000),
      "receiving 100 B, 1 message, 100 B/s"
    )
  })

  it("never reaches the terminal's last column, whatever the width, name and numbers", () => {
    for (let width = 10; width < 200; width++) {
      for (const subject of ["", "a", "x".repeat(300)]) {
        for (const totalBytes of [undefined, 0, 1, 7e12]) {
          for (const totalMessages of [undefined, 1, 12345]) {
            const line = Progress.render(state({ subject, totalBytes, totalMessages, bytes: 3e12 }), width, 17)
            assert.isBelow(line.length, width, line)
            assert.notMatch(line, /NaN|Infinity|undefined/)
          }
        }
      }
    }
  })

  it("the summary shows messages, bytes, time and rate", () =>
    assert.strictEqual(
      Progress.summary(state({ messages: 2, bytes: 3 * MiB }), "sent", 1500),
      "sent 2 messages, 3.0 MiB in 1.5 s (2.0 MiB/s)"
    ))
})

describe("failures as one line", () => {
  const describe_ = (error: unknown, some: Partial<Errors.Circumstances> = {}) =>
    Errors.describe(Cause.fail(error), {
      command: "produce",
      topic: "t",
      subscription: "s",
      url: "pulsar://h:1",
      ...some
    })

  it("a full topic is not blamed on the subscription's type", () => {
    const reason = new PulsarError.BusyError({ message: "Topic reached max consumers limit", holder: "consumer" })
    assert.strictEqual(describe_(PulsarError.make("subscribe", reason, "t")).message, `t: ${reason.message}`)
  })

  it("every PulsarError reason gives one line without a stack, and exit code 1 or 2", () => {
    const message = "first\r\n    at second (x.ts:1)\u001b[31m"
    const reasons: ReadonlyArray<PulsarError.Reason> = [
      new PulsarError.ConnectionError({ message }),
      new PulsarError.TimeoutError({ message, afterMillis: 1000 }),
      new PulsarError.AuthenticationError({ message }),
      new PulsarError.AuthorizationError({ message }),
      new PulsarError.TopicNotFoundError({ message }),
      new PulsarError.TopicTerminatedError({ message }),
      new PulsarError.BusyError({ message, holder: "consumer" }),
      new PulsarError.BusyError({ message, holder: "producer" }),
      new PulsarError.ProducerFencedError({ message }),
      new PulsarError.QuotaExceededError({ message, policy: "producer_exception" }),
      new PulsarError.MessageTooLargeError({ message, size: 2, limit: 1 }),
      new PulsarError.QueueFullError({ message, bound: "memoryLimit" }),
      new PulsarError.IncompatibleSchemaError({ message }),
      new PulsarError.ServiceNotReadyError({ message }),
      new PulsarError.NotAllowedError({ message }),
      new PulsarError.InvalidConfigError({ message }),
      new PulsarError.AlreadyClosedError({ message }),
      new PulsarError.ProtocolError({ message }),
      new PulsarError.EncodeError({ message }),
      new PulsarError.DecodeError({ message }),
      new PulsarError.ServerError({ message, code: 99 })
    ]
    for (const reason of reasons) {
      const failure = describe_(new PulsarError.PulsarError({ reason, operation: "send", topic: "t" }))
      assert.notMatch(failure.message, /[\x00-\x1f]|undefined/, reason._tag)
      assert.strictEqual(failure.code, reason._tag === "InvalidConfigError" ? 2 : 1, reason._tag)
      for (const detail of failure.details ?? []) assert.notMatch(detail, /[\x00-\x1f]/)
    }
  })

  it("the error for an oversized message says how to send it", () => {
    const reason = new PulsarError.MessageTooLargeError({ message: "", size: 10, limit: 5 })
    const of = (topic: string) => describe_(new PulsarError.PulsarError({ reason, operation: "send", topic })).message
    assert.match(of("persistent://a/b/c"), /10 bytes is over the limit of 5 bytes; use --sending auto/)
    assert.match(of("non-persistent://a/b/c"), /use a persistent topic/)
  })

  it("the error for an oversized message that was compressed gives both sizes", () => {
    const message = "a payload of 90 bytes, 10 when compressed, is over the limit of 5 bytes"
    const reason = new PulsarError.MessageTooLargeError({ message, size: 10, limit: 5 })
    const error = new PulsarError.PulsarError({ reason, operation: "send", topic: "persistent://a/b/c" })
    assert.include(describe_(error).message, "90 bytes, 10 when compressed, is over")
  })

  it("advice about options is rewritten to name flags, and other text is unchanged", () => {
    const shown = (message: string) =>
      describe_(
        new PulsarError.PulsarError({ reason: new PulsarError.NotAllowedError({ message }), operation: "send" })
      )
        .message
    for (const sentence of Object.values(advice)) assert.notMatch(shown(`no; ${sentence}`), /[a-z][A-Z]|sending:/)
    assert.include(shown("the policy maxMessageSize of the topic adminUrl"), "maxMessageSize of the topic adminUrl")
  })

  it("file errors, defects and other thrown values each become one line", () => {
    const denied = systemError({
      module: "FileSystem",
      method: "open",
      _tag: "PermissionDenied",
      pathOrDescriptor: "/x",
      cause: Object.assign(new Error("EACCES: open"), { code: "EACCES" })
    })
    assert.strictEqual(describe_(denied).message, "/x: permission denied")
    assert.deepStrictEqual(describe_(denied).details?.[0], "PlatformError: PermissionDenied: FileSystem.open (/x)")
    const bug = Errors.describe(Cause.die(new TypeError("x is not a function")), { command: "consume" })
    assert.strictEqual(bug.message, "a bug in effect-pulsar: x is not a function; please report it")
    assert.strictEqual(bug.code, 1)
    assert.strictEqual(describe_("text").message, "text")
  })

  it("a usage error says what is wrong with the command line", () => {
    assert.strictEqual(
      Errors.usageMessage(
        new CliError.InvalidValue({ option: "type", value: "x", expected: `"a" | "b"`, kind: "flag" })
      ),
      `--type is "x": expected one of a, b`
    )
    assert.strictEqual(
      Errors.usageMessage(new CliError.UnrecognizedOption({ option: "--x", suggestions: ["--y", "--z"] })),
      "there is no flag --x; did you mean --y or --z?"
    )
    assert.strictEqual(
      Errors.usageMessage(new CliError.UnexpectedArgument({ arguments: ["a", "b"] })),
      `"a" "b" is not expected here`
    )
  })
})
