/** Input as people type it, credentials, terminals, and the round trip of a message through JSON. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Result, Schema, Stream } from "effect"
import { spawnSync } from "node:child_process"
import { once } from "node:events"
import * as Fs from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { join } from "node:path"
import { usualAdminUrl } from "../../../src/cli/client.ts"
import { normalize } from "../../../src/cli/input/argv.ts"
import { parseDuration, parsePosition, parseSize } from "../../../src/cli/input/values.ts"
import { type Copy, makeCopier } from "../../../src/cli/messages/copies.ts"
import { contentOf, fieldsOf, makeLineReader } from "../../../src/cli/messages/jsonLine.ts"
import { forTerminal } from "../../../src/cli/messages/printer.ts"
import { openReader } from "../../../src/cli/messages/reading.ts"
import { acknowledgedBy } from "../../../src/cli/subscriptions/backlog.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { makeTlsFiles } from "../../pulsar/tls.ts"
import { until } from "../../support/eventually.ts"
import { isMissing, lacksOpenssl } from "../../support/skipping.ts"
import { assertFailure, begin, folder, jsonLines, run, runOk, start } from "../runCli.ts"

describe("values", () => {
  it("sizes are parsed", () => {
    assert.deepStrictEqual(["100", "5MB", "5 mib", "1.5KB", "2k", "3 bytes"].map(parseSize), [
      100,
      5e6,
      5 << 20,
      1500,
      2000,
      3
    ])
    for (const text of ["", "big", "-1", "1.5", "1,5MB", "1e3"]) assert.isUndefined(parseSize(text), text)
  })

  it("durations are parsed", () => {
    assert.deepStrictEqual(["500ms", "5s", "1h30m", "2 days", "1.5 min"].map(parseDuration), [
      500,
      5000,
      54e5,
      1728e5,
      9e4
    ])
    for (const text of ["", "5", "3M", "1h30", "-5s", "1,5h", "2 months"]) assert.isUndefined(parseDuration(text), text)
  })

  it("positions are parsed", () => {
    const nine = Date.UTC(2026, 0, 31, 9)
    const parse = (text: string) => parsePosition(text, nine + 72e5)
    for (
      const text of ["2h", "2 hours ago", "2026-01-31T09:00Z", "2026-01-31 10:00:00+01:00", `${nine}`, `${nine / 1000}`]
    ) {
      assert.deepStrictEqual(parse(text), new Date(nine), text)
    }
    for (const id of ["12:3:-1", "12:3:0:7", "12:1:-1;12:3:-1"]) assert.strictEqual(`${parse(id)}`, id)
    assert.strictEqual(parse("Earliest"), "earliest")
    for (const text of ["12:30", "12:30:00", "2026-02-30", "01/02/2026", "5", ""]) assert.isUndefined(parse(text), text)
  })

  it.each([
    ["consume t -n1 -sme -t Shared --position Earliest", "consume t -n=1 -s=me -t=shared --position=earliest"],
    ["consume t --type=KeyShared", "consume t --type=key_shared"],
    ["--token SECRET produce t -- -n1", "produce t --token=SECRET -- -n1"],
    ["produce t -m Shared --key=-n1", "produce t -m Shared --key=-n1"],
    ["letters --json dlq", "letters list --json dlq"],
    ["letters drop", "letters list drop"],
    ["letters drop dlq", "letters drop dlq"],
    ["letters --url u resend dlq", "letters resend dlq --url=u"]
  ])("%s", (typed, read) => assert.strictEqual(normalize(typed.split(" ")).join(" "), read))

  it("the admin API is guessed for the usual ports only", () =>
    assert.deepStrictEqual(
      ["pulsar://a,b:6650", "pulsar+ssl://a", "pulsar://a:16650"].map(usualAdminUrl),
      ["http://a:8080,b:8080", "https://a:8443", undefined]
    ))

  it("a cursor shows which entries are acknowledged", () => {
    const { has } = acknowledgedBy({
      markDeletePosition: "5:0",
      individuallyDeletedMessages: "[(5:1..5:3],(9:-1..9:0]]"
    })
    const of = (ledgerId: bigint) => [0n, 1n, 2n, 3n, 4n].filter((entryId) => has({ ledgerId, entryId }))
    assert.deepStrictEqual([of(5n), of(9n)], [[0n, 2n, 3n], [0n]])
  })

  it("a terminal gets no binary data and no escape sequence", () => {
    assert.match(`${forTerminal(Buffer.from([0xff, 1]))}`, /^<2 B of binary data/)
    assert.strictEqual(`${forTerminal(Buffer.from("ü\x1b[2J"))}`, "ü\\x1b[2J")
  })
})

describe("JSON lines", () => {
  const TextOrBytes = Schema.Union([Schema.String, Schema.Uint8Array])
  const Sent = Schema.Struct({
    payload: Schema.NullOr(TextOrBytes),
    key: Schema.UndefinedOr(TextOrBytes),
    orderingKey: Schema.UndefinedOr(Schema.Uint8Array),
    properties: Schema.Array(Schema.Tuple([Schema.Union([Schema.String, Schema.Literal("__proto__")]), Schema.String])),
    eventTime: Schema.UndefinedOr(Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })))
  })

  const through = Effect.fnUntraced(function*(topic: string, copies: ReadonlyArray<Copy>) {
    yield* (yield* makeCopier({ sending: "auto" }))(topic, copies)
    return yield* Stream.runCollect((yield* openReader({ topic, timeout: 10 }, "earliest")).messagesToEnd)
  })

  it.effect.prop(
    "a topic is exported as JSON lines and imported again, byte for byte",
    { sent: Schema.NonEmptyArray(Sent) },
    ({ sent }) =>
      Effect.gen(function*() {
        const first = yield* through(
          "first",
          sent.map(({ payload, properties, ...fields }) => ({
            payload: payload === null ? null : Buffer.from(payload),
            schema: undefined,
            fields: { ...fields, properties: Object.fromEntries(properties) }
          }))
        )
        const lines = first.map((one) =>
          Buffer.from(JSON.stringify({ ...fieldsOf(one, undefined), ...contentOf(one.payload) }))
        )
        const second = yield* through("second", lines.map(makeLineReader()).map(Result.getOrThrow))
        const fields = (all: typeof first) =>
          all.map((one) => [one.payload, one.sentKey, one.orderingKey, Object.entries(one.properties), one.eventTime])
        assert.lengthOf(second, sent.length)
        assert.deepStrictEqual(fields(second), fields(first))
      }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()))
  )

  it.each([
    `{"id":1}`,
    `{"base64":"a*b="}`,
    `{"text":"a","base64":""}`,
    `{"text":"","eventTime":"x"}`,
    `{"text":1}`,
    "[",
    "null"
  ])(
    "%s is refused",
    (line) => assert.strictEqual(makeLineReader()(Buffer.from(line))._tag, "Failure")
  )
})

const windowsFile = (path: string, text: string): string => {
  Fs.writeFileSync(path, `\ufeff${text.replaceAll("\n", "\r\n")}\r\n`, "utf16le")
  return path
}

describe("the command", () => {
  it.live("sends empty input with a warning, but not with a key or --no-empty", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const args = ["produce", "t", "--url", broker.serviceUrl]
      const { code, stderr } = yield* run(args)
      assert.match(stderr, /^effect-pulsar: warn: standard input is empty, so an empty message is sent.*\n$/)
      assertFailure(yield* run([...args, "--no-empty"]), 1, /standard input is empty, so nothing was sent/)
      assertFailure(yield* run([...args, "--key", "k"]), 1, /delete the key on purpose pass --message "" --key k\n/)
      assert.deepStrictEqual([code, broker.entries("t").map(({ payload }) => payload.length)], [0, [0]])
    }))

  it.live("consumes a missing topic with a warning", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const running = yield* begin(["consume", "t", "-s", "s", "-n1", "--url", broker.serviceUrl])
      yield* Effect.raceFirst(broker.received("FLOW"), running.ended)
      broker.publishRaw("t", {}, "x")
      const { code, stderr, stdout } = yield* running.ended
      assert.match(stderr, /^effect-pulsar: warn: t did not exist and was created.*\n$/)
      assert.deepStrictEqual([code, `${stdout}`], [0, "x\n"])
    }))

  it.live("refuses --json beside another input, and names --summary", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      for (const other of [["--message", "x"], ["--file", import.meta.filename], ["--lines"]]) {
        const { code, stderr } = yield* run(["produce", "t", "--json", ...other, "--url", broker.serviceUrl], {
          stdin: "x"
        })
        assert.strictEqual(code, 2)
        assert.include(stderr, "write --summary")
      }
      assert.isEmpty(broker.commands)
    }))

  it.live("stops at a line whose deliverAt is no time", () =>
    Effect.gen(function*() {
      const url = ["--url", (yield* TestBroker.make()).serviceUrl]
      const linesOf = (...times: ReadonlyArray<unknown>) =>
        times.map((deliverAt) => JSON.stringify({ text: "a", deliverAt })).join("\n")
      for (const wrong of ["next week", "", -1, 1e300, true, { day: 1 }, []]) {
        const { code, stderr } = yield* run(["produce", "t", "--json", ...url], { stdin: linesOf(wrong) })
        assert.strictEqual(code, 1)
        assert.match(stderr, /line 1.*deliverAt is not a time like/)
      }
      const time = "2062-12-25T00:00:00.000Z"
      yield* runOk(["produce", "t", "--json", ...url], { stdin: linesOf(null, 60_000, time) })
      const sent = jsonLines(yield* runOk(["read", "t", "--json", ...url])).map(({ deliverAt }) => deliverAt)
      assert.deepStrictEqual(sent, [undefined, undefined, time])
    }))

  it.live("skips blank lines, warns of unknown fields and carriage returns, and names a wrong line", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const args = ["produce", "t", "--url", broker.serviceUrl]
      const stdin = `{"text":"a","propertys":{},"size":1}\n \t\n{"text":"b"},\n{"text":"c"}`
      const { code, stderr } = yield* run([...args, "--json"], { stdin })
      assert.match(stderr, /^.*not sent: propertys\n.*line 3: each line must be one JSON object.*before it are sent\n$/)
      assert.deepStrictEqual([code, broker.stats("t").msgInCounter], [1, 1])
      assert.match(
        (yield* run([...args, "--lines"], { stdin: "a\rb\r" })).stderr,
        /warn: a line holds carriage returns/
      )
    }))

  it.live("accepts --token before the command, and prints no token that follows a mistyped flag", () =>
    Effect.gen(function*() {
      const { serviceUrl } = yield* TestBroker.make({ token: "SECRET" })
      yield* runOk(["--token", "SECRET", "produce", "t", "-mx", "--url", serviceUrl, "--timeout", "15s"])
      assertFailure(yield* run(["--tokn", "SECRET", "produce", "t"]), 2, /^(?!.*SECRET).*no flag --tokn/)
      for (const command of ["produce t", "produce -mx", "read", "consume t -ss", "stats"]) {
        for (
          const typed of ["--token Bearer SECRET/x", "-token SECRET", "-token=SECRET", "-oauth2-client-secret=SECRET"]
        ) {
          for (const line of [`${command} ${typed}`, `${typed} ${command}`]) {
            assertFailure(yield* run(line.split(" ")), 2, /^(?!.*SECRET).*(word Bearer|no flag)/)
          }
        }
      }
    }))

  it.live("does not use the environment's admin API for another --url", () =>
    Effect.gen(function*() {
      const [usual, other] = [yield* TestBroker.make({ adminPort: 0 }), yield* TestBroker.make()]
      const env = { PULSAR_URL: usual.serviceUrl, PULSAR_ADMIN_URL: usual.adminUrl! }
      assertFailure(yield* run(["topics", "--url", other.serviceUrl], { env }), 2, /pass --admin-url/)
    }))

  it.live("logs in with OAuth 2, at the broker and at the admin API", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ token: "issued", adminPort: 0 })
      const bodies: Array<string> = []
      const server = createServer(async (request, response) => {
        bodies.push((await request.toArray()).join(""))
        response.end(JSON.stringify({ token_endpoint: `${issuer}/token`, access_token: "issued", expires_in: 600 }))
      })
      yield* Effect.addFinalizer(() => Effect.sync(() => server.close()))
      yield* Effect.promise(() => once(server.listen(0, "127.0.0.1"), "listening"))
      const issuer: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
      const key = windowsFile(
        join(yield* folder, "key.json"),
        JSON.stringify({ client_id: "a", client_secret: "b", issuer_url: issuer })
      )
      const env = {
        PULSAR_URL: broker.serviceUrl,
        PULSAR_ADMIN_URL: broker.adminUrl!,
        PULSAR_OAUTH2_CLIENT_SECRET: "b"
      }
      yield* runOk(["produce", "t", "-m", "x", "--oauth2-key-file", key], { env })
      const listed = yield* runOk(["topics", "--oauth2-issuer", issuer, "--oauth2-client-id", "a"], { env })
      assert.strictEqual(`${listed}`, "persistent://public/default/t\n")
      // The flag that an issuer without TLS needs on another machine is no mistake beside a broker without TLS.
      for (const command of [["read", "t"], ["topics"]]) {
        yield* runOk([...command, "--oauth2-key-file", key, "--allow-insecure"], { env })
        assertFailure(yield* run([...command, "--token", "issued", "--allow-insecure"], { env }), 2, /needs TLS/)
      }
      const config = windowsFile(
        `${key}.conf`,
        [
          `brokerServiceUrl=${broker.serviceUrl}`,
          `webServiceUrl=${broker.adminUrl}`,
          "authPlugin=org.apache.pulsar.client.impl.auth.oauth2.AuthenticationOAuth2",
          `authParams=${JSON.stringify({ privateKey: `file://${key}`, issuerUrl: issuer, audience: "urn:shop" })}`
        ].join("\n")
      )
      assert.strictEqual(`${yield* runOk(["topics", "--config", config])}`, `${listed}`)
      assert.strictEqual(`${yield* runOk(["read", "t", "--config", config])}`, "x\n")
      assert.include(Object.fromEntries(new URLSearchParams(bodies.at(-1))), { audience: "urn:shop", client_id: "a" })
      assertFailure(
        yield* run(["topics", "--oauth2-key-file", `${key}x`], { env }),
        1,
        /no such file; check --oauth2-key-file/
      )
    }))

  it.live.skipIf(lacksOpenssl())(
    "reads a token, certificates and a key that Notepad saved",
    () =>
      Effect.gen(function*() {
        const dir = yield* folder
        const files = yield* Effect.promise(() => makeTlsFiles(dir))
        const read = (file: string) => Fs.readFileSync(file, "utf8")
        const resaved = (file: string) => windowsFile(`${file}.txt`, read(file))
        const tls = { cert: read(files.serverCertFile), key: read(files.serverKeyFile), clientCa: read(files.caFile) }
        const broker = yield* TestBroker.make({ token: "right", tls })
        const args = [
          ...["produce", "t", "-m", "x", "--url", broker.tlsServiceUrl!, "--ca", resaved(files.caFile)],
          ...[
            "--token-file",
            windowsFile(join(dir, "token"), `"Bearer right"`),
            "--cert",
            resaved(files.clientCertFile)
          ]
        ]
        yield* runOk([...args, "--cert-key", resaved(files.clientKeyFile)])
        const config = windowsFile(
          join(dir, "client.conf"),
          [
            `brokerServiceUrl=${broker.tlsServiceUrl}`,
            "authPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
            `authParams=file://${join(dir, "token")}`,
            `tlsTrustCertsFilePath=${files.caFile}`,
            `tlsCertificateFilePath=${files.clientCertFile}`,
            `tlsKeyFilePath=${files.clientKeyFile}`
          ].join("\n")
        )
        yield* runOk(["produce", "t", "-m", "x", "--config", config])
        assertFailure(
          yield* run([...args, "--cert-key", files.serverKeyFile]),
          1,
          /--cert-key is not the key of .* --cert/
        )
      })
  )

  it.live.skipIf(isMissing(spawnSync("script", ["--version"]).status === 0, "a terminal needs `script` of util-linux"))(
    "asks on a terminal, and top gives the screen back",
    () =>
      Effect.gen(function*() {
        const broker = yield* TestBroker.make({ adminPort: 0 })
        broker.createSubscription("t", "s", "earliest")
        broker.publishRaw("t", {}, "x")
        // On Windows, process.kill calls no listener.
        const env = { NODE_OPTIONS: "--import=data:text/javascript,process.kill=()=>process.reallyExit(1)" }
        const type = Effect.fnUntraced(function*(args: ReadonlyArray<string>, after: string, keys: string) {
          const running = yield* start([...args, "--admin-url", broker.adminUrl!], { env, terminal: true, open: true })
          yield* until(() => running.written().includes(after))
          running.process.stdin!.write(keys)
          return yield* running.ended
        })
        for (const [key, expected] of [["\x03", 130], ["q", 0]] as const) {
          const { code, stdout } = yield* type(["top"], "no consumer", key)
          assert.deepStrictEqual([code, `${stdout}`.includes("\x1b[?1049l")], [expected, true])
        }
        for (const [keys, left] of [["\n", 1], ["y\n", 0]] as const) {
          const { code } = yield* type(["skip", "t", "-s", "s", "--all"], "[y/N]", keys)
          assert.deepStrictEqual([code, broker.backlog("t", "s")], [left, left])
        }
      })
  )

  it.live("acknowledges no letter whose copy has no receipt, and resends no part of a message", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0 })
      broker.createSubscription("t", "s", "earliest")
      broker.createSubscription("dlq", "keep", "earliest")
      const origin = { key: "REAL_TOPIC", value: "t" }
      broker.publishRaw("dlq", { properties: [origin] }, "whole")
      broker.publishRaw("dlq", { properties: [origin, { key: "INCOMPLETE_REASON", value: "expired" }] }, "part")
      const resend = run([
        "letters",
        "resend",
        "dlq",
        "-y",
        "--url",
        broker.serviceUrl,
        "--admin-url",
        broker.adminUrl!
      ])
      broker.on("SEND", 1, TestBroker.replyError("NotAllowedError", "refused"))
      assert.match((yield* resend).stderr, /0 of 1 letters were resent/)
      assert.strictEqual(broker.backlog("dlq", "keep"), 2)
      const { code, stderr } = yield* resend
      assert.match(stderr, /only a part of a chunked message/)
      assert.deepStrictEqual([code, broker.backlog("dlq", "keep"), broker.entries("t").length], [1, 1, 1])
    }))
})
