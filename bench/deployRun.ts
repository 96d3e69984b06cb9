/** The runs of a deploy: three worker processes on a new topic, and what happens to its messages. */
import { spawn } from "node:child_process"
import { randomUUID } from "node:crypto"
import { availableParallelism } from "node:os"
import { createInterface } from "node:readline"
import { setTimeout as sleep } from "node:timers/promises"
import { Worker as Thread } from "node:worker_threads"
import { Auth, Client, Codec, Topic } from "../src/promises.ts"
import { admin } from "../test/pulsar/admin.ts"
import type { RunningBroker } from "../test/pulsar/broker.ts"
import { startLink } from "./link.ts"
import type { Command } from "./table.ts"

export interface Workload {
  readonly event: "restart" | "start" | "kill"
  /** The messages have no key, so Key_Shared spreads them by their uuids. */
  readonly isKeyShared?: boolean
  readonly size: number
  /** Whether the sizes vary from half of `size` to one and a half times it. */
  readonly isMixed?: boolean
  readonly chunkSize: number | undefined
  readonly handlerMillis: number
  readonly producers: number
  /** Whether the workers start on a backlog, while other threads keep all cores busy. */
  readonly hasBacklog?: boolean
  /** The rate of a link that the workers and the producers share. */
  readonly megabits?: number
}

export interface Outcome {
  /** The longest time without a delivery while messages waited. */
  readonly silenceMillis: number
  /** The longest time from a message's receipt to its handler. Both times are Infinity if the patience has run out. */
  readonly waitMillis: number
  /** How many messages have waited through a stall. */
  readonly waited: number
  readonly longestCloseMillis: number
  /** The messages that didn't arrive even after unloads. */
  readonly lost: number
  /** The calls of a handler beyond the first for each message. */
  readonly repeats: number
  readonly hasDeadLetters: boolean
  readonly backlog: number
  readonly warnings: ReadonlyArray<string>
}

const quickMillis = 5
/** No handler takes this long, so such a silence is a stall. */
export const stallMillis = 3000
/** After a silence of this length, a run has stalled permanently. The default rescue comes after two minutes. */
const patienceMillis = 180_000
/** How many runs may wait for the end of their stalls at once. */
const maxTeams = 5
/** A stalled run with a larger backlog would disturb the next run. */
const maxIdleBytes = 100e6

export const restart: Workload = {
  event: "restart",
  size: 1.5e6,
  chunkSize: 100_000,
  handlerMillis: quickMillis,
  producers: 1
}

/** The broker's settings. A row writes many gigabytes, which a bookie would keep for minutes. */
export const freesDisk = {
  gcWaitTime: "10000",
  flushInterval: "10000",
  journalMaxBackups: "0",
  journalMaxSizeMB: "256"
}

/** Producers pause at this backlog. It is more than three default receiver queues hold. */
const maxWaitingBytes = 250e6
/** With `hasBacklog`, the workers start at that backlog, and the producers pause at this one. */
const maxBacklogBytes = 500e6

const onBusyCores = async (work: () => Promise<void>) => {
  const threads = Array.from({ length: availableParallelism() }, () => new Thread("for (;;);", { eval: true }))
  await work().finally(() => Promise.all(threads.map((thread) => thread.terminate())))
}

class Worker {
  onLine = (_word: string, _argument: string) => {}
  private readonly command: Command
  private child: ReturnType<Worker["start"]>
  private answer = Promise.withResolvers<void>()

  constructor(command: Command) {
    this.command = command
    this.child = this.start()
  }

  private start() {
    const child = spawn(this.command[0], this.command.slice(1), { stdio: ["pipe", "pipe", "inherit"] })
    child.on("exit", (code) => code !== null && this.answer.reject(new Error(`a worker has ended with ${code}`)))
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [word, argument] = line.split(" ")
      if (word === "ok") this.answer.resolve()
      else this.onLine(word, argument)
    })
    return child
  }

  tell(line: string): Promise<void> {
    this.answer = Promise.withResolvers()
    this.child.stdin.write(`${line}\n`)
    return this.answer.promise
  }

  kill(): void {
    this.child.kill("SIGKILL")
  }

  replace(): void {
    this.kill()
    this.child = this.start()
  }
}

