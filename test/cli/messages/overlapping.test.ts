/** The commands that receive messages, on a topic whose writers overlap. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { until } from "../../support/eventually.ts"
import { stage } from "../chunks.ts"
import { begin, filesIn, folder, sha256 } from "../runCli.ts"

describe("read", () => {
  for (
    const [entries, flags, printed, warning] of [
      ["x a0 a1", [], "x", /^.*message 1:1:-1 is left out: it is unfinished, with 2 of 3 chunks\n$/],
      ["a0 x", ["-s", "s"], "x", /message 1:0:-1 is left out: it is unfinished/],
      ["a0", [], "", /message 1:0:-1 is left out: it is unfinished/],
      ["a1 a2", ["-s", "s"], "", /message 1:0:-1 is left out: it lacks its first chunk/],
      ["a0 x", ["--key", "other"], "", /^$/],
      ["a0 w w w w a1 x y a2", ["--last", "2"], "y a0a1a2", /^$/],
      ["a0 w x a1 y a2 z", ["--last", "2"], "a0a1a2 z", /^$/]
    ] as const
  ) {
    it.live(`${flags.join(" ")} of ${entries} waits for no chunk`, () =>
      Effect.gen(function*() {
        const { code, stderr, stdout } = yield* (yield* stage(entries)).cli("read", "t", "--timeout", "600", ...flags)
        assert.deepStrictEqual([code, `${stdout}`.trim().replaceAll("\n", " ")], [0, printed])
        assert.match(stderr, warning)
      }))
  }

  it.live("--follow prints a message that was unfinished at the call", () =>
    Effect.gen(function*() {
      const { env, put } = yield* stage("a0 x")
      const { ended, written } = yield* begin(["read", "t", "--follow", "-n2"], { env })
      yield* until(() => written() !== "")
      put("a1 a2")
      assert.strictEqual(`${(yield* ended).stdout}`, "x\na0a1a2\n")
    }))
})

describe("24 overlapping messages", () => {
  const names = "abcdefghijklmnopqrstuvwx".split("")
  const entries = [0, 1, 2].flatMap((index) => names.map((name) => name + index)).join(" ")
  const values = names.map((name) => `${name}0${name}1${name}2`)
  const lines = `${values.join("\n")}\n`

  for (const command of ["read t", "read t -s s", "consume t -s s -n24"]) {
    it.live(`${command} prints all in order`, () =>
      Effect.gen(function*() {
        const { code, stderr, stdout } = yield* (yield* stage(entries)).cli(...command.split(" "))
        assert.deepStrictEqual([code, `${stdout}`], [0, lines], stderr)
      }))
  }

  it.live("consume --output writes all files", () =>
    Effect.gen(function*() {
      const path = yield* folder
      yield* (yield* stage(entries)).cli("consume", "t", "-s", "s", "-n24", "--output", path)
      assert.sameMembers(Object.values(filesIn(path)), values.map(sha256))
    }))

  it.live("letters resend sends all, and leaves a broken upload alone", () =>
    Effect.gen(function*() {
      const { broker, cli, waiting } = yield* stage(`z0 ${entries}`)
      broker.createSubscription("back", "s", "earliest")
      yield* cli("letters", "resend", "t", "--to", "back", "-y")
      assert.deepStrictEqual([`${(yield* cli("read", "back")).stdout}`, yield* waiting], [lines, "z0"])
    }))
})
