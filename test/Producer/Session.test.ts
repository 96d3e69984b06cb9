/**
 * The send pipeline as a state machine. For any order of events its accounting stays consistent, and each caller is
 * resumed once.
 */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Exit, Result } from "effect"
import * as Schema from "effect/Schema"
import { MemoryBudget } from "../../src/Client/memoryBudget.ts"
import * as Cipher from "../../src/Encryption/cipher.ts"
import * as DataKey from "../../src/Encryption/dataKey.ts"
import { ByteStreamSource } from "../../src/Producer/byteStream.ts"
import { PayloadEncryption } from "../../src/Producer/encryption.ts"
import type { Fields, Item, SendReceipt } from "../../src/Producer/pipeline/pendingSend.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../src/PulsarError.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { type FakeConnection, filled, makeSession } from "../support/producing.ts"

const codes = pulsar.proto.ServerError
const small = Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 1500 }))
const tiny = Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 5 }))

const Step = Schema.Union([
  Schema.Struct({
    do: Schema.Literal("send"),
    sizes: Schema.Array(small).check(Schema.isMinLength(1), Schema.isMaxLength(4))
  }),
  Schema.Struct({
    do: Schema.Literal("sendSingly"),
    sizes: Schema.Array(small).check(Schema.isMinLength(1), Schema.isMaxLength(6)),
    again: Schema.Boolean
  }),
  Schema.Struct({
    do: Schema.Literal("encode"),
    sizes: Schema.Array(small).check(Schema.isMinLength(1), Schema.isMaxLength(4))
  }),
  Schema.Struct({ do: Schema.Literal("encoded"), which: tiny, fails: Schema.Boolean }),
  Schema.Struct({ do: Schema.Literal("room"), entries: tiny }),
  Schema.Struct({
    do: Schema.Literal("sendLarge"),
    size: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 25_000 }))
  }),
  Schema.Struct({
    do: Schema.Literal("sendStream"),
    length: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 25_000 }))
  }),
  Schema.Struct({
    do: Schema.Literal("streamed"),
    bytes: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 9000 }))
  }),
  Schema.Struct({ do: Schema.Literal("streamFails") }),
  Schema.Struct({ do: Schema.Literal("receipts"), count: tiny }),
  Schema.Struct({
    do: Schema.Literal("refuse"),
    error: Schema.Literals(["NotAllowedError", "PersistenceError", "ChecksumError"])
  }),
  Schema.Struct({
    do: Schema.Literal("strayReceipt"),
    by: Schema.Int.check(Schema.isBetween({ minimum: -3, maximum: 3 }))
  }),
  Schema.Struct({ do: Schema.Literal("lose") }),
  Schema.Struct({ do: Schema.Literal("connect"), limit: Schema.Literals([2500, 5000, 20_000]) }),
  Schema.Struct({ do: Schema.Literal("time"), seconds: Schema.Literals([1, 10, 20, 31]) }),
  Schema.Struct({ do: Schema.Literal("interrupt"), which: tiny }),
  Schema.Struct({ do: Schema.Literal("linger") }),
  Schema.Struct({ do: Schema.Literal("flush") }),
  Schema.Struct({
    do: Schema.Literal("other"),
    bytes: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 9000 }))
  })
])
type Step = typeof Step.Type

interface Caller {
  heard: number
  interrupted: boolean
  readonly abandon: () => void
}

const dataKey = Effect.runSync(
  DataKey.make(["a", "b"], sourceOf({ a: makePair("P-256"), b: makePair("P-384") }), Duration.seconds(1))
)

/** Creates a payload encryption whose data key renewals complete on the `linger` step. Every second renewal fails. */
const sealing = (onFailure: "fail" | "send") => {
  const asked: Array<() => void> = []
  let count = 0
  const error = new PulsarError.EncryptionError({ message: "no key", kind: "source" })
  const time = { now: () => 0 }
  const sealer = new PayloadEncryption(dataKey, {
    renewMillis: 5000,
    onFailure,
    now: () => time.now(),
    renew: (done) => asked.push(() => done(++count % 2 === 0 ? Result.fail(error) : Result.succeed({ ...dataKey })))
  })
  const answer = () => {
    for (const one of asked.splice(0)) one()
  }
  return { sealer, answer, time }
}

