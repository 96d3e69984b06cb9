/**
 * `http://` and `https://` service URLs, and OAuth 2 with a certificate, on loopback: TestBroker behind web servers that
 * misbehave. `npm run verify -- brokers` runs the conformance suite through such a URL.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Redacted, Scope } from "effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import { once } from "node:events"
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises"
import type { ServerResponse } from "node:http"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import type { TLSSocket } from "node:tls"
import {
  Auth,
  Clusters,
  Codec,
  Consumer,
  NodeTransport,
  PulsarAdmin,
  PulsarClient,
  Topic,
  Transport
} from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertFailure, run, runOk } from "../../cli/runCli.ts"
import { makeTlsFiles, type TlsFiles } from "../../pulsar/tls.ts"
import { until } from "../../support/eventually.ts"
import { type Intercept, startGateway } from "../../support/gateway.ts"
import { consumer, producer } from "../../support/memoryClient.ts"
import { lacksOpenssl } from "../../support/skipping.ts"

type Options = Partial<PulsarClient.Options>

const quick = { backoff: { initial: 10, max: 20 } }
const name = "persistent://public/default/t"

const clientOf = (serviceUrl: string, options: Options = {}) =>
  Effect.provide(PulsarClient.make({ serviceUrl, ...quick, ...options }), NodeTransport.layer)

const start = Effect.fnUntraced(function*(intercept?: Intercept, options: TestBroker.Options = {}) {
  const broker = yield* TestBroker.make({ adminPort: 0, ...options })
  return { broker, ...yield* startGateway(broker.adminUrl, intercept) }
})

const roundTrip = Effect.fnUntraced(function*(client: PulsarClient.PulsarClient) {
  const receiver = yield* consumer(client)
  yield* (yield* producer(client)).send("a")
  const message = yield* receiver.receive
  yield* receiver.ack(message)
  assert.strictEqual(message.value, "a")
  return message
})

const refusal = (serviceUrl: string, options?: Options) =>
  Effect.map(
    Effect.flip(Effect.flatMap(clientOf(serviceUrl, options), (client) => producer(client))),
    ({ reason }) => `${reason._tag}: ${reason.message}`
  )

/** The error of a single lookup, for the faults that `make` retries. */
const failure = Effect.fnUntraced(function*(serviceUrl: string, options?: Options) {
  return (yield* Effect.flip((yield* clientOf(serviceUrl, options)).internals.lookup.broker(name))).message
})

const redirect = (to: () => string, status = 307): Intercept => ({ url }, response) =>
  response.writeHead(status, { location: `${to()}${url}` }).end()