interface Team {
  readonly serviceUrl: string
  readonly workers: ReadonlyArray<Worker>
}

const runOnce = async (
  { adminUrl, tokens }: RunningBroker,
  { serviceUrl, workers }: Team,
  { chunkSize, event, handlerMillis, hasBacklog, isMixed, producers: length, size }: Workload,
  onStall: () => void
): Promise<Outcome> => {
  const api = admin(adminUrl, tokens?.admin)
  const topic = Topic.make(`persistent://public/default/deploy-${randomUUID()}`, { codec: Codec.bytes })
  await api.createSubscription(topic.name, "s", "earliest")
  /** The time of each receipt whose message no handler has got. */
  const waiting = new Map<number, number>()
  const handled = new Set<number>()
  const stalledOn = new Set<number>()
  const working = new Set<Worker>()
  const warnings: Array<string> = []
  let [sent, repeats, silenceMillis, waitMillis, longestCloseMillis] = [0, 0, 0, 0, 0]
  let quietSince = Date.now()
  const countStalled = () => {
    const latest = Date.now() - stallMillis
    if (quietSince > latest) return
    for (const [number, since] of waiting) if (since <= latest) stalledOn.add(number)
  }
  for (const worker of workers) {
    worker.onLine = (word, argument) => {
      if (word === "warning") warnings.push(argument)
      if (word !== "message") return
      if (handled.has(Number(argument))) return void repeats++
      waitMillis = Math.max(waitMillis, Date.now() - (waiting.get(Number(argument)) ?? Infinity))
      if (waiting.size > 0) silenceMillis = Math.max(silenceMillis, Date.now() - quietSince)
      countStalled()
      quietSince = Date.now()
      waiting.delete(Number(argument))
      handled.add(Number(argument))
      working.add(worker)
    }
  }
  const tellAll = (line: string) => Promise.all(workers.map((worker) => worker.tell(line)))
  const drain = async (patience: number) => {
    while (waiting.size > 0 && Date.now() - quietSince < patience) await sleep(20)
  }

  const auth = tokens && Auth.token(tokens.client)
  const clients = Array.from({ length }, () => new Client({ serviceUrl, auth, logLevel: "error" }))
  const producers = await Promise.all(
    clients.map((it) => it.createProducer({ topic, sending: "chunk", maxMessageSize: chunkSize }))
  )
  const send = async (write: (bytes: Buffer) => Promise<unknown>) => {
    const [number, bytes] = [sent++, Buffer.alloc(isMixed === true ? Math.round(size * (0.5 + Math.random())) : size)]
    bytes.writeInt32BE(number)
    await write(bytes)
    if (waiting.size === 0) quietSince = Date.now()
    if (!handled.has(number)) waiting.set(number, Date.now())
  }
  const isFull = () => waiting.size * size >= (hasBacklog === true ? maxBacklogBytes : maxWaitingBytes)
  const sendWhile = (isOn: () => boolean) =>
    Promise.all(producers.map(async (producer) => {
      while (isOn()) await (isFull() ? sleep(10) : send((bytes) => producer.send(bytes)))
    }))

  const restartEach = async () => {
    let isRolling = true
    const sending = sendWhile(() => isRolling)
    // A deploy meets workers that are at work, and slow ones have full queues.
    const isSteady = () => working.size === workers.length && (handlerMillis === quickMillis || isFull())
    // While one quick worker keeps up, the broker may give it every message.
    const end = Date.now() + (handlerMillis === quickMillis ? 3000 : 15_000)
    while (!isSteady() && Date.now() < end) await sleep(20)
    for (const worker of workers) {
      const began = await sleep(400).then(Date.now)
      await worker.tell("close")
      longestCloseMillis = Math.max(longestCloseMillis, Date.now() - began)
      await worker.tell(`open ${topic.name}`)
    }
    isRolling = false
    await Promise.all([sending, tellAll(`pace ${quickMillis}`)])
  }

  /** Kills the worker that has got the first half of a message. Consumers are listed in the order in which they came. */
  const killOwner = async () => {
    await sendWhile(() => sent < 20)
    const holders = async () =>
      (await api.stats(topic.name)).subscriptions["s"].consumers.map(({ unackedMessages }) => unackedMessages > 0)
    await drain(patienceMillis)
    while ((await holders()).includes(true)) await sleep(20)
    async function* halves(bytes: Buffer) {
      yield bytes.subarray(0, size / 2)
      let owner: Worker | undefined
      while (owner === undefined) owner = workers[(await holders()).indexOf(true)]
      owner.replace()
      await owner.tell(`open ${topic.name}`)
      yield bytes.subarray(size / 2)
    }
    await send((bytes) => producers[0].sendStream(halves(bytes), { length: size }))
    await sendWhile(() => sent < 40)
  }

  await tellAll(`pace ${handlerMillis}`)
  if (hasBacklog === true) await sendWhile(() => sent * size < maxWaitingBytes)
  if (event === "start") await sendWhile(() => sent < 40)
  quietSince = Date.now()
  if (event === "kill") { for (const worker of workers) await worker.tell(`open ${topic.name}`) }
  else await tellAll(`open ${topic.name}`)
  if (event === "kill") await killOwner()
  if (event === "restart") await (hasBacklog === true ? onBusyCores(restartEach) : restartEach())
  await Promise.all(clients.map((client) => client.close()))
  await drain(stallMillis)
  if (waiting.size > 0 && waiting.size * size < maxIdleBytes) onStall()
  await drain(patienceMillis)
  if (waiting.size > 0) silenceMillis = waitMillis = Infinity
  countStalled()
  const waited = stalledOn.size
  const measured = { longestCloseMillis, repeats, silenceMillis, waited, waitMillis, warnings: [...warnings] }

  for (let unloads = 0; waiting.size > 0 && unloads < 20; unloads++) {
    await api.unload(topic.name)
    quietSince = Date.now()
    await drain(stallMillis)
  }
  for (const worker of workers) worker.onLine = () => {}
  await tellAll("close")
  const backlog = await api.backlog(topic.name, "s")
  const dead = await api.stats(`${topic.name}-dead`).catch(() => undefined)
  await api.run(({ topics }) => topics.delete(topic.name, { force: true }))
  return {
    ...measured,
    backlog,
    lost: waiting.size,
    hasDeadLetters: (dead?.msgInCounter ?? 0) > 0
  }
}

