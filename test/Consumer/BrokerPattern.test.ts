import { assert, describe, it } from "@effect/vitest"
import { Result } from "effect"
import { brokerPattern } from "../../src/Consumer/brokerPattern.ts"

describe("the broker's filter for a topic pattern", () => {
  it.each([
    ["orders-.*", "orders-.*"],
    ["(x|[a-c0-9]+)-.?", "(x|[a-c0-9]+)-.?"],
    ["orders-\\d{4}\\.[\\w-]{0,5000}$", "orders-\\d+\\.[\\w-]*"],
    ["orders-(?!test).*|bills-ü?", "orders-|bills-"],
    ["a(b|\\s)?c", "a"],
    ["a[b&&c]", "a"],
    [`${"a".repeat(60)}1|${"a".repeat(60)}2`, "a".repeat(41)]
  ])("the broker filter keeps the portable prefix of %s", (pattern, beginning) => {
    assert.strictEqual(brokerPattern(pattern), `.*/(?:${beginning}).*`)
  })

  it("the broker filter accepts all topics when an alternative has no portable prefix", () => {
    for (const pattern of ["(?!x).*", "ü.*", "a|\\p{L}"]) assert.strictEqual(brokerPattern(pattern), ".*")
  })

  it("the broker filter accepts every topic that matches the pattern", () => {
    const pieces = ["a", "\\d", "[^a]", "ü", "(", "(?!", ")", "|", "?", "{0,2}", "{2}", "\\1", "b?".repeat(20)]
    const sequences = (parts: ReadonlyArray<string>, n: number): Array<string> =>
      n === 0 ? [""] : ["", ...sequences(parts, n - 1).flatMap((head) => parts.map((part) => head + part))]
    const names = sequences(["a", "b", "1", "ü"], 2)
    for (const pattern of sequences(pieces, 4)) {
      const own = Result.try(() => new RegExp(`^(?:${new RegExp(pattern, "u").source})$`, "u"))
      if (Result.isFailure(own)) continue
      const filter = brokerPattern(pattern)
      assert.isAtMost(filter.length, 50)
      const theirs = new RegExp(`^(?:${filter})$`)
      assert.isUndefined(names.find((name) => own.success.test(name) && !theirs.test(`t/n/${name}`)), pattern)
    }
  })
})
