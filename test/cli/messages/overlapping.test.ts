/** The commands that receive messages, on a topic whose writers overlap. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { stage } from "../chunks.ts"
import { filesIn, folder, sha256 } from "../runCli.ts"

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
