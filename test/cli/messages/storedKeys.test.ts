/** The commands of the changelog's security notices list the keys that a topic holds, and show no value. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { execFileSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { z } from "zod"
import { Codec, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import * as NodeTransport from "../../../src/NodeTransport.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { findProgram } from "../../servers/process.ts"
import { isMissing } from "../../support/skipping.ts"
import { runOk } from "../runCli.ts"

const changelog = readFileSync(`${import.meta.dirname}/../../../CHANGELOG.md`, "utf8")
const commands = [...changelog.matchAll(/^effect-pulsar (read orders .*?) \| (jq .*)$/gm)]

const user = { id: "secret-1", passwordHash: "secret-2", calls: [{ headers: { authorization: "secret-3" } }] }
const definition = { type: "record", name: "User", fields: [{ name: "id", type: "string" }] }

describe.skipIf(isMissing(findProgram("jq", []), "The changelog's commands need jq (Debian: apt-get install jq)"))(
  "the changelog's command",
  () => {
    it.live.each([["no schema", undefined], ["a definition that lacks them", definition]] as const)(
      "counts the keys of a topic with %s",
      ([, definition]) =>
        Effect.gen(function*() {
          const { serviceUrl } = yield* TestBroker.make()
          const topic = Topic.make("orders", { codec: Codec.nullable(Codec.standard(z.unknown(), { definition })) })
          yield* Effect.flatMap(Producer.make({ topic }), (it) => it.sendAll([user, null, user, { id: "secret-4" }]))
            .pipe(
              Effect.scoped,
              Effect.provide(PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer)))
            )
          assert.isNotEmpty(commands)
          for (const [, command, filter] of commands) {
            const stdout = yield* runOk([...command.split(" "), "--url", serviceUrl])
            const text = execFileSync("sh", ["-c", filter], { input: stdout, encoding: "utf8" })
            const lines = text.split("\n").map((it) => it.trim())
            assert.includeMembers(lines, ["3 id", "2 passwordHash", "2 calls.headers.authorization"])
            assert.notInclude(text, "secret")
          }
        })
    )
  }
)
