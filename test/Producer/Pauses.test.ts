/** A producer whose process stands still in the middle of a chunked message. No timer fires meanwhile, so the tests own the clock. */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect } from "effect"
import { MemoryBudget } from "../../src/Client/memoryBudget.ts"
import { ByteStreamSource } from "../../src/Producer/byteStream.ts"
import type { Settings } from "../../src/Producer/options.ts"
import { filled, makeSession, submit } from "../support/producing.ts"

const setUp = (settings: Partial<Settings> = {}) => {
  const budget = new MemoryBudget(1_000_000)
  const { connect, now, session } = makeSession(budget, { chunkWindow: 2000, batching: undefined, ...settings })
  const connection = connect(1000)
  const outcomes: Array<string> = []
  const send = (size: number, source?: ByteStreamSource) =>
    submit(session, [{ payload: filled(source ? 0 : size), fields: undefined, alone: size, source }], (result) => {
      const outcome = Effect.match(result, { onSuccess: () => "stored", onFailure: ({ reason }) => String(reason) })
      outcomes.push(Effect.runSync(outcome))
    })
  /** Gives a stream the bytes that are wanted. */
  const feed = (source: ByteStreamSource) => {
    source.push(filled(source.length - source.received))
    source.ended = source.received === source.length
    source.onProgress!()
  }
  const finish = (source?: ByteStreamSource) => {
    for (let step = 0; step < 20; step++) {
      if (source !== undefined) feed(source)
      connection.drain(Infinity)
      connection.receipt()
      session.pipeline.run()
    }
  }
  return { budget, connect, connection, feed, finish, now, outcomes, send, session }
}

type World = ReturnType<typeof setUp>

/** Each begins a message, and returns the first event after the pause. */
const wakings: Record<string, (world: World) => () => void> = {
  "a receipt": ({ finish, send }) => (send(5000), finish),
  "flowing bytes": ({ send, session }) => (send(5000), () => session.pipeline.sweep(true)),
  "room in the connection": ({ connection, send }) => {
    connection.room = 1
    send(1200)
    return () => connection.drain(Infinity)
  },
  ...Object.fromEntries([false, true].map((isSpooled) => [
    isSpooled ? "bytes of the spool" : "bytes of the stream",
    ({ connection, feed, finish, send }: World) => {
      const source = new ByteStreamSource(1200, { isSpooled, uncompressedSize: undefined })
      send(1200, source)
      feed(source)
      connection.receipt()
      return () => finish(source)
    }
  ]))
}

describe.each(Object.entries(wakings))("a partly written message that goes on with %s", (_, begin) => {
  const pauseFor = (millis: number, settings?: Partial<Settings>) => {
    const world = setUp(settings)
    const wake = begin(world)
    const before = world.connection.written.length
    world.now.millis += millis
    wake()
    world.finish()
    return { ...world, before }
  }

  it("fails after more than twice sendTimeout, gets no further chunk, and holds up no later send", () => {
    const { before, budget, connection, finish, outcomes, send } = pauseFor(60_001)
    assert.match(outcomes[0], /TimeoutError.*stood still for 60001 ms/)
    assert.lengthOf(connection.written, before)
    send(5000)
    finish()
    assert.deepStrictEqual([outcomes.slice(1), budget.used], [["stored"], 0])
  })

  it("is stored after a shorter pause", () => assert.deepStrictEqual(pauseFor(60_000).outcomes, ["stored"]))

  it("is stored with sendTimeout: 0", () =>
    assert.deepStrictEqual(pauseFor(600_000, { sendTimeout: Duration.zero }).outcomes, ["stored"]))
})

describe("a pause", () => {
  it("is named as the cause if the timeout's timer fires first", () => {
    const { now, outcomes, send, session } = setUp()
    send(5000)
    now.millis += 120_000
    session.pipeline.sweep()
    assert.match(outcomes[0], /TimeoutError.*stood still for 120000 ms/)
  })

  it("is noticed before a new connection gets the rest, and the next message is written", () => {
    const { connect, connection, now, outcomes, send, session } = setUp()
    connection.room = 1
    send(1200)
    send(10)
    now.millis += 120_000
    connection.die(new Error("closed") as never)
    const next = connect(1000)
    session.pipeline.run()
    assert.match(outcomes[0], /TimeoutError/)
    assert.deepStrictEqual(next.written.map(({ payload }) => payload.length), [10])
  })

  it("spares a fully written message, and a spooled one that waits for its turn", () => {
    const { finish, now, outcomes, send } = setUp()
    const source = new ByteStreamSource(5000, { isSpooled: true, uncompressedSize: undefined })
    send(1200)
    send(5000, source)
    now.millis += 120_000
    finish(source)
    assert.deepStrictEqual(outcomes, ["stored", "stored"])
  })

  it("is not a slow link whose bytes keep flowing", () => {
    const { finish, now, outcomes, send, session } = setUp()
    send(5000)
    for (let step = 0; step < 10; step++) {
      now.millis += 20_000
      session.pipeline.sweep(true)
    }
    finish()
    assert.deepStrictEqual(outcomes, ["stored"])
  })
})
