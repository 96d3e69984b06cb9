/** The admin client on TestBroker, and against servers that misbehave. */
import { assert, describe, it } from "@effect/vitest"
import { Config, ConfigProvider, Effect, Layer, Redacted } from "effect"
import { FetchHttpClient } from "effect/http"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import * as Http from "node:http"
import * as Https from "node:https"
import type { AddressInfo } from "node:net"
import { inspect } from "node:util"
import * as Auth from "../../src/Auth.ts"
import * as Promises from "../../src/promises.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type * as Transport from "../../src/Transport.ts"
import { folder } from "../cli/runCli.ts"
import { makeTlsFiles } from "../pulsar/tls.ts"
import { lacksOpenssl } from "../support/skipping.ts"
import { suite } from "./suite.ts"

describe("PulsarAdmin on TestBroker", () => {
  suite(TestBroker.layer())

  it.effect("works under TestClock, and says what TestBroker lacks", () =>
    Effect.gen(function*() {
      const { namespaces, topics } = yield* PulsarAdmin.PulsarAdmin
      yield* topics.create("t")
      yield* topics.setPolicies("t", { ttl: "1 hour" })
      const refused = yield* Effect.flip(namespaces.grant("public/default", "role", ["consume"]))
      assert.match(refused.message, /TestBroker does not have/)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live("a peek at more properties than the HTTP client takes fails at once, and says so", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0 })
      broker.createSubscription("t", "s", "earliest")
      broker.publishRaw("t", { properties: [{ key: "long", value: "x".repeat(20_000) }] }, "a")
      for (const http of [PulsarAdmin.layerHttpClient(), FetchHttpClient.layer]) {
        const admin = yield* Effect.provide(PulsarAdmin.make({ adminUrl: broker.adminUrl!, maxRetries: 1 }), http)
        assert.match((yield* Effect.flip(admin.subscriptions.peek("t", "s"))).message, /properties.*Reader/)
      }
    }))

  it.effect("on a TestClock, a real date is no time in the future", () =>
    Effect.gen(function*() {
      const { subscriptions } = yield* PulsarAdmin.PulsarAdmin
      yield* subscriptions.create("t", "s", { at: new Date("2024-01-01") })
      assert.deepStrictEqual(yield* subscriptions.list("t"), ["s"])
    }).pipe(Effect.provide(TestBroker.layer())))
})

type Reply = readonly [status: number, body?: string, headers?: Record<string, string>] | "hang up" | "silence"

/** A server that gives these replies, and the last one again and again. */
const serve = Effect.fnUntraced(function*(replies: ReadonlyArray<Reply>, tls?: Https.ServerOptions) {
  const seen: Array<Http.IncomingMessage> = []
  const listener: Http.RequestListener = (request, response) => {
    const reply = replies[Math.min(seen.push(request), replies.length) - 1]
    if (reply === "hang up") response.destroy()
    else if (reply !== "silence") response.writeHead(reply[0], reply[2]).end(reply[1])
  }
  const server = tls === undefined ? Http.createServer(listener) : Https.createServer(tls, listener)
  yield* Effect.addFinalizer(() => Effect.sync(() => server.close().closeAllConnections()))
  yield* Effect.promise(() => once(server.listen(0, "127.0.0.1"), "listening"))
  return { seen, adminUrl: `${tls ? "https" : "http"}://127.0.0.1:${(server.address() as AddressInfo).port}` }
})

const auth = Auth.token(Redacted.make("SECRET"))
const names: Reply = [200, `["a"]`]

