/**
 * Credentials as users really have them: tokens and keys saved by any editor, OAuth 2 key files, and a failing issuer.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, FileSystem, Redacted, Result, type Scope } from "effect"
import { FetchHttpClient, HttpClient, HttpClientResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { generateKeyPairSync } from "node:crypto"
import { once } from "node:events"
import { rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { text } from "node:stream/consumers"
import { pathToFileURL } from "node:url"
import { inspect } from "node:util"
import * as KeyWrap from "../../../src/Encryption/keyWrap.ts"
import { Auth, Encryption } from "../../../src/index.ts"
import * as Transport from "../../../src/Transport.ts"
import { logs } from "../../support/logs.ts"
import { producer, start } from "../../support/memoryClient.ts"
import { pemForms, savedForms } from "../../support/savedForms.ts"

const secret = "S3CRET +/é"

/** Declares a test that gets the path of a temporary file. */
const test = (
  title: string,
  body: (
    path: string
  ) => Generator<
    Effect.Effect<unknown, unknown, FileSystem.FileSystem | HttpClient.HttpClient | Scope.Scope>,
    void,
    never
  >
) =>
  it.effect(title, () =>
    Effect.flatMap(FileSystem.FileSystem, (files) => files.makeTempFileScoped()).pipe(
      Effect.flatMap((path) => Effect.gen(() => body(path))),
      Effect.provide([NodeFileSystem.layer, FetchHttpClient.layer])
    ))

const tokenOf = (auth: Auth.Auth) => Effect.map(auth.data, (data) => new TextDecoder().decode(Redacted.value(data!)))

const failureOf = (auth: Auth.Auth, tag = "AuthenticationError") =>
  Effect.map(Effect.flip(auth.data), (error) => {
    assert.strictEqual(error.reason._tag, tag)
    assert.notInclude(inspect(error, { depth: 20 }), "S3CRET")
    return error.message
  })

