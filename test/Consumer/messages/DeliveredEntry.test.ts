/** The states of an entry's messages, and the calls that they cause on the session. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { DeliveredEntry } from "../../../src/Consumer/messages/deliveredEntry.ts"
import { Event, State } from "../../../src/Consumer/messages/messageState.ts"
import { pulsar } from "../../../src/Protocol/PulsarApiGenerated.js"
import { recordingSession } from "../../support/recordingSession.ts"

const metadata = pulsar.proto.MessageMetadata.decode(
  pulsar.proto.MessageMetadata.encode({ producerName: "p", sequenceId: 0, publishTime: 1 }).finish()
)

const recording = () => {
  const { calls, session } = recordingSession()
  /** Creates an entry whose first `count` messages are delivered. */
  const delivered = (entries: ReadonlyArray<number>, batchSize = 0, count = batchSize || 1) => {
    const received = new DeliveredEntry(session, {
      entries: entries.map((entryId) => ({ ledgerId: 1n, entryId: BigInt(entryId) })),
      metadata: entries.map(() => metadata),
      redeliveryCount: 0,
      batchSize
    })
    received.countUnsettled(batchSize || 1)
    const before = calls.length
    for (let index = 0; index < count; index++) {
      received.raise(batchSize === 0 ? -1 : index, Event.take)
      received.raise(batchSize === 0 ? -1 : index, Event.deliver)
    }
    assert.lengthOf(calls.splice(before).filter((call) => call.startsWith("timer")), count)
    return received
  }
  return { calls, delivered, session }
}

const statesOf = (batch: DeliveredEntry) =>
  Array.from({ length: batch.batchSize }, (_, index) => Object.keys(State)[batch.stateOf(index)])

