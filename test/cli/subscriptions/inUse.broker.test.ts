/** The changing commands on topics of each kind, with connected consumers: what happens equals the plan. */
import { assert, describe } from "@effect/vitest"
import { Duration, Effect } from "effect"
import { inject } from "vitest"
import { Consumer, Producer, PulsarAdmin } from "../../../src/index.ts"
import { clientsOf } from "../../PulsarAdmin/real.ts"
import { send, tester, texts } from "../../PulsarAdmin/suite.ts"
import { until } from "../../support/eventually.ts"
import { waitFor } from "../../support/waitFor.ts"
import { assertFailure, jsonLines, run, runOk } from "../runCli.ts"
import { initialsOf, kinds, stage, take } from "./inUse.ts"

const broker = inject("broker")

describe.skipIf("missing" in broker).concurrent("a topic in use", () => {
  const urls = "missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker
  const test = tester(clientsOf(urls))
  const env = { PULSAR_URL: urls.serviceUrl, PULSAR_ADMIN_URL: urls.adminUrl }
  const attempt = (...args: ReadonlyArray<string>) => run(args, { env })
  const json = (...args: ReadonlyArray<string>) => Effect.map(runOk([...args, "--json"], { env }), jsonLines)
  const planOf = (...args: ReadonlyArray<string>) => Effect.map(runOk([...args, "--dry-run"], { env }), String)
  /** Fails at a warning, which a result that differs from the plan would give. */
  const change = (...args: ReadonlyArray<string>) =>
    Effect.map(attempt(...args, "--json"), ({ code, stderr, stdout }) => {
      assert.deepStrictEqual([code, /warn/.test(stderr)], [0, false], stderr)
      return jsonLines(stdout)
    })
  const waiting = (name: string, subscription = "s") =>
    Effect.map(json("read", name, "-s", subscription), (lines) => initialsOf(lines.map(({ text }) => text)))
  const idsIn = (name: string) =>
    Effect.map(json("read", name), (lines) => Object.fromEntries(lines.map((one) => [one.text[0], one.messageId])))
  const isEmptied = (name: string, subscription = "s") =>
    PulsarAdmin.PulsarAdmin.use((admin) => until(admin.subscriptions.backlog(name, subscription), (n) => n === 0))
  const lossOf = (plan: string, subscription: string) =>
    Number(new RegExp(`- ${subscription} loses (\\d+) entr`).exec(plan)?.[1])

  for (const kind of kinds) {
    test(`${kind}: skip --id and letters drop remove only the chosen messages`, function*(admin, name) {
      const { consumer } = yield* stage(kind, name)
      const { c, d, e, f } = yield* idsIn(name)
      const skip = ["skip", name, "-s", "s", "--id", c, "--id", d]
      const [plan] = yield* json(...skip, "--dry-run")
      assert.deepStrictEqual([plan.dropped.messages, yield* waiting(name)], [2, "abcdef"])
      const [done] = yield* change(...skip, "-y")
      assert.deepStrictEqual([done.dropped, done.backlog], [plan.dropped, plan.backlogBefore - plan.dropped.entries])
      assertFailure(yield* attempt(...skip, "-y"), 1, /no message .* waits in subscription s/)

      const dlq = `${name}-s-DLQ`
      const deadLetter = ["skip", name, "-s", "s", "--id", e, "--id", f, "--dead-letter"]
      assert.match(yield* planOf(...deadLetter), /-s-DLQ gets 2 letters, for the new subscription s\b/)
      assert.isFalse(yield* admin.topics.exists(dlq))
      yield* change(...deadLetter, "-y")
      assert.deepStrictEqual([yield* waiting(name), yield* waiting(name, "other")], ["ab", "abcdef"])
      assert.deepStrictEqual(Object.keys((yield* admin.topics.stats(dlq)).subscriptions), ["s"])
      const [first, second] = yield* json("letters", dlq)
      assert.include(first, { originTopic: name, originSubscription: "s", originMessageId: e, reason: "requested" })
      assert.deepStrictEqual(yield* change("letters", "drop", dlq, "--id", first.messageId, "-y"), [first])
      assert.deepStrictEqual(yield* json("letters", dlq), [second])
      yield* change("letters", "resend", dlq, "--all-subscriptions", "-y")
      assert.strictEqual(yield* take(consumer, 3), "abf")
      yield* isEmptied(name)
    })

    test(`${kind}: letters drop works while a consumer is connected to the dead letter topic`, function*(_, name) {
      const { consumer } = yield* stage(kind, name)
      const { c, d } = yield* idsIn(name)
      const drop = ["letters", "drop", name, "-s", "s", "--id", c]
      if (kind === "batched") assertFailure(yield* attempt(...drop, "-y"), 1, /shares a batch.*--whole-batches/)
      const rest = kind === "batched" ? ["--whole-batches"] : ["--id", d]
      assert.match(yield* planOf(...drop, ...rest), /subscription s loses 2 letters/)
      yield* change(...drop, ...rest, "-y")
      assert.strictEqual(yield* take(consumer, 4), "abef")
      yield* isEmptied(name)
    })

    test(`${kind}: create, subscribe, partitions and unload lose nothing`, function*({ topics }, name) {
      const { consumer, sendLetters } = yield* stage(kind, name)
      assertFailure(yield* attempt("create", name, "-q"), 1, /already exist/)
      assertFailure(yield* attempt("subscribe", name, "-s", "s", "-q"), 1, /already exist/)
      yield* change("subscribe", name, "-s", "early", "--at", "earliest")
      yield* change("subscribe", name, "-s", "late")
      if (kind !== "partitioned") yield* change("subscribe", name, "-s", "at", "--at", (yield* idsIn(name)).c)
      assert.include((yield* change("unload", name, "-y"))[0], { clients: 2 })
      yield* sendLetters("g")
      if (kind === "partitioned") {
        yield* change("partitions", name, "--to", "3", "-y")
        yield* send(`${name}-partition-2`, ["h"])
      } else assertFailure(yield* attempt("partitions", name, "--to", "3", "-y"), 1, /has no partitions/)
      const added = kind === "partitioned" ? "gh" : "g"
      for (const [subscription, before] of [["s", "abcdef"], ["early", "abcdef"], ["late", ""], ["at", "cdef"]]) {
        if (subscription in (yield* topics.stats(name)).subscriptions) {
          assert.strictEqual(yield* waiting(name, subscription), before + added)
        }
      }
      // On a slow machine the consumer has found the new partition by now.
      const taken = yield* take(consumer, 7)
      if (taken.includes("h")) assert.sameMembers((taken + (yield* take(consumer, 1))).split(""), "abcdefgh".split(""))
      else assert.strictEqual(taken, "abcdefg")
    })

    test(
      `${kind}: a TTL and a deletion drop as many messages as their plans say`,
      function*({ subscriptions, topics }, name) {
        const { sendLetters } = yield* stage(kind, name)
        const backlog = yield* subscriptions.backlog(name, "s")
        const ttl = ["policies", name, "--set", "ttl=1s"]
        // A broker spares a small backlog with a consumer until it is half as old again as the TTL.
        yield* Effect.sleep("1600 millis")
        const plan = yield* planOf(...ttl)
        assert.deepStrictEqual([lossOf(plan, "s"), lossOf(plan, "other")], [backlog, backlog], plan)
        yield* change(...ttl, "-y")
        assert.deepStrictEqual((yield* topics.policies(name)).ttl, Duration.seconds(1))
        yield* waitFor("the expiry", Effect.andThen(isEmptied(name), isEmptied(name, "other")), "1 minute")
        yield* change("policies", name, "--remove", "ttl", "-y")

        yield* sendLetters("gh")
        assertFailure(yield* attempt("delete", name, "-y"), 1, /2 clients are connected/)
        const left = yield* subscriptions.backlog(name, "other")
        assert.deepStrictEqual([lossOf(yield* planOf("delete", name, "--force"), "other"), left > 0], [left, true])
        const deletion = yield* waitFor("the deletion", attempt("delete", name, "--force", "-y"), "1 minute")
        assert.strictEqual(deletion.code, 0)
        // The clients may have made the topic again.
        const now = yield* Effect.catchIf(topics.stats(name), PulsarAdmin.isNotFound, () => Effect.undefined)
        assert.notProperty(now?.subscriptions ?? {}, "other")
      }
    )
  }

  for (const type of ["shared", "failover", "keyShared"] as const) {
    test(`a blocking message can be found and dropped while a ${type} consumer holds it`, function*(_, name) {
      const { consumer } = yield* stage("chunked", name, type)
      yield* consumer.resume
      yield* consumer.receive
      assert.strictEqual(yield* take(consumer, 5), "bcdef")
      yield* until(waiting(name), (left) => left === "a")
      const [id] = `${yield* runOk(["read", name, "-s", "s", "-n1", "--details"], { env })}`.split("\t")
      assert.include((yield* change("skip", name, "-s", "s", "--id", id, "-y"))[0], { backlog: 0 })
      yield* send(name, ["g"])
      assert.strictEqual(yield* take(consumer, 1), "g")
    })
  }

  for (const partitions of [0, 2]) {
    test(`skip --id names the unload that frees a held key: ${partitions} partitions`, function*(admin, name) {
      yield* admin.topics.create(name, partitions === 0 ? undefined : { partitions })
      const topic = texts(name)
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared", nackDelay: 100 })
      const calls: Array<string> = []
      yield* Effect.forkScoped(consumer.run(({ value }) => {
        calls.push(value)
        return value === "next" ? Effect.void : Effect.fail("refused")
      }, { onFailure: () => "nack" }))
      const producer = yield* Producer.make({ topic, routing: () => 0 })
      yield* producer.send("oldest", { key: "a" })
      yield* producer.send("held", { key: "b" })
      yield* producer.send("next", { key: "b" })
      yield* until(() => calls.includes("held"))

      const { h } = yield* idsIn(name)
      assert.notInclude(yield* planOf("skip", name, "-s", "s", "--all"), "unload")
      const { code, stderr } = yield* attempt("skip", name, "-s", "s", "--id", h, "-y")
      assert.strictEqual(code, 0, stderr)
      assert.include(stderr, "until an unload or a restart, unless the message is the oldest")
      calls.length = 0
      yield* until(() => calls.includes("held"))
      assert.notInclude(calls, "next")

      const [, unloaded] = /run effect-pulsar unload (\S+)$/m.exec(stderr)!
      assert.strictEqual(unloaded.endsWith("-partition-0"), partitions > 0)
      yield* change("unload", unloaded, "-y")
      yield* until(() => calls.includes("next"))
    })
  }

  test(
    "skip --id drops one message of a batch, and refuses unsupported cases with advice",
    function*({ subscriptions }, name) {
      yield* stage("batched", name, "exclusive")
      const { a, c } = yield* idsIn(name)
      const skip = (subscription: string, ...rest: Array<string>) => attempt("skip", name, "-s", subscription, ...rest)
      assertFailure(
        yield* skip("s", "--id", a, "--dead-letter", "-y"),
        1,
        /Exclusive consumer.*stop that consumer first/
      )
      const [foreign] = yield* send(`${name}-foreign`, ["x"])
      assertFailure(yield* skip("other", "--id", a, "--id", `${foreign}`, "-y"), 1, /no message .* waits/)
      assertFailure(yield* skip("other", "--id", "1:1:3", "-y"), 2, /names no partition/)
      assertFailure(yield* skip("other", "--id", a), 2, /other loses 1 message; .* part of a batch.*--yes/)
      assert.strictEqual(yield* subscriptions.backlog(name, "other"), 3)

      assert.match((yield* skip("other", "--id", a, "-y")).stderr, /warn: 1 message is only a part of a batch/)
      yield* change("skip", name, "-s", "other", "--id", c.replace(/:0$/, ""), "-y")
      assert.strictEqual(yield* take(yield* Consumer.make({ topic: texts(name), subscription: "other" }), 3), "bef")
    }
  )

  test("letters resend and a later consumer create one subscription on the dead letter topic", function*(admin, name) {
    const dlq = `${name}-s-DLQ`
    const deadLetterNext = Effect.fnUntraced(function*(deadLetter: { readonly initialSubscription?: false }) {
      const consumer = yield* Consumer.make({ topic: texts(name), subscription: "s", deadLetter })
      yield* consumer.deadLetter(yield* consumer.receive)
    }, Effect.scoped)
    yield* admin.topics.create(name)
    yield* admin.subscriptions.create(name, "s")
    yield* send(name, ["a", "b"])
    yield* deadLetterNext({ initialSubscription: false })
    yield* change("letters", "resend", dlq, "-y")
    yield* deadLetterNext({})
    assert.deepStrictEqual(Object.keys((yield* admin.topics.stats(dlq)).subscriptions), ["s"])
    assert.strictEqual(yield* waiting(dlq), "b")
  })
})
