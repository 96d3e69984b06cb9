/**
 * Authentication: when credentials are loaded, what happens if their supplier fails or hangs, and that a secret is only
 * ever written to the socket.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import { assert, describe, it } from "@effect/vitest"
import {
  Cause,
  Clock,
  Config,
  ConfigProvider,
  Data,
  Effect,
  Exit,
  Fiber,
  Layer,
  Logger,
  Redacted,
  References,
  Scope
} from "effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpClient from "effect/http/HttpClient"
import * as HttpClientResponse from "effect/http/HttpClientResponse"
import { TestClock } from "effect/testing"
import { mkdtemp, rm, writeFile } from "node:fs/promises"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { inspect } from "node:util"
import * as Auth from "../../src/Auth.ts"
import * as NodeTransport from "../../src/NodeTransport.ts"
import { CommandType as type } from "../../src/Protocol/frame.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as PulsarError from "../../src/PulsarError.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { stepUntil } from "../support/eventually.ts"
import { clientOf, connectionTo, producer, start } from "../support/memoryClient.ts"

const secret = "eyJhbGciOi.S3CRET.token"

class VaultDown extends Data.TaggedError("VaultDown")<{ readonly where: string }> {}

const reasonOf = (exit: Exit.Exit<unknown, PulsarError.PulsarError>): PulsarError.Reason => {
  assert.isTrue(Exit.isFailure(exit))
  const error = Cause.findErrorOption((exit as Exit.Failure<unknown, PulsarError.PulsarError>).cause)
  assert.strictEqual(error._tag, "Some", "a typed error")
  return (error as Extract<typeof error, { _tag: "Some" }>).value.reason
}

/** A token supplier that counts its calls, and returns the result of `next` for each. */
const supplier = (next: (call: number) => Effect.Effect<Redacted.Redacted, VaultDown>) => {
  const calls = { count: 0 }
  return { calls, auth: Auth.token(Effect.suspend(() => next(++calls.count))) }
}

describe("Auth: token", () => {
  it.effect("Auth.token sends the method name and the token in CONNECT", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({ token: secret }, { auth: Auth.token(Redacted.make(secret)) })
      yield* connectionTo(client, broker)
      const connect = broker.commands[0].command.connect!
      assert.strictEqual(connect.authMethodName, "token")
      assert.strictEqual(new TextDecoder().decode(connect.authData), secret)
    }))

  it.effect("a wrong token fails Producer.make at once with the broker's AuthenticationError, after one connection", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({}, { auth: Auth.token(Redacted.make("wrong")) })
      broker.on(
        "CONNECT",
        "always",
        TestBroker.run(({ connection, received }) => {
          const error = TestBroker.replyError("AuthenticationError", "bad token")
          if (error._tag !== "Reply") return
          for (const answer of [error.answers(received)].flat()) connection.send(answer)
          connection.close()
        })
      )
      const reason = reasonOf(yield* Effect.exit(producer(client)))
      assert.strictEqual(reason._tag, "AuthenticationError")
      assert.include(reason.message, "bad token")
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("the AuthenticationError of a client without credentials names the option auth", () =>
    Effect.gen(function*() {
      const { client } = yield* start({ token: secret })
      const reason = reasonOf(yield* Effect.exit(producer(client)))
      assert.strictEqual(reason._tag, "AuthenticationError")
      assert.match(reason.message, /option auth/)
    }))

  it.effect("CONNECT is retried with growing delays while the broker answers ServiceNotReady", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.on("CONNECT", 1, TestBroker.replyError("ServiceNotReady", "loading"))
      broker.on("CONNECT", 2, TestBroker.replyError("ServiceNotReady", "loading"))
      const fiber = yield* Effect.forkChild(producer(client), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(fiber)
      const at = broker.commands.filter((command) => command.type === "CONNECT").map((command) => command.at)
      assert.strictEqual(at.length, 3)
      assert.isTrue(at[1] - at[0] >= 80, "the first wait")
      assert.isTrue(at[2] - at[1] > at[1] - at[0], "the second wait is longer")
    }))

  it.effect("the token supplier runs once per connection", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) => Effect.succeed(Redacted.make(`token-${call}`)))
      const { broker, client } = yield* start({}, { auth })
      yield* producer(client)
      for (let dial = 2; dial <= 4; dial++) {
        broker.dropConnections()
        yield* TestClock.adjust("1 minute")
        yield* broker.received("PRODUCER", { count: dial })
        assert.strictEqual(calls.count, dial)
      }
      const sent = broker.commands.filter((command) => command.type === "CONNECT")
        .map(({ command }) => new TextDecoder().decode(command.connect!.authData))
      assert.deepStrictEqual(sent, ["token-1", "token-2", "token-3", "token-4"])
    }))
})

