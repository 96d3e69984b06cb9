/**
 * What generated histories of a consumer share, whatever its application is like: entries of every kind that are put on its
 * topic, messages cut in the middle among them, trouble with its connection and broker, and what has to hold in the end.
 */
import { assert } from "@effect/vitest"
import { Effect, Random, Schema, Scope } from "effect"
import { TestClock } from "effect/testing"
import type * as Consumer from "../../src/Consumer.ts"
import type { PulsarClient } from "../../src/PulsarClient.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { assertAllAcked, assertPermits, settle, type Stage, stageOf } from "./consuming.ts"
import { countingFibers, liveFibers } from "./fibers.ts"
import { clientOf, topicName } from "./memoryClient.ts"

/** What an act does with `n` is its own affair. Not everything settles before the next one. */
type Acts<Name extends string> = Record<Name, (n: number) => Effect.Effect<unknown, unknown, Scope.Scope>>

export const stepsOf = <const Name extends string>(names: ReadonlyArray<Name>) =>
  Schema.Array(Schema.Struct({
    act: Schema.Literals(names),
    n: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 11 })),
    settles: Schema.Boolean
  }))

export const perform = <Name extends string>(
  steps: ReadonlyArray<{ readonly act: Name; readonly n: number; readonly settles: boolean }>,
  acts: Acts<Name>
) =>
  Effect.forEach(steps, ({ act, n, settles }) => Effect.andThen(acts[act](n), settles ? settle : Effect.void), {
    discard: true
  })

/** What happens to any application, some of it more often. */
export const outside = [
  ...["plain", "plain", "plain", "batch", "batch", "chunked", "chunked", "goOn", "goOn"] as const,
  ...["drop", "unload", "pause", "resume", "resume", "redeliverAll", "time", "time"] as const
]

/** Producers, network and broker. `owed` is what the application has yet to get. */
export const worldOf = ({ batch, broker, chunk, plain }: Stage, consumer: () => Consumer.Consumer<unknown>) => {
  const sent: Array<string> = []
  const batches: Array<ReadonlyArray<string>> = []
  const owed = new Set<string>()
  const begun: Array<{ readonly uuid: string; readonly parts: ReadonlyArray<string>; next: number }> = []
  let count = 0
  const send = (value = `${count++}`) => {
    sent.push(value)
    owed.add(value)
    return value
  }
  const goOn = (which: number) => {
    const message = begun[which % begun.length]
    if (message === undefined) return
    const { parts, uuid } = message
    const id = message.next++
    if (message.next === parts.length) {
      begun.splice(begun.indexOf(message), 1)
      send(parts.join(""))
    }
    chunk(uuid, id, parts, { partitionKey: uuid.slice(-1) })
  }
  const sync = (act: (n: number) => void) => (n: number) => Effect.sync(() => act(n))
  const keyed = (n: number) => ({ partitionKey: `${n % 3}` })
  const acts: Acts<typeof outside[number]> = {
    plain: sync((n) => plain(send(), keyed(n))),
    batch: sync((n) => {
      const values = Array.from({ length: 1 + n % 4 }, () => send())
      batches.push(values)
      batch(values, keyed(n), () => keyed(n))
    }),
    chunked: sync((n) => {
      const uuid = `${count++}`
      begun.push({ uuid, parts: [uuid, ..."++++".slice(n % 4)], next: 0 })
      for (let i = 0; i <= n % 3; i++) if (begun.at(-1)?.uuid === uuid) goOn(begun.length - 1)
    }),
    goOn: sync(goOn),
    drop: sync(() => broker.dropConnections()),
    unload: sync(() => broker.unload(topicName)),
    pause: () => consumer().pause,
    resume: () => consumer().resume,
    redeliverAll: () => consumer().redeliverUnacknowledged,
    time: (n) => TestClock.adjust([50, 150, 1000, 10_000, 61_000][n % 5])
  }
  /** From here on everything is well. */
  const calm = Effect.suspend(() => {
    while (begun.length > 0) goOn(0)
    return consumer().resume
  })
  const assertOver = Effect.fnUntraced(function*(receiverQueueSize: number, durable = true) {
    assert.deepStrictEqual([...owed], [], "never handled")
    yield* Effect.andThen(consumer().flushAcks, settle)
    // Without a cursor the broker isn't told of everything.
    if (durable) assertAllAcked(broker)
    assertPermits(broker, receiverQueueSize)
    assert.strictEqual(yield* consumer().queuedBytes, 0)
  })
  return { acts, assertOver, batches, calm, owed, sent }
}

/** Handlers at work may go on for 10 seconds. */
export const drained = Effect.andThen(Effect.andThen(settle, TestClock.adjust("11 seconds")), settle)

/** Runs a history with a broker of its own, and sees that it ends, and that nothing of it is left. */
export const history = <E>(
  batchIndexAcks: boolean,
  body: (it: Stage, client: PulsarClient) => Effect.Effect<void, E, Scope.Scope>
) =>
  Effect.gen(function*() {
    const before = liveFibers()
    const scope = yield* Scope.make()
    const exit = yield* Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory", batchIndexAcks })
      const client = yield* clientOf([broker])
      yield* body(stageOf(broker, client), client)
    }).pipe(Scope.provide(scope), Effect.exit)
    yield* Effect.forkDetach(Scope.close(scope, exit))
    yield* drained
    yield* exit
    assert.strictEqual(liveFibers(), before, "fibers and timers")
  }).pipe(countingFibers, Random.withSeed("history"), Effect.provide(TestClock.layer()))
