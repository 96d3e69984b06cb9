import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { FlowControl } from "../../src/Consumer/session/flowControl.ts"
import { type Account, type Event, initial, step } from "../../src/Consumer/session/permits.ts"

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
    "adding up returned permits grants the same, at the same time, as a step for each",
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
        { receiverQueueSize: window, maxReceiveBytes: maxBytes, spareBytes: 0, startPaused: false } as never,
        {
          subscription: { connection: {} as never, grant: (permits) => void (granted += permits) },
          runFork: Effect.runFork,
          emit: undefined,
          onGrant: () => {}
        }
      )
      const plain = new Permits(window, maxBytes)
      let expected = 0
      let queue: Array<number> = []
      for (const step of [{ other: "Opened" } as const, ...steps]) {
        if ("send" in step) {
          flow.spend(step.send, step.send * step.bytes)
          flow.hold(step.send * step.bytes)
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
  it("gives back half a window at a time, one by one when the window is small", () => {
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

  it("a new session begins with a full window, and owes nothing of the last one", () => {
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

  it("what was owed during a pause is granted by resume, however little", () => {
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

  it("with a queue of zero: a permit for each receiver, and none ahead", () => {
    const permits = new Permits(0, 0)
    assert.strictEqual(permits.open(100), 0)
    assert.strictEqual(permits.receiver(), 1)
    assert.strictEqual(permits.receiver(), 1)
    // A chunk that isn't the last one: its receiver goes on waiting.
    permits.spend(1, 1)
    assert.strictEqual(permits.giveBack(1), 1)
    permits.spend(1, 1)
    permits.receiverGone()
    assert.strictEqual(permits.giveBack(1), 0)
    // Interrupted: what was granted for it serves the next one.
    permits.receiverGone()
    assert.strictEqual(permits.receiver(), 0)
    // A new session knows of no permits; the one that waits needs one.
    assert.strictEqual(permits.open(100), 1)
    permits.receiverGone()
    assert.strictEqual(permits.open(100), 0)
  })

  it("begins carefully, and opens the window when entries turn out to be small", () => {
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

  it("queued bytes hold permits back, until enough of them are taken", () => {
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

  it("after a batch larger than what was left, the broker gets no more than the window", () => {
    const permits = new Permits(5, 0)
    assert.strictEqual(permits.open(100), 5)
    permits.spend(1, 1)
    permits.spend(6, 1)
    // 6 of 7 are still in hand: the window is overdrawn by one.
    assert.strictEqual(permits.giveBack(1), 0)
    assert.strictEqual(permits.giveBack(6), 7)
  })

  it("a hungry reader gets one entry after the other, whatever is queued, up to the second limit", () => {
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
    // 150 bytes are queued: that is all.
    assert.strictEqual(permits.more(), 0)
    permits.fed()
    assert.strictEqual(permits.giveBack(1, 50), 0)
    assert.strictEqual(permits.giveBack(1, 50), 1)
  })

  // A broker spends permits as long as it has one, a batch all at once; whoever takes messages gives them back.
  it.prop(
    "granted - spent is the window minus what is in hand and what is too little to give back; nobody waits for nobody",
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

  // Sizes change as they like; chunks go back on arrival, the rest waits for an application that may pause.
  it.prop(
    "with a limit of bytes: never more than the queue, never nothing for an application that waits",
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

  // Worst case: nobody takes anything, and the broker sends as fast as it may.
  it.prop(
    "entries that don't get larger never put more into the queue than the limit and one entry",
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