describe("Auth: token suppliers that fail or hang", () => {
  it.effect("a failing token supplier gives an AuthenticationError with that cause, and no command is sent", () =>
    Effect.gen(function*() {
      const { auth } = supplier(() => Effect.fail(new VaultDown({ where: "eu" })))
      const { broker, client } = yield* start({ token: secret }, { auth })
      const reason = reasonOf(yield* Effect.exit(producer(client)))
      assert.strictEqual(reason._tag, "AuthenticationError")
      assert.include(inspect(reason, { depth: 10 }), "VaultDown")
      assert.strictEqual(broker.commands.length, 0)
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("a token supplier that dies gives an AuthenticationError", () =>
    Effect.gen(function*() {
      for (
        const auth of [
          Auth.token(Effect.die(new Error("boom"))),
          { method: "own", data: Effect.die(new Error("boom")) }
        ]
      ) {
        const { broker, client } = yield* start({}, { auth })
        const reason = reasonOf(yield* Effect.exit(producer(client)))
        assert.strictEqual(reason._tag, "AuthenticationError")
        assert.strictEqual(broker.connections.length, 0)
      }
    }))

  it.effect("a token supplier that fails during a reconnect is retried with backoff", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) =>
        call === 2 || call === 3
          ? Effect.fail(new VaultDown({ where: "eu" }))
          : Effect.succeed(Redacted.make(secret))
      )
      const { broker, client } = yield* start({ token: secret }, { auth })
      const sender = yield* producer(client)
      broker.dropConnections()
      const sending = yield* Effect.forkChild(sender.send("after"), { startImmediately: true })
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(sending)
      assert.strictEqual(calls.count, 4)
    }))

  it.effect("a hanging token supplier fails at connectTimeout, with an error that names the credentials", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({}, { auth: Auth.token(Effect.never), connectTimeout: "2 seconds" })
      const fiber = yield* Effect.forkChild(Effect.exit(producer(client)), { startImmediately: true })
      yield* TestClock.adjust("2 seconds")
      const reason = reasonOf(yield* Fiber.join(fiber))
      assert.deepInclude(reason, { _tag: "TimeoutError", afterMillis: 2000 })
      assert.include(reason.message, "credentials")
      assert.strictEqual(broker.commands.length, 0)
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("pings and sends continue while the token supplier hangs on an auth challenge", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) => call === 1 ? Effect.succeed(Redacted.make(secret)) : Effect.never)
      const { broker, client } = yield* start({ token: secret }, { auth })
      const sender = yield* producer(client)
      broker.authChallenge()
      broker.connections[0].send({ type: type.PING, ping: {} })
      yield* TestClock.adjust("10 millis")
      assert.strictEqual(calls.count, 2)
      yield* broker.received("PONG")
      yield* sender.send("still here")
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("an uninterruptible token supplier is abandoned at connectTimeout, and runs again for the next connection", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) =>
        call === 2 ? Effect.uninterruptible(Effect.never) : Effect.succeed(Redacted.make(secret))
      )
      const { broker, client } = yield* start({ token: secret }, { auth })
      const sender = yield* producer(client)
      broker.dropConnections()
      const sending = yield* Effect.forkChild(sender.send("after"), { startImmediately: true })
      yield* TestClock.adjust("15 seconds")
      yield* Fiber.join(sending)
      assert.strictEqual(calls.count, 3)
    }))

  it.effect("an uninterruptible token supplier or tls Effect doesn't block closing the client", () =>
    Effect.gen(function*() {
      const stuck = Effect.uninterruptible(Effect.never)
      for (
        const options of [
          { auth: Auth.token(stuck) },
          { tls: stuck, serviceUrl: "pulsar+ssl://127.0.0.1:1" }
        ]
      ) {
        const scope = yield* Scope.make()
        const { client } = yield* Scope.provide(start({}, options), scope)
        const creating = yield* Effect.forkChild(Effect.exit(producer(client)), { startImmediately: true })
        yield* TestClock.adjust("1 second")
        const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
        yield* TestClock.adjust("1 second")
        assert.isDefined(closing.pollUnsafe())
        assert.strictEqual(reasonOf(yield* Fiber.join(creating))._tag, "AlreadyClosedError")
      }
    }))

  it.effect("a hanging token supplier is interrupted when its connection is lost", () =>
    Effect.gen(function*() {
      let interrupted = 0
      const { auth } = supplier((call) =>
        call === 2
          ? Effect.onInterrupt(Effect.never, () =>
            Effect.sync(() => {
              interrupted++
            }))
          : Effect.succeed(Redacted.make(secret))
      )
      const { broker, client } = yield* start({ token: secret }, { auth })
      yield* producer(client)
      broker.authChallenge()
      yield* TestClock.adjust("10 millis")
      assert.strictEqual(interrupted, 0)
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual(interrupted, 1)
      yield* broker.received("PRODUCER", { count: 2 })
    }))
})

