import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { FlowControl } from "../../../../src/Consumer/session/flow/flowControl.ts"
import { type Account, type Event, initial, step } from "../../../../src/Consumer/session/flow/permits.ts"

const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))

/** Steps an account. Each account is frozen, so a step that changes one throws. */
class Permits {
  account: Account
  constructor(queueSize: number, maxBytes: number, isPaused = false, spareBytes = 0) {
    this.account = initial({ queueSize, maxBytes: maxBytes || Infinity, spareBytes }, isPaused)
  }
  raise(event: Event): number {
    const [next, grant] = step(Object.freeze(this.account), event)
    this.account = next
    return grant
  }
  open = (largestEntry: number) => this.raise({ _tag: "Opened", largestEntry })
  close = () => this.raise({ _tag: "Closed" })
  spend = (permits: number, bytes: number) => this.raise({ _tag: "Spent", permits, bytes })
  queue = (bytes: number) => void (this.account = { ...this.account, queuedBytes: this.account.queuedBytes + bytes })
  giveBack = (permits: number, bytes = 0) => this.raise({ _tag: "Returned", permits, bytes })
  more = () => this.giveBack(0)
  pause = () => this.raise({ _tag: "Paused" })
  resume = () => this.raise({ _tag: "Resumed" })
  receiver = () => this.raise({ _tag: "Receivers", change: 1 })
  receiverGone = () => this.raise({ _tag: "Receivers", change: -1 })
  hungry = () => this.raise({ _tag: "WaitingReaders", change: 1 })
  fed = () => this.raise({ _tag: "WaitingReaders", change: -1 })
}

describe("FlowControl", () => {
  it.prop(
    "returning permits in bulk causes the same FLOW commands as returning each one",
    {
      window: int(0, 60),
      maxBytes: int(0, 2000),
      steps: Schema.Array(Schema.Union([
        Schema.Struct({ send: int(1, 30), bytes: int(0, 100) }),
        Schema.Struct({ take: int(1, 40) }),
        Schema.Struct({
          other: Schema.Literals(["Paused", "Resumed", "Nudged", "Opened", "Receivers", "WaitingReaders"])
        })
      ])).check(Schema.isMinLength(30))
    },
    ({ maxBytes, steps, window }) => {
      let granted = 0
      const flow = new FlowControl(
        {
          settings: { receiverQueueSize: window, maxReceiveBytes: maxBytes, spareBytes: 0, startPaused: false },
          subscription: { connection: {}, grant: (permits: number) => void (granted += permits) },
          consumer: {},
          runFork: Effect.runFork
        } as never,
        { onGrant: () => {} }
      )
      const plain = new Permits(window, maxBytes)
      let expected = 0
      let queue: Array<number> = []
      for (const step of [{ other: "Opened" } as const, ...steps]) {
        if ("send" in step) {
          flow.spend(step.send, step.send * step.bytes)
          flow.charge(step.send * step.bytes)
          flow.refill()
          plain.spend(step.send, step.send * step.bytes)
          expected += plain.giveBack(0, -step.send * step.bytes)
          queue.push(...Array(step.send).fill(step.bytes))
        } else if ("take" in step) {
          for (const bytes of queue.splice(0, step.take)) {
            flow.giveBack(1, bytes)
            expected += plain.giveBack(1, bytes)
            assert.strictEqual(granted, expected)
          }
        } else {
          const event = { _tag: step.other, largestEntry: 10, change: 1 } as const
          flow.raise(event)
          expected += plain.raise(event)
          if (step.other === "Opened") queue = []
        }
        assert.strictEqual(granted, expected)
        const { available, queued, queuedBytes } = plain.account
        assert.include(Effect.runSync(flow.account), { available, queued, queuedBytes })
      }
    }
  )
})