/** Runs a workload `count` times. While a run is stalled, the next one begins with other workers. */
export const runAll = async (
  broker: RunningBroker,
  commandFor: (serviceUrl: string) => Command,
  workload: Workload,
  count: number
) => {
  const idle: Array<Team> = []
  const runs: Array<Promise<Outcome>> = []
  const running = new Set<Promise<Outcome>>()
  const stops: Array<() => void> = []
  const flags = workload.isKeyShared === true ? ["--key-shared"] : []
  const newTeam = async (): Promise<Team> => {
    const link = workload.megabits === undefined ? undefined : await startLink(broker.port, 0, workload.megabits)
    const serviceUrl = link?.url ?? broker.serviceUrl
    const workers = Array.from({ length: 3 }, () => new Worker([...commandFor(serviceUrl), ...flags]))
    stops.push(...workers.map((worker) => () => worker.kill()), () => link?.close())
    return { serviceUrl, workers }
  }
  try {
    while (runs.length < count) {
      if (running.size === maxTeams) await Promise.race(running)
      const team = idle.pop() ?? await newTeam()
      const stalled = Promise.withResolvers<void>()
      const run: Promise<Outcome> = runOnce(broker, team, workload, stalled.resolve).finally(() => {
        running.delete(run)
        idle.push(team)
      })
      runs.push(run)
      running.add(run)
      await Promise.race([run, stalled.promise])
    }
    return await Promise.all(runs)
  } finally {
    for (const stop of stops) stop()
  }
}