describe.each([["Node's client", PulsarAdmin.layerHttpClient()], ["fetch", FetchHttpClient.layer]])(
  "over %s",
  (_, http) => {
    const against = Effect.fnUntraced(function*(replies: ReadonlyArray<Reply>, options?: Partial<PulsarAdmin.Options>) {
      const { adminUrl, seen } = yield* serve(replies)
      return {
        seen,
        ...(yield* Effect.provide(PulsarAdmin.make({ adminUrl, auth, ...options }), yield* Layer.build(http)))
      }
    })

    it.live("a redirect to the topic's owner keeps the credentials", () =>
      Effect.gen(function*() {
        const owner = yield* serve([[204]])
        const { topics } = yield* against([[307, "", { location: `${owner.adminUrl}/there?authoritative=true` }]])
        yield* topics.create("t", { partitions: 12 })
        assert.include(owner.seen[0], { method: "PUT", url: "/there?authoritative=true" })
        assert.include(owner.seen[0].headers, { authorization: "Bearer SECRET", "content-length": "2" })
      }))

    it.live("retries a read, but retries a change only if the broker has refused it", () =>
      Effect.gen(function*() {
        assert.deepStrictEqual(yield* (yield* against(["hang up", [429], names])).tenants.list, ["a"])
        const { seen, subscriptions } = yield* against([[503], "hang up", [204]])
        const error = yield* Effect.flip(subscriptions.skipAll("t", "s"))
        assert.deepStrictEqual([error.reason._tag, seen.length], ["ConnectionError", 2])
        assert.notInclude(inspect(error, { depth: 20 }), "SECRET")
      }))

    it.live("a skip or a custom POST is not retried after a gateway's 503", () =>
      Effect.gen(function*() {
        const gateway = yield* against([[503, "upstream reset"], [503], [204]])
        const error = yield* Effect.flip(gateway.subscriptions.skip("t-partition-0", "s", 3))
        assert.match(error.message, /the change may have been made/)
        yield* Effect.flip(gateway.request("POST", "anything"))
        assert.lengthOf(gateway.seen, 2)
        const broker = yield* against([[503, `{"reason":"Namespace bundle is being unloaded"}`], [204]])
        yield* broker.subscriptions.skip("t-partition-0", "s", 3)
      }))

    it.live("reads from the next host while the first is silent, and sends changes there afterwards", () =>
      Effect.gen(function*() {
        const [silent, up] = [yield* serve(["silence"]), yield* serve([names, [204]])]
        const { tenants } = yield* against([], {
          adminUrl: `${silent.adminUrl},${up.adminUrl}`,
          operationTimeout: "3 seconds"
        })
        assert.deepStrictEqual(yield* tenants.list, ["a"])
        yield* tenants.delete("a")
        assert.deepStrictEqual([silent.seen.length, up.seen.length], [1, 2])
      }))

    it.live("a gateway's login page, 404 or redirect is not mistaken for a broker's response", () =>
      Effect.gen(function*() {
        const cases: ReadonlyArray<[Reply, (admin: PulsarAdmin.PulsarAdmin) => PulsarAdmin.Call<unknown>, RegExp?]> = [
          [[200, "<html>Please log in"], ({ topics }) => topics.create("t")],
          [[200, "<html>Please log in"], ({ subscriptions }) => subscriptions.create("t", "s")],
          [[200, ""], ({ topics }) => topics.list("a/b")],
          [[404, ""], ({ topics }) => topics.exists("t")],
          [[404, `{"message":"no Route matched"}`], ({ topics }) => topics.exists("t")],
          [[301, "", { location: "/login?key=SECRET" }], ({ tenants }) => tenants.list, /301 and points to \S+\/login,/]
        ]
        for (const [reply, call, words = /./] of cases) {
          const { message } = yield* Effect.flip(call(yield* against([reply])))
          assert.match(message, /check adminUrl$/)
          assert.match(message, words)
        }
      }))

    it.live("keeps all digits of large numbers", () =>
      Effect.gen(function*() {
        const big = 2n ** 60n + 1n
        const { request, seen, topics } = yield* against([[
          200,
          `{"ledgerId":${big},"entryId":1,"storageSize":${big}}`
        ]])
        assert.deepStrictEqual(Object.values(yield* topics.lastMessageIds("t")).map(String), [`${big}:1:-1`])
        assert.strictEqual((yield* topics.stats("t")).storageSize, Number(big))
        assert.include(yield* request("POST", "x", [big]), { ledgerId: big })
        assert.strictEqual(seen.at(-1)!.headers["content-length"], `${`[${big}]`.length}`)
      }))

    it.live("countMessages doesn't ask a broker before 3.3, where counting would stall the subscription", () =>
      Effect.gen(function*() {
        const stats: Reply = [200, `{"subscriptions":{"s":{"msgBacklog":1}}}`]
        const { seen, subscriptions } = yield* against([stats, [200, "3.1.2"]])
        assert.isUndefined(yield* subscriptions.countMessages("t-partition-0", "s"))
        assert.lengthOf(seen, 2)
      }))

    it.live("a request fails over to the next host, and keeps the path of its adminUrl", () =>
      Effect.gen(function*() {
        const [down, up] = [yield* serve([[503]]), yield* serve([names])]
        const { tenants } = yield* against([], { adminUrl: `${down.adminUrl}, ${up.adminUrl}/pulsar/` })
        yield* Effect.replicateEffect(tenants.list, 2)
        assert.deepStrictEqual([down.seen.length, up.seen[1].url], [1, "/pulsar/admin/v2/tenants"])
      }))

    it.live("after a 401 the request is retried once with a fresh token", () =>
      Effect.gen(function*() {
        const { seen, tenants } = yield* against([[401]], { auth: { ...auth, forget: () => true } })
        assert.deepStrictEqual(
          [(yield* Effect.flip(tenants.list)).reason._tag, seen.length],
          ["AuthenticationError", 2]
        )
      }))

    it.live("each kind of failed response maps to its error reason", () =>
      Effect.forEach(
        [
          [[401, `{"reason":"This operation requires super-user access"}`], "AuthorizationError"],
          [[404, "<html><title>Error 404 Not Found</title>"], "NotAllowedError"],
          [[200, "<html>"], "ProtocolError"],
          [[500, "oops"], "ServerError"],
          [[307, "", { location: "/again" }], "ServiceNotReadyError"],
          ["silence", "TimeoutError"]
        ] as const,
        Effect.fnUntraced(function*([reply, tag]) {
          const { tenants } = yield* against([reply], {
            maxRetries: 0,
            operationTimeout: reply === "silence" ? 50 : 15_000
          })
          assert.strictEqual((yield* Effect.flip(tenants.list)).reason._tag, tag)
        })
      ))

    it.live("stats tolerates unknown and missing fields, and lists a missing partition", () =>
      Effect.gen(function*() {
        const name = "persistent://public/default/t-partition-"
        const part = { novel: 1, ownerBroker: null, msgRateIn: "NaN", subscriptions: { s: { consumers: [{}] } } }
        const answer = JSON.stringify({ ...part, partitions: { [`${name}0`]: part } })
        const stats = yield* (yield* against([[200, `{"partitions":2}`], [200, answer]])).topics.stats("t")
        assert.deepInclude(stats, { ownerBroker: "", storageSize: 0, missingPartitions: [`${name}1`] })
        assert.strictEqual(stats.subscriptions.s.consumers[0].availablePermits, 0)
      }))

    it.live("diagnose reports a topic without a broker, and one stuck consumer among working ones", () =>
      Effect.gen(function*() {
        const findings = Effect.fnUntraced(function*(reply: Reply) {
          const admin = yield* against([[200, "{}"], reply], { maxRetries: 0 })
          return (yield* Effect.provideService(PulsarAdmin.diagnose("t"), PulsarAdmin.PulsarAdmin, admin)).findings
        })
        assert.include((yield* findings([412, `{"reason":"Failed to find ownership for topic:t"}`]))[0], {
          cause: "noBroker"
        })
        const consumers = [
          { unackedMessages: 1, lastAckedTimestamp: 2 * Date.now() },
          { consumerName: "b", unackedMessages: 1 }
        ]
        const subscriptions = {
          stuck: { type: "Shared", msgBacklog: 2, consumers },
          later: { type: "Shared", msgBacklog: 2, msgDelayed: 2, consumers },
          starved: { type: "Shared", msgBacklog: 2, consumers: [{ availablePermits: 9 }] }
        }
        const found = yield* findings([200, JSON.stringify({ subscriptions })])
        assert.deepStrictEqual(found.map(({ cause }) => cause), ["notAcknowledging", "delayed", "notDelivering"])
        assert.match(found[0].message, /^consumer b /)
      }))

    it.live("sends nothing for a wrong argument", () =>
      Effect.gen(function*() {
        const { namespaces, seen, subscriptions, tenants, topics } = yield* against([[204]])
        for (
          const call of [
            subscriptions.delete("t", ".."),
            subscriptions.delete("t", ""),
            subscriptions.reset("t", "s", new Date(NaN)),
            subscriptions.skip("t", "s", -1),
            tenants.delete(""),
            topics.delete(".."),
            topics.create("t", { partitions: 1.5 }),
            namespaces.delete("public"),
            namespaces.create("a/b", { retention: { time: NaN } }),
            namespaces.create("a/b", { retention: "7 days" as never }),
            namespaces.create("a/b", { retension: {} } as never)
          ]
        ) assert.strictEqual((yield* Effect.flip(call)).reason._tag, "InvalidConfigError")
        assert.isEmpty(seen)
      }))
  }
)