describe("Auth: challenges on a live connection", () => {
  it.effect("an auth challenge is answered with a fresh token, without a reconnect", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) => Effect.succeed(Redacted.make(`${secret}-${call}`)))
      const { broker, client } = yield* start({ token: `${secret}-1` }, { auth })
      const sender = yield* producer(client)
      broker.setToken(`${secret}-2`)
      broker.authChallenge()
      const [{ command }] = yield* broker.received("AUTH_RESPONSE")
      const response = command.authResponse!.response!
      assert.strictEqual(response.authMethodName, "token")
      assert.strictEqual(new TextDecoder().decode(response.authData!), `${secret}-2`)
      yield* TestClock.adjust("31 seconds")
      yield* sender.send("on")
      assert.strictEqual(broker.connectionCount, 1)
      assert.strictEqual(calls.count, 2)
    }))

  it.effect("concurrent auth challenges cause one call of the token supplier and one response", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) =>
        Effect.as(call === 1 ? Effect.void : Effect.sleep("1 second"), Redacted.make(secret))
      )
      const { broker, client } = yield* start({ token: secret }, { auth })
      yield* producer(client)
      const authChallenge = { challenge: { authMethodName: "token", authData: new Uint8Array(4) } }
      for (let i = 0; i < 1000; i++) broker.connections[0].send({ type: type.AUTH_CHALLENGE, authChallenge })
      yield* TestClock.adjust("1 second")
      yield* broker.received("AUTH_RESPONSE")
      assert.strictEqual(calls.count, 2)
      // A later challenge calls the supplier again.
      broker.authChallenge()
      yield* TestClock.adjust("1 second")
      yield* broker.received("AUTH_RESPONSE", { count: 2 })
      assert.strictEqual(calls.count, 3)
    }))

  it.effect("an auth challenge during the handshake is answered, and the connection then opens", () =>
    Effect.gen(function*() {
      const { auth } = supplier((call) => Effect.succeed(Redacted.make(`step-${call}`)))
      const { broker, client } = yield* start({ token: "step-2" }, { auth })
      broker.on(
        "CONNECT",
        1,
        TestBroker.reply({
          type: type.AUTH_CHALLENGE,
          authChallenge: { challenge: { authMethodName: "token", authData: new Uint8Array([1]) } }
        })
      )
      yield* connectionTo(client, broker)
      assert.deepStrictEqual(broker.commands.map((command) => command.type), ["CONNECT", "AUTH_RESPONSE"])
    }))

  it.effect("a token supplier that fails on a challenge closes the connection, and runs again on the reconnect", () =>
    Effect.gen(function*() {
      const { auth, calls } = supplier((call) =>
        call === 2 ? Effect.fail(new VaultDown({ where: "eu" })) : Effect.succeed(Redacted.make(secret))
      )
      const { broker, client } = yield* start({ token: secret }, { auth })
      const sender = yield* producer(client)
      broker.authChallenge()
      yield* TestClock.adjust("1 second")
      yield* sender.send("again")
      assert.strictEqual(calls.count, 3)
      assert.strictEqual(broker.connectionCount, 2)
    }))
})

