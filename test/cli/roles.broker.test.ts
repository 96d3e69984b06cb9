/**
 * The commands and admin calls with the smallest roles. The file has a broker of its own: with tokens and basic authentication, with
 * transactions, and without batch index acknowledgement.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Fiber, Layer, Redacted } from "effect"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, beforeAll, inject } from "vitest"
import * as FileSystemStore from "../../src/ClaimCheck/fileSystemStore.ts"
import {
  Auth,
  Codec,
  Consumer,
  type MessageId,
  NodeTransport,
  Producer,
  PulsarAdmin,
  PulsarClient,
  Reader,
  Transaction
} from "../../src/index.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { compactTopic } from "../pulsar/compaction.ts"
import { send, type Services, texts } from "../PulsarAdmin/suite.ts"
import { until } from "../support/eventually.ts"
import { assertFailure, begin, folder, jsonLines, run, runOk } from "./runCli.ts"
import { kinds, stage, take } from "./subscriptions/inUse.ts"

type Role = "anybody" | "either" | "produce" | "consume" | "both" | "owner" | "admin"

/** The roles that are just too small. */
const below: Readonly<Record<Role, ReadonlyArray<string>>> = {
  anybody: [],
  either: ["anybody"],
  produce: ["consume"],
  consume: ["produce"],
  both: ["produce", "consume"],
  owner: ["both"],
  admin: ["owner"]
}
const rolesOf = (role: Role): ReadonlyArray<string> => role === "either" ? ["produce", "consume"] : [role]