describe("tokens and keys", () => {
  test("a secret that JavaScript passes as plain text works, and anything else is named", function*() {
    assert.strictEqual(yield* tokenOf(Auth.token("abc" as never)), "abc")
    assert.strictEqual(yield* tokenOf(Auth.token(Effect.succeed("abc") as never)), "abc")
    assert.strictEqual(yield* tokenOf(Auth.basic("me", "abc" as never)), "me:abc")
    const oauth2 = yield* Auth.oauth2({ issuerUrl: "https://127.0.0.1:1", clientId: "me", clientSecret: undefined! })
    for (
      const auth of [Auth.token(undefined!), Auth.token(Effect.void as never), Auth.basic("me", undefined!), oauth2]
    ) {
      assert.match(yield* failureOf(auth), /is undefined; it must be a Redacted/)
    }
  })

  test("a token is read from any file encoding, with quotes, prefixes or line breaks", function*(path) {
    const jwt = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJtZSJ9.c2ln-_"
    const wrapped = `${jwt.slice(0, 9)}\n${jwt.slice(9)}`
    const forms = [`"${jwt}"`, `'Bearer ${jwt}'`, `Authorization: bearer ${jwt}`, `token: "${jwt}"`, wrapped]
    for (const bytes of forms.flatMap(savedForms)) {
      writeFileSync(path, bytes)
      assert.strictEqual(yield* tokenOf(yield* Auth.tokenFile(path)), jwt)
      const asUtf8 = Auth.token(Redacted.make(String(bytes)))
      if (bytes.includes(0)) assert.include(yield* failureOf(asUtf8), "the token has a NUL or U+FFFD")
      else assert.strictEqual(yield* tokenOf(asUtf8), jwt)
    }
    assert.strictEqual(yield* tokenOf(Auth.token(Redacted.make("Bearers \"own\" kind"))), "Bearers \"own\" kind")
  })

  test("a file in UTF-16 without a byte order mark, or a secret in Latin-1, is refused by name", function*(path) {
    writeFileSync(path, "S3CRET", "utf16le")
    assert.include(yield* failureOf(yield* Auth.tokenFile(path)), `${path} has a NUL`)
    writeFileSync(path, "S3CRET\u00a0", "latin1")
    assert.include(yield* failureOf(yield* Auth.tokenFile(path)), "has a NUL or U+FFFD")
    writeFileSync(path, JSON.stringify({ client_id: "me", client_secret: "S3CRETé" }), "latin1")
    assert.include(yield* failureOf(yield* Auth.oauth2KeyFile(path)), "client_secret has a NUL or U+FFFD")
  })

  test("the error for a key store of Java asks for PEM", function*(path) {
    writeFileSync(path, Buffer.from("feedfeed0000000200000000", "hex"))
    const tls = yield* Transport.tlsFiles({ ca: path })
    assert.match((yield* Effect.flip(tls)).message, /is binary.*PEM/)
  })

  test("Auth.tokenFile doesn't print a token that was passed in place of a path", function*() {
    assert.include(yield* failureOf(yield* Auth.tokenFile("eyJS3CRET.a.b")), "looks like a secret")
  })

  test("the error for a rejected token hints if the token is empty or looks like a file name", function*() {
    for (const [token, says] of [["\n", "is empty"], ["file:///run/token", "Auth.tokenFile"]]) {
      const { client } = yield* start({ token: "right" }, { auth: Auth.token(Redacted.make(token)) })
      assert.include((yield* Effect.flip(producer(client))).message, says)
    }
  })

  test("Encryption.fromFiles reads PEM keys in any file encoding", function*(path) {
    const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" })
    const keys = yield* Encryption.fromFiles({ privateKeys: { k: path } })
    for (const bytes of pemForms(String(privateKey.export({ type: "sec1", format: "pem" })))) {
      writeFileSync(path, bytes)
      const read = KeyWrap.privateKey(Redacted.value(yield* keys.privateKey("k", {})))
      assert.isTrue(Result.getOrThrow(read).equals(privateKey))
    }
    for (const bytes of pemForms(String(publicKey.export({ type: "spki", format: "pem" })))) {
      if (!bytes.includes(0)) assert.isTrue(Result.getOrThrow(KeyWrap.publicKey(String(bytes))).equals(publicKey))
    }
  })
})

/** Starts an issuer on loopback. Its tokens are t1, t2, ... and last an hour. */
const startIssuer = Effect.gen(function*() {
  const paths: Array<string> = []
  const forms: Array<Record<string, string>> = []
  const state: { answers: "token" | "refusal" | "nothing" } = { answers: "token" }
  const server = createServer(async (request, response) => {
    const body = await text(request)
    paths.push(request.url!)
    if (request.method === "GET") return void response.end(JSON.stringify({ token_endpoint: `${url}/token` }))
    forms.push(Object.fromEntries(new URLSearchParams(body)))
    if (state.answers === "token") {
      response.end(JSON.stringify({ access_token: `t${forms.length}`, expires_in: "3600" }))
    } else if (state.answers === "nothing") server.emit("ignored")
    else {
      const refusal = { error: "access_denied", error_description: `Unknown audience\r\n${secret} ${body}` }
      response.writeHead(403).end(JSON.stringify(refusal))
    }
  })
  const stop = Effect.sync(() => server.close().closeAllConnections())
  yield* Effect.acquireRelease(Effect.promise(() => once(server.listen(0, "127.0.0.1"), "listening")), () => stop)
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const options = { issuerUrl: url, clientId: "me", clientSecret: Redacted.make(secret) }
  return { url, options, paths, forms, state, stop, ignored: Effect.promise(() => once(server, "ignored")) }
})

const keyFile = (fields: object) =>
  JSON.stringify({ type: "sn_service_account", client_id: "me", client_secret: secret, ...fields }, undefined, 2)