it.effect("refuses an invalid URL from Config without showing it", () =>
  Effect.forEach([
    "pulsar://SECRET:6650",
    "http://u:SECRET@h",
    "http://h?token=SECRET",
    "https://a,http://b",
    "http://"
  ], (url) =>
    Layer.build(PulsarAdmin.layerConfig({ adminUrl: Config.String("url") })).pipe(
      Effect.provide([FetchHttpClient.layer, ConfigProvider.layer(ConfigProvider.fromUnknown({ url }))]),
      Effect.flip,
      Effect.map(({ message }) => assert.match(message, /^admin: adminUrl(?!.*SECRET)/))
    )))

it.live.skipIf(lacksOpenssl())(
  "uses the client's TLS options, and never falls back to plain HTTP",
  () =>
    Effect.gen(function*() {
      const dir = yield* folder
      const files = yield* Effect.promise(() => makeTlsFiles(dir))
      const read = (file: string) => readFileSync(file, "utf8")
      const ca = read(files.caFile)
      const plain = yield* serve([names])
      const { adminUrl } = yield* serve([names, [307, "", { location: plain.adminUrl }]], {
        ca,
        cert: read(files.serverCertFile),
        key: read(files.serverKeyFile),
        requestCert: true
      })
      const own = { cert: read(files.clientCertFile), key: Redacted.make(read(files.clientKeyFile)) }
      const list = (adminUrl: string, tls: Transport.TlsOptions) =>
        Effect.flatMap(PulsarAdmin.make({ adminUrl, auth: Auth.tls }), ({ tenants }) => tenants.list).pipe(
          Effect.provide(PulsarAdmin.layerHttpClient({ tls: Effect.succeed(tls) }))
        )
      assert.strictEqual((yield* Effect.flip(list(adminUrl, own))).reason._tag, "CertificateError")
      assert.deepStrictEqual(yield* list(adminUrl, { ca, ...own }), ["a"])
      assert.match((yield* Effect.flip(list(adminUrl, { ca, ...own }))).message, /has no TLS/)
      assert.match((yield* Effect.flip(list(plain.adminUrl, { ca }))).message, /write https/)
      assert.isEmpty(plain.seen)
    })
)

it.live("with promises, a bare number is refused, and what policies returns can be set again", () =>
  Effect.flatMap(TestBroker.make({ adminPort: 0 }), ({ adminUrl }) =>
    Effect.promise(async () => {
      await using admin = await Promises.PulsarAdmin.make({ adminUrl: adminUrl! })
      const { topics } = admin
      for (const name of ["a", "b"]) await topics.create(name)
      assert.include(await topics.setPolicies("a", { ttl: 3600 }).catch(String), `write "3600 seconds"`)
      const backlogAgeQuota = { age: Infinity, policy: "producer_exception" } as const
      await topics.setPolicies("a", {
        ttl: "3600 seconds",
        retention: { time: "1 day", size: "20 GiB" },
        backlogAgeQuota
      })
      const retention = { time: "86400000 millis", size: "20480 MiB" } as const
      await topics.setPolicies("b", await topics.policies("a"))
      await topics.setPolicies("b", { retention: await topics.retention("a") })
      assert.deepStrictEqual(await topics.policies("b"), { ttl: "3600000 millis", retention, backlogAgeQuota })
    })))
