/**
 * The redelivery storm: consumers with randomly failing handlers share a subscription, and are killed one after the
 * other. In the end each message must be handled once, or dead-lettered after three failures, with no backlog or hole.
 *
 * "Once" means that a message is not redelivered after its ack receipt, apart from a copy already in flight. A message
 * may repeat if its consumer was killed before the receipt. Any other duplicate is a violation. This needs batch index
 * acks on the broker, or a failure would redeliver the whole batch.
 *
 * Messages are batched, and one in fifty is chunked. On Shared the chunked ones are sent first, a few at a time, before
 * any kill. A broker (seen on 4.0.8) withholds messages until the topic is unloaded if a consumer dies, or all run out
 * of permits, in the middle of a chunked message (docs/broker-issues.md).
 */
import { Effect, Fiber, Layer } from "effect"
import { type ChildProcess, fork } from "node:child_process"
import { randomUUID } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import { admin } from "../../pulsar/admin.ts"
import { Deliveries } from "./deliveries.ts"
import { type FromWorker, payloadOf, stampOf, type Task } from "./protocol.ts"

export interface Options {
  readonly serviceUrl: string
  readonly adminUrl: string
  readonly type: Task["type"]
  readonly messages: number
  readonly consumers: number
  readonly killEveryMillis: number
  /** The run fails when no message is handled for this long. */
  readonly silenceMillis: number
  readonly log?: ((line: string) => void) | undefined
}

export interface Report {
  readonly handled: number
  /** Messages handled again because their consumer was killed before the ack receipt. */
  readonly again: number
  /**
   * `letters` counts dead-lettered messages. `both` counts those that were also handled, before a kill or as a copy.
   */
  readonly letters: number
  readonly both: number
  /** Dead letters written again because the consumer was killed before it acknowledged the original. */
  readonly lettersAgain: number
  /** Messages handled again because their batch was nacked before their ack reached the broker. */
  readonly neighbours: number
  /** Entries that the broker delivered to two consumers at nearly the same time. */
  readonly copies: number
  readonly kills: number
  readonly backlog: number
  readonly ackHoles: string
  readonly violations: ReadonlyArray<string>
}

const subscription = "storm"

/**
 * Under load a 4.0.8 broker sends about one in 10,000 redelivered entries to two Shared consumers, milliseconds apart.
 * A later or more frequent duplicate is a fault.
 */
const underWayMillis = 5000
const copiesOf = (type: Task["type"], messages: number): number => type === "shared" ? Math.ceil(messages / 1000) : 0

const chunkSize = 1000
const sizeOf = (n: number, isChunked: boolean): number => isChunked ? 2 * chunkSize + 500 : 20 + n % 300