describe("OAuth 2", () => {
  test("connections that need an OAuth 2 token concurrently share one request", function*() {
    const { options, paths } = yield* startIssuer
    const auth = yield* Auth.oauth2(options)
    const twenty = Effect.replicateEffect(tokenOf(auth), 20, { concurrency: "unbounded" })
    assert.deepStrictEqual(new Set(yield* twenty), new Set(["t1"]))
    const refused = (yield* auth.data)!
    assert.deepStrictEqual([auth.forget!(refused), auth.forget!(refused)], [true, true], "each may try again")
    assert.deepStrictEqual(new Set(yield* twenty), new Set(["t2"]))
    assert.deepStrictEqual(paths, ["/.well-known/openid-configuration", "/token", "/token"])
  })

  test("interrupting one connection doesn't cancel the token request for the others", function*() {
    const auth = yield* Auth.oauth2((yield* startIssuer).options)
    const [first, second] = yield* Effect.replicateEffect(
      Effect.forkChild(tokenOf(auth), { startImmediately: true }),
      2
    )
    yield* Fiber.interrupt(first)
    assert.strictEqual(yield* Fiber.join(second), "t1")
  })

  test("a silent issuer fails the connection at connectTimeout, and the next connection sends a new request", function*() {
    const { ignored, options, state } = yield* startIssuer
    const { client } = yield* start({ token: "t2" }, { auth: yield* Auth.oauth2(options), connectTimeout: "3 seconds" })
    state.answers = "nothing"
    const creating = yield* Effect.forkChild(Effect.flip(producer(client)))
    yield* ignored
    yield* TestClock.adjust("3 seconds")
    assert.match((yield* Fiber.join(creating)).message, /no credentials .* within 3000 ms/)
    state.answers = "token"
    yield* producer(client)
  })

  test("an unexpired token is still used while the issuer rejects the renewal or is silent", function*() {
    const { ignored, options, state } = yield* startIssuer
    const auth = yield* Auth.oauth2(options)
    yield* auth.data
    yield* TestClock.adjust("55 minutes")
    state.answers = "refusal"
    assert.strictEqual(yield* tokenOf(auth), "t1")
    state.answers = "nothing"
    const waiting = yield* Effect.forkChild(tokenOf(auth))
    yield* ignored
    yield* TestClock.adjust("1 second")
    assert.strictEqual(yield* Fiber.join(waiting), "t1")
    assert.strictEqual(yield* tokenOf(auth), "t1", "without another wait")
    yield* TestClock.adjust("5 minutes")
    state.answers = "refusal"
    assert.include(yield* failureOf(auth), "403")
  })

  test("the error for a rejected token request has the issuer's address and error text", function*() {
    const { options, state, url } = yield* startIssuer
    state.answers = "refusal"
    const plain = yield* HttpClient.HttpClient
    for (const http of [plain, HttpClient.filterStatusOk(plain)]) {
      assert.include(
        yield* failureOf(yield* Effect.provideService(Auth.oauth2(options), HttpClient.HttpClient, http)),
        `${url}/token answered 403 when asked for a token: access_denied: Unknown audience <redacted>`
      )
    }
  })

  test("the error for an unreachable issuer has its URL and the cause", function*() {
    const { options, stop, url } = yield* startIssuer
    yield* stop
    assert.match(yield* failureOf(yield* Auth.oauth2(options)), new RegExp(`${url}.*ECONNREFUSED`))
  })

  test("the well-known path follows the issuer's path, and precedes it for RFC 8414", function*() {
    const { options, paths, url } = yield* startIssuer
    for (const wellKnownPath of [undefined, "/.well-known/oauth-authorization-server"]) {
      yield* (yield* Auth.oauth2({ ...options, issuerUrl: `${url}/realms/a/`, wellKnownPath })).data
    }
    assert.deepStrictEqual(
      [paths[0], paths[2]],
      ["/realms/a/.well-known/openid-configuration", "/.well-known/oauth-authorization-server/realms/a"]
    )
  })

  test(
    "Auth.oauth2KeyFile sends the same request for every form of key file, without empty parameters",
    function*(path) {
      const { forms, url } = yield* startIssuer
      const json = keyFile({ issuer_url: `${url}/` })
      const ask = (file: string | Redacted.Redacted, issuerUrl?: string) =>
        Effect.flatMap(Auth.oauth2KeyFile(file, { audience: "", scope: " ", issuerUrl }), tokenOf)
      for (const bytes of savedForms(json)) {
        writeFileSync(path, bytes)
        yield* ask(path)
        yield* ask(Redacted.make(`data:application/json;base64,${bytes.toString("base64")}`))
      }
      yield* ask(pathToFileURL(path).href)
      yield* ask(`data:application/json,${encodeURIComponent(json)}`)
      yield* ask(keyFile({ issuer_url: "the option wins" }), url)
      assert.deepStrictEqual(
        forms,
        Array.from({ length: 11 }, () => ({ grant_type: "client_credentials", client_id: "me", client_secret: secret }))
      )
    }
  )

  test("Auth.oauth2KeyFile uses a rotated client secret in the next token request", function*(path) {
    const { forms, url } = yield* startIssuer
    const auth = yield* Auth.oauth2KeyFile(path, { issuerUrl: url })
    for (const client_secret of ["old", "new"]) {
      writeFileSync(path, keyFile({ client_secret }))
      yield* auth.data
      yield* TestClock.adjust("1 hour")
    }
    assert.deepStrictEqual(forms.map((form) => form["client_secret"]), ["old", "new"])
  })

  test(
    "the error for a broken key file names the file and field, and a repaired file works without a restart",
    function*(path) {
      const auth = yield* Auth.oauth2KeyFile(path)
      const broken = [
        ["", "is empty"],
        ["[]", "has no text in the field client_id"],
        [`<html>${secret}`, "is not JSON"],
        [keyFile({ client_secret: undefined }), "has no text in the field client_secret"],
        [keyFile({}), "has no text in the field issuer_url"]
      ]
      for (const [contents, says] of broken) {
        writeFileSync(path, contents)
        assert.include(yield* failureOf(auth), `${path} ${says}`)
      }
      rmSync(path)
      assert.include(yield* failureOf(auth), `${path} can't be read: there is no such file`)
      assert.include(yield* failureOf(yield* Auth.oauth2KeyFile(`data:text/plain,${secret}`)), "application/json")
      writeFileSync(path, keyFile({ issuer_url: (yield* startIssuer).url }))
      assert.strictEqual(yield* tokenOf(auth), "t1")
    }
  )

  test("a remote issuer or token endpoint without TLS gets no secret, unless allowInsecure is set", function*() {
    const methods: Array<string> = []
    const answer = {
      issuer: "https://gateway.invalid",
      token_endpoint: "http://issuer.invalid/token",
      access_token: "t",
      token_type: "jwt"
    }
    const inProcess = Effect.provideService(
      HttpClient.HttpClient,
      HttpClient.make((request) => {
        methods.push(request.method)
        return Effect.succeed(HttpClientResponse.fromWeb(request, Response.json(answer)))
      })
    )
    const both = (issuerUrl: string, allowInsecure?: boolean) =>
      inProcess(Effect.all([
        Auth.oauth2({ issuerUrl, allowInsecure, clientId: "me", clientSecret: Redacted.make(secret) }),
        Auth.oauth2KeyFile(keyFile({}), { issuerUrl, allowInsecure })
      ]))
    for (const issuerUrl of ["http://issuer.invalid", "https://issuer.invalid"]) {
      for (const auth of yield* both(issuerUrl)) {
        assert.include(yield* failureOf(auth, "InvalidConfigError"), "write https://, or set allowInsecure")
      }
    }
    assert.notInclude(methods, "POST")
    const { lines, within } = logs()
    const allowed = yield* both("http://issuer.invalid", true)
    assert.deepStrictEqual(yield* within(Effect.forEach(allowed, tokenOf)), ["t", "t"])
    answer.token_endpoint = "https://issuer.invalid/token"
    assert.deepStrictEqual(yield* within(Effect.forEach(yield* both("https://issuer.invalid"), tokenOf)), ["t", "t"])
    assert.deepStrictEqual(lines, [])
  })
})
