/**
 * Generated histories of a consumer whose claims are slow to fetch. The manual's statements judge them: messages come in order, what
 * is read ahead fits `maxReceiveBytes`, all arrives, and nothing is left after the close.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import { ClaimCheck, Codec, type Consumer } from "../../../src/index.ts"
import type { Message } from "../../../src/Message.ts"
import { settle } from "../../support/consuming.ts"
import { DistantStore } from "../../support/distantStore.ts"
import { history, perform, stepsOf } from "../../support/histories.ts"
import { topicName } from "../../support/memoryClient.ts"

const maxReceiveBytes = 20_000
const sizes = [10, 3000, 9000, 25_000]
const delays = [0, 40, 40, 150, 2000, 35_000]

const Setup = Schema.Struct({
  decodeConcurrency: Schema.Literals(["default", 1, 4]),
  receiverQueueSize: Schema.Literals([0, 3, 1000]),
  way: Schema.Literals(["receive", "receiveBatch", "messages", "run", "runBatches"])
})

type Use = (message: Message<string>) => Effect.Effect<void, unknown>

const loops: Record<
  typeof Setup.Type.way,
  (it: Consumer.Consumer<string>, use: Use) => Effect.Effect<unknown, unknown>
> = {
  receive: (it, use) =>
    Effect.forever(Effect.uninterruptibleMask((restore) => Effect.flatMap(restore(it.receive), use))),
  receiveBatch: (it, use) =>
    Effect.forever(
      Effect.uninterruptibleMask((restore) =>
        Effect.flatMap(
          restore(it.receiveBatch({ maxWait: "1 second", maxBytes: 30_000 })),
          (all) => Effect.forEach(all, use)
        )
      )
    ),
  messages: (it, use) => Stream.runForEach(it.messages, (message) => Effect.uninterruptible(use(message))),
  run: (it, use) => it.run(use),
  runBatches: (it, use) => it.runBatches((all) => Effect.forEach(all, use), { maxWait: 100, maxBytes: 30_000 })
}

const calm = ["send", "send", "send", "time", "time"] as const
const events = ["interrupt", "interrupt", "seek", "pause", "resume", "close", "reconnect", "fail"] as const

const play = (
  { decodeConcurrency, receiverQueueSize, way }: typeof Setup.Type,
  steps: Parameters<typeof perform<typeof calm[number] | typeof events[number]>>[0]
) =>
  history(false, ({ broker, consumeAs }) =>
    Effect.gen(function*() {
      const distant = new DistantStore()
      const [sent, got, problems]: Array<Array<string>> = [[], [], []]
      const delayOf = new Map<string, number>()
      const isCalm = steps.every(({ act }) => calm.includes(act as never))
      let failures = 0
      /** The last message that the codec has had. The client holds what it has fetched for later ones. */
      let decoded = -1
      const fetched = new Set<string>()
      /** The message that must come next. After a seek, a close or a reconnect an earlier one may come. */
      let expected = 0
      let mayGoBack = false
      const goBack = Effect.sync(() => {
        mayGoBack = true
        fetched.clear()
      })

      distant.before = (value) => {
        fetched.add(value)
        const ahead = [...fetched].filter((it) => Number(it) > decoded).sort((a, b) => Number(a) - Number(b)).slice(1)
        if (decodeConcurrency === "default" && isCalm && ahead.join("").length > maxReceiveBytes) {
          problems.push(`${ahead.map(Number)} are read ahead`)
        }
        const running = distant.running.toSorted((a, b) => Number(a) - Number(b))
        if (running.slice(1).join("").length > maxReceiveBytes + Math.max(...sizes) * Number(!isCalm)) {
          problems.push(`${running.map(Number)} are fetched at once`)
        }
        // Only a first fetch before its turn fails, which must change nothing.
        const isEarly = Number(value) > Number(running[0]) && distant.gets.indexOf(value) === distant.gets.length - 1
        const fails = failures > 0 && isEarly && failures-- > 0
        return Effect.andThen(Effect.sleep(delayOf.get(value)!), fails ? Effect.die("reset") : Effect.void)
      }
      const decode = (bytes: Uint8Array | null) =>
        Effect.tap(Codec.string.decode(bytes), (value) => Effect.sync(() => decoded = Number(value)))
      const codec = ClaimCheck.wrap({ ...Codec.string, decode }, { store: distant.store })

      const open = Effect.gen(function*() {
        const scope = yield* Scope.fork(yield* Effect.scope)
        const consumer = yield* Scope.provide(
          consumeAs(codec, {
            maxReceiveBytes,
            receiverQueueSize,
            decodeConcurrency: decodeConcurrency === "default" ? undefined : decodeConcurrency
          }),
          scope
        )
        return { consumer, scope }
      })
      let { consumer, scope } = yield* open
      const use: Use = (message) => {
        const number = Number(message.value)
        if (number > expected || (number < expected && !mayGoBack)) problems.push(`${number} for ${expected}`)
        if (message.value !== sent[number]) problems.push(`${number} is damaged`)
        expected = number + 1
        got.push(message.value)
        return consumer.ack(message)
      }
      const start = Effect.suspend(() => Effect.forkScoped(loops[way](consumer, use)))
      let loop = yield* start
      const stop = Effect.suspend(() => Fiber.interrupt(loop))
      const restart = Effect.map(start, (fiber) => loop = fiber)
      const inTime = <A, E>(effect: Effect.Effect<A, E>) =>
        Effect.raceFirst(effect, Effect.forever(Effect.andThen(settle, TestClock.adjust(200))))

      yield* perform(steps, {
        send: (n) =>
          Effect.sync(() => {
            for (let i = 0; i <= n; i++) {
              const value = `${sent.length}`.padEnd(sizes[(n + i * i) % sizes.length])
              delayOf.set(value, delays[(n * i + sent.push(value)) % delays.length])
              broker.publishRaw(topicName, {}, value.length > 10 ? distant.claim(value) : value)
            }
          }),
        time: (n) => TestClock.adjust([40, 100, 3000, 40_000][n % 4]),
        interrupt: () => Effect.andThen(stop, restart),
        seek: () => Effect.andThen(goBack, inTime(consumer.seek("earliest"))),
        pause: () => consumer.pause,
        resume: () => consumer.resume,
        reconnect: () => Effect.map(goBack, () => broker.dropConnections()),
        fail: (n) => Effect.sync(() => failures = 1 + n % 3),
        close: () =>
          Effect.gen(function*() {
            yield* Effect.all([goBack, inTime(Scope.close(scope, Exit.void)), stop, settle])
            assert.isEmpty(distant.running, "fetches after the close")
            ;({ consumer, scope } = yield* Effect.raceFirst(open, inTime(Effect.never)))
            yield* restart
          })
      })
      yield* consumer.resume
      // A message takes two attempts at most, if its first one fails or is cancelled.
      for (
        let left = 3 + 3 * sent.length;
        left > 0 && (left % 8 !== 0 || expected < sent.length || distant.running.length > 0);
        left--
      ) {
        yield* Effect.andThen(settle, TestClock.adjust("36 seconds"))
      }
      assert.deepStrictEqual([problems, expected], [[], sent.length])
      if (isCalm) {
        assert.deepStrictEqual(got.map(Number), sent.map(Number))
        assert.sameMembers(distant.gets.map(Number), sent.filter((it) => it.length > 10).map(Number))
      }
      assert.isAtMost(distant.mostAtOnce, decodeConcurrency === "default" ? 64 : decodeConcurrency)
    }))

it.effect.prop(
  "without events, each object is fetched once",
  { setup: Setup, steps: stepsOf(calm) },
  ({ setup, steps }) => play(setup, steps),
  { arbitrary: { runs: Number(process.env["HISTORIES"] ?? 30) } }
)

it.effect.prop(
  "interruptions, seeks, pauses, closes and failures ahead keep the order, the limit of bytes and progress",
  { setup: Setup, steps: stepsOf([...calm, ...events]) },
  ({ setup, steps }) => play(setup, steps),
  { arbitrary: { runs: Number(process.env["HISTORIES"] ?? 60) } }
)
