/** The environment's credentials belong to the environment's cluster. */
import { it } from "@effect/vitest"
import { Effect } from "effect"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertFailure, folder, run, runOk } from "../runCli.ts"

it.live("a flag that names another cluster sends it no credentials of the environment", () =>
  Effect.gen(function*() {
    // Both take the token, so a command that succeeds on the other one has sent it.
    const [usual, other] = yield* Effect.replicateEffect(TestBroker.make({ token: "secret", adminPort: 0 }), 2)
    for (const broker of [usual, other]) broker.createTopic("t")
    const env = { PULSAR_URL: usual.serviceUrl, PULSAR_ADMIN_URL: usual.adminUrl!, PULSAR_TOKEN: "secret" }
    const file = join(yield* folder, "token")
    writeFileSync(file, "secret")
    const commandsOn = ({ adminUrl, serviceUrl }: TestBroker.TestBroker) => [
      ["read", "t", "--url", serviceUrl],
      ["topics", "--admin-url", adminUrl!],
      ["topics", "--url", serviceUrl, "--admin-url", adminUrl!]
    ]
    for (const args of commandsOn(other)) {
      assertFailure(yield* run(args, { env }), 1, /the environment's credentials are ignored.*--token-file/)
      yield* runOk([...args, "--token-file", file], { env })
      yield* runOk(args, { env: { ...env, PULSAR_URL: other.serviceUrl, PULSAR_ADMIN_URL: other.adminUrl! } })
      yield* runOk(args, { env: { PULSAR_TOKEN: "secret" } })
    }
    for (const args of commandsOn(usual)) yield* runOk(args, { env })

    const [url, adminUrl] = [`${usual.serviceUrl.toUpperCase()}/`, `${usual.adminUrl}/admin/v2/`]
    for (const args of [["read", "t", "--url", url], ["topics", "--url", url], ["topics", "--admin-url", adminUrl]]) {
      yield* runOk(args, { env })
    }
  }))