describe("DeliveredEntry", () => {
  it("acknowledges a message once, and ignores a later nack", () => {
    const { calls, delivered, session } = recording()
    const one = delivered([5])
    one.ack(-1)
    one.ack(-1)
    one.ack(-1, Event.handled)
    one.nack(-1)
    assert.deepStrictEqual(calls, ["ack 5", "confirm 5"])
    assert.isTrue(one.isDone)
    assert.deepInclude(session.stats, { acknowledged: 1, nacked: 0, unsettled: 0 })
  })

  it("after a nack, an explicit ack still acknowledges, but a handler's success doesn't", () => {
    const { calls, delivered } = recording()
    const one = delivered([5])
    one.nack(-1)
    one.ack(-1, Event.handled)
    assert.deepStrictEqual(calls, ["nack 5"])
    one.ack(-1)
    assert.deepStrictEqual(calls, ["nack 5", "ack 5"])
  })

  it("requests one redelivery for a batch, however many of its messages are nacked", () => {
    const { calls, delivered, session } = recording()
    const batch = delivered([5], 3)
    for (const index of [1, 1, 0]) batch.nack(index)
    assert.deepStrictEqual(calls, ["nack 5"])
    assert.deepStrictEqual(statesOf(batch), ["nacked", "nacked", "delivered"])
    assert.deepInclude(session.stats, { nacked: 1, unsettled: 1 })
  })

  it("leaves a batch's entry unacknowledged after a cumulative acknowledgement in its middle", () => {
    const { calls, delivered } = recording()
    const batch = delivered([5], 3)
    batch.ackCumulative(1)
    assert.deepStrictEqual(statesOf(batch), ["acknowledged", "acknowledged", "delivered"])
    batch.ackCumulative(2)
    assert.deepStrictEqual(calls, ["upTo 4", "left 100", "upTo 5"])
  })

  it("acknowledges a chunked message cumulatively up to its furthest chunk", () => {
    const { calls, delivered } = recording()
    delivered([5, 8, 7]).ackCumulative(-1)
    assert.deepStrictEqual(calls, ["upTo 8"])
  })

  it("a message's state reflects a later cumulative acknowledgement, reconnect or seek when it is read", () => {
    const { delivered, session } = recording()
    const [first, second, third, fourth] = [delivered([1]), delivered([2, 3]), delivered([4]), delivered([5])]
    second.ackCumulative(-1)
    assert.deepStrictEqual([first.stateOf(-1), third.stateOf(-1)], [State.acknowledged, State.delivered])
    session.epoch++
    assert.strictEqual(third.stateOf(-1), State.outdated)
    session.movedAt = ++session.epoch
    assert.deepStrictEqual([first.stateOf(-1), fourth.stateOf(-1)], [State.acknowledged, State.void])
  })

  it("shares the acknowledged messages of a batch between its copies", () => {
    const { calls, delivered, session } = recording()
    const old = delivered([5], 2)
    session.epoch++
    const copy = delivered([5], 2)
    copy.ack(0)
    assert.deepStrictEqual(statesOf(old), ["acknowledged", "outdated"])
    old.ack(1)
    assert.deepStrictEqual(calls, ["left 10", "ack 5"])
    assert.strictEqual(session.stats.unsettled, 3, "an earlier epoch's message is not counted out")
  })

  it("an entry times out only with a delivered, unsettled message, and then drops its queued messages", () => {
    const { calls, delivered } = recording()
    const idle = delivered([4], 3, 1)
    idle.ack(0)
    assert.isUndefined(idle.timeOut())
    assert.deepStrictEqual(statesOf(idle), ["acknowledged", "queued", "queued"])
    const late = delivered([5], 3, 2)
    late.ack(0)
    assert.strictEqual(late.timeOut(), "broker")
    assert.deepStrictEqual(statesOf(late), ["acknowledged", "redelivering", "redelivering"])
    late.raise(1, Event.ackInTransaction)
    late.raise(1, Event.abort)
    late.nack(1)
    assert.notInclude(calls, "nack 5")
  })

  it("suspends the ack timeout while a message is held, in a transaction, or being dead-lettered", () => {
    for (const event of [Event.takeBack, Event.ackInTransaction, Event.giveUp] as const) {
      const batch = recording().delivered([5], 2)
      assert.isFalse(batch.isTimeoutSuspended)
      batch.raise(1, event)
      assert.isTrue(batch.isTimeoutSuspended)
    }
  })

  it("frees a pooled buffer at the acknowledgement, unless a dead letter, a transaction or another receiver may read it", () => {
    const isFreedAfter = (event: Parameters<DeliveredEntry["raise"]>[1] | typeof Event.putBack) => {
      const one = recording().delivered([5])
      let isFreed = false
      one.reuseBuffer = () => void (isFreed = true)
      if (event === Event.putBack) one.putBack(-1)
      else one.raise(-1, event)
      one.ack(-1, Event.ack, true)
      return isFreed
    }
    assert.isTrue(isFreedAfter(Event.deliver))
    for (
      const event of [Event.deadLetter, Event.giveUp, Event.ackInTransaction, Event.timeout, Event.putBack] as const
    ) {
      assert.isFalse(isFreedAfter(event))
    }
  })

  it.prop(
    "acknowledges a batch's entry once, when and only when all its messages are acknowledged",
    {
      size: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 70 })),
      steps: Schema.Array(Schema.Struct({
        what: Schema.Literals(["ack", "nack", "skip", "cumulative"]),
        at: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 1000 }))
      }))
    },
    ({ size, steps }) => {
      const { calls, delivered } = recording()
      const batch = delivered([5], size)
      const count = (call: string) => calls.filter((it) => it === call).length
      const acknowledged = new Set<number>()
      const nacked = new Set<number>()
      for (const { at, what } of steps) {
        const index = at % size
        const wasDone = acknowledged.size === size
        if (what === "nack") {
          batch.nack(index)
          if (!acknowledged.has(index)) nacked.add(index)
        } else if (what === "cumulative") {
          batch.ackCumulative(index)
          for (let i = 0; i <= index; i++) acknowledged.add(i)
          const upTo = calls.findLast((call) => call.startsWith("upTo"))
          assert.strictEqual(upTo, acknowledged.size === size ? "upTo 5" : "upTo 4")
        } else {
          batch[what](index)
          acknowledged.add(index)
        }
        assert.deepStrictEqual(
          statesOf(batch),
          Array.from(
            { length: size },
            (_, i) => acknowledged.has(i) ? "acknowledged" : nacked.has(i) ? "nacked" : "delivered"
          )
        )
        assert.strictEqual(batch.isDone, acknowledged.size === size)
        if (what === "ack" && !wasDone && batch.isDone) assert.strictEqual(count("ack 5"), 1)
        assert.isAtMost(count("ack 5"), 1)
        assert.strictEqual(count("nack 5"), nacked.size > 0 ? 1 : 0)
      }
    }
  )
})
