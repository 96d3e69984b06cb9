/**
 * Gives a marked secret to everything that takes one, prints all that comes back, and looks for the mark.
 */
import { NodeFileSystem } from "@effect/platform-node"
import { assert, describe, it } from "@effect/vitest"
import { Effect, Record } from "effect"
import { FetchHttpClient } from "effect/http"
import { globSync, readFileSync } from "node:fs"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as Cli from "../cli/runCli.ts"
import { lacksOpenssl } from "../support/skipping.ts"
import { findTakers } from "./takers.ts"
import { usesIn } from "./uses.ts"
import { makeWitness } from "./witness.ts"
import { makeWorld, secret } from "./world.ts"

/** The flags and variables in the command line's sources that are `Redacted`, or whose names suggest a secret. */
const secretSettings = (): Array<string> => {
  const source = globSync(`${import.meta.dirname}/../../src/cli/**/*.ts`).map((file) => readFileSync(file, "utf8"))
    .join()
  return Array.from(source.matchAll(/(?:Flag\.\w+|\btext)\(\s*"([a-z][\w-]*)"|"([A-Z]+_\w+)"/g))
    .filter(([text]) =>
      /Redacted|secret|passw|passphrase|token(?!.endpoint)|auth"|[-_]key(.file)?"|headers|conf(ig)?"/i.test(text)
    )
    .map(([, flag, variable]) => variable ?? `--${flag}`)
}

describe.skipIf(lacksOpenssl())("secrets", () => {
  it("the search finds a secret as text, bytes and Base64", () => {
    const bytes = Buffer.from(`me:${secret}`)
    const base64 = ["", "a", "ab"].map((before) => btoa(`${before}${secret}!`))
    for (const form of [secret, bytes, Uint8Array.from(bytes), ...base64]) {
      const { leaks, see } = makeWitness([secret])
      see({ data: Effect.succeed(form) })
      assert.includeMembers(Array.from(leaks, (leak) => leak.split(":")[0]), ["inspect", "JSON"])
    }
  })

  it.live("every public function that takes a secret has a use in uses.ts", () =>
    Effect.map(makeWorld, (world) =>
      assert.deepStrictEqual(
        Record.map(usesIn(world), ([secrets]) => secrets),
        Record.map(findTakers(), (secrets) => secrets.join(" "))
      )))

  it.live("no value, error, log line, span or event shows a secret", () =>
    Effect.gen(function*() {
      const world = yield* makeWorld
      const found: Array<string> = []
      for (const [name, [, use]] of Object.entries(usesIn(world))) {
        yield* Effect.catchCause(world.watch(use), (cause) => Effect.die(`the use of ${name} failed: ${cause}`))
        found.push(...Array.from(world.leaks, (leak) => `${name}, by ${leak}`).slice(0, 1))
        world.leaks.clear()
      }
      assert.deepStrictEqual(found, [])
    }).pipe(Effect.provide([NodeTransport.layer, NodeFileSystem.layer, FetchHttpClient.layer])))

  it.live("the command line shows no secret of any flag or variable", () =>
    Effect.gen(function*() {
      const { broker, cert, fileOf, key, leaks, refusing, see, tlsWeb, web } = yield* makeWorld
      const given = new Set<string>()
      const run = (command: string, settings: Readonly<Record<string, string>>) => {
        Object.keys(settings).forEach((name) => given.add(name))
        const flags = Object.entries(settings).filter(([name]) => name.startsWith("--")).map((flag) => flag.join("="))
        return Effect.map(
          Cli.run([...command.split(" "), "--verbose", ...flags], { env: settings }),
          (ended) => see({ ...ended, stdout: `${ended.stdout}` })
        )
      }
      const produce = "produce t --message text"
      const certFile = fileOf(cert)
      const keyJson = JSON.stringify({ client_id: "me", client_secret: secret })
      const keys = [fileOf(key), fileOf(key.slice(0, 150)), key]
      const issuer = { "--oauth2-token-endpoint": `${web}/token` }
      const confs = [secret, `{"token":"${secret}`].map((params) =>
        fileOf(`brokerServiceUrl=${broker.serviceUrl}\nauthPlugin=AuthenticationToken\nauthParams=${params}`)
      )
      // The first value is right, and the others are mistakes.
      const logins: ReadonlyArray<[flag: string, variable: string, values: Array<string>, others?: object]> = [
        ["--token", "PULSAR_TOKEN", [secret]],
        ["--token-file", "PULSAR_TOKEN_FILE", [fileOf(secret), `eyJ${secret}`]],
        ["--basic-auth", "PULSAR_BASIC_AUTH", [`me:${secret}`, secret]],
        ["--oauth2-key-file", "PULSAR_OAUTH2_KEY_FILE", [fileOf(keyJson), keyJson.slice(0, -1)], issuer],
        ["--oauth2-client-secret", "PULSAR_OAUTH2_CLIENT_SECRET", [secret], { ...issuer, "--oauth2-client-id": "me" }],
        ["--oauth2-cert-key", "PULSAR_OAUTH2_CERT_KEY_FILE", keys, {
          "--oauth2-token-endpoint": `${tlsWeb}/token`,
          "--oauth2-client-id": "me",
          "--oauth2-ca": certFile,
          PULSAR_OAUTH2_CERT_FILE: certFile
        }],
        ["--cert-key", "PULSAR_CERT_KEY_FILE", keys, {
          "--url": broker.tlsServiceUrl,
          "--ca": certFile,
          PULSAR_CERT_FILE: certFile
        }],
        ["--config", "PULSAR_CLIENT_CONF", confs]
      ]
      for (const [flag, variable, [right, ...wrong], others] of logins) {
        for (const name of [flag, variable]) {
          const settings = { "--url": broker.serviceUrl, ...others, [name]: right }
          const { code, stderr } = yield* run(produce, settings)
          assert.strictEqual(code, 0, `${name}: ${stderr}`)
          yield* run(produce, { ...settings, "--url": refusing.serviceUrl })
          yield* run("topics", { ...settings, "--admin-url": web })
          for (const value of wrong) yield* run(produce, { ...settings, [name]: value })
        }
        yield* run(produce, { [`${flag}x`]: right })
      }
      for (const start of ["--token JWT", "--basic-auth me", "--basic-auth=me", "--oauth2-client-secret two"]) {
        assert.include((yield* run(`topics public/default ${start} ${secret}`, {})).stderr, "is not expected here")
      }
      for (
        const [line, words] of [
          [`x-amz-server-side-encryption-customer-key: ${secret}`, "AccessDenied"],
          [secret, "line 1"]
        ]
      ) {
        const { stderr } = yield* run("claim orphans t", {
          "--url": broker.serviceUrl,
          "--store": `${web}/bucket`,
          "--store-headers": fileOf(line),
          AWS_ACCESS_KEY_ID: "me",
          AWS_SECRET_ACCESS_KEY: secret,
          AWS_SESSION_TOKEN: secret
        })
        assert.include(stderr, words)
      }
      assert.deepStrictEqual([...leaks], [])
      assert.includeMembers(secretSettings(), ["--token", "PULSAR_TOKEN"])
      assert.deepStrictEqual(secretSettings().filter((name) => !given.has(name)), [])
    }))
})
