/**
 * Plays a scenario through the public API, and judges it by the manual alone:
 *
 * - A message leaves the backlog only by the application's ack, a handler's success without a nack, or a stored dead letter.
 * - Every other message comes again.
 * - A message whose handler has succeeded in time at each attempt never becomes a dead letter.
 * - In transactions each message has one output or one dead letter.
 * - No handler starts on a Failover consumer that knows that it is passive.
 */
import { assert } from "@effect/vitest"
import { Clock, Effect, Exit, Fiber, Latch, Stream } from "effect"
import { Codec, Consumer, type Message, Producer, Topic, Transaction } from "../../src/index.ts"
import type { Broker } from "../conformance/broker.ts"
import { textTopic } from "../conformance/support.ts"
import { contentOf } from "../Transaction/support.ts"
import type { Behaviour, Scenario } from "./scenario.ts"

type Received = Message.Message<string>

const limitMillis = 1000
const millisOf: Partial<Record<Behaviour, number>> = { slow: 30, late: 1400 }
const numberOf = (value: string) => parseInt(value)

/** What the application knows of one message. */
interface History {
  readonly attempts: Array<Behaviour>
  /** It was acknowledged, or its handler has succeeded. */
  isDone: boolean
  /** The application has failed, rejected or held it for too long at least once. */
  isBlamed: boolean
}