const histories =
  (
    settings: Parameters<typeof makeSession>[1],
    limit: number,
    onFailure?: "fail" | "send"
  ) =>
  (steps: ReadonlyArray<Step>) => {
    const budget = new MemoryBudget(limit)
    const sealed = onFailure && sealing(onFailure)
    const { connect, linger: timers, now, session } = makeSession(budget, settings, sealed?.sealer)
    if (sealed !== undefined) sealed.time.now = () => now.millis
    const linger = () => {
      timers()
      sealed?.answer()
    }
    let connection: FakeConnection | undefined = connect(5000)
    const callers: Array<Caller> = []
    // The memory that another producer holds, so that the session's share can be computed.
    let others = 0
    const other = { wake: () => budget.cancel(other) }

    /** The callbacks that finish the values still being encoded, with a success or a failure. */
    const encoding: Array<(fails: boolean) => void> = []
    const send = (items: Array<Item>, isEncoded = true) => {
      const caller: { heard: number; interrupted: boolean; abandon: () => void } = {
        heard: 0,
        interrupted: false,
        abandon: () => {}
      }
      callers.push(caller)
      const resume = (effect: Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>) => {
        caller.heard++
        const exit = effect as Exit.Exit<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>
        assert.isTrue(Exit.isExit(exit))
        if (Exit.isSuccess(exit)) assert.strictEqual(exit.value.filter((it) => it !== undefined).length, items.length)
      }
      const { pipeline } = session
      const group = pipeline.enter(items.length, resume)
      caller.abandon = () => pipeline.abandon(group)
      const encoded = (fails: boolean) => fails ? pipeline.giveUp(group, failed) : pipeline.ready(group, items)
      if (isEncoded) encoded(false)
      else encoding.push(encoded)
    }
    /** Sends one message on the fast path. With `again`, the caller sends another from within its receipt callback. */
    const sendSingly = (size: number, again: boolean) => {
      // The pipeline doesn't learn of an interruption here: it resumes the caller anyway, and Effect ignores that.
      const caller: Caller = { heard: 0, interrupted: false, abandon: () => void (caller.interrupted = false) }
      const hasJoined = session.pipeline.joinBatch(item(size), (effect) => {
        caller.heard++
        const exit = effect as Exit.Exit<SendReceipt, PulsarError.PulsarError>
        if (Exit.isFailure(exit)) return
        assert.isDefined(exit.value)
        if (again) sendSingly(size, false)
      })
      if (hasJoined) callers.push(caller)
      else send([item(size)])
    }
    // Only the runs with their own batching have keys, which would end most batches of the others.
    const fieldsOf = (size: number): Fields | undefined =>
      settings?.batching === undefined ? undefined : {
        partitionKey: `${size % 3}`,
        partitionKeyB64Encoded: false,
        orderingKey: undefined,
        properties: undefined,
        eventTime: undefined,
        deliverAtTime: undefined,
        sequenceId: undefined,
        replicateTo: undefined
      }
    const item = (size: number): Item => ({
      payload: filled(size),
      fields: fieldsOf(size),
      alone: session.entries.placement(size, undefined) === "alone" ? size : undefined
    })
    const sources: Array<ByteStreamSource> = []
    /** Feeds up to `bytes` bytes to a stream source as far as it wants them, and ends the stream when it is complete. */
    const give = (source: ByteStreamSource, bytes: number) => {
      for (let left = bytes; left > 0 && source.room > 0;) {
        left -= source.push(filled(Math.min(left, 1500)))
        source.onProgress?.()
      }
      if (source.isWanted && source.received === source.length && !source.ended) {
        source.ended = true
        source.onProgress?.()
      }
    }
    const failed = PulsarError.make("send", new PulsarError.StreamError({ message: "x", length: 1, received: 0 }))
    const check = (step: string) => {
      const books = session.pipeline.inventory
      assert.strictEqual(books.places, books.placed, `places after ${step}`)
      assert.strictEqual(budget.used, books.bytes + others, `bytes after ${step}`)
      assert.strictEqual(books.window, books.windowed, `window after ${step}`)
      const { maxPendingMessages } = session.settings
      if (maxPendingMessages > 0) assert.isAtMost(books.places, maxPendingMessages, `places after ${step}`)
      for (const caller of callers) {
        assert.isAtMost(caller.heard, caller.interrupted ? 0 : 1, `answers after ${step}`)
      }
      if (connection !== undefined) {
        const ids = connection.written.map(({ sequenceId }) => sequenceId)
        assert.deepStrictEqual(ids, ids.toSorted((a, b) => a - b), `order after ${step}`)
        for (const { metadata, payload, size } of connection.written) {
          assert.isAtMost(size, connection.maxMessageSize, `entry after ${step}`)
          if (onFailure === undefined) continue
          const { encryptionKeys, encryptionParam } = metadata
          if (onFailure === "fail") assert.strictEqual(encryptionKeys.length, 2, `keys after ${step}`)
          // An unencrypted entry must have no IV, and an entry that is marked as encrypted must decrypt.
          if (encryptionKeys.length === 0) {
            assert.strictEqual(encryptionParam.length, 0, `a lone IV after ${step}`)
            continue
          }
          assert.isTrue(Result.isSuccess(Cipher.open(dataKey.key, encryptionParam, payload)), `opens after ${step}`)
          const iv = Buffer.from(encryptionParam).toString("hex")
          const bytes = Buffer.from(payload)
          // A resend must have identical bytes, so that one IV never encrypts two different payloads.
          assert.isTrue((ivs.get(iv) ?? bytes).equals(bytes), `an IV twice after ${step}`)
          ivs.set(iv, bytes)
        }
      }
    }
    const ivs = new Map<string, Buffer>()
    const lost = PulsarError.make("send", new PulsarError.ConnectionError({ message: "lost" }))

    for (const step of steps) {
      switch (step.do) {
        case "send":
          send(step.sizes.map(item))
          break
        case "sendSingly":
          for (const size of step.sizes) sendSingly(size, step.again)
          break
        case "sendLarge":
          const alone = { payload: filled(step.size), fields: undefined, alone: step.size }
          if (session.entries.checkSize(step.size, alone) === undefined) {
            send([alone])
          }
          break
        case "sendStream": {
          const source = new ByteStreamSource(step.length)
          const streamed = { payload: filled(0), fields: undefined, alone: step.length, source }
          if (session.entries.checkSize(step.length, streamed) === undefined) {
            sources.push(source)
            send([streamed])
          }
          break
        }
        case "streamed":
          for (const source of sources) give(source, step.bytes)
          break
        case "streamFails": {
          const source = sources.find(({ isWanted }) => isWanted)
          if (source !== undefined) {
            source.error = failed
            source.onProgress?.()
          }
          break
        }
        case "receipts":
          for (let i = 0; i < step.count; i++) connection?.receipt()
          break
        case "encode":
          send(step.sizes.map(item), false)
          break
        case "encoded":
          for (const encoded of encoding.splice(step.which, 1)) encoded(step.fails)
          break
        case "room":
          connection?.drain(step.entries)
          break
        case "refuse": {
          const oldest = connection?.written[connection.answered]
          if (oldest !== undefined) {
            connection!.answered++
            connection!.refuse(codes[step.error], oldest.sequenceId)
          }
          break
        }
        case "strayReceipt": {
          const oldest = connection?.written[connection.answered]
          connection?.receiptFor(Math.max(0, (oldest?.sequenceId ?? 0) + step.by))
          break
        }
        case "lose":
          session.onConnectionLost(lost)
          break
        case "connect":
          session.onConnectionLost(lost)
          connection = connect(step.limit)
          break
        case "time":
          now.millis += step.seconds * 1000
          session.pipeline.sweep()
          break
        case "interrupt": {
          const caller = callers[step.which]
          if (caller !== undefined && caller.heard === 0 && !caller.interrupted) {
            caller.interrupted = true
            caller.abandon()
          }
          break
        }
        case "linger":
          linger()
          break
        case "flush":
          Effect.runFork(Effect.ignore(session.pipeline.flush))
          break
        case "other": {
          const before = others
          others = 0
          budget.release(before)
          if (budget.take(other, step.bytes)) others = step.bytes
          else budget.cancel(other)
          break
        }
      }
      if (connection !== undefined && connection.lost !== undefined) connection = undefined
      check(JSON.stringify(step))
    }

    // Finally, a healthy broker must let all remaining sends complete.
    budget.release(others)
    others = 0
    session.onConnectionLost(lost)
    const good = connection = connect(20_000)
    for (const encoded of encoding) encoded(false)
    for (let i = 0; i < 2000 && session.pipeline.inventory.places + session.pipeline.inventory.waiting > 0; i++) {
      linger()
      for (const source of sources) give(source, 25_000)
      good.receipt()
    }
    check("the end")
    assert.deepStrictEqual(session.pipeline.inventory, {
      places: 0,
      placed: 0,
      bytes: 0,
      waiting: 0,
      open: 0,
      window: 0,
      windowed: 0
    })
    assert.strictEqual(budget.used, 0)
    assert.strictEqual(budget.waiting, 0)
    for (const caller of callers) assert.strictEqual(caller.heard, caller.interrupted ? 0 : 1)
  }

