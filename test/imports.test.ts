/**
 * Imports point down, also those of types. docs/architecture.md has the same list in words.
 */
import { assert, describe, it } from "@effect/vitest"
import { globSync, readFileSync } from "node:fs"
import { posix } from "node:path"

/** From the top. A name is a module of `src` with its folder; it may import from the lines below its own. */
const layers = [
  "index cli promises",
  "S3ClaimStore SqlInbox SqlOutbox",
  "Sql",
  "testing Inspector Readiness TableView TopicSchema",
  "PulsarAdmin Reader",
  "Consumer",
  "Producer",
  "Transaction",
  "PulsarClient",
  "ClaimCheck Telemetry Topic Tracing",
  "Client Chunking Codec Encryption",
  "Clusters",
  "Auth",
  "NodeTransport",
  "Checkpoint",
  "ConnectionState MessageId Transport",
  "Protocol",
  "options",
  "Warnings",
  "internal",
  "PulsarError TopicName",
  "package"
].map((line) => line.split(" "))

/** Public modules that are made of another module's folder. */
const homes: Readonly<Record<string, string>> = {
  "../package.json": "package",
  Message: "Consumer",
  ClaimCheckStore: "ClaimCheck",
  "testing/promises.ts": "promises"
}

const src = `${import.meta.dirname}/../src`
const imports = new Map(
  globSync("**/*.ts", { cwd: src }).map((file) => file.replaceAll("\\", "/")).map((file) => [
    file,
    Array.from(
      readFileSync(`${src}/${file}`, "utf8").matchAll(/(?:from |import\()"(\.[^"]+)"/g),
      ([, path]) => posix.join(posix.dirname(file), path)
    )
  ])
)
const matching = (sign: RegExp) =>
  [...imports.keys()].filter((file) => sign.test(readFileSync(`${src}/${file}`, "utf8")))
const moduleOf = (file: string) => {
  const [name] = file.split(/[/.]/)
  return homes[file] ?? homes[name] ?? name
}
const depthOf = (file: string) => layers.findIndex((layer) => layer.includes(moduleOf(file)))

describe("imports", () => {
  it("imports between modules point only to lower layers", () => {
    const upwards = [...imports].flatMap(([file, targets]) =>
      targets.filter((target) => moduleOf(target) !== moduleOf(file) && depthOf(target) <= depthOf(file))
        .map((target) => `${file} -> ${target}`)
    )
    assert.deepStrictEqual(upwards, [])
  })

  it("imports within a consumer's session point only to lower parts", () => {
    const order = [
      "session positionQuestions subscribing brokerEvents repositioning segments end epochs withdrawal settling receiving watch chunks",
      "redelivering acknowledging flow sessionComponent subscription interfaces position timers component"
    ].join(" ").split(" ")
    const partOf = (file: string) => order.indexOf(/^Consumer\/session\/(\w+)/.exec(file)?.[1] ?? "")
    const upwards = [...imports].flatMap(([file, targets]) =>
      targets.filter((target) => partOf(target) >= 0 && partOf(target) < partOf(file)).map((it) => `${file} -> ${it}`)
    )
    assert.deepStrictEqual(upwards, [])
  })

  it("only the session's constructor knows more of the watch than its interface", () => {
    const isInWatch = (file: string) => file.startsWith("Consumer/session/watch/")
    const users = [...imports].filter(([file, targets]) =>
      !isInWatch(file) && targets.some((target) => isInWatch(target) && !target.includes("/interface"))
    )
    assert.deepStrictEqual(users.map(([file]) => file), ["Consumer/session/session.ts"])
  })

  it("code outside a consumer's session imports only its interfaces, its constructor and what a reader extends", () => {
    const isInside = (file: string) => file.startsWith("Consumer/session/")
    const used = new Set([...imports].flatMap(([file, targets]) => isInside(file) ? [] : targets.filter(isInside)))
    assert.sameMembers(
      Array.from(used, (file) => posix.relative("Consumer/session", file)),
      ["interfaces.ts", "session.ts", "component.ts", "position/cursor.ts", "position/readerHooks.ts"]
    )
  })

  it("imports form no cycle, not even through type imports", () => {
    const inCircle = [...imports.keys()].filter((file) => {
      const reached = new Set(imports.get(file))
      for (const next of reached) for (const target of imports.get(next) ?? []) reached.add(target)
      return reached.has(file)
    })
    assert.deepStrictEqual(inCircle, [])
  })
})