export const play = Effect.fnUntraced(function*(
  scenario: Scenario,
  broker: Pick<Broker, "backlog">,
  cut: (topic: string) => Effect.Effect<void>
) {
  const { batchIndexAck, concurrency, cuts, hasAckTimeout, hasDeadLetters, scripts, shape, type, way } = scenario
  const [input, output] = [textTopic(), textTopic()]
  const letters = Topic.make(`${input.name}-s-DLQ`, { codec: Codec.string })
  const subscription = { topic: input, subscription: "s", type }
  const consumer = yield* Consumer.make({
    ...subscription,
    priorityLevel: 1,
    nackDelay: 50,
    batchIndexAck,
    ackTimeout: hasAckTimeout ? limitMillis : undefined,
    deadLetter: hasDeadLetters ? { maxRedeliverCount: 2, initialSubscription: "support" } : undefined
  })
  const isTransactional = /transaction/i.test(way)
  const producer = isTransactional ? yield* Producer.make({ topic: output }) : undefined
  // Without a subscription a broker may delete the output.
  if (isTransactional) yield* Effect.scoped(Consumer.make({ topic: output, subscription: "keep" }))
  const source = yield* Producer.make({
    topic: input,
    ...shape === "chunked"
      ? { sending: "chunk", maxMessageSize: 1000 }
      : { batching: shape === "batched" && { maxMessages: 4 } }
  })
  yield* source.sendAll(scripts.map((_, i) => `${i}`.padEnd(shape === "chunked" ? 2500 : 0)), { key: "k" })

  const histories = scripts.map((): History => ({ attempts: [], isDone: false, isBlamed: false }))
  const historyOf = ({ value }: Received) => histories[numberOf(value)]
  const markDone = (messages: ReadonlyArray<Received>) =>
    Transaction.afterCommit(Effect.sync(() => messages.forEach((message) => historyOf(message).isDone = true)))
  let attempts = 0

  let isPassive = false
  let startsWhilePassive = 0
  const until = (isActive: boolean) => Stream.runHead(Stream.filter(consumer.active, (it) => it.isActive === isActive))
  const scope = yield* Effect.scope
  /** Lets a consumer that receives nothing be active for a while. Waits until this consumer has learnt of it. */
  const takeOver = Effect.gen(function*() {
    const hasNoticed = yield* Latch.make()
    yield* Effect.gen(function*() {
      yield* until(true)
      const rival = yield* Consumer.make({ ...subscription, priorityLevel: 0, startPaused: true })
      yield* Effect.andThen(Stream.runHead(Stream.filter(rival.active, (it) => it.isActive)), until(false))
      isPassive = true
      yield* Effect.andThen(hasNoticed.open, Effect.sleep(300))
      isPassive = false
    }).pipe(Effect.scoped, Transaction.outside, Effect.forkIn(scope))
    yield* hasNoticed.await
  })

  /** One attempt on a group, atomic like a bulk insert. Gives the messages that it has handled and not settled itself. */
  const attempt = Effect.fnUntraced(function*(messages: ReadonlyArray<Received>) {
    const since = yield* Clock.currentTimeMillis
    const plan = messages.map((message) => {
      const history = historyOf(message)
      const script = scripts[numberOf(message.value)]
      const behaviour = script[history.attempts.length] ?? script.at(-1)
      history.attempts.push(behaviour)
      history.isBlamed ||= behaviour !== "succeed" && behaviour !== "slow"
      return [message, behaviour] as const
    })
    const those = (...behaviours: ReadonlyArray<Behaviour>) =>
      plan.filter(([, behaviour]) => behaviours.includes(behaviour)).map(([message]) => message)
    if (isPassive) startsWhilePassive++
    const number = attempts++
    if (cuts.includes(number)) yield* cut(input.name)
    if (number === scenario.takeover) yield* takeOver
    const millis = Math.max(...plan.map(([, behaviour]) => millisOf[behaviour] ?? 0))
    if (millis > 0) yield* Effect.sleep(millis)
    // The ack timeout of `receiveBatch` runs for all its messages. On a real broker the machine may be slow, too.
    if (
      (yield* Clock.currentTimeMillis) - since > 0.8 * limitMillis && (way === "receiveBatch" || millis < limitMillis)
    ) {
      for (const message of messages) historyOf(message).isBlamed = true
    }
    for (const message of those("nack")) yield* consumer.nack(message)
    for (const { messageId } of those("nackById")) yield* consumer.nack(messageId)
    for (const message of those("deadLetter")) {
      yield* Effect.catch(consumer.deadLetter(message), () => consumer.nack(message))
    }
    const handled = those("succeed", "slow", "late")
    const acked = those("ackThenFail")
    yield* Effect.andThen(markDone(acked), consumer.ackAll(acked))
    if (those("die").length > 0) return yield* Effect.die("bug")
    if (those("fail", "ackThenFail").length > 0) return yield* Effect.fail("bad" as const)
    if (producer !== undefined) yield* producer.sendAll(handled.map(({ value }) => value.trim()))
    yield* markDone(handled)
    return handled
  })

  const blame = (messages: ReadonlyArray<Received>) =>
    Effect.sync(() => messages.forEach((message) => historyOf(message).isBlamed = true))
  const handleAndAck = (messages: ReadonlyArray<Received>) => Effect.flatMap(attempt(messages), consumer.ackAll)
  const nackAll = (messages: ReadonlyArray<Received>) =>
    Effect.andThen(blame(messages), Effect.orDie(Effect.forEach(messages, consumer.nack)))
  const again = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
    Effect.forever(
      Effect.flatMap(Effect.exit(effect), (exit) => Exit.isFailure(exit) ? Effect.sleep(100) : Effect.void)
    )
  const transaction = Transaction.withTransaction({ timeout: "20 seconds" })

  const program = {
    "receive": again(
      Effect.flatMap(
        consumer.receive,
        (message) => Effect.catchCause(handleAndAck([message]), () => nackAll([message]))
      )
    ),
    "receiveBatch": again(Effect.flatMap(
      consumer.receiveBatch({ maxMessages: 3, maxWait: 200 }),
      (messages) =>
        messages.length === 0 ? Effect.void : Effect.catchCause(handleAndAck(messages), () => nackAll(messages))
    )),
    "stream": again(Stream.runDrain(Stream.mapEffect(
      consumer.messages,
      (message) => Effect.onInterrupt(handleAndAck([message]), () => blame([message])),
      { concurrency }
    ))),
    "run": consumer.run((message) => attempt([message]), {
      concurrency,
      ordering: scenario.seed % 3 === 0 ? "key" : "none"
    }),
    "runBatches": Effect.suspend(() => consumer.runBatches(attempt, { concurrency, maxMessages: 5 })),
    "runTransactions": consumer.runTransactions(attempt, { concurrency, maxMessages: 5, timeout: limitMillis }),
    "receive in a transaction": again(Effect.flatMap(
      consumer.receive,
      (message) =>
        transaction(Effect.onError(handleAndAck([message]), () => nackAll([message]))).pipe(
          Effect.catchCause(() => nackAll([message]))
        )
    )),
    "stream in a transaction": again(Effect.suspend(() => {
      const seen: Array<Received> = []
      return consumer.messages.pipe(
        Stream.take(2),
        Stream.timeout(300),
        Stream.runForEach((message) => Effect.andThen(Effect.sync(() => seen.push(message)), handleAndAck([message]))),
        transaction,
        Effect.onError(() => blame(seen))
      )
    }))
  }[way]

  const running = yield* Effect.forkChild(program as Effect.Effect<void, unknown>)
  const describe = () => JSON.stringify({ scenario, histories })
  const isDrained = Effect.promise(async () => await broker.backlog(input.name, "s") === 0)
  for (let waited = 0; !(yield* isDrained); waited += 250) {
    assert.isBelow(waited, 90_000, `a message never came again: ${describe()}`)
    assert.isUndefined(running.pollUnsafe(), `the loop has ended: ${describe()}`)
    yield* Effect.sleep(250)
  }
  yield* Fiber.interrupt(running)

  // These programs hold messages that they have already received.
  const takesAhead = way.endsWith("in a transaction") || (way === "stream" && concurrency > 1)
  if (!takesAhead) assert.strictEqual(startsWhilePassive, 0, `a handler started on a passive consumer: ${describe()}`)
  const dead = hasDeadLetters ? (yield* contentOf(letters)).map(numberOf) : []
  const outputs = isTransactional ? (yield* contentOf(output)).map(numberOf) : []
  histories.forEach(({ isBlamed, isDone }, number) => {
    const why = (what: string) => `message ${number} ${what}: ${describe()}, letters ${dead}, outputs ${outputs}`
    const isDead = dead.includes(number)
    if (isTransactional) {
      const count = outputs.filter((it) => it === number).length
      assert.strictEqual(count, isDead ? 0 : 1, why(`has ${count} outputs`))
    } else assert.isTrue(isDone || isDead, why("is lost"))
    assert.isTrue(isBlamed || !isDead, why("is a dead letter without a failure"))
  })
}, Effect.scoped)
