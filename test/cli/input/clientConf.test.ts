/** Pulsar's `client.conf`, as people save it, and which source of a setting wins. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Result } from "effect"
import { mkdirSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { parseProperties, variablesOf } from "../../../src/cli/input/clientConf.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertFailure, folder, run, runOk } from "../runCli.ts"

describe("client.conf", () => {
  it("has the syntax of Java's properties", () => {
    const lines = [
      "# a=comment \\",
      "  ! b=comment",
      "a = 1",
      "b:pulsar\\://host\\:6650",
      "c   2 3",
      "d={\"x\": \\",
      "    \"\\u00e4\"}",
      "e=C:\\\\certs\\\\",
      "f",
      "a=last"
    ]
    for (const end of ["\n", "\r\n", "\r"]) {
      assert.deepStrictEqual(Object.fromEntries(parseProperties(lines.join(end))), {
        a: "last",
        b: "pulsar://host:6650",
        c: "2 3",
        d: "{\"x\": \"ä\"}",
        e: "C:\\certs\\",
        f: ""
      })
    }
  })

  const withLogin = (plugin: string, params: string) =>
    variablesOf(
      `webServiceUrl=http://h:8080/\nauthPlugin=org.apache.pulsar.client.impl.auth.${plugin}\nauthParams=${params}`
    )

  it.each([
    ["AuthenticationToken", "file:///a/token", { PULSAR_TOKEN: "file:///a/token" }],
    ["AuthenticationToken", "{\"token\":\"abc\"}", { PULSAR_TOKEN: "abc" }],
    ["AuthenticationTls", "tlsCertFile:/a.pem, tlsKeyFile:/b.pem", {
      PULSAR_CERT_FILE: "/a.pem",
      PULSAR_CERT_KEY_FILE: "/b.pem"
    }],
    ["AuthenticationBasic", "{\"userId\":\"u\",\"password\":\"p:q\"}", { PULSAR_BASIC_AUTH: "u:p:q" }],
    ["oauth2.AuthenticationOAuth2", "{\"privateKey\":\"file:///k.json\",\"audience\":\"urn:x\"}", {
      PULSAR_OAUTH2_KEY_FILE: "file:///k.json",
      PULSAR_OAUTH2_AUDIENCE: "urn:x"
    }]
  ])("gives the credentials of %s with %s", (plugin, params, expected) => {
    assert.deepInclude(Result.getOrThrow(withLogin(plugin, params)), expected)
  })

  it("unsupported settings are refused without showing a secret", () => {
    const failures = [
      withLogin("AuthenticationAthenz", "SECRET"),
      withLogin("AuthenticationToken", "{SECRET"),
      withLogin("AuthenticationBasic", "{\"password\":\"SECRET\"}"),
      variablesOf("webServiceUrl=http://h\nuseKeyStoreTls=true"),
      variablesOf("webServiceUrl=http://h\nproxyServiceUrl=pulsar+ssl://p"),
      variablesOf("SECRET")
    ].map((result) => Result.getOrThrow(Result.flip(result)))
    assert.notInclude(failures.join(), "SECRET")
  })

  it.live("a comment after a value is named with its file and line, and stops only a command that needs the value", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ adminPort: 0 })
      broker.publishRaw("t", {}, "a")
      const file = join(yield* folder, "client.conf")
      writeFileSync(file, `# test\nbrokerServiceUrl=${broker.serviceUrl}\nwebServiceUrl=${broker.adminUrl} # admin`)
      const { stderr } = yield* run(["topics", "--config", file])
      assert.match(stderr, /line 3 of .*client.conf has a #.*\n.*webServiceUrl in line 3 of .*client.conf/)
      assert.notInclude(stderr, "--admin-url")
      assert.strictEqual(String((yield* run(["read", "t", "--config", file])).stdout), "a\n")
      writeFileSync(file, `brokerServiceUrl=${broker.serviceUrl} # broker`)
      assert.match((yield* run(["read", "t", "--config", file])).stderr, /check brokerServiceUrl in line 1 of/)
    }))

  it.live("replaces all environment variables, but PULSAR_URL wins over PULSAR_CLIENT_CONF", () =>
    Effect.gen(function*() {
      const [ofFile, ofVariable] = [yield* TestBroker.make({ adminPort: 0 }), yield* TestBroker.make()]
      ofFile.publishRaw("t", {}, "file")
      ofVariable.publishRaw("t", {}, "variable")
      const home = yield* folder
      const file = join(home, "effect-pulsar", "prod.conf")
      mkdirSync(join(home, "effect-pulsar"))
      const text =
        `\ufeffbrokerServiceUrl = ${ofFile.serviceUrl}/ \r\nwebServiceUrl=${ofFile.adminUrl}/\r\ntlsAllowInsecureConnection=true\r\n`
      writeFileSync(file, text, "utf16le")
      const env = { XDG_CONFIG_HOME: home, PULSAR_CLIENT_CONF: file }
      const both = { ...env, PULSAR_URL: ofVariable.serviceUrl }
      const outputs = yield* Effect.all([
        runOk(["--config", file, "read", "t"], { env: { ...both, PULSAR_TOKEN: "of the other cluster" } }),
        runOk(["read", "t"], { env: both }),
        runOk(["read", "t"], { env }),
        runOk(["topics", "--context", "prod"], { env: both })
      ], { concurrency: 2 })
      assert.deepStrictEqual(outputs.map(String), ["file\n", "variable\n", "file\n", "persistent://public/default/t\n"])
      const logins = ofFile.commands.flatMap(({ command }) => command.connect ?? [])
      assert.deepStrictEqual(logins.map(({ authData }) => authData.length), [0, 0])
      assertFailure(yield* run(["read", "t", "--context", "prd"], { env }), 2, /no context prd, only prod/)
    }))
})
