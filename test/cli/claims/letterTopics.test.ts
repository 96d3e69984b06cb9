/** `claim orphans` when its search for dead letter topics is disturbed. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Fs from "node:fs"
import { join } from "node:path"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as FileSystemStore from "../../../src/ClaimCheck/fileSystemStore.ts"
import * as ClaimCheckStore from "../../../src/ClaimCheckStore.ts"
import * as Codec from "../../../src/Codec.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertFailure, filesIn, folder, run } from "../runCli.ts"

const inline = Uint8Array.of(0xac, 1, 0)

/** A store with one old object, which the topic `docs` doesn't need. */
const prepare = (options?: TestBroker.Options) =>
  Effect.gen(function*() {
    const [broker, path] = [yield* TestBroker.make(options), yield* folder]
    const store = ClaimCheckStore.make(yield* FileSystemStore.make({ folder: path }))
    const claim = (yield* ClaimCheck.wrap(Codec.string, { threshold: 0, store }).encode("value"))!
    const objects = () => Object.keys(filesIn(path))
    for (const file of objects()) Fs.utimesSync(join(path, file), 0, 0)
    broker.publishRaw("docs", {}, inline)
    const flags = ["--store", path, "--url", broker.serviceUrl, "--older-than", "1h"]
    const clean = (...args: Array<string>) => run(["claim", "orphans", "docs", ...args, ...flags, "--delete"])
    return { broker, claim, clean, list: run(["claim", "orphans", "docs", ...flags]), objects }
  }).pipe(Effect.provide(NodeServices.layer))

it.live("without a list of the topics, only --only-these-topics deletes, and not if a given topic is missing", () =>
  Effect.gen(function*() {
    const { broker, clean, objects } = yield* prepare()
    broker.on("GET_TOPICS_OF_NAMESPACE", 1, TestBroker.replyError("MetadataError", "down"))
    assertFailure(yield* clean("-q"), 1, /nothing was deleted: can't look for dead letter .*down/)
    broker.on("GET_TOPICS_OF_NAMESPACE", "always", TestBroker.replyError("AuthorizationError", "no"))
    assertFailure(yield* clean("docs-typo-DLQ", "-q"), 1, /docs-typo-DLQ has no messages/)
    assertFailure(yield* clean("-q"), 1, /nothing was deleted: .*public\/default.* pass --only-these-topics/)
    assert.lengthOf(objects(), 1)
    const { code, stderr } = yield* clean("--only-these-topics")
    assert.match(stderr, /warn: can't look for dead letter and retry topics in public\/default/)
    assert.deepStrictEqual([code, objects()], [0, []])
  }))

it.live("a topic that is not named prevents a deletion, until it is named or declared to use another store", () =>
  Effect.gen(function*() {
    const { broker, claim, clean, objects } = yield* prepare()
    broker.publishRaw("scans", {}, claim)
    broker.publishRaw("__change_events", {}, inline)
    assertFailure(yield* clean("-q"), 1, /nothing was deleted: .*scans.* pass --only-these-topics/)
    assert.deepStrictEqual([(yield* clean("scans")).code, objects().length], [0, 1])
    assert.deepStrictEqual([(yield* clean("--only-these-topics")).code, objects().length], [0, 0])
  }))

it.live("a scalable topic in the namespace prevents a deletion too", () =>
  Effect.gen(function*() {
    const { broker, clean, objects } = yield* prepare()
    broker.createScalableTopic("topic://public/default/scans")
    assertFailure(yield* clean("-q"), 1, /nothing was deleted: topic:.*scans.* pass --only-these-topics/)
    assert.deepStrictEqual([(yield* clean("--only-these-topics")).code, objects().length], [0, 0])
    const old = yield* prepare({ scalableTopics: false })
    assert.deepStrictEqual([(yield* old.clean()).code, old.objects().length], [0, 0])
  }))

it.live("a dead letter topic that appears during the scan keeps its object", () =>
  Effect.gen(function*() {
    const { broker, claim, clean, objects } = yield* prepare()
    broker.publishRaw("docs-app-RETRY", {}, inline)
    broker.on(
      "GET_TOPICS_OF_NAMESPACE",
      2,
      TestBroker.run(({ handle }) => {
        broker.publishRaw("docs-app-DLQ", {}, claim)
        handle()
      })
    )
    assert.strictEqual((yield* clean()).code, 0)
    assert.lengthOf(objects(), 1)
  }))

it.live.each([["older", 2001, 0], ["newer", 2003, 1]] as const)(
  "a dead letter without a frame is judged by the first frame of its original topic: %s",
  ([, year, expected]) =>
    Effect.gen(function*() {
      const { broker, clean, objects } = yield* prepare()
      broker.publishRaw("docs", { publishTime: Date.UTC(2002) }, inline)
      broker.publishRaw("docs-app-DLQ", { publishTime: Date.UTC(year) }, Buffer.from("plain"))
      const { code, stderr } = yield* clean()
      assert.deepStrictEqual([code, objects().length], [expected, expected], stderr)
    })
)

it.live("a dead letter topic that can't be read prevents only a deletion", () =>
  Effect.gen(function*() {
    const { broker, claim, clean, list, objects } = yield* prepare()
    const encryptionKeys = [{ key: "k", value: Uint8Array.of(1), metadata: [] }]
    broker.publishRaw("docs-app-DLQ", { encryptionKeys, encryptionParam: new Uint8Array(12) }, Buffer.from("secret"))
    const { code, stderr, stdout } = yield* list
    assert.strictEqual(code, 0, stderr)
    assert.match(`${stdout}`, /^orphan/)
    assert.match(stderr, /warn: .*docs-app-DLQ may need objects/)
    assertFailure(yield* clean("-q"), 1, /nothing was deleted: .*docs-app-DLQ may need objects/)
    assert.lengthOf(objects(), 1)
    broker.publishRaw("docs", {}, claim)
    assert.strictEqual((yield* clean()).code, 0)
  }))
