/**
 * Service URLs: which are accepted, and how others are rejected without any connection attempt.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import * as ServiceUrl from "../../../src/Client/lookup/serviceUrl.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import { Transport } from "../../../src/Transport.ts"

const parsed = (url: string): ServiceUrl.ServiceUrl => {
  const result = ServiceUrl.parse(url)
  assert.strictEqual(result._tag, "Success", `${url}: ${JSON.stringify(result)}`)
  return (result as Extract<typeof result, { _tag: "Success" }>).success
}

const wrong: ReadonlyArray<unknown> = [
  "",
  " ",
  "invalid",
  "pulsar//x",
  "pulsar:/x",
  "pulsar://",
  "pulsar:///",
  "pulsar+ssl://",
  "http://",
  "ftp://host:8080",
  "http://a,https://b",
  "http://a,pulsar://b",
  "http://a/x,b/y",
  "http://a%b",
  "https://user:s3cret@host",
  "https://host/?token=s3cret",
  "pulsar://host:0",
  "pulsar://host:65536",
  "pulsar://host:-1",
  "pulsar://host:port",
  "pulsar://host:6650,",
  "pulsar://,host:6650",
  "pulsar://host,,other",
  "pulsar://a:b:c",
  "pulsar://a b",
  "pulsar+ssl://a,pulsar://b",
  "pulsar://a;token=s3cret",
  "pulsar://::1",
  "pulsar://[::1",
  "pulsar://host/path",
  "pulsar://host?x=1",
  "pulsar://user:s3cret@host:6650",
  "pulsar://host:6650/?token=s3cret",
  "pulsar://user@host",
  undefined,
  null,
  6650,
  10n,
  Symbol("url"),
  {},
  ["pulsar://host"],
  () => "pulsar://host"
]

describe("ServiceUrl", () => {
  it("parses a service URL's hosts, ports and TLS scheme", () => {
    assert.deepStrictEqual(parsed("pulsar://broker"), { tls: false, hosts: [{ host: "broker", port: 6650 }] })
    assert.deepStrictEqual(parsed("pulsar+ssl://broker"), { tls: true, hosts: [{ host: "broker", port: 6651 }] })
    assert.deepStrictEqual(parsed("  pulsar://broker:1/ "), { tls: false, hosts: [{ host: "broker", port: 1 }] })
    assert.deepStrictEqual(parsed("pulsar://[::1]:65535,[fe80::1]"), {
      tls: false,
      hosts: [{ host: "::1", port: 65535 }, { host: "fe80::1", port: 6650 }]
    })
  })

  it("parses a comma-separated service URL as several hosts, each with its own or the default port", () => {
    assert.deepStrictEqual(parsed("pulsar+ssl://a:1,b,127.0.0.1:3").hosts, [
      { host: "a", port: 1 },
      { host: "b", port: 6651 },
      { host: "127.0.0.1", port: 3 }
    ])
  })

  it("parses the hosts and the path of an http:// or https:// URL", () => {
    assert.deepStrictEqual(parsed("http://a/"), { tls: false, hosts: [{ host: "a", port: 80 }], webPath: "" })
    assert.deepStrictEqual(parsed("HTTPS://a:8443,[::1]/pulsar/admin/v2/"), {
      tls: true,
      hosts: [{ host: "a", port: 8443 }, { host: "::1", port: 443 }],
      webPath: "/pulsar"
    })
  })

  it.each([
    "pulsar://a:1, b:2\r\n",
    "\ufeff\"pulsar://a:1,b:2\"",
    "' pulsar://a:1 , b:2 '",
    "\"pulsar://a:1\", \"pulsar://b:2\"",
    "PULSAR://a:1/,pulsar://b:2/",
    "pulsar://a:1;b:2"
  ])("parses the sloppy service URL %j", (url) => {
    assert.deepStrictEqual(parsed(url), { tls: false, hosts: [{ host: "a", port: 1 }, { host: "b", port: 2 }] })
  })

  it.each(wrong.map((url) => [String(url), url]))(
    "rejects the service URL %s with a one-line message that has no secret",
    (_, url) => {
      const result = ServiceUrl.parse(url as string)
      assert.strictEqual(result._tag, "Failure")
      if (result._tag === "Success") return
      assert.match(result.failure, /service URL/)
      assert.notInclude(result.failure, "\n")
      assert.notInclude(result.failure, "s3cret")
    }
  )

  it.effect.each(wrong)(
    "PulsarClient.make fails with InvalidConfigError for an invalid service URL, without connecting",
    (url) =>
      Effect.gen(function*() {
        let dialled = 0
        const error = yield* PulsarClient.make({ serviceUrl: url as string }).pipe(
          Effect.provideService(Transport, {
            connect: () => {
              dialled++
              return Effect.never
            }
          }),
          Effect.flip
        )
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
        assert.isFalse(error.isRetryable)
        assert.strictEqual(dialled, 0)
      })
  )

  it.prop("parsing a service URL never throws", [Schema.String], ([text]) => {
    for (const url of [text, `pulsar://${text}`, `pulsar+ssl://h:${text}`]) {
      const result = ServiceUrl.parse(url)
      if (result._tag === "Success") {
        for (const { host, port } of result.success.hosts) assert.isTrue(host.length > 0 && port > 0 && port < 65536)
      }
    }
  })

  it("a formatted address parses back to the same host and port", () => {
    for (const address of [{ host: "broker-1.example", port: 6650 }, { host: "::1", port: 7 }]) {
      assert.deepStrictEqual(parsed(`pulsar://${ServiceUrl.format(address)}`).hosts, [address])
    }
  })
})
