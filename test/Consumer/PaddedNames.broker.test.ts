/** The backlog of a name that is refused for its padding can be reached as the error says. */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { inject } from "vitest"
import { Codec, Consumer, Topic } from "../../src/index.ts"
import { assertFailure, run, runOk } from "../cli/runCli.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { send, tester, texts } from "../PulsarAdmin/suite.ts"

const given = inject("broker")

describe.skipIf("missing" in given).concurrent("the backlog of a padded name", () => {
  if ("missing" in given) return
  const test = tester(clientsOf(given))
  const env = { PULSAR_URL: given.serviceUrl, PULSAR_ADMIN_URL: given.adminUrl }
  const pathOf = (topic: string) => topic.replace("://", "/")

  test("of a subscription goes to the trimmed one", function*({ request, subscriptions }, name) {
    yield* request("PUT", `${pathOf(name)}/subscription/billing%250D`)
    yield* send(name, ["left"])
    assert.deepStrictEqual(yield* subscriptions.list(name), ["billing\r"])
    const { message } = yield* Effect.flip(Consumer.make({ topic: texts(name), subscription: "billing\r" }))
    assert.match(message, /subscribe --at earliest .* reset --to earliest .* unsubscribe/)
    for (const command of ["consume", "subscribe"]) {
      assertFailure(yield* run([command, name, "-s", "billing\r"], { env }), 2, /begins or ends with a blank/)
    }

    for (const step of [["subscribe", name, "--at", "earliest"], ["reset", name, "--to", "earliest", "-y"]]) {
      assert.strictEqual((yield* run([...step, "-s", "billing"], { env })).code, 0)
      assert.strictEqual(`${yield* runOk(["consume", name, "-s", "billing", "-n1"], { env })}`, "left\n")
    }
    assert.strictEqual((yield* run(["unsubscribe", name, "-s", "billing\r", "-y"], { env })).code, 0)
    assert.deepStrictEqual(yield* subscriptions.list(name), ["billing"])
  })

  test("of a topic is consumed by the pattern that the error gives", function*({ request, topics }, name) {
    const padded = `${name}+v1 `
    const path = `${pathOf(name)}%2Bv1%20`
    yield* request("PUT", path)
    yield* request("PUT", `${path}/subscription/s`)
    const { message } = yield* Effect.flip(Consumer.make({ topic: texts(padded), subscription: "s" }))
    const pattern = JSON.parse(/Topic\.matching\((".*?")/.exec(message)![1])
    yield* Effect.scoped(Effect.gen(function*() {
      yield* Consumer.make({ topic: Topic.matching(pattern, { codec: Codec.bytes }), subscription: "s" })
      assert.lengthOf((yield* topics.stats(padded)).subscriptions["s"].consumers, 1)
    }))
    yield* topics.delete(padded)
  })
})
