/**
 * Repairs of single files in the releases' tests: of races, and of helpers that can't run against today's package. A race gets the change
 * that today's version of the test has. A repair that finds nothing to change throws, because tests would otherwise be left out unnoticed.
 *
 * An accepted failure would also accept a real fault with the same error, and would end the test early. A repaired test has to pass.
 */
import { type Release, releases } from "./history.ts"

interface Repair {
  readonly releases: ReadonlyArray<Release>
  readonly file: string
  /** These replacements keep the lines' numbers. */
  readonly edits: ReadonlyArray<readonly [RegExp, string]>
}

/** Without a durable subscription, the broker may delete a topic's messages when it loads the topic again. */
const keepMessagesOf = (topic: string) =>
  `$&; yield* Effect.scoped(Consumer.make({ topic: ${topic}, subscription: "keep" }))`

const deliveriesUrl = new URL("../Consumer/storm/deliveries.ts", import.meta.url)

const since = (first: Release) => releases.slice(releases.indexOf(first))

const repairs: ReadonlyArray<Repair> = [
  {
    releases: ["fb49be1b"],
    file: "test/Codec/effectSchema/EffectfulTopics.test.ts",
    // A decoding outlives an interrupted receiving call, so only the send's step ends. The test would wait for the others for ever.
    edits: [[/calls\.interrupted === all\.length/, "calls.interrupted === 1"]]
  },
  {
    releases: since("fb49be1b"),
    file: "test/guarantees/receivingWays.ts",
    // A client with promises gets its test clock by the same internal map as below. The table keeps its other ways.
    edits: [
      [/testServices\.set\(/, `usesInternal("testServices"); $&`],
      [/$/, `for (const name in ways) if (name.startsWith("async")) delete ways[name];`]
    ]
  },
  {
    releases: since("fa492579"),
    file: "test/conformance/takeover.ts",
    // The test routes a client through its proxy by an internal map, which today's package doesn't share.
    edits: [[/testServices\.set\(/, `usesInternal("testServices"); $&`]]
  },
  {
    releases: releases.slice(0, releases.indexOf("fa492579") + 1),
    file: "test/cli/runCli.ts",
    // The helper takes the JSON parser's "at position" for a line of a stack trace.
    edits: [[/\\s\+at /, "$&(?!position )"]]
  },
  {
    releases: ["1900dd74"],
    file: "test/PulsarAdmin/diagnosis.broker.test.ts",
    // The tests could take the verdict of a consumer's temporary subscription for that of their own.
    edits: [[
      /PulsarAdmin\.diagnose\(topic, .*/,
      "Effect.map($&, (it) => " +
      `({ ...it, verdicts: it.verdicts.filter(({ subscription }) => !subscription.includes("effect-pulsar-temporary")) }))`
    ]]
  },
  {
    releases: since("fa8f3fff"),
    file: "test/Producer/Spooling.test.ts",
    // The test calls an internal class in a child process, where the selection can't see that.
    edits: [[/"says when the system refuses more bytes", \(\) => \{/, `$& usesInternal("Spool");`]]
  },
  {
    releases: since("fa8f3fff"),
    file: "test/errors.test.ts",
    // The test loads a source file twice, and the package has only bundles.
    edits: [[/const \[ours, theirs\] = /, `usesInternal("a source file"); $&`]]
  },
  {
    releases: since("ae51ba5"),
    file: "test/cli/runCli.ts",
    // The helper calls the command line through an internal, so today's helper takes its place. It runs the sources, and not the build.
    edits: [[
      /^export const begin = /m,
      `import { begin } from "${new URL("../cli/runCli.ts", import.meta.url)}"; export { begin }; const ofRelease = `
    ]]
  },
  {
    releases,
    file: "test/conformance/support.ts",
    // The helper asks an internal for the broker's version. The releases' setup starts 4.0.8.
    edits: [[
      /^export const isBefore = /m,
      `$&(version: string) => Effect.succeed("4.0.8" < version); const askBroker = `
    ]]
  },
  {
    releases: since("c7c8f2d"),
    file: "test/observing.test.ts",
    // A release's page and sources lack the warning codes that came later. Each code on that page must still exist.
    edits: [[
      /^import \{ codes \}( from "\.\.\/src\/Warnings\.ts")/m,
      `import { codes as allCodes }$1; const codes = allCodes.filter((code) => ` +
      `readFileSync(new URL("../docs/warnings.md", import.meta.url), "utf8").includes("### " + code + "\\n"))`
    ]]
  },
  {
    releases: ["0fbd6d1", "ae51ba5", "c7c8f2d"],
    file: "test/conformance/activity.ts",
    // A broker misses a close that follows its announcement of the active consumer at once.
    edits: [[/Scope\.close\(scope, Exit\.void\)(?=, Fiber\.join\(watching\))/, "Effect.delay($&, 250)"]]
  },
  {
    releases: ["0fbd6d1", "ae51ba5", "c7c8f2d"],
    file: "test/Transaction/transactions.broker.test.ts",
    edits: [[/its coordinator and its topics move.*\n.*\n.*pipeline\(\)/, keepMessagesOf("output")]]
  },
  {
    releases: ["ae51ba5", "c7c8f2d"],
    file: "test/conformance/redelivery.ts",
    edits: [[/non-durable: a message from before an unload.*\n.*\n.*textTopic\(\)/, keepMessagesOf("topic")]]
  },
  {
    releases: ["0fbd6d1", "ae51ba5", "c7c8f2d"],
    file: "test/conformance/redelivery.ts",
    edits: [
      // The test has to read its clock before the ack timeout begins.
      [/(const messages = .*expected\.length\))(\s+)(const received = Date\.now\(\))/, "$3$2$1"],
      // The first message's ack timeout could pass before a slow broker has delivered the last message.
      [
        /let expected = sent/,
        `yield* eventually("all queued", () => Effect.runPromise(consumer.queuedBytes), (n) => n >= count * size); $&`
      ]
    ]
  },
  {
    releases: ["0fbd6d1", "ae51ba5", "c7c8f2d"],
    file: "test/Consumer/storm/run.ts",
    // Nothing is sent while the processes start, so that time is no silence.
    edits: [[/const workers = await .*/, "$&; last = Date.now()"]]
  },
  {
    releases: ["0fbd6d1", "ae51ba5", "c7c8f2d", "203e16d"],
    file: "test/conformance/partitions.ts",
    // The test took 300 ms of silence for the end. A first round shows which keys it has to wait for.
    edits: [
      [
        /yield\* producer\.send\("slow"/,
        `yield* producer.sendAll(numbers(150), (n) => ({ key: "k" + n })); ` +
        `yield* eventually("each key", async () => handled.length, (n) => n >= 150, 30); ` +
        "const owners = new Map(handled.splice(0).map(([consumer, key]) => [key, consumer])); $&"
      ],
      [
        /let before = -1/,
        "const ofOthers = keys.filter((key) => owners.get(key) !== stuck); " +
        `yield* eventually("the others' keys", async () => handled.length, (n) => n >= ofOthers.length, 30); $&`
      ]
    ]
  },
  {
    releases: ["0fbd6d1"],
    file: "test/Consumer/Silence.test.ts",
    // The test shows that no consumer resubscribes, so it must not count temporary subscriptions.
    edits: [[
      /(a backlog that is delayed[^]*?)commandsOf\(broker, "SUBSCRIBE"\)/,
      `$1broker.commands.filter(({ command }) => command.subscribe?.subscription === "s")`
    ]]
  },
  {
    releases: ["ae51ba5"],
    file: "test/ClaimCheck/bigStream.ts",
    // A warning would spoil the JSON that the program prints.
    edits: [
      [/Layer, (?=Stream)/, "$&Logger, "],
      [/Effect\.runPromise/, "Effect.provideService(Logger.LogToStderr, true), $&"]
    ]
  },
  {
    releases: ["c7c8f2d"],
    file: "test/scalable/consuming.ts",
    // The test has to wait for the ack receipts, because an unconfirmed acknowledgement is sent again after the reset.
    edits: [
      [
        /(again after an operator's reset[^]*?)const \{ consumer, values \}.*([^]*?)yield\* untilCount\(values, 40\)/,
        `$1const values = []; const consumer = yield* Consumer.make({ topic, subscription: "s", type, ackReceipt: true })` +
        "$2for (const count of [20, 20]) yield* consumer.ackAll(yield* receiveN(consumer, count))"
      ],
      [
        /yield\* eventually\("again"/,
        "yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => values.push(value)))); $&"
      ]
    ]
  },
  {
    releases: ["0fbd6d1", "ae51ba5", "c7c8f2d", "203e16d"],
    file: "test/Consumer/storm/run.ts",
    // The storm judged a repeated message by the order in which it read the reports, and not by their times.
    edits: [
      [/^const subscription = /m, `import { Deliveries } from "${deliveriesUrl}"; $&`],
      [/let again = 0/, "$&; const deliveries = new Deliveries()"],
      [/workers\[at\]\.kill/, "deliveries.addKill(workers[at], Date.now()); $&"],
      [
        /handled\.set\(n, worker\)/,
        "$&; const followsKill = deliveries.add(n, { worker, received: message.received })"
      ],
      [/before\.killed && !confirmed\.has\(n\)|worker\.killed && after <= 0/g, "followsKill && after <= 0"]
    ]
  }
]

/** Takes the texts of a release's files by their paths, and returns them with the repairs. */
export const repaired = (release: Release, originals: ReadonlyMap<string, string>): ReadonlyMap<string, string> => {
  const texts = new Map(originals)
  for (const { edits, file } of repairs.filter((repair) => repair.releases.includes(release))) {
    for (const [pattern, replacement] of edits) {
      const text = texts.get(file)
      if (text === undefined) throw new Error(`${release} has no ${file} to repair`)
      if (text.search(pattern) < 0) throw new Error(`${file} of ${release} has nothing that matches ${pattern}`)
      texts.set(file, text.replace(pattern, replacement))
    }
  }
  return texts
}