describe.skipIf("missing" in inject("broker"))("a broker with roles", () => {
  let broker: RunningBroker
  beforeAll(async () => {
    // By `openssl passwd -apr1 -salt cli "pass word"`.
    const users = btoa("clerk:$apr1$cli$xpVoVmcN8szAf3OOxu/JK.\n")
    broker = await startBroker({
      tokenAuth: true,
      settings: {
        transactionCoordinatorEnabled: "true",
        authenticationProviders: ["Token", "Basic"]
          .map((kind) => `org.apache.pulsar.broker.authentication.AuthenticationProvider${kind}`).join(),
        basicAuthConf: `data:;base64,${users}`
      }
    })
  })
  afterAll(() => broker?.stop())

  const asSuperuser = <A, E, R>(work: Effect.Effect<A, E, R>): Effect.Effect<A, unknown, Exclude<R, Services>> =>
    Effect.suspend(() => {
      const { adminUrl, serviceUrl } = broker
      const auth = authOf("admin")
      return Effect.provide(
        work,
        Layer.merge(
          Layer.provide(PulsarAdmin.layer({ adminUrl, auth }), PulsarAdmin.layerHttpClient()),
          Layer.provide(PulsarClient.layer({ serviceUrl, auth }), NodeTransport.layer)
        )
      )
    })
  const tokenOf = (role: string) => role === "admin" ? broker.tokens!.admin : broker.tokens!.sign(role)
  const authOf = (role: string) => Auth.token(Redacted.make(tokenOf(role)))
  const envOf = (role: string) => ({
    PULSAR_URL: broker.serviceUrl,
    PULSAR_ADMIN_URL: broker.adminUrl,
    PULSAR_TOKEN: tokenOf(role)
  })
  const as = (role: string, ...args: ReadonlyArray<string>) => run(args, { env: envOf(role) })
  const outputAs = (role: string, ...args: ReadonlyArray<string>) =>
    Effect.map(as(role, ...args), ({ code, stderr, stdout }) => {
      assert.deepStrictEqual([code, /warn/.test(stderr)], [0, false], `${args.join(" ")}: ${stderr}`)
      return stdout
    })

  it.live("a consume role works on subscriptions with its prefix, and resends where it may produce", () =>
    Effect.gen(function*() {
      const { namespaces, request, subscriptions } = yield* PulsarAdmin.PulsarAdmin
      const [orders, dlq] = ["public/other/orders", "public/prefixed/dlq"]
      for (const [namespace, action] of [["public/prefixed", "consume"], ["public/other", "produce"]] as const) {
        yield* namespaces.create(namespace)
        yield* namespaces.grant(namespace, "shop", [action])
      }
      for (const topic of [orders, dlq]) yield* subscriptions.create(topic, "shop-s")
      yield* Effect.scoped(Effect.flatMap(
        Producer.make({ topic: texts(dlq) }),
        (producer) => producer.sendAll(["a", "b", "c"], { properties: { REAL_TOPIC: orders } })
      ))
      yield* request("POST", "namespaces/public/prefixed/subscriptionAuthMode", "Prefix")

      const prefix = ["--subscription-prefix", "shop"]
      assertFailure(yield* as("shop", "read", dlq), 1, /not allowed.*--subscription-prefix/)
      assert.strictEqual(`${yield* outputAs("shop", "read", dlq, ...prefix)}`, "a\nb\nc\n")
      yield* outputAs("shop", "letters", "resend", dlq, "-y", "-n1", "--whole-batches", ...prefix)
      assert.deepStrictEqual(
        [yield* subscriptions.backlog(orders, "shop-s"), yield* subscriptions.backlog(dlq, "shop-s")],
        [3, 0]
      )
      const change = (...args: ReadonlyArray<string>) =>
        Effect.map(outputAs("shop", ...args, dlq, "-s", "shop-s", "-y", "--json"), (out) => jsonLines(out)[0])
      assert.deepInclude(yield* change("reset", "--to", "1h"), { repeated: { entries: 1 }, backlog: 1 })
      assert.deepInclude(yield* change("skip", "-n1"), { dropped: { entries: 1, messages: 3 }, backlog: 0 })
    }).pipe(asSuperuser))

  /** A tenant with the admin `owner`, and a namespace where the roles `produce` and `consume` may do what they are called. */
  const makeShop = Effect.fnUntraced(function*(tenant: string) {
    const { namespaces, tenants } = yield* PulsarAdmin.PulsarAdmin
    const namespace = `${tenant}/prod`
    yield* tenants.create(tenant, { adminRoles: ["owner"] })
    yield* namespaces.create(namespace)
    for (const role of ["produce", "consume"] as const) yield* namespaces.grant(namespace, role, [role])
    yield* namespaces.grant(namespace, "both", ["produce", "consume"])
    return { namespace, topic: `persistent://${namespace}/orders` }
  })

  it.live("a refused subscription for dead letters fails the subscribe, and each cure of the error works", () =>
    Effect.gen(function*() {
      const { namespaces, request, subscriptions, topics } = yield* PulsarAdmin.PulsarAdmin
      const { topic } = yield* makeShop("letters")
      yield* namespaces.create("letters/dead")
      yield* namespaces.grant("letters/dead", "both", ["produce"])
      yield* subscriptions.create(topic, "s")
      yield* send(topic, ["a", "b", "c", "d", "e"])
      const client = PulsarClient.layer({ serviceUrl: broker.serviceUrl, auth: authOf("both") })
      const admin = PulsarAdmin.layer({ adminUrl: broker.adminUrl, auth: authOf("both") })
      const giveUp = (name: string, initialSubscription?: false) =>
        Consumer.make({
          topic: texts(topic),
          subscription: "s",
          ackReceipt: true,
          deadLetter: { topic: `letters/dead/${name}`, initialSubscription }
        }).pipe(
          Effect.flatMap((it) => Effect.tap(it.receive, (message) => it.deadLetter(message))),
          Effect.match({ onSuccess: ({ value }) => value, onFailure: ({ message }) => message }),
          Effect.scoped,
          Effect.provide([
            Layer.provide(client, NodeTransport.layer),
            Layer.provide(admin, PulsarAdmin.layerHttpClient())
          ])
        )
      assert.match(yield* giveUp("one"), /^subscribe .*grant produce and consume .*initialSubscription to false/)
      assert.strictEqual(yield* giveUp("one", false), "a")
      yield* namespaces.grant("letters/dead", "both", ["produce", "consume"])
      assert.strictEqual(yield* giveUp("one"), "b")

      yield* request("POST", "namespaces/letters/dead/autoSubscriptionCreation", {
        allowAutoSubscriptionCreation: false
      })
      yield* topics.create("letters/dead/two")
      assert.match(yield* giveUp("two"), /^subscribe .*on this topic, create the subscription s,.*or set .* to false/)
      assert.strictEqual(yield* giveUp("two", false), "c")
      yield* subscriptions.create("letters/dead/two", "s")
      assert.strictEqual(yield* giveUp("two"), "d")

      // A role that may only produce can see the subscription that keeps the letters.
      yield* namespaces.grant("letters/dead", "both", ["produce"])
      assert.strictEqual(yield* giveUp("two"), "e")
    }).pipe(asSuperuser))

  it.live("under the auth mode Prefix, the error says to give the dead letters a subscription with the role's prefix", () =>
    Effect.gen(function*() {
      const { namespace, topic } = yield* makeShop("prefix")
      yield* (yield* PulsarAdmin.PulsarAdmin).request("POST", `namespaces/${namespace}/subscriptionAuthMode`, "Prefix")
      const client = PulsarClient.layer({ serviceUrl: broker.serviceUrl, auth: authOf("both") })
      const start = (deadLetter: { readonly topic?: string; readonly initialSubscription?: string }) =>
        Consumer.make({ topic: texts(topic), subscription: "both-s", durable: false, deadLetter }).pipe(
          Effect.match({ onSuccess: () => "started", onFailure: ({ message }) => message }),
          Effect.scoped,
          Effect.provide(Layer.provide(client, NodeTransport.layer))
        )
      for (const deadLetter of [{}, { topic: `${topic}-letters` }]) {
        const refusal = yield* start(deadLetter)
        assert.match(refusal, /name one with your role's prefix in deadLetter.initialSubscription/, refusal)
        assert.strictEqual(yield* start({ ...deadLetter, initialSubscription: "both-letters" }), "started")
      }
    }).pipe(asSuperuser))

  it.live("each command works with its minimum permissions, and fails with fewer", () =>
    Effect.gen(function*() {
      const { namespace, topic } = yield* makeShop("commands")
      const { schemas, subscriptions } = yield* PulsarAdmin.PulsarAdmin
      const check = Effect.fnUntraced(function*(role: Role, line: string) {
        const args = line.split(" ").map((word) => word.replace(/^T/, topic))
        for (const smaller of below[role]) {
          assert.match((yield* as(smaller, ...args)).stderr, /not allowed/, `${line} as ${smaller}`)
        }
        return (yield* Effect.forEach(rolesOf(role), (one) => outputAs(one, ...args)))[0]
      })
      const store = yield* folder
      yield* Effect.provide(FileSystemStore.make({ folder: store }), NodeServices.layer)
      yield* check("owner", "create T --partitions 1")
      yield* check("consume", "subscribe T -s s")
      yield* schemas.create(topic, Codec.string.schemaInfo!)
      yield* subscriptions.create(topic, "keep")
      const ids = (yield* send(topic, [..."abcd"])).map(String)
      for (
        const [role, ...lines] of [
          ["produce", "produce T -m e", `produce T --encode -m "f"`],
          ["either", "schema T", "stats T --interval 0", "subscriptions T", "top T -n1 --interval 100ms"],
          ["either", `topics ${namespace}`],
          ["consume", "read T", "read T -s s", "consume T -s s -n1", "letters T -s s --quiet"],
          ["consume", `claim show T --store ${store}`, `claim orphans T --store ${store}`],
          ["consume", `skip T -s s --id ${ids[1]} -y`],
          ["both", `skip T -s s --id ${ids[2]} --dead-letter -y`, "letters resend T-s-DLQ --all-subscriptions -y"],
          ["consume", `letters drop T -s s --id ${ids[3]} -y`],
          ["consume", "skip T -s s --older-than 1h -y", "skip T -s s --all -y", "reset T -s s --to earliest -y"],
          ["consume", "unsubscribe T -s s -y"],
          ["owner", "namespaces commands", "partitions T --to 2 -y", "policies T", "policies T --set ttl=1h -y"],
          ["owner", `policies --namespace ${namespace} --set ttl=1h -y`, "unload T -y", "delete T -y"]
        ] as const
      ) for (const line of lines) yield* check(role, line)
      assertFailure(yield* as("owner", "transactions"), 1, /not allowed/)
      // No test before this one opens a transaction.
      assertFailure(yield* as("admin", "transactions"), 1, /can't tell: a coordinator is not loaded/)

      const page = yield* begin(["inspect", `${topic}-s-DLQ`, "--json"], { env: envOf("consume") })
      yield* until(() => page.written() !== "")
      const data = yield* Effect.promise(async () => (await fetch(JSON.parse(page.written()).data)).text())
      assert.include(data, `"s"`)
    }).pipe(Effect.scoped, asSuperuser))

  it.live("a role that may not read policies gets no notes and no error", () =>
    Effect.gen(function*() {
      const dlq = `${(yield* makeShop("notes")).topic}-s-DLQ`
      yield* (yield* PulsarAdmin.PulsarAdmin).topics.create(dlq)
      for (const [role, count] of [["owner", 1], ["consume", 0]] as const) {
        assert.lengthOf(jsonLines(yield* outputAs(role, "stats", dlq, "--interval", "0", "--json"))[0].notes, count)
      }
      yield* outputAs("consume", "letters", dlq)
    }).pipe(asSuperuser))

  it.live("each admin call works with its minimum permissions, and fails with fewer", () =>
    Effect.gen(function*() {
      const { namespace, topic } = yield* makeShop("calls")
      const [wide, spare] = [`${topic}-wide`, "calls/spare"]
      const schema = Codec.string.schemaInfo!
      const wrong: Array<string> = []
      const check = Effect.fnUntraced(
        function*(role: Role, ...calls: Array<(admin: PulsarAdmin.Service) => PulsarAdmin.Call<unknown>>) {
          for (const call of calls) {
            for (const one of [...below[role], ...rolesOf(role)]) {
              const admin = yield* PulsarAdmin.make({ adminUrl: broker.adminUrl, auth: authOf(one) })
              const outcome = yield* Effect.match(call(admin), {
                onSuccess: () => "done",
                onFailure: ({ message, reason }) => reason._tag === "AuthorizationError" ? "refused" : message
              })
              if (outcome !== (below[role].includes(one) ? "refused" : "done")) {
                wrong.push(`${call} as ${one}: ${outcome}`)
              }
            }
          }
        },
        Effect.provide(PulsarAdmin.layerHttpClient())
      )
      yield* check("anybody", (a) => a.clusters.list)
      yield* check(
        "admin",
        (a) => a.clusters.create("far", {}),
        (a) => a.clusters.get("far"),
        (a) => a.clusters.delete("far"),
        (a) => a.tenants.create("spare"),
        (a) => a.tenants.list,
        (a) => a.tenants.delete("spare"),
        (a) => a.namespaces.unload(namespace)
      )
      yield* check(
        "owner",
        (a) => a.tenants.get("calls"),
        (a) => a.namespaces.create(spare),
        (a) => a.namespaces.list("calls"),
        (a) => a.namespaces.setPolicies(spare, { ttl: "1 day" }),
        (a) => a.namespaces.policies(spare),
        (a) => a.namespaces.grant(spare, "guest", ["consume"]),
        (a) => a.namespaces.revoke(spare, "guest"),
        (a) => a.namespaces.delete(spare),
        (a) => a.topics.create(topic),
        (a) => a.topics.create(wide, { partitions: 1 }),
        (a) => a.topics.setPartitions(wide, 2),
        (a) => a.topics.setPolicies(topic, { ttl: "1 day" }),
        (a) => a.topics.policies(topic),
        (a) => a.topics.retention(topic),
        (a) => a.topics.unload(topic)
      )
      yield* check("produce", (a) => a.schemas.create(topic, schema))
      yield* check("consume", (a) => a.subscriptions.create(topic, "s"))
      const [id] = (yield* send(topic, [..."abc"])) as ReadonlyArray<MessageId.MessageId>
      yield* check(
        "either",
        (a) => a.topics.list(namespace),
        (a) => a.topics.exists(topic),
        (a) => a.topics.partitions(topic),
        (a) => a.topics.lookup(topic),
        (a) => a.topics.stats(topic),
        (a) => a.topics.internalStats(topic),
        (a) => a.subscriptions.backlog(topic, "s"),
        (a) => a.schemas.versions(topic)
      )
      yield* check(
        "consume",
        (a) => a.topics.lastMessageIds(topic),
        (a) => a.topics.messageIdsAt(topic, new Date(1)),
        (a) => a.topics.peek(topic, id),
        (a) => a.subscriptions.list(topic),
        (a) => a.subscriptions.countMessages(topic, "s"),
        (a) => a.subscriptions.peek(topic, "s"),
        (a) => a.subscriptions.skip(topic, "s", 1),
        (a) => a.subscriptions.expire(topic, "s", "1 hour"),
        (a) => a.subscriptions.reset(topic, "s", id),
        (a) => a.subscriptions.skipAll(topic, "s"),
        (a) => a.subscriptions.delete(topic, "s")
      )
      yield* check(
        "owner",
        (a) => a.schemas.isCompatible(topic, schema),
        (a) => compactTopic(a.topics, topic),
        (a) => a.topics.terminate(topic),
        (a) => a.schemas.delete(topic),
        (a) => a.topics.delete(topic)
      )
      assert.deepStrictEqual(wrong, [])
    }).pipe(asSuperuser))

  it.live("basic authentication comes from a flag, a variable or a client.conf", () =>
    Effect.gen(function*() {
      const { namespaces, subscriptions } = yield* PulsarAdmin.PulsarAdmin
      yield* namespaces.grant("public/default", "clerk", ["produce", "consume"])
      yield* subscriptions.create("basic", "s")
      const env = { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl }
      const config = join(yield* folder, "client.conf")
      writeFileSync(
        config,
        [
          `brokerServiceUrl=${broker.serviceUrl}`,
          `webServiceUrl=${broker.adminUrl}`,
          "authPlugin=org.apache.pulsar.client.impl.auth.AuthenticationBasic",
          `authParams={"userId":"clerk","password":"pass word"}`
        ].join("\n")
      )
      yield* runOk(["produce", "basic", "-m", "a", "--basic-auth", "clerk:pass word"], { env })
      // This command logs in at the broker and at the admin API.
      const read = ["read", "basic", "-s", "s"]
      assert.strictEqual(`${yield* runOk(read, { env: { ...env, PULSAR_BASIC_AUTH: "clerk:pass word" } })}`, "a\n")
      assert.strictEqual(`${yield* runOk([...read, "--config", config])}`, "a\n")
      for (const command of ["read", "stats"]) {
        const refused = yield* run([command, "basic", "--basic-auth", "clerk:SECRET"], { env })
        assertFailure(refused, 1, /^(?!.*SECRET).*refused the password.*check --basic-auth/)
      }
    }).pipe(Effect.scoped, asSuperuser))

  it.live("skip --id of one message of a batch keeps the others, also without batch index acknowledgement", () =>
    Effect.gen(function*() {
      const { consumer } = yield* stage("batched", "part")
      const [{ messageId }] = jsonLines(yield* outputAs("admin", "read", "part", "--json"))
      const { code, stderr } = yield* as("admin", "skip", "part", "-s", "s", "--id", messageId, "-y")
      assert.match(stderr, /warn: 1 message is only a part of a batch/)
      assert.deepStrictEqual([code, (yield* take(consumer, 2)).includes("b")], [0, true])
    }).pipe(Effect.scoped, asSuperuser))

  it.live.each(kinds)(
    "%s: an abort hides what was sent, and redelivers what was acknowledged",
    (kind) =>
      Effect.gen(function*() {
        const { subscriptions } = yield* PulsarAdmin.PulsarAdmin
        const { consumer, sendLetters } = yield* stage(kind, kind)
        const [isOpen, mayCommit] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
        const owner = yield* Effect.forkScoped(Transaction.withTransaction(Effect.gen(function*() {
          yield* Effect.andThen(take(consumer, 6), sendLetters("xy"))
          yield* Effect.andThen(Deferred.succeed(isOpen, undefined), Deferred.await(mayCommit))
        })))
        yield* Effect.raceFirst(Deferred.await(isOpen), Fiber.join(owner))
        const transactions = (...args: Array<string>) => outputAs("admin", "transactions", ...args)
        const [{ id }] = yield* until(
          Effect.map(transactions("--topic", kind, "--json"), jsonLines),
          ([one]) => one?.sends.length > 0
        )
        const plan = `${yield* transactions("--abort", id, "--dry-run")}`
        assert.include(plan, `no consumer gets what it has sent to ${kind}\n`)
        yield* transactions("--abort", id, "-y")
        yield* Effect.andThen(Deferred.succeed(mayCommit, undefined), Effect.flip(Fiber.join(owner)))
        yield* sendLetters("g")
        assert.strictEqual(yield* take(consumer, 7), "abcdefg")
        yield* until(subscriptions.backlog(kind, "s"), (backlog) => backlog === 0)
      }).pipe(Effect.scoped, asSuperuser)
  )

  it.live("an open transaction is named, also to a role that may only produce, and a superuser aborts it", () =>
    Effect.gen(function*() {
      const { namespaces, topics } = yield* PulsarAdmin.PulsarAdmin
      const name = "public/default/held"
      yield* namespaces.grant("public/default", "sender", ["produce"])
      const consumer = yield* Consumer.make({ topic: texts(name), subscription: "s" })
      yield* Effect.forkScoped(consumer.run(() => Effect.void))
      const producer = yield* Producer.make({ topic: texts(name) })
      yield* Effect.forkScoped(Transaction.withTransaction(Effect.andThen(producer.send("a"), Effect.never)))
      yield* until(topics.stats(name), ({ msgInCounter }) => msgInCounter > 0)
      yield* send(name, ["b"])
      // The consumer asks once for the topic's end. The broker takes that for an acknowledgement, which is progress to `stats`.
      yield* until(topics.stats(name), ({ subscriptions }) => subscriptions.s.consumers[0].lastAckedTimestamp > 0)
      const shown = `${yield* outputAs("sender", "stats", name, "--stalled-after", "0s", "--interval", "0")}`
      assert.match(shown, /^s .* open transaction$/m)
      assert.match((yield* as("admin", "read", name, "--last", "3")).stderr, /warn: a transaction is open, and hides/)
      assert.match((yield* as("admin", "read", name, "-s", "s")).stderr, /warn: a transaction is open, and hides/)
      const skipPlan = yield* outputAs("admin", "skip", name, "-s", "s", "--all", "--dry-run")
      assert.include(`${skipPlan}`, "may include messages that read does not show")

      // The superuser finds it and ends it, with Pulsar's own configuration file.
      const config = join(yield* folder, "client.conf")
      writeFileSync(
        config,
        [
          `webServiceUrl=${broker.adminUrl}/`,
          "authPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
          `authParams=token:${broker.tokens!.admin}`
        ].join("\n")
      )
      const transactions = (...args: ReadonlyArray<string>) =>
        runOk(["transactions", "--config", config, "-q", ...args])
      const [{ expires, id, opened, sends }] = jsonLines(yield* transactions("--topic", name, "--json"))
      assert.deepStrictEqual([sends, Date.parse(expires) - Date.parse(opened)], [[`persistent://${name}`], 95_000])
      yield* transactions("--abort", id, "--yes")
      assert.strictEqual((yield* (yield* Reader.make({ topic: texts(name), start: "earliest" })).readNext).value, "b")
    }).pipe(Effect.scoped, asSuperuser))
})