describe("Auth: secrets", () => {
  it.effect("the token appears in no error, log line or printed object", () =>
    Effect.gen(function*() {
      const lines: Array<string> = []
      const capture = Logger.make((options) => {
        lines.push(inspect([options.message, options.cause], { depth: 20, showHidden: true }))
      })
      yield* Effect.gen(function*() {
        const auth = Auth.token(Effect.succeed(Redacted.make(secret)))
        const { broker, client } = yield* start({ token: secret }, { auth })
        yield* producer(client)
        const connection = yield* connectionTo(client, broker)
        lines.push(inspect(client, { depth: 20, showHidden: true }), inspect(connection.options, { depth: 20 }))
        broker.setToken("another")
        broker.dropConnections()
        yield* TestClock.adjust("5 seconds")
        const exit = yield* Effect.exit(producer(client))
        lines.push(inspect(exit, { depth: 20, showHidden: true }), JSON.stringify(exit))
        assert.isTrue(Exit.isFailure(exit))
        lines.push(inspect(connection.lost, { depth: 20, showHidden: true }))
      }).pipe(
        Effect.provide(Layer.mergeAll(Logger.layer([capture]), Layer.succeed(References.MinimumLogLevel, "All")))
      )
      assert.isTrue(lines.length > 5, "logs were seen")
      // Also search for the token's bytes, printed as decimal or hexadecimal numbers.
      const hex = Buffer.from(secret).toString("hex")
      const numbers = [...Buffer.from(secret)].slice(0, 8).join(", ")
      const spaced = hex.slice(0, 16).replace(/(..)(?=.)/g, "$1 ")
      for (const line of lines) {
        for (const form of [secret, hex, numbers, spaced, numbers.replaceAll(" ", "")]) assert.notInclude(line, form)
      }
    }))
})

