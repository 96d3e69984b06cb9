/** Which names in a page become links, and to which entries. */
import { assert, describe, it } from "@effect/vitest"
import { linkNames } from "../../scripts/site/nameLinks.ts"
import { makeFinder } from "../../scripts/site/names.ts"

const finder = makeFinder([
  "Producer",
  "Producer.Options",
  "Producer.Producer",
  "Producer.Options.sendTimeout",
  "Producer.Options.sending",
  "Producer.Options.name",
  "Producer.Options.tracing",
  "Consumer.Options",
  "Consumer.Options.receiverQueueSize",
  "Consumer.Options.deadLetter",
  "Consumer.Consumer.deadLetter",
  "Consumer.Consumer.run",
  "Reader.Options.receiverQueueSize",
  "PulsarClient.Options.tracing",
  "Chunking.ChunkOptions.rescueAfter Consumer.Options.chunks.rescueAfter",
  "MessageId.Order",
  "promises.Consumer.run"
].map((paths) => ({ paths: paths.split(" "), url: `api/${paths.split(" ")[0]}`, isCopy: false })))

const link = (title: string, text: string) =>
  linkNames(text.replace(/`(.*?)`/g, "<code>$1</code>"), { title, url: "documents/page.html" }, finder)

const targetsIn = (title: string, text: string) =>
  Array.from(link(title, text).matchAll(/href="\.\.\/api\/([^"]+)"/g), ([, path]) => path).join(" ")

const row = (cells: Readonly<Record<string, string>>) =>
  `<table><tr>${Object.keys(cells).map((label) => `<th>${label}</th>`).join("")}</tr><tr>${
    Object.entries(cells).map(([label, text]) => `<td data-label="${label}">${text}</td>`).join("")
  }</tr></table>`

describe("a name in a page", () => {
  it.each([
    ["Errors", "`Producer.Options`", "Producer.Options"],
    ["Errors", "`sendTimeout: 0`", "Producer.Options.sendTimeout"],
    ["Errors", "`name: \"a\"` and `sending: \"auto\"`", "Producer.Options.sending"],
    ["Errors", "`chunks.rescueAfter`", "Chunking.ChunkOptions.rescueAfter"],
    ["Errors", "`yield* consumer.run(handler)`", "Consumer.Consumer.run"],
    ["Errors", "`Producer.Producer` and `Options`", "Producer.Producer Producer.Options"],
    ["Errors", "<h2>Without Effect</h2>`consumer.run`", "promises.Consumer.run"],
    ["Promises: without Effect", "`run`", "promises.Consumer.run"],
    ["Consuming", "`receiverQueueSize`", "Consumer.Options.receiverQueueSize"],
    ["Consuming", "a reader's `receiverQueueSize`", "Reader.Options.receiverQueueSize"],
    ["Consuming", "the option `deadLetter`", "Consumer.Options.deadLetter"],
    ["Consuming", "`deadLetter(message)`", "Consumer.Consumer.deadLetter"],
    ["Sending", "`tracing` in `PulsarClient.Options`", "PulsarClient.Options.tracing"],
    ["Sending", row({ option: "`name`" }), "Producer.Options.name"],
    [
      "Errors",
      row({ Java: "`Producer`", here: "`sendTimeout`" }) + "`Producer`",
      "Producer.Options.sendTimeout Producer"
    ]
  ])("is a link in %s: %s", (title, text, targets) => assert.strictEqual(targetsIn(title, text), targets))

  it.each([
    ["Errors", "`receiverQueueSize`, `Options`, `run`, `Order` and `constructor.name`"],
    ["Consuming", "`deadLetter`"],
    ["Sending", "`name`"],
    ["Errors", `<span class="tsd-kind-parameter">sendTimeout</span> \`sendTimeout\``],
    ["Protocol", "`sendTimeout`"],
    ["Errors", `<pre>\`Producer\`</pre><h2>\`Producer\`</h2><a href="other.html">\`Producer\`</a>`]
  ])("stays plain in %s: %s", (title, text) => assert.strictEqual(targetsIn(title, text), ""))
})
