/** Names and texts that somebody else has chosen, in advice and in the command line's patterns. */
import { assert, describe, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Fs from "node:fs"
import { join } from "node:path"
import { segments } from "../../../src/cli/messages/fileName.ts"
import { hideSecrets, oneLine } from "../../../src/cli/output/errors.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { subscribeCommand } from "../../../src/Warnings/commandText.ts"
import { assertFailure, run } from "../runCli.ts"

describe("advice", () => {
  it.live("quotes a key and a stray argument for the shell", () =>
    Effect.gen(function*() {
      const produce = ["produce", "t", "--url", (yield* TestBroker.make()).serviceUrl]
      assertFailure(yield* run([...produce, "--key", "orders$eu"]), 1, /--key 'orders\$eu'\n/)
      assertFailure(yield* run([...produce, "$5"]), 2, /--message '\$5' to send it, or --file '\$5'/)
    }))

  it.live("works for names that begin with a dash", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0 })
      broker.publishRaw("-t", {}, Buffer.of(1))
      yield* run([...subscribeCommand("-t", "-x").split(" ").slice(1), "--admin-url", broker.adminUrl!])
      assert.hasAllKeys(broker.stats("-t").subscriptions, ["-x"])
    }))

  it("gets its names only in commandText.ts, which quotes them", () => {
    assert.strictEqual(subscribeCommand("orders$eu", "it's"), `effect-pulsar subscribe 'orders$eu' -s 'it'\\''s'`)
    const cwd = join(import.meta.dirname, "../../../src")
    const withName = /effect-pulsar (topic |letters |claim )?[a-z]+ (-\S+ )?\$\{/
    const files = Fs.globSync("**/*.ts", { cwd }).filter((file) =>
      withName.test(Fs.readFileSync(join(cwd, file), "utf8"))
    )
    assert.deepStrictEqual(files, [join("Warnings", "commandText.ts")])
  })
})

// At this length a quadratic search takes many minutes.
describe("a text of two million characters", () => {
  const long = (part: string) => `a ${part.repeat(2_000_000 / part.length)}b`

  it("becomes a file name", () => {
    for (const part of [" ", "."]) assert.lengthOf(segments(long(part))![0], 200)
  })

  it.each([" ", "eyJ-", "http://a:"])("of %j becomes a line of standard error", (part) => {
    assert.isTrue(hideSecrets(oneLine(long(part))) === long(part))
  })
})