describe("Auth: sources of credentials", () => {
  const sentTokens = (broker: TestBroker.TestBroker) =>
    broker.commands.filter((command) => command.type === "CONNECT")
      .map(({ command }) => new TextDecoder().decode(command.connect!.authData))

  it.effect("Auth.token reads a Config, and a missing variable is an AuthenticationError", () =>
    Effect.gen(function*() {
      const auth = Auth.token(Config.Redacted("TOKEN"))
      const { broker, client } = yield* start({ token: secret }, { auth })
      yield* Effect.provideService(
        Effect.scoped(connectionTo(client, broker)),
        ConfigProvider.ConfigProvider,
        ConfigProvider.fromUnknown({ TOKEN: secret })
      )
      assert.deepStrictEqual(sentTokens(broker), [secret])
      const other = yield* start({ token: secret }, { auth }).pipe(
        Effect.provideService(ConfigProvider.ConfigProvider, ConfigProvider.fromUnknown({}))
      )
      const reason = reasonOf(yield* Effect.exit(Effect.scoped(connectionTo(other.client, other.broker))))
      assert.strictEqual(reason._tag, "AuthenticationError")
    }).pipe(Effect.provideService(ConfigProvider.ConfigProvider, ConfigProvider.fromUnknown({ TOKEN: secret }))))

  it.effect("Auth.tokenFile reads the file each time, and a missing or empty file is an AuthenticationError", () =>
    Effect.gen(function*() {
      const dir = yield* Effect.promise(() => mkdtemp(join(tmpdir(), "effect-pulsar-token-")))
      const path = join(dir, "token")
      yield* Effect.promise(() => writeFile(path, "one\n"))
      const auth = yield* Auth.tokenFile(path).pipe(Effect.provide(NodeFileSystem.layer))
      const take = Effect.flatMap(
        auth.data,
        (data) => Effect.sync(() => new TextDecoder().decode(Redacted.value(data!)))
      )
      assert.strictEqual(yield* take, "one")
      yield* Effect.promise(() => writeFile(path, "two"))
      assert.strictEqual(yield* take, "two")
      yield* Effect.promise(() => writeFile(path, " \n"))
      assert.strictEqual((yield* Effect.flip(take)).reason._tag, "AuthenticationError")
      yield* Effect.promise(() => rm(dir, { recursive: true }))
      const missing = yield* Effect.flip(take)
      assert.strictEqual(missing.reason._tag, "AuthenticationError")
      assert.include(missing.message, path)
    }))

  it.effect("Auth.basic and Auth.tls send their method name and data in CONNECT", () =>
    Effect.gen(function*() {
      const cases = [[Auth.basic("u", Redacted.make("p:w")), "basic", "u:p:w"], [Auth.tls, "tls", ""]] as const
      for (const [auth, method, data] of cases) {
        const { broker, client } = yield* start({}, { auth })
        yield* connectionTo(client, broker)
        assert.strictEqual(broker.commands[0].command.connect!.authMethodName, method)
        assert.deepStrictEqual(sentTokens(broker), [data])
      }
    }))

  it.effect("Auth.tls answers auth challenges without a reconnect", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({}, { auth: Auth.tls })
      yield* producer(client)
      for (let i = 1; i <= 12; i++) {
        broker.authChallenge()
        yield* broker.received("AUTH_RESPONSE", { count: i })
        yield* TestClock.adjust("10 seconds")
      }
      assert.strictEqual(broker.commands.at(-1)?.type === "CONNECT", false)
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("an auth challenge amid 100 sends is answered without a reconnect, and every send gets its receipt", () =>
    Effect.gen(function*() {
      const { auth } = supplier((call) => Effect.succeed(Redacted.make(`token-${call}`)))
      const { broker, client } = yield* start({}, { auth })
      const sender = yield* producer(client)
      const sending = yield* Effect.forkChild(
        Effect.forEach(Array.from({ length: 100 }, (_, i) => `${i}`), (value, i) =>
          Effect.andThen(
            i === 50 ? Effect.sync(() => broker.authChallenge()) : Effect.void,
            sender.send(value)
          )),
        { startImmediately: true }
      )
      const [{ command }] = yield* broker.received("AUTH_RESPONSE")
      assert.strictEqual(command.authResponse!.response!.authMethodName, "token")
      assert.strictEqual(new TextDecoder().decode(command.authResponse!.response!.authData!), "token-2")
      assert.strictEqual((yield* Fiber.join(sending)).length, 100)
      assert.strictEqual(broker.connectionCount, 1)
      const features = broker.commands[0].command.connect!.featureFlags
      assert.isTrue(features?.supportsAuthRefresh)
    }))
})

describe("Auth: OAuth 2", () => {
  /** Starts an HTTP issuer whose response depends on the request's path. */
  const issuer = (answer: (path: string, body: string) => { readonly status: number; readonly body: string }) =>
    Effect.acquireRelease(
      Effect.callback<{ readonly url: string; readonly asked: Array<string>; readonly stop: () => void }>((resume) => {
        const asked: Array<string> = []
        const server = createServer((request, response) => {
          let body = ""
          request.on("data", (bytes) => {
            body += bytes
          })
          request.on("end", () => {
            asked.push(`${request.method} ${request.url} ${body}`)
            const { body: text, status } = answer(request.url ?? "", body)
            response.writeHead(status, { "content-type": "application/json" }).end(text)
          })
        })
        server.listen(0, "127.0.0.1", () => {
          const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
          resume(Effect.succeed({ url, asked, stop: () => void server.close().closeAllConnections() }))
        })
      }),
      ({ stop }) => Effect.sync(stop)
    )

  const wellKnown = (
    url: () => string,
    token: (call: number) => { readonly status: number; readonly body: string }
  ) => {
    let calls = 0
    return (path: string) =>
      path === "/.well-known/openid-configuration"
        ? { status: 200, body: JSON.stringify({ token_endpoint: `${url()}/token` }) }
        : token(++calls)
  }

  const authOf = (issuerUrl: string) =>
    Auth.oauth2({
      issuerUrl,
      clientId: "me",
      clientSecret: Redacted.make(secret),
      audience: "urn:pulsar",
      scope: "a b"
    }).pipe(Effect.provide(FetchHttpClient.layer))

  it.live("Auth.oauth2 caches the issuer's token, renews it before it expires, and sends it in CONNECT", () =>
    Effect.gen(function*() {
      let url = ""
      const server = yield* issuer(wellKnown(() => url, (call) => ({
        status: 200,
        // The first token lasts an hour. The second expires so soon that it is never reused.
        body: JSON.stringify({ access_token: `t${call}`, expires_in: call === 1 ? 3600 : 5 })
      })))
      url = server.url
      const auth = yield* authOf(url)
      const now = { millis: Date.now() }
      const clock = yield* Clock.Clock
      const take = Effect.flatMap(
        auth.data,
        (data) => Effect.sync(() => new TextDecoder().decode(Redacted.value(data!)))
      ).pipe(
        Effect.provideService(
          Clock.Clock,
          Object.assign(Object.create(clock) as Clock.Clock, {
            currentTimeMillis: Effect.sync(() => now.millis),
            currentTimeMillisUnsafe: () => now.millis
          })
        )
      )
      assert.strictEqual(yield* take, "t1")
      assert.strictEqual(yield* take, "t1")
      now.millis += 3_300_000
      assert.strictEqual(yield* take, "t2", "in the last tenth of its life")
      assert.strictEqual(yield* take, "t3")
      const [, body] = server.asked[1].split("/token ")
      assert.deepStrictEqual(Object.fromEntries(new URLSearchParams(body)), {
        grant_type: "client_credentials",
        client_id: "me",
        client_secret: secret,
        audience: "urn:pulsar",
        scope: "a b"
      })
      const broker = yield* TestBroker.make({ token: "t3" })
      const client = yield* PulsarClient.make({ serviceUrl: broker.serviceUrl, auth }).pipe(
        Effect.provide(NodeTransport.layer)
      )
      yield* connectionTo(client, broker)
    }))

  /** An in-process issuer whose tokens are t1, t2, ... and last a day. */
  const issued = Effect.gen(function*() {
    const issued = { count: 0 }
    const http = HttpClient.make((request) =>
      Effect.sync(() => {
        const answer = request.url.endsWith("/token")
          ? { access_token: `t${++issued.count}`, expires_in: 86_400 }
          : { token_endpoint: "https://issuer/token" }
        return HttpClientResponse.fromWeb(request, new Response(JSON.stringify(answer)))
      })
    )
    const options = { issuerUrl: "https://issuer", clientId: "me", clientSecret: Redacted.make(secret) }
    return { issued, auth: yield* Effect.provideService(Auth.oauth2(options), HttpClient.HttpClient, http) }
  })

  /** Advances the TestClock, and lets real asynchronous work run too, such as reading a Response. */
  const tick = Effect.andThen(
    Effect.promise(() => new Promise((resolve) => setImmediate(resolve))),
    TestClock.adjust("100 millis")
  )

  it.effect("an unexpired OAuth 2 token that the broker rejects is replaced, on a reconnect and on Producer.make", () =>
    Effect.gen(function*() {
      const { auth, issued: tokens } = yield* issued
      const { broker, client } = yield* start({ token: "t1" }, { auth })
      const creating = yield* Effect.forkChild(producer(client), { startImmediately: true })
      yield* stepUntil(tick, () => creating.pollUnsafe() !== undefined)
      const sender = yield* Fiber.join(creating)
      broker.setToken("t2")
      broker.dropConnections()
      const sending = yield* Effect.forkChild(sender.send("after"), { startImmediately: true })
      yield* stepUntil(tick, () => sending.pollUnsafe() !== undefined)
      yield* Fiber.join(sending)
      assert.strictEqual(tokens.count, 2)
      // The second broker accepts only the third token.
      const other = yield* TestBroker.make({ transport: "memory", token: "t3" })
      const second = yield* clientOf([other], { auth })
      const again = yield* Effect.forkChild(producer(second), { startImmediately: true })
      yield* stepUntil(tick, () => again.pollUnsafe() !== undefined)
      yield* Fiber.join(again)
      assert.strictEqual(tokens.count, 3)
    }))

  it.effect("Producer.make fails if the broker rejects a freshly fetched OAuth 2 token", () =>
    Effect.gen(function*() {
      const { auth, issued: tokens } = yield* issued
      const { client } = yield* start({ token: "another" }, { auth })
      const creating = yield* Effect.forkChild(Effect.exit(producer(client)), { startImmediately: true })
      yield* stepUntil(tick, () => creating.pollUnsafe() !== undefined)
      assert.strictEqual(reasonOf(yield* Fiber.join(creating))._tag, "AuthenticationError")
      assert.strictEqual(tokens.count, 1)
    }))

  it.effect("an auth challenge fetches a new OAuth 2 token", () =>
    Effect.gen(function*() {
      const { auth, issued: tokens } = yield* issued
      const { broker, client } = yield* start({ token: "t1" }, { auth })
      const creating = yield* Effect.forkChild(producer(client), { startImmediately: true })
      yield* stepUntil(tick, () => creating.pollUnsafe() !== undefined)
      broker.setToken("t2")
      broker.authChallenge()
      yield* stepUntil(tick, () => broker.commands.some(({ type }) => type === "AUTH_RESPONSE"))
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual([tokens.count, broker.connectionCount], [2, 1])
    }))

  it.live("an issuer's failure is an AuthenticationError that has the HTTP status and not the client secret", () =>
    Effect.gen(function*() {
      const cases: ReadonlyArray<readonly [status: number, body: string, says: string]> = [
        [401, JSON.stringify({ error: "invalid_client", echo: secret }), "401"],
        [500, secret, "500"],
        [200, `{"access_token": `, "not JSON"],
        [200, "{}", "no token"]
      ]
      for (const [status, body, says] of cases) {
        let url = ""
        const server = yield* issuer(wellKnown(() => url, () => ({ status, body })))
        url = server.url
        const error = yield* Effect.flip((yield* authOf(url)).data)
        assert.strictEqual(error.reason._tag, "AuthenticationError")
        assert.include(error.message, says)
        assert.notInclude(inspect(error, { depth: 20 }), secret)
      }
      const nobody = yield* Effect.flip((yield* authOf("http://127.0.0.1:1")).data)
      assert.strictEqual(nobody.reason._tag, "AuthenticationError")
      assert.notInclude(inspect(nobody, { depth: 20 }), secret)
    }))
})