export const run = async (options: Options): Promise<Report> => {
  const { adminUrl, consumers, killEveryMillis, log = () => {}, messages, serviceUrl, silenceMillis, type } = options
  const topic = `persistent://public/default/storm-${randomUUID()}`
  const api = admin(adminUrl)
  await api.createTopic(topic)
  await api.createSubscription(topic, subscription, "earliest")

  const task: Task = { serviceUrl, topic, subscription, type, letters: `${topic}-letters`, failing: 0.1 }
  /** The process that last handled each message. */
  const handled = new Map<number, ChildProcess>()
  const deliveries = new Deliveries()
  let again = 0
  /** The time of each message's ack receipt. */
  const confirmed = new Map<number, number>()
  /** The time at which each message's latest dead letter arrived. */
  const letters = new Map<number, number>()
  let lettersAgain = 0
  const isChunked = (n: number): boolean => n % 50 === 0 && (type === "keyShared" || n < messages / 10)
  const all = Array.from({ length: messages }, (_, n) => n)
  const apart = type === "shared" ? all.filter(isChunked) : []
  const isOpen = (n: number): boolean => !confirmed.has(n) && !letters.has(n)
  const violations: Array<string> = []
  let last = Date.now()
  let isOver = false
  /** The circumstances of each entry that a second consumer has handled. */
  const copies = new Map<string, string>()
  /** The batches that had a nacked message. */
  const asked = new Set<string>()
  let neighbours = 0

  const onMessage = (worker: ChildProcess, message: FromWorker, ready: () => void): void => {
    switch (message._tag) {
      case "ready":
        return ready()
      case "broken":
        return void violations.push(message.what)
      case "confirmed":
        return void confirmed.set(message.n, message.at)
      case "failed":
        return void asked.add(message.entry)
      case "reconnected":
        return log(`${worker.pid} reconnected`)
      case "handled": {
        const { n } = message
        last = Date.now()
        const before = handled.get(n)
        handled.set(n, worker)
        const followsKill = deliveries.add(n, { worker, received: message.received })
        if (before !== undefined) {
          const after = message.received - (confirmed.get(n) ?? message.received)
          if (before === worker) violations.push(`message ${n}, ${message.id}, was handled twice by one consumer`)
          else if (after >= underWayMillis) {
            violations.push(
              `message ${n}, ${message.id}, was delivered ${after} ms after its acknowledgement was confirmed to another`
            )
          } else if (followsKill && after <= 0) again++
          else if (asked.has(message.entry)) neighbours++
          else {
            const receipt = confirmed.has(n) ? `${after} ms after` : "before"
            const first = before.killed ? "killed" : "running"
            copies.set(message.entry, `message ${n}, ${message.id}, ${receipt} the ack receipt of a ${first} consumer`)
          }
        }
        if (worker.connected) worker.send(n, () => {})
      }
    }
  }

  /** Starts a consumer process, and resolves when it has subscribed. */
  const start = (): Promise<ChildProcess> =>
    new Promise((resolve, reject) => {
      const worker = fork(fileURLToPath(new URL("worker.ts", import.meta.url)), [JSON.stringify(task)])
      worker.on("message", (message) => onMessage(worker, message as FromWorker, () => resolve(worker)))
      worker.on("error", reject)
      worker.on("exit", (code) => {
        const why = `a consumer ended by itself, with ${code}`
        if (!isOver && !worker.killed) violations.push(why)
        reject(new Error(why))
      })
    })

  let kills = 0
  /** The time of the last kill. */
  let killed = 0
  const client = PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer))
  await api.createTopic(task.letters)
  await api.createSubscription(task.letters, "letters", "earliest")
  const reading = Effect.runFork(
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({
        topic: Topic.make(task.letters, { codec: Codec.bytes }),
        subscription: "letters"
      })
      yield* consumer.run((message) =>
        Effect.sync(() => {
          const n = stampOf(message.value)
          last = Date.now()
          if (typeof n === "string") violations.push(`a dead letter is ${n}`)
          else {
            const before = letters.get(n)
            letters.set(n, last)
            if (before !== undefined) {
              lettersAgain++
              if (killed < before - 1000) violations.push(`message ${n} became a dead letter twice`)
            }
            if (last - (confirmed.get(n) ?? last) >= underWayMillis) {
              violations.push(`message ${n} became a dead letter after it had been confirmed`)
            }
          }
        })
      )
    }).pipe(Effect.scoped, Effect.provide(client))
  )

  const workers = await Promise.all(Array.from({ length: consumers }, start))
  // Nothing is sent while the processes start, so that time is no silence.
  last = Date.now()
  try {
    const sending = Effect.runPromise(
      Effect.gen(function*() {
        const producer = yield* Producer.make({
          topic: Topic.make(topic, { codec: Codec.bytes }),
          sending: "auto",
          batching: { mixKeys: type !== "keyShared", maxMessages: 10 },
          maxMessageSize: chunkSize
        })
        const send = (numbers: ReadonlyArray<number>, concurrency: number) =>
          Effect.forEach(
            numbers,
            (n) => producer.send(payloadOf(n, sizeOf(n, isChunked(n))), { key: String(n % 1000) }),
            { concurrency, discard: true }
          )
        yield* send(apart, 5)
        while (apart.some(isOpen)) yield* Effect.sleep("100 millis")
        yield* send(all.filter((n) => !apart.includes(n)), 500)
      }).pipe(
        Effect.scoped,
        Effect.provide(client)
      )
    )
    let next = Date.now() + killEveryMillis
    const missing = () => {
      let both = 0
      for (const n of letters.keys()) if (handled.has(n)) both++
      return messages - handled.size - letters.size + both
    }
    // An ack receipt may be lost with its consumer, so also check that the backlog is empty.
    const isDone = async () => missing() === 0 && await api.backlog(topic, subscription) === 0
    while (!await isDone()) {
      await sleep(100)
      if (Date.now() - last > silenceMillis) {
        violations.push(`nothing was handled for ${silenceMillis} ms, ${missing()} messages are missing`)
        break
      }
      if (Date.now() < next || (kills === 0 && apart.some(isOpen))) continue
      const at = kills++ % consumers
      killed = Date.now()
      deliveries.addKill(workers[at], killed)
      workers[at].kill("SIGKILL")
      workers[at] = await start()
      next = Date.now() + killEveryMillis
      log(`${kills} kills, ${handled.size} of ${messages} handled`)
    }
    await sending
  } finally {
    isOver = true
    for (const worker of workers) worker.kill("SIGKILL")
    await Effect.runPromise(Fiber.interrupt(reading))
  }
  let both = 0
  for (let n = 0; n < messages; n++) {
    if (!handled.has(n) && !letters.has(n)) violations.push(`message ${n} was never handled`)
    if (handled.has(n) && letters.has(n)) both++
  }
  if (copies.size > copiesOf(type, messages)) {
    violations.push(`${copies.size} entries were with two consumers: ${[...copies.values()].join("; ")}`)
  }
  const { cursors } = await api.internalStats(topic)
  return {
    handled: handled.size,
    again,
    letters: letters.size,
    both,
    lettersAgain,
    neighbours,
    copies: copies.size,
    kills,
    backlog: await api.backlog(topic, subscription),
    ackHoles: cursors[subscription].individuallyDeletedMessages,
    violations
  }
}
