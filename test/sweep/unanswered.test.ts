/** What one disturbed frame can't show: a broker that answers other requests, and keeps failing or delaying one kind. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import * as api from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type { Program } from "./program.ts"
import { copy, crashInTransaction } from "./sending.ts"
import {
  announceEnd,
  fill,
  fillAborted,
  five,
  note,
  openReader,
  readToEnd,
  subscribe,
  terminateIdle,
  until
} from "./steps.ts"
import { programs, runOnce, runProgram } from "./sweep.ts"

const refuse = TestBroker.replyError("MetadataError", "no storage")
const isTemporary = ({ command }: TestBroker.ReceivedCommand) => /-(end|probe)-/.test(command.subscribe!.subscription)

/** A program of the sweep on a broker with a script. */
const scripted = (name: string, script: (broker: TestBroker.TestBroker) => unknown): Program => ({
  ...programs[name],
  run: (world) => {
    script(world.broker)
    return programs[name].run(world)
  }
})

const test = (title: string, program: Program, isWarned: boolean) =>
  it(title, async () => {
    const { warnings, wrong } = await runProgram(api, program)
    assert.isUndefined(wrong, wrong)
    assert.lengthOf(warnings.filter(({ code }) => code === "position_unconfirmed"), isWarned ? 1 : 0)
  })

describe("a terminated topic without a last id", () => {
  for (const name of ["read-terminated", "read-terminated-compacted", "read-terminated-marker"]) {
    const program = scripted(name, (broker) => broker.on("FLOW", "always", TestBroker.delay("10 seconds")))
    test(`${name} is whole when each read of the storage takes 10 seconds`, program, false)
  }

  test(
    "a compacted read is whole when a rate limit lets only a later probe through",
    scripted("read-terminated-compacted", (broker) => {
      broker.on("FLOW", 3, TestBroker.delay(0))
      broker.on("FLOW", "always", TestBroker.delay("10 seconds"))
    }),
    false
  )

  test(
    "a read goes on when the broker has forgotten its permits",
    scripted("read-terminated", (broker) => broker.on("FLOW", 1, TestBroker.drop)),
    false
  )

  test("the search for the last message ends with a warning among many aborted ones", {
    expected: "end",
    *run(world) {
      yield* Effect.andThen(fill(world, five), Effect.replicateEffect(fillAborted(world), 10))
      terminateIdle(world)
      yield* readToEnd(world, { start: "latest", inclusive: true })
      world.results.push("end")
    }
  }, true)

  test("a read warns when compaction may have removed the last entry", programs["read-terminated-tombstone"], true)

  test("a read warns of a refused temporary subscription, and the next read asks again", {
    expected: five,
    *run(world) {
      yield* fill(world, five)
      terminateIdle(world)
      world.broker.on("SUBSCRIBE", 1, TestBroker.replyError("NotAllowedError"), { where: isTemporary })
      const reader = yield* openReader(world)
      yield* Effect.replicateEffect(Stream.runForEach(reader.messagesToEnd, note(world)), 2)
    }
  }, true)
})

it("no chunk expires while the network holds it up", async () => {
  const name = "read-chunks-short-expiry"
  const frame = (await runOnce(api, name)).frames.findLastIndex((it) => it.name === "MESSAGE")
  assert.isUndefined((await runOnce(api, name, { frame, fault: "pause6" })).problem)
})

describe("an announced end", () => {
  const withoutLast = (broker: TestBroker.TestBroker) => broker.on("GET_LAST_MESSAGE_ID", "always", refuse)
  test(
    "is checked by the statistics when the last id is refused",
    scripted("termination-announced-early", withoutLast),
    false
  )

  test("is believed with a warning when the broker refuses both", {
    expected: five,
    *run(world) {
      yield* fill(world, five)
      world.broker.terminate(world.topic.name)
      withoutLast(world.broker)
      world.broker.on("CONSUMER_STATS", "always", refuse)
      yield* (yield* subscribe(world)).run(note(world))
    }
  }, true)

  test("has only the short pause on an idle topic", {
    expected: five,
    *run(world) {
      yield* fill(world, five)
      terminateIdle(world)
      yield* Effect.timeout((yield* subscribe(world)).run(note(world)), "1 second")
    }
  }, false)

  const lateWrite = (seconds: number, expected: string): Program => ({
    expected,
    *run(world) {
      const { broker, topic } = world
      const consumer = yield* subscribe(world)
      const terminate = Effect.gen(function*() {
        yield* Effect.andThen(fill(world, "a1"), until(() => broker.backlog(topic.name, "s") === 0))
        announceEnd(world)
        yield* Effect.delay(fill(world, "a2"), seconds * 1000)
        broker.terminate(topic.name)
      })
      yield* Effect.all([consumer.run(note(world)), terminate], { concurrency: 2 })
    }
  })
  test("waits for a write that the broker completes a second later", lateWrite(1, "a1 a2"), false)
  test("is followed by a warning if a message comes much later", lateWrite(10, "a1"), true)
})

describe("a replaced topic", () => {
  const afterCut = { where: ({ connection }: TestBroker.ReceivedCommand) => connection > 2 }
  test(
    "is noticed when the last id takes 8 seconds",
    scripted(
      "read-replaced-topic",
      (broker) => broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.delay("8 seconds"), afterCut)
    ),
    false
  )

  test(
    "is noticed when the last id is refused at first",
    scripted("read-replaced-topic", (broker) => {
      let refusals = 0
      broker.on("GET_LAST_MESSAGE_ID", "always", refuse, { where: (it) => afterCut.where(it) && ++refusals <= 4 })
    }),
    false
  )
})

test(
  "runTransactions keeps the order while the broker fails to say what it withholds",
  scripted(
    "transactions-after-crash",
    (broker) =>
      broker.on("SUBSCRIBE", "always", refuse, {
        where: (it) => isTemporary(it) && broker.openTransactions().length > 0
      })
  ),
  false
)

test("runTransactions needs no second read to begin in a new ledger", {
  expected: five,
  *run(world) {
    const { broker, topic } = world
    yield* fill(world, "x1")
    broker.createSubscription(topic.name, "s", "latest")
    broker.unload(topic.name)
    yield* fill(world, five)
    broker.on("FLOW", "always", TestBroker.drop, { where: ({ command }) => command.flow!.consumerId.low > 0 })
    yield* Effect.timeout(Effect.gen(() => copy(world)), "3 seconds")
  }
}, false)

test("runTransactions looks again when a slow answer has used up its wait for withheld messages", {
  ...programs["transactions-after-crash"],
  *run(world) {
    yield* crashInTransaction(world)
    const late = world.broker.broker.now() + 88_000
    const where = (it: TestBroker.ReceivedCommand) => isTemporary(it) && world.broker.broker.now() > late
    world.broker.on("SUBSCRIBE", 1, TestBroker.delay("20 seconds"), { where })
    yield* copy(world)
  }
}, false)

test(
  "redeliverUnacknowledged on a non-durable subscription needs no answer",
  scripted(
    "redeliver-non-durable",
    (broker) =>
      broker.on("GET_LAST_MESSAGE_ID", "always", refuse, {
        where: () => broker.commands.some(({ type }) => type === "FLOW")
      })
  ),
  false
)
