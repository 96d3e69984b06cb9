/** Plays a history with the whole client, on TestBroker or on Pulsar. */
import { Cause, Clock, Effect, Exit, Fiber, Logger, References, Schedule, Scope, Semaphore, Stream } from "effect"
import {
  ClaimCheck,
  Codec,
  Consumer,
  Producer,
  PulsarClient,
  PulsarError,
  Reader,
  Topic,
  Warnings
} from "../../src/index.ts"
import { Transport } from "../../src/Transport.ts"
import type { Broker } from "../conformance/broker.ts"
import { until } from "../support/eventually.ts"
import { ownRegistry } from "../support/metrics.ts"
import { applicationOf, bytesOf, nameOf } from "./application.ts"
import { type History, isBlameless, largeBytes, type Trouble } from "./history.ts"
import { unended } from "./judge.ts"
import { linkTo } from "./link.ts"
import type { Happening, Record } from "./record.ts"
import { startWorker, subscriptionOf, type Worker } from "./workers.ts"

export interface Stage
  extends Pick<Broker, "serviceUrl" | "createPartitionedTopic" | "backlog" | "consumers" | "unload">
{
  /** The full name of a topic that no other history uses. */
  readonly topic: string
  /** Refuses the producers of a topic, until the result is called. */
  readonly refuseProducers?: (topic: string) => () => void
  /** Kills the broker and starts it again. `pick` may choose how much it forgets. */
  readonly crash: (pick: number) => Effect.Effect<void>
}

/** How long all handlers may be idle beyond the longest pause. A key that moves amid a chunked message can wait for 70 seconds. */
const patienceMillis = 75_000
export const longestMinutes = 40

const textOf = (cause: Cause.Cause<unknown>) => Cause.pretty(cause).split("\n", 2).join("")

const isBusy = (error: unknown) => PulsarError.isPulsarError(error) && error.reason._tag === "BusyError"