describe("the owners of a received message's facts", () => {
  const ofReceiving = (sign: RegExp) =>
    matching(sign).filter((file) => /^(Consumer|Reader|TableView|promises)/.test(file))
  const importing = (from: string, to: RegExp) =>
    [...imports].flatMap(([file, targets]) => file.startsWith(from) ? targets.filter((it) => to.test(it)) : [])

  it("only Returns nacks a message or puts it back, and only its entry raises those events", () => {
    assert.deepStrictEqual(matching(/\bEvent\.(nack|putBack)\b/), ["Consumer/messages/deliveredEntry.ts"])
    assert.deepStrictEqual(matching(/\breceived!?\.(nack|putBack)\(/), ["Consumer/delivery/returns.ts"])
  })

  it("only a session's position compares epochs", () => {
    const [epoch, sign] = [String.raw`(\bepoch|\b(lost|before|first)Epoch|\bmovedAt)\b`, "(<=?|>=?|[!=]==)"]
    const comparing = ofReceiving(new RegExp(String.raw`${epoch}\)? ${sign} | ${sign}\s+[\w.?!]*${epoch}`))
    assert.include(comparing, "Consumer/session/position/sessionPosition.ts")
    assert.deepStrictEqual(comparing.filter((file) => !file.startsWith("Consumer/session/position/")), [])
  })

  it("only Outstanding lists a message in its entry, and only Attempts lets an attempt linger", () => {
    assert.deepStrictEqual(ofReceiving(/\.(listed|moreListed) (\?\?)?= /), ["Consumer/messages/outstanding.ts"])
    assert.deepStrictEqual(ofReceiving(/\.lingering = /), ["Consumer/order/attempts.ts"])
  })

  it("a session knows nothing of the ordered loops or the delivery but their interfaces", () => {
    assert.deepStrictEqual(importing("Consumer/session/", /^Consumer\/(order|run|delivery)\//), [])
  })

  it("a reader takes messages and gives them back only through its supply", () => {
    assert.deepStrictEqual(importing("Reader", /^Consumer\/(order|run|delivery|queue)/), [])
  })
})

describe("programs that users run or copy", () => {
  it("import Effect's Node modules by their own paths, because the index loads redis, which Yarn doesn't install", () => {
    const files = globSync(["*.md", "docs/*.md", "{examples,src}/**/*.ts"], { cwd: `${src}/..` })
    const importsIndex = /(from |import\(|require\()\\?["']@effect\/platform-node\\?["']/
    assert.includeMembers(files, ["README.md", "AGENTS.md"])
    assert.deepStrictEqual(files.filter((file) => importsIndex.test(readFileSync(`${src}/../${file}`, "utf8"))), [])
  })
})

describe("scalable topics", () => {
  it("outside the folders named segments, only five files ask whether a part is a segment", () => {
    const asking = matching(/\bsegment\)? (>=?|<|[!=]==) (0|-1)|\b(is|of)Segment\b/)
    assert.sameMembers(asking.filter((file) => !/\/segments\/|^testing\//.test(file)), [
      "Client/parts.ts",
      "Consumer/sessions.ts",
      "Consumer/openSession.ts",
      "MessageId.ts",
      "cli/input/values.ts"
    ])
  })
})

describe("test hooks", () => {
  it("only TestBroker asks whether the clock is a test's", () => {
    assert.deepStrictEqual(matching(/"adjust"|effect\/testing/), ["testing/TestBroker.ts"])
  })
})

describe("file names", () => {
  it("no folder below src has more than 30 files of its own", () => {
    const folders = Map.groupBy(imports.keys(), (file) => posix.dirname(file))
    assert.deepStrictEqual([...folders].flatMap(([name, files]) => name !== "." && files.length > 30 ? name : []), [])
  })

  it("only modules that users can import have a capitalised file name", () => {
    const capitalized = [...imports.keys()].filter((file) => /\/[A-Z][^/]*$/.test(file) && !file.includes("Generated"))
    assert.deepStrictEqual(capitalized, ["testing/TestBroker.ts"])
  })
})

describe("topic names", () => {
  it("only TopicName and TestBroker know how a partition and a persistent topic are named", () => {
    const spelledOut = /-partition-[$(\\"[]|["/^](non-)?persistent:[\\/]*["|(]|\^persistent:/
    const knowing = matching(spelledOut)
    assert.deepStrictEqual(knowing.filter((file) => !file.startsWith("testing/")), ["TopicName.ts"])
  })
})

describe("questions to the broker", () => {
  it("only Client/inquiry asks for a last id or statistics, or subscribes without a session", () => {
    const asks = /CommandType\.(GET_LAST_MESSAGE_ID|CONSUMER_STATS|SUBSCRIBE)\b/
    assert.sameMembers(matching(asks), [
      "Client/inquiry/consumerQuestions.ts",
      "Client/inquiry/temporarySubscription.ts",
      "Consumer/session/subscription.ts"
    ])
  })
})

describe("metrics", () => {
  it("every metric update follows the naming convention", () => {
    const direct = [...imports.keys()].filter((file) =>
      readFileSync(`${src}/${file}`, "utf8").includes("Metric.update(")
    )
    assert.deepStrictEqual(direct, ["internal/metrics/metricNames.ts"])
  })
})
