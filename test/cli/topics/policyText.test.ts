/** Policies as people type them. */
import { assert, describe, it } from "@effect/vitest"
import { formatPolicy, parsePolicy } from "../../../src/cli/topics/policyText.ts"

describe("a typed policy", () => {
  it.each([
    ["retention=7d,10GiB", "time 7d, size 10.0 GiB"],
    ["retention=unlimited", "unlimited"],
    ["ttl=90m", "1h 30m"],
    ["backlogAgeQuota=1h,producer_exception", "age 1h, policy producer_exception"],
    ["autoCreateTopics=4", "partitions 4"],
    ["schemaCompatibility=full", "FULL"]
  ])("%s is read", (text, shown) => assert.strictEqual(formatPolicy(parsePolicy(text)![1]), shown))

  it.each([
    "ttl=3600",
    "retention=7",
    "retention=7M",
    "retention=1d,2d",
    "backlogQuota=1GB",
    "deduplication=yes",
    "constructor=1"
  ])(
    "%s is refused, and not guessed",
    (text) => assert.isUndefined(parsePolicy(text))
  )
})
