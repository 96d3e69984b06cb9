/**
 * The command line with the smallest roles. The file has a broker of its own: with tokens, with transactions, and without batch
 * index acknowledgement.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Redacted } from "effect"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, beforeAll, inject } from "vitest"
import {
  Auth,
  Consumer,
  NodeTransport,
  Producer,
  PulsarAdmin,
  PulsarClient,
  Reader,
  Transaction
} from "../../src/index.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { eventually, send, type Services, texts } from "../PulsarAdmin/suite.ts"
import { assertFailure, folder, jsonLines, run, runOk } from "./runCli.ts"

describe.skipIf("missing" in inject("broker"))("a broker with roles", () => {
  let broker: RunningBroker
  beforeAll(async () => {
    broker = await startBroker({ tokenAuth: true, settings: { transactionCoordinatorEnabled: "true" } })
  })
  afterAll(() => broker?.stop())

  const asSuperuser = <A, E, R>(work: Effect.Effect<A, E, R>): Effect.Effect<A, unknown, Exclude<R, Services>> =>
    Effect.suspend(() => {
      const { adminUrl, serviceUrl } = broker
      const auth = Auth.token(Redacted.make(broker.tokens!.admin))
      return Effect.provide(
        work,
        Layer.merge(
          Layer.provide(PulsarAdmin.layer({ adminUrl, auth }), PulsarAdmin.layerHttpClient()),
          Layer.provide(PulsarClient.layer({ serviceUrl, auth }), NodeTransport.layer)
        )
      )
    })
  const as = (role: string, ...args: ReadonlyArray<string>) =>
    run(args, {
      env: { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl, PULSAR_TOKEN: broker.tokens!.sign(role) }
    })
  const outputAs = (role: string, ...args: ReadonlyArray<string>) =>
    Effect.map(as(role, ...args), ({ code, stderr, stdout }) => {
      assert.deepStrictEqual([code, /warn/.test(stderr)], [0, false], stderr)
      return stdout
    })

  it.live("a role that may consume reads and changes under its prefix, and resends where it may produce", () =>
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
      assert.deepStrictEqual([
        yield* subscriptions.backlog(orders, "shop-s"),
        yield* subscriptions.backlog(dlq, "shop-s")
      ], [3, 0])
      const change = (...args: ReadonlyArray<string>) =>
        Effect.map(outputAs("shop", ...args, dlq, "-s", "shop-s", "-y", "--json"), (out) => jsonLines(out)[0])
      assert.deepInclude(yield* change("reset", "--to", "1h"), { repeated: { entries: 1 }, backlog: 1 })
      assert.deepInclude(yield* change("skip", "-n1"), { dropped: { entries: 1, messages: 3 }, backlog: 0 })
    }).pipe(asSuperuser))

  it.live("a tenant's admin manages its topics, and a role that may consume subscribes", () =>
    Effect.gen(function*() {
      const { namespaces, tenants } = yield* PulsarAdmin.PulsarAdmin
      yield* tenants.create("shop", { adminRoles: ["owner"] })
      yield* namespaces.create("shop/prod")
      yield* namespaces.grant("shop/prod", "worker", ["consume"])
      const topic = "shop/prod/orders"
      assert.strictEqual(`${yield* outputAs("owner", "namespaces", "shop")}`, "shop/prod\n")
      yield* outputAs("owner", "create", topic, "--partitions", "1")
      yield* outputAs("worker", "subscribe", topic, "-s", "s")
      for (
        const [command, ...rest] of [["partitions", "--to", "2"], ["policies", "--set", "ttl=1h"], ["unload"], [
          "delete"
        ]]
      ) {
        yield* outputAs("owner", command, topic, ...rest, "--yes")
      }
    }).pipe(asSuperuser))

  it.live("an open transaction is named, also to a role that may only produce, and a superuser aborts it", () =>
    Effect.gen(function*() {
      const { namespaces, topics } = yield* PulsarAdmin.PulsarAdmin
      const name = "public/default/held"
      yield* namespaces.grant("public/default", "sender", ["produce"])
      const consumer = yield* Consumer.make({ topic: texts(name), subscription: "s" })
      yield* Effect.forkScoped(consumer.run(() => Effect.void))
      const producer = yield* Producer.make({ topic: texts(name) })
      yield* Effect.forkScoped(Transaction.withTransaction(Effect.andThen(producer.send("a"), Effect.never)))
      yield* eventually(topics.stats(name), ({ msgInCounter }) => msgInCounter > 0)
      yield* send(name, ["b"])
      const shown = `${yield* outputAs("sender", "stats", name, "--stalled-after", "0s", "--interval", "0")}`
      assert.match(shown, /^s .* open transaction$/m)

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