describe("an http:// service URL", () => {
  it.live("asks by REST under the URL's path, on one socket, with the token and the listener", () =>
    Effect.gen(function*() {
      const { broker, requests, url } = yield* start(
        (request) => void (request.url = request.url!.slice("/p".length)),
        {
          token: "secret",
          listeners: ["a b"]
        }
      )
      const client = yield* clientOf(`${url}/p/`, { auth: Auth.token(Redacted.make("secret")), listenerName: "a b" })
      assert.strictEqual((yield* (yield* roundTrip(client)).schema)?.type, "STRING")
      assert.deepStrictEqual(
        [...new Set(requests.map(({ url }) => url))],
        [
          "/admin/v2/persistent/public/default/t/partitions?checkAllowAutoCreation=true",
          "/lookup/v2/topic/persistent/public/default/t?listenerName=a%20b",
          "/admin/v2/schemas/public/default/t/schema",
          "/admin/v2/schemas/public/default/t/schema/0"
        ]
      )
      assert.strictEqual(new Set(requests.map(({ socket }) => socket)).size, 1)
      assert.notMatch(broker.commands.map(({ type }) => type).join(), /LOOKUP|PARTITIONED|GET_SCHEMA/)
      assert.match(yield* refusal(`${url}/p`), /^AuthenticationError: .*set its option auth/)
    }))

  it.live("replaces a cached token that is refused, and names an unknown listener", () =>
    Effect.gen(function*() {
      const { url } = yield* start(undefined, { token: "new" })
      let token = "old"
      const data = Effect.sync(() => Redacted.make(new TextEncoder().encode(token)))
      const auth: Auth.Auth = { method: "token", data, forget: () => Boolean(token = "new") }
      yield* roundTrip(yield* clientOf(url, { auth }))
      assert.match(yield* refusal(url, { auth, listenerName: "x" }), /^NotAllowedError: .*set the option listenerName/)
    }))

  it.live("follows a broker's redirects with the credentials, up to maxLookupRedirects", () =>
    Effect.gen(function*() {
      const owner = yield* start(undefined, { token: "secret" })
      const auth = Auth.token(Redacted.make("secret"))
      let to = owner.url
      const { url } = yield* startGateway(undefined, redirect(() => to))
      yield* roundTrip(yield* clientOf(url, { auth }))
      to = url
      assert.include(yield* failure(url, { maxLookupRedirects: 3 }), "gave up after 3 redirects")
      to = owner.url
      owner.server.close()
      assert.match(yield* failure(url), /ECONNREFUSED.*redirected there/)
    }))

  it.live("names the mistake when the server is no web port of Pulsar", () =>
    Effect.gen(function*() {
      let intercept: Intercept = (_, response) => response.end("<html>Welcome</html>")
      const { broker, host, url } = yield* start((...args) => intercept(...args))
      assert.match(yield* refusal(url), /^ProtocolError: .* is not Pulsar's \(HTTP 200\); check the service URL/)
      intercept = redirect(() => `${url}/login`, 302)
      assert.match(yield* refusal(url), /^ProtocolError: .* answers 302 .* which no broker does/)
      assert.include(yield* failure(`https://${host}`), "write http:// for one")
      assert.include(
        yield* failure(broker.serviceUrl.replace("pulsar", "http")),
        "the port for clients pulsar://"
      )
      assert.include(yield* refusal(url, { tls: {} }), "tls is set, and http:// has none; write https://")
    }))

  it.live("a producer outlasts a gateway's 404, 503 and cut answers, and a kept socket that was closed", () =>
    Effect.gen(function*() {
      const faults: Array<(response: ServerResponse) => unknown> = []
      const { broker, server, url } = yield* start((_, response) => faults.shift()?.(response))
      const client = yield* clientOf(url)
      const { send } = yield* producer(client)
      faults.push(
        (response) => response.writeHead(404).end("default backend - 404"),
        (response) => response.writeHead(404).end(JSON.stringify({ kind: "Status", reason: "NotFound", code: 404 })),
        (response) => response.writeHead(503).end(),
        (response) => response.writeHead(200, { "content-length": 99 }).write("{", () => response.destroy())
      )
      broker.unload(name)
      yield* until(() => faults.length === 0)
      yield* send("a")
      server.closeAllConnections()
      assert.strictEqual(yield* client.internals.lookup.partitions(name), 0)
    }))

  it.live("a token that a gateway quotes is in no error, also of the admin client", () =>
    Effect.gen(function*() {
      const { url } = yield* start((request, response) =>
        response.writeHead(401).end(`bad ${request.headers.authorization}`)
      )
      const client = yield* clientOf(url, { auth: Auth.token(Redacted.make("SECRETTOKEN")) })
      assert.include((yield* Effect.flip(producer(client))).message, "bad Bearer <redacted>")
      const admin = yield* PulsarAdmin.make({ adminUrl: url, auth: Auth.token(Redacted.make("SECRETTOKEN")) }).pipe(
        Effect.provide(FetchHttpClient.layer)
      )
      assert.include((yield* Effect.flip(admin.request("GET", "clusters"))).message, "bad Bearer <redacted>")
    }))

  it.live("passes over a dead and a silent host within the operation's time, and then stays with the good one", () =>
    Effect.gen(function*() {
      const good = yield* start()
      const [dead, silent] = [yield* startGateway(undefined), yield* startGateway(undefined, () => true)]
      dead.server.close()
      yield* roundTrip(yield* clientOf(`http://${dead.host},${silent.host},${good.host}`, { operationTimeout: 6000 }))
      assert.lengthOf(silent.requests, 1)
    }))

  it.live.each([[3, 3], [500, 32]])(
    "with maxConcurrentLookups %i, %i requests are in flight",
    ([limit, expected]) =>
      Effect.gen(function*() {
        const held: Array<ServerResponse> = []
        let awaitsKey = true
        const { requests, url } = yield* start((_, response) => awaitsKey && held.push(response))
        const { lookup } = (yield* clientOf(url, { maxConcurrentLookups: limit })).internals
        const all = yield* Effect.forkChild(
          Effect.all(Array.from({ length: 100 }, () => lookup.partitions(name)), { concurrency: "unbounded" })
        )
        yield* until(() => held.length >= expected)
        awaitsKey = false
        for (const response of held) response.end("{\"partitions\":0}")
        assert.lengthOf(yield* Fiber.join(all), 100)
        assert.strictEqual(new Set(requests.map(({ socket }) => socket)).size, expected)
      })
  )

  it.live("a lookup in flight ends when the client switches clusters or closes, and so does its socket", () =>
    Effect.gen(function*() {
      const [silent, good] = [yield* startGateway(undefined, () => true), yield* start()]
      const scope = yield* Scope.fork(yield* Effect.scope)
      const client = yield* Scope.provide(clientOf(silent.url, { operationTimeout: "1 hour" }), scope)
      const making = yield* Effect.forkChild(roundTrip(client))
      yield* until(() => silent.requests.length === 1)
      yield* client.switchTo({ serviceUrl: good.url })
      yield* Fiber.join(making)
      yield* until(() => silent.requests[0].socket.destroyed)
      good.server.removeAllListeners("request")
      const asking = yield* Effect.forkChild(Effect.flip(client.internals.lookup.partitions(name)))
      const [{ socket }] = yield* Effect.promise(() => once(good.server, "request"))
      yield* Scope.close(scope, Exit.void)
      assert.strictEqual((yield* Fiber.join(asking)).reason._tag, "AlreadyClosedError")
      yield* until(() => socket.destroyed)
    }))

  it.live("failover leaves a cluster whose gateway answers without its brokers, and comes back", () =>
    Effect.gen(function*() {
      let isDown = true
      const first = yield* start((_, response) => isDown && response.writeHead(404).end("no route"))
      const second = yield* TestBroker.make()
      const clusters = Clusters.failover([{ serviceUrl: first.url }, { serviceUrl: second.serviceUrl }], {
        failoverDelay: 0,
        switchBackDelay: 0,
        checkInterval: 20
      })
      const client = yield* Effect.provide(PulsarClient.make({ clusters, ...quick }), NodeTransport.layer)
      const { send } = yield* producer(client)
      assert.strictEqual(client.serviceUrl, second.serviceUrl)
      isDown = false
      yield* until(() => client.serviceUrl === first.url)
      yield* send("a")
      assert.lengthOf(yield* first.broker.received("SEND"), 1)
    }))

  it.live("a pattern finds a new topic by polling", () =>
    Effect.gen(function*() {
      const client = yield* clientOf((yield* start()).url)
      yield* producer(client, { topic: Topic.make("t0", { codec: Codec.string }) })
      const receiver = yield* Consumer.make({
        topic: Topic.matching("t.*", { codec: Codec.string }),
        subscription: "s",
        partitionUpdateInterval: 20
      }).pipe(Effect.provideService(PulsarClient.PulsarClient, client))
      yield* (yield* producer(client)).send("a")
      const message = yield* receiver.receive
      yield* receiver.ack(message)
      assert.strictEqual(message.topic, name)
    }))

  it.live("a gateway's 408 is retried", () =>
    Effect.gen(function*() {
      let failures = 1
      const { url } = yield* start((_, response) => failures-- > 0 && response.writeHead(408).end())
      yield* producer(yield* clientOf(url))
    }))

  it.live("a gateway's 403 points to permissions, and the next host is asked", () =>
    Effect.gen(function*() {
      let failures = 2
      const refuse: Intercept = (_, response) =>
        failures-- > 0 && response.writeHead(403).end("<title>Forbidden</title>")
      const { broker, url } = yield* start(refuse)
      const { reason } = yield* Effect.flip(producer(yield* clientOf(url)))
      assert.strictEqual(reason._tag, "AuthorizationError")
      assert.match(reason.message, /HTTP 403: Forbidden.*permission/)
      yield* producer(yield* clientOf(`${url},${(yield* startGateway(broker.adminUrl, refuse)).host}`))
    }))

  it.live("a schema comes from the broker's connection when the web server refuses it or is silent", () =>
    Effect.forEach(
      [(response: ServerResponse) => response.writeHead(403).end(), () => true],
      (answer) =>
        Effect.gen(function*() {
          const { url } = yield* start(({ url }, response) => url!.includes("/schemas/") && answer(response))
          const message = yield* roundTrip(yield* clientOf(url, { operationTimeout: 3000 }))
          assert.strictEqual((yield* message.schema)?.type, "STRING")
        })
    ))
})

describe.skipIf(lacksOpenssl())("with certificates", () => {
  let dir: string
  let files: TlsFiles
  let server: { readonly ca: string; readonly cert: string; readonly key: string }
  let own: Transport.TlsOptions
  beforeAll(async () => {
    files = await makeTlsFiles(dir = await mkdtemp(join(tmpdir(), "effect-pulsar-https-")))
    const read = (file: keyof TlsFiles) => readFile(files[file], "utf8")
    server = { ca: await read("caFile"), cert: await read("serverCertFile"), key: await read("serverKeyFile") }
    own = { ca: server.ca, cert: await read("clientCertFile"), key: Redacted.make(await read("clientKeyFile")) }
  })
  afterAll(() => rm(dir, { recursive: true, force: true }))

  const nameOf = ({ socket }: { readonly socket: unknown }) => (socket as TLSSocket).getPeerCertificate().subject?.CN

  it.live("https:// uses the option tls, and only the brokers' TLS addresses", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0, tls: { ...server, clientCa: server.ca } })
      const { requests, url } = yield* startGateway(broker.adminUrl, undefined, { ...server, requestCert: true })
      const ports = new Set<number>()
      const { connect } = yield* Effect.provide(Transport.Transport, NodeTransport.layer)
      yield* PulsarClient.make({ serviceUrl: url, tls: own, auth: Auth.tls }).pipe(
        Effect.provideService(Transport.Transport, { connect: (to) => (ports.add(to.port), connect(to)) }),
        Effect.flatMap(roundTrip)
      )
      assert.deepStrictEqual([...ports], [url, broker.tlsServiceUrl!].map((it) => Number(new URL(it).port)))
      assert.deepStrictEqual([nameOf(requests[0]), requests[0].headers["x-pulsar-auth-method-name"]], ["client", "tls"])
      assert.match(yield* refusal(url), /^CertificateError: .*see the option tls/)
      assert.match(yield* refusal(url, { tls: { ca: server.ca } }), /^CertificateError: .*refused this client's/)
    }))

  it.live("https:// refuses a broker without TLS, and a redirect to http://", () =>
    Effect.gen(function*() {
      const plain = yield* start()
      const { url } = yield* startGateway(plain.broker.adminUrl, undefined, server)
      assert.match(yield* refusal(url, { tls: own }), /^ProtocolError: .*names no TLS address/)
      const redirecting = yield* startGateway(undefined, redirect(() => plain.url), server)
      assert.include(yield* refusal(redirecting.url, { tls: own }), `redirects to ${plain.url}, which has no TLS`)
      assert.deepStrictEqual([plain.requests.length, plain.broker.connectionCount], [0, 0])
    }))

  /** An issuer that asks for a certificate only at the alias of its token endpoint. */
  const startIssuer = Effect.fnUntraced(function*() {
    const forms: Array<object> = []
    const tokens = yield* startGateway(undefined, (request, response) =>
      text(request).then((body) => {
        forms.push(Object.fromEntries(new URLSearchParams(body)))
        response.end(JSON.stringify({ access_token: `of-${nameOf(request)}`, expires_in: 3600 }))
      }), { ...server, requestCert: true })
    const { url } = yield* startGateway(undefined, (_, response) =>
      response.end(JSON.stringify({
        token_endpoint: "https://127.0.0.1:1/token",
        token_endpoint_auth_methods_supported: ["tls_client_auth"],
        mtls_endpoint_aliases: { token_endpoint: `${tokens.url}/token` }
      })), server)
    return { forms, issuerUrl: url }
  })

  it.live("OAuth 2 shows its certificate in place of a secret, and only to the issuer", () =>
    Effect.gen(function*() {
      const { forms, issuerUrl } = yield* startIssuer()
      const broker = yield* TestBroker.make({ adminPort: 0, tls: server, token: "of-client" })
      const asking = { ...server, requestCert: true, rejectUnauthorized: false }
      const { requests, url } = yield* startGateway(broker.adminUrl, undefined, asking)
      const auth = yield* Auth.oauth2Certificate({ issuerUrl, clientId: "me", audience: "a", tls: own })
      yield* roundTrip(yield* clientOf(url, { auth, tls: { ca: server.ca } }))
      assert.deepStrictEqual(forms, [{ grant_type: "client_credentials", client_id: "me", audience: "a" }])
      assert.isUndefined(nameOf(requests[0]))

      const refusalWith = Effect.fnUntraced(function*(options: Partial<Auth.OAuth2CertificateOptions>) {
        const auth = yield* Auth.oauth2Certificate({ issuerUrl, clientId: "me", tls: own, ...options })
        return yield* refusal(url, { auth, tls: own })
      })
      assert.match(
        yield* refusalWith({ tls: { ca: server.ca } }),
        /^InvalidConfigError: .*needs cert and key in its own/
      )
      assert.match(yield* refusalWith({ tls: { ...own, key: undefined } }), /^InvalidConfigError: .*tls.key is missing/)
      assert.match(
        yield* refusalWith({ tls: { ...own, ca: undefined } }),
        /^AuthenticationError: .*check ca, cert and key/
      )
      assert.match(yield* refusalWith({ issuerUrl: broker.adminUrl! }), /^InvalidConfigError: .*write https:/)
      assert.lengthOf(forms, 1)
    }))

  it.live("the command line takes a client.conf with only an https:// URL and tls_client_auth", () =>
    Effect.gen(function*() {
      const { issuerUrl } = yield* startIssuer()
      const broker = yield* TestBroker.make({ adminPort: 0, tls: server, token: "of-client" })
      const { url } = yield* startGateway(broker.adminUrl, undefined, server)
      const config = join(dir, "client.conf")
      const params = {
        issuerUrl,
        tokenEndpointAuthMethod: "tls_client_auth",
        tlsCertFile: files.clientCertFile,
        tlsKeyFile: files.clientKeyFile,
        trustCertsFilePath: files.caFile
      }
      const lines = [`webServiceUrl=${url}`, `tlsTrustCertsFilePath=${files.caFile}`, "authPlugin=AuthenticationOAuth2"]
      yield* Effect.promise(() => writeFile(config, [...lines, `authParams=${JSON.stringify(params)}`].join("\n")))
      yield* runOk(["produce", "t", "--message", "hello", "--config", config, "--quiet"])
      assert.include(String(yield* runOk(["read", "t", "--config", config, "--quiet"])), "hello")
      const flags = ["--oauth2-client-id", "me", "--oauth2-issuer", issuerUrl, "--oauth2-cert", files.clientCertFile]
      const read = (...more: ReadonlyArray<string>) => run(["read", "t", "--url", url, ...flags, ...more])
      assert.include((yield* read("--oauth2-cert-key", files.clientKeyFile)).stderr, "check --oauth2-ca")
      assertFailure(yield* read("--oauth2-client-secret", "s"), 2, /exclude each other/)
    }))
})