// Require at least 20 steps, because short histories are generated most often and prove little.
const steps = Schema.Array(Step).check(Schema.isMinLength(20), Schema.isMaxLength(60))

describe("ProducerSession: random event sequences", () => {
  it.prop(
    "slot and memory accounting holds, and each caller is resumed once, with batches, chunks and streams",
    { steps },
    ({ steps }) => histories({}, 12_000)(steps),
    { arbitrary: { runs: 400 } }
  )

  it.prop(
    "slot and memory accounting holds, and each caller is resumed once, with keys",
    { steps, byKey: Schema.Boolean },
    ({ byKey, steps }) =>
      histories(
        { batching: { maxMessages: 5, maxBytes: 4000, maxDelay: Duration.zero, byKey, mixKeys: false } },
        12_000
      )(steps),
    { arbitrary: { runs: 500 } }
  )

  it.prop(
    "slot and memory accounting holds, and each caller is resumed once, without batching",
    { steps },
    ({ steps }) => histories({ batching: undefined }, 8_000)(steps),
    {
      arbitrary: { runs: 300 }
    }
  )

  it.prop(
    "slot and memory accounting holds, and each caller is resumed once, with onQueueFull \"fail\" and no chunking",
    { steps },
    ({ steps }) => histories({ chunking: false, onQueueFull: "fail", maxPendingMessages: 6 }, 6_000)(steps),
    {
      arbitrary: { runs: 300 }
    }
  )

  for (const onFailure of ["fail", "send"] as const) {
    it.prop(
      `accounting holds and no IV is reused with encryption and failing key renewals: onFailure ${onFailure}`,
      { steps },
      ({ steps }) => histories({}, 12_000, onFailure)(steps),
      { arbitrary: { runs: 150 } }
    )
  }

  it.prop(
    "slot and memory accounting holds, and each caller is resumed once, without queue and memory limits",
    { steps },
    ({ steps }) => histories({ maxPendingMessages: 0, chunkWindow: 1 }, 0)(steps),
    { arbitrary: { runs: 300 } }
  )
})