describe("Permits", () => {
  it("grants permits in half windows, or singly for a small window", () => {
    const grants = (window: number, messages: number) => {
      const permits = new Permits(window, 0)
      assert.strictEqual(permits.open(100), window)
      for (let i = 0; i < messages; i++) permits.spend(1, 1)
      return Array.from({ length: messages }, () => permits.giveBack(1)).flatMap((grant, i) =>
        grant === 0 ? [] : [[i + 1, grant]]
      )
    }
    assert.deepStrictEqual(grants(100, 100), [[50, 50], [100, 50]])
    assert.deepStrictEqual(grants(1, 1), [[1, 1]])
    assert.deepStrictEqual(grants(2, 2), [[1, 1], [2, 1]])
    assert.deepStrictEqual(grants(3, 3), [[1, 1], [2, 1], [3, 1]])
    assert.deepStrictEqual(grants(4, 4), [[2, 2], [4, 2]])
  })

  it("a new subscribe grants a full window, and forgets earlier returns", () => {
    const permits = new Permits(10, 0)
    permits.open(100)
    permits.spend(8, 8)
    permits.queue(8)
    assert.strictEqual(permits.giveBack(4), 0)
    permits.close()
    assert.strictEqual(permits.giveBack(0), 0)
    assert.strictEqual(permits.open(100), 10)
    assert.strictEqual(permits.account.queuedBytes, 0)
    permits.spend(5, 5)
    assert.strictEqual(permits.giveBack(4), 0)
    assert.strictEqual(permits.giveBack(1), 5)
  })

  it("resume grants all permits freed during a pause, however few", () => {
    const permits = new Permits(5, 0)
    permits.open(100)
    permits.pause()
    permits.spend(1, 1)
    assert.strictEqual(permits.giveBack(1), 0)
    assert.strictEqual(permits.resume(), 1)
    assert.strictEqual(permits.resume(), 0)
    permits.pause()
    assert.strictEqual(permits.open(100), 0)
    assert.strictEqual(permits.resume(), 5)
  })

  it("a queue size of 0 grants one permit per waiting receiver", () => {
    const permits = new Permits(0, 0)
    assert.strictEqual(permits.open(100), 0)
    assert.strictEqual(permits.receiver(), 1)
    assert.strictEqual(permits.receiver(), 1)
    // A middle chunk returns its permit, and its receiver keeps waiting.
    permits.spend(1, 1)
    assert.strictEqual(permits.giveBack(1), 1)
    permits.spend(1, 1)
    permits.receiverGone()
    assert.strictEqual(permits.giveBack(1), 0)
    // The permit of an interrupted receiver serves the next one.
    permits.receiverGone()
    assert.strictEqual(permits.receiver(), 0)
    // After a resubscribe, the waiting receiver needs a new permit.
    assert.strictEqual(permits.open(100), 1)
    permits.receiverGone()
    assert.strictEqual(permits.open(100), 0)
  })

  it("the window starts small, and grows when entries turn out to be small", () => {
    const mebi = 1024 * 1024
    const permits = new Permits(1000, 64 * mebi)
    let granted = permits.open(5 * mebi)
    assert.strictEqual(granted, 12)
    let entries = 0
    for (; granted - entries < 1000 && entries < 100; entries++) {
      permits.spend(1, 1000)
      granted += permits.more()
      granted += permits.giveBack(1)
    }
    assert.isBelow(entries, 60)
  })

  it("queued bytes hold permits back until enough messages are taken", () => {
    const permits = new Permits(100, 1000)
    assert.strictEqual(permits.open(100), 10)
    for (let i = 0; i < 10; i++) {
      permits.spend(1, 100)
      permits.queue(100)
    }
    assert.strictEqual(permits.more(), 0)
    assert.strictEqual(permits.account.queuedBytes, 1000)
    const grants = Array.from({ length: 10 }, () => permits.giveBack(1, 100))
    assert.deepStrictEqual(grants, [0, 0, 0, 0, 5, 0, 0, 0, 0, 5])
    assert.strictEqual(permits.account.queuedBytes, 0)
  })

  it("after a batch with more messages than permits, the broker never has more than the queue size", () => {
    const permits = new Permits(5, 0)
    assert.strictEqual(permits.open(100), 5)
    permits.spend(1, 1)
    permits.spend(6, 1)
    // 6 of 7 messages are still queued, which is one more than the window.
    assert.strictEqual(permits.giveBack(1), 0)
    assert.strictEqual(permits.giveBack(6), 7)
  })

  it("a waiting stream reader gets one permit at a time, up to spareBytes beyond the limit", () => {
    const permits = new Permits(10, 100, false, 50)
    assert.strictEqual(permits.open(50), 2)
    for (let i = 0; i < 2; i++) {
      permits.spend(1, 50)
      permits.queue(50)
    }
    assert.strictEqual(permits.more(), 0)
    assert.strictEqual(permits.hungry(), 1)
    permits.spend(1, 50)
    permits.queue(50)
    // 150 bytes are queued, which is maxBytes plus spareBytes.
    assert.strictEqual(permits.more(), 0)
    permits.fed()
    assert.strictEqual(permits.giveBack(1, 50), 0)
    assert.strictEqual(permits.giveBack(1, 50), 1)
  })

  // The model broker sends while it has a permit, and a batch may overdraw. Taking a message returns its permits.
  it.prop(
    "permits and queued messages add up to the window, and an empty queue always has a permit",
    {
      window: int(1, 60),
      steps: Schema.Array(Schema.Union([
        Schema.Struct({ send: int(1, 100) }),
        Schema.Struct({ take: int(1, 100) }),
        Schema.Struct({ restart: Schema.Literal(true) })
      ]))
    },
    ({ steps, window }) => {
      const permits = new Permits(window, 0)
      let granted = permits.open(100)
      let spent = 0
      let hand: Array<number> = []
      const check = () => {
        const inHand = hand.reduce((sum, cost) => sum + cost, 0)
        const owed = window - inHand - (granted - spent)
        assert.isAtLeast(owed, 0)
        assert.isBelow(owed, Math.max(1, window >> 1))
        if (inHand === 0) assert.isAbove(granted - spent, 0, "the broker may send to who waits")
      }
      for (const step of steps) {
        if ("send" in step) {
          if (granted - spent <= 0) continue
          spent += step.send
          permits.spend(step.send, 10)
          hand.push(step.send)
        } else if ("take" in step) {
          for (const cost of hand.splice(0, step.take)) {
            const grant = permits.giveBack(cost)
            assert.isAtLeast(grant, 0)
            granted += grant
          }
        } else {
          hand = []
          granted = permits.open(100)
          spent = 0
        }
        check()
      }
    }
  )

  // Entry sizes are random. Chunks return their permits on arrival, and the application may pause.
  it.prop(
    "with a byte limit, permits stay within the window, and a waiting receiver always has a permit",
    {
      window: int(0, 60),
      maxBytes: int(1, 2000),
      steps: Schema.Array(Schema.Union([
        Schema.Struct({ send: int(1, 10), bytes: int(0, 500) }),
        Schema.Struct({ chunk: int(0, 500) }),
        Schema.Struct({ take: int(1, 100) }),
        Schema.Struct({ paused: Schema.Boolean }),
        Schema.Struct({ receivers: int(0, 3) })
      ]))
    },
    ({ maxBytes, steps, window }) => {
      const permits = new Permits(window, maxBytes)
      let atBroker = permits.open(500)
      let paused = false
      let receivers = 0
      let hand: Array<{ readonly cost: number; readonly bytes: number }> = []
      const grant = (permits: number) => {
        assert.isAtLeast(permits, 0)
        if (paused) assert.strictEqual(permits, 0)
        atBroker += permits
      }
      const wanted = () => (window === 0 ? receivers : window)
      for (const step of steps) {
        if ("send" in step) {
          if (atBroker <= 0) continue
          atBroker -= step.send
          permits.spend(step.send, step.bytes)
          permits.queue(step.bytes)
          hand.push({ cost: step.send, bytes: step.bytes })
          grant(permits.more())
        } else if ("chunk" in step) {
          if (atBroker <= 0) continue
          atBroker--
          permits.spend(1, step.chunk)
          grant(permits.giveBack(1))
        } else if ("take" in step) {
          for (const { bytes, cost } of hand.splice(0, step.take)) grant(permits.giveBack(cost, bytes))
        } else if ("paused" in step) {
          paused = step.paused
          if (step.paused) permits.pause()
          else grant(permits.resume())
        } else {
          for (; receivers < step.receivers; receivers++) grant(permits.receiver())
          for (; receivers > step.receivers; receivers--) permits.receiverGone()
        }
        const inHand = hand.reduce((sum, { cost }) => sum + cost, 0)
        assert.strictEqual(permits.account.queuedBytes, hand.reduce((sum, { bytes }) => sum + bytes, 0))
        assert.strictEqual(permits.account.available, atBroker)
        if (window > 0) assert.isAtMost(atBroker + inHand, window + Math.max(0, inHand - window))
        if (inHand === 0 && !paused && wanted() > 0) assert.isAbove(atBroker, 0, "the broker may send to who waits")
      }
    }
  )

  // The worst case: the application takes little or nothing, and the broker uses every permit.
  it.prop(
    "entries of non-increasing size exceed the byte limit by at most one entry",
    {
      window: int(1, 2000),
      maxBytes: int(1, 100_000),
      largest: int(1, 5000),
      shrink: Schema.Array(int(0, 100)),
      taken: Schema.Array(int(0, 3))
    },
    ({ largest, maxBytes, shrink, taken, window }) => {
      const permits = new Permits(window, maxBytes)
      let atBroker = permits.open(largest)
      let size = largest
      const queue: Array<number> = []
      for (let i = 0; i < 200; i++) {
        if (atBroker > 0) {
          size = Math.max(1, Math.floor((size * (100 - (shrink[i % Math.max(1, shrink.length)] ?? 0) / 10)) / 100))
          atBroker--
          permits.spend(1, size)
          permits.queue(size)
          queue.push(size)
          atBroker += permits.more()
        }
        for (let n = taken[i] ?? 0; n > 0 && queue.length > 0; n--) atBroker += permits.giveBack(1, queue.shift()!)
        assert.isAtMost(permits.account.queuedBytes, maxBytes + largest)
      }
    }
  )
})