const playOn = Effect.fnUntraced(function*(stage: Stage, history: History, record: Record) {
  const clock = yield* Clock.Clock
  const now = () => clock.currentTimeMillisUnsafe()
  const direct = yield* Transport
  const application = applicationOf(history, record, clock)
  const input = Topic.make(stage.topic, { codec: application.codec })
  const output = Topic.make(`${stage.topic}-out`, { codec: Codec.string })
  const letters = Topic.make(`${stage.topic}-letters`, { codec: ClaimCheck.frames })
  const hasOutput = history.loop === "runTransactions"

  if (history.partitions > 0) yield* Effect.promise(() => stage.createPartitionedTopic(input.name, history.partitions))
  for (const { name } of [input, ...hasOutput ? [output] : [], ...history.hasLetters ? [letters] : []]) {
    const topic = Topic.make(name, { codec: Codec.bytes })
    yield* Effect.scoped(Consumer.make({ topic, subscription: "s", type: history.type, startPaused: true }))
  }
  if (history.troubles.some(({ kind }) => kind === "seek")) {
    yield* Effect.scoped(Consumer.make({ topic: input, subscription: "keeper", startPaused: true }))
  }
  const parts = yield* PulsarClient.partitions(input)
  const routing = history.ordering && (({ key }: { readonly key: string | undefined }) => "abc".indexOf(key![0]))
  const batching = history.mixesKeys ? { mixKeys: true } : undefined
  const producer = yield* history.payloads === "small" || history.payloads === "claims"
    ? Producer.make({ topic: input, routing, batching })
    : Producer.make({ topic: input, routing, batching, sending: "auto", maxMessageSize: largeBytes })

  interface Member extends Worker {
    readonly name: string
    readonly link: ReturnType<typeof linkTo>
    readonly scope: Scope.Closeable
    running?: Fiber.Fiber<void>
  }
  const members: Array<Member> = []
  const everyone = yield* Scope.fork(yield* Effect.scope, "parallel")
  let started = 0

  const startLoop = Effect.fnUntraced(function*(member: Member) {
    const noteEnd = (why: string) =>
      Effect.sync(() => void (members.includes(member) && record.faults.push(`a loop has ended: ${why}`)))
    member.running = yield* member.loop.pipe(
      Effect.matchCauseEffect({ onSuccess: () => noteEnd("no error"), onFailure: (it) => noteEnd(textOf(it)) }),
      Effect.forkIn(member.scope)
    )
  })
  const join = Effect.gen(function*() {
    const name = `w${started++}`
    const link = linkTo(stage.serviceUrl, direct, history.latency)
    const scope = yield* Scope.fork(everyone)
    const onWarning = (code: string) => void record.warnings.add(code)
    const worker = yield* startWorker({ history, application, name, input, output, letters: letters.name, onWarning })
      .pipe(
        Effect.provideService(Transport, link.transport),
        Scope.provide(scope),
        Effect.onError(() => Scope.close(scope, Exit.void))
      )
    const member = { ...worker, name, link, scope }
    members.push(member)
    // The trouble "stop" restarts only the latest loop.
    yield* Effect.replicateEffect(startLoop(member), history.loops)
    // The broker may not have noticed yet that the previous Exclusive consumer is gone.
  }).pipe(Effect.retry({ while: isBusy, schedule: Schedule.spaced(200), times: 100 }))

  /** An unload or a crash during a send would store the message twice. */
  const exclusively = Semaphore.withPermit(yield* Semaphore.make(1))

  const subscription = subscriptionOf(history)
  const allAreBack = until(
    () => Promise.all(parts.map((part) => stage.consumers(part, subscription).catch(() => 0))),
    (counts) => counts.every((count) => count >= members.length),
    250
  ).pipe(Effect.timeoutOrElse({
    duration: patienceMillis,
    orElse: () => Effect.sync(() => void record.faults.push("absence: a worker has not come back after a crash"))
  }))
  const returns: Array<Fiber.Fiber<unknown>> = []

  const awaitLetter = (name: string) =>
    Effect.scoped(Effect.flatMap(
      Reader.make({ topic: letters, start: "earliest" }),
      ({ messages }) => Stream.runHead(Stream.filter(messages, (letter) => nameOf(letter) === name))
    ))

  /** Only the first flaw of a group shows, so a poison message succeeds behind one whose handler nacks it. */
  const awaitSuccess = (name: string) =>
    Effect.repeat(Effect.sleep(1000), {
      until: () => record.attempts.some(({ outcome, send }) => send.name === name && outcome === "ok")
    })

  const cause = Effect.fnUntraced(function*({ kind, pick }: Trouble) {
    const member = members[pick % members.length]
    const part = pick % parts.length
    const target = kind === "unload"
      ? `part ${part}`
      : kind === "join"
      ? `w${started}`
      : kind === "crash"
      ? "broker"
      : kind === "outage"
      ? "dependency"
      : member.name
    const happening: Happening = { kind, target, from: now(), to: Infinity }
    record.happenings.push(happening)
    const noteEnd = Effect.sync(() => happening.to = now())
    const meanwhile = (millis: number, undo: Effect.Effect<void>) =>
      Effect.forkScoped(Effect.andThen(Effect.delay(undo, millis), noteEnd))
    const endOnReturn = Effect.map(Effect.forkScoped(Effect.andThen(allAreBack, noteEnd)), (it) => returns.push(it))
    if (kind === "leave" || kind === "kill") members.splice(members.indexOf(member), 1)
    switch (kind) {
      case "stop":
        // Half of the new loops start while the old one still drains.
        if (pick < 6) yield* Fiber.interrupt(member.running!)
        else member.running!.interruptUnsafe()
        yield* startLoop(member)
        break
      case "pause":
        yield* Effect.andThen(member.pause, meanwhile(1500, member.resume))
        break
      case "join":
        yield* join
        break
      case "leave":
        yield* Scope.close(member.scope, Exit.void)
        break
      case "kill":
        application.kill(member.name)
        member.link.kill()
        yield* Effect.forkScoped(Scope.close(member.scope, Exit.void))
        break
      case "cut":
        member.link.cut()
        break
      case "unload":
        yield* exclusively(Effect.promise(() => stage.unload(parts[part])))
        break
      case "crash":
        yield* exclusively(stage.crash(pick))
        // A Failover consumer that returns after its backoff can take over.
        yield* endOnReturn
        break
      case "seek": {
        const isAlone = history.workers === 1 && !history.troubles.some((it) => it.kind === "join")
        const seek = Effect.suspend(() => {
          const call = application.now()
          return Effect.map(member.seekToStart, () => isAlone && record.seeks.push(call))
        })
        // The manual's advice for a seek that has failed is to seek again.
        yield* Effect.retry(seek, { schedule: Schedule.spaced(200), times: 20 })
        // A seek closes the peers too. One that has just returned from a crash still has its long backoff, and can take over after it.
        if (record.happenings.some((it) => it.kind === "crash")) yield* endOnReturn
        break
      }
      case "storeDown":
        application.setStoreDown(true)
        yield* meanwhile(1500, Effect.sync(() => application.setStoreDown(false)))
        break
      case "outage":
        application.setOutage(true)
        yield* Effect.forkScoped(Effect.gen(function*() {
          yield* Effect.sleep(history.outageMillis)
          if (history.outageAwaits !== undefined) {
            yield* Effect.raceFirst(awaitLetter(history.outageAwaits), awaitSuccess(history.outageAwaits))
          }
          application.setOutage(false)
          yield* noteEnd
        }))
        break
      case "lettersRefused":
        yield* meanwhile(5000, Effect.sync(stage.refuseProducers!(letters.name)))
    }
    if (members.length === 0) yield* join
    happening.to = now()
  })

  const sending = Effect.forEach(history.bursts, ({ after, sends }) =>
    producer.sendAll(sends.map(bytesOf), (_, i) => {
      const { name, place } = sends[i]
      const key = history.ordering === "partition" ? `${sends[i].key}${(place >> 1) % 4}` : sends[i].key
      const keys = history.keyedBy === "key" || key === undefined ? { key } : { orderingKey: Buffer.from(key) }
      return { ...keys, properties: { name } }
    }).pipe(exclusively, Effect.delay(after)))
  const troubles = Effect.forEach(
    history.troubles,
    (trouble) => Effect.suspend(() => Effect.delay(cause(trouble), Math.max(0, record.beganAt + trouble.at - now())))
  )

  record.beganAt = now()
  yield* Effect.replicateEffect(join, history.workers)
  record.beganAt = now()
  yield* Effect.all([sending, troubles], { concurrency: 2 })

  const calmAt = now()
  // A non-durable subscription is missing while its consumers reconnect.
  const backlogOf = (part: string) =>
    history.durable ? stage.backlog(part, subscription) : stage.backlog(part, subscription).catch(() => Infinity)
  /** A non-durable consumer resumes behind the messages that it keeps in memory, so the broker's backlog leaves those out. */
  const owed = () => unended(history, record).filter((send) => !history.hasLetters || isBlameless(send)).length
  const backlog = Effect.promise(async () => [
    ...history.loop === "receive" ? [] : await Promise.all(parts.map(backlogOf)),
    ...history.loop === "receive" || !history.durable ? [owed()] : []
  ])
  const patience = patienceMillis + (history.pauses === "default" ? 60_000 : 0)
  while (record.faults.length === 0 && (yield* backlog).some((entries) => entries > 0)) {
    if (now() - Math.max(calmAt, application.activeAt()) > patience) {
      record.faults.push(`stall: nothing has happened for ${patience} ms, with a backlog of ${yield* backlog}`)
    } else if (now() - calmAt > (longestMinutes / 2) * 60_000) record.faults.push("endless: the handlers go on and on")
    else yield* Effect.sleep(Math.max(250, (now() - calmAt) / 10))
  }
  // Without acknowledgements, nothing shows that no repeat is on its way.
  if (history.loop === "receive") yield* Effect.sleep(5000)
  yield* Fiber.joinAll(returns)
  members.length = 0
  yield* Scope.close(everyone, Exit.void)

  const readAll = <A>(topic: Topic.Topic<A>) =>
    Effect.flatMap(Reader.make({ topic, start: "earliest" }), (reader) => Stream.runCollect(reader.messagesToEnd))
  if (history.hasLetters) {
    for (const letter of (yield* readAll(letters)).toReversed()) record.letters.set(nameOf(letter), letter.publishTime)
  }
  if (hasOutput) {
    // A killed worker's open transaction hides the later output until it times out. A send after it waits for that.
    const reader = yield* Reader.make({ topic: output, start: "earliest" })
    yield* Effect.flatMap(Producer.make({ topic: output }), (marker) => marker.send("end"))
    const values = reader.messages.pipe(Stream.map(({ value }) => value), Stream.takeWhile((name) => name !== "end"))
    record.output.push(...yield* Effect.timeout(Stream.runCollect(values), patienceMillis))
  }
})

export const play = (stage: Stage, history: History, record: Record): Effect.Effect<void, never, Transport> => {
  const logger = Logger.make(({ fiber }) => {
    const code = fiber.getRef(References.CurrentLogAnnotations)[Warnings.annotation]
    if (code !== undefined) record.warnings.add(String(code))
  })
  return Effect.scoped(playOn(stage, history, record)).pipe(
    Effect.provide(PulsarClient.layer({ serviceUrl: stage.serviceUrl })),
    Effect.catchCause((cause) => Effect.sync(() => void record.faults.push(`error: ${textOf(cause)}`))),
    Effect.provideService(References.CurrentLoggers, new Set([logger])),
    ownRegistry
  )
}
