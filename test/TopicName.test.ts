/**
 * Topic names: full and short forms, partitions, and what is no name.
 */
import { assert, describe, it } from "@effect/vitest"
import { Result } from "effect"
import { Schema } from "effect"
import * as TopicName from "../src/TopicName.ts"

const full = (text: string): string | undefined => {
  const result = TopicName.parse(text)
  return result._tag === "Success" ? TopicName.format(result.success) : undefined
}

const partition = (text: string): number | undefined => {
  const result = TopicName.parse(text)
  return result._tag === "Success" ? result.success.partition : undefined
}

describe("TopicName", () => {
  it("TopicName parses full and short topic names", () => {
    assert.strictEqual(full("orders"), "persistent://public/default/orders")
    assert.strictEqual(full("shop/eu/orders"), "persistent://shop/eu/orders")
    assert.strictEqual(full("persistent://shop/eu/orders"), "persistent://shop/eu/orders")
    assert.strictEqual(full("non-persistent://shop/eu/orders"), "non-persistent://shop/eu/orders")
    assert.strictEqual(full("größe ☃"), "persistent://public/default/größe ☃")
  })

  it("TopicName takes the name of a scalable topic, but none of its segments or a partition", () => {
    const name = Result.getOrThrow(TopicName.parse("topic://t/n/x"))
    assert.deepStrictEqual([name.persistent, name.scalable, TopicName.format(name)], [true, true, "topic://t/n/x"])
    assert.include(Result.merge(TopicName.parse("segment://t/n/x/0000-7fff-1")), "name its topic, topic://t/n/x")
    assert.include(Result.merge(TopicName.parse("topic://t/n/x-partition-1")), "a scalable topic has none")
  })

  it("TopicName refuses an invalid name", () => {
    for (
      const text of [
        "",
        "a/b",
        "a/b/c/d",
        "//",
        "a//b",
        "persistent://",
        "persistent://orders",
        "persistent://a/b",
        "persistent://a/b/",
        "persistent:///b/c",
        "persistent://a/b/c/d",
        "http://a/b",
        "persistent:/a/b/c/d",
        "nul\0",
        "te nant/ns/t",
        "tenant/n\ns/t"
      ]
    ) {
      assert.isUndefined(full(text), text)
    }
  })

  it("TopicName recognises a partition by its suffix", () => {
    assert.strictEqual(partition("orders"), -1)
    assert.strictEqual(partition("orders-partition-0"), 0)
    assert.strictEqual(partition("orders-partition-17"), 17)
    assert.strictEqual(partition("orders-partition-"), -1)
    assert.strictEqual(partition("orders-partition-x"), -1)
    assert.strictEqual(partition("orders-partition-1-retry"), -1)
    assert.strictEqual(partition(TopicName.partitionOf("orders", 3)), 3)
  })

  it.prop("parsing a parsed topic name again gives the same name", [Schema.String], ([text]) => {
    const once = full(text)
    if (once !== undefined) assert.strictEqual(full(once), once)
  })
})
