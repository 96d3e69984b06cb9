/** One run of `deploy.ts`: three worker processes on a new topic, and what happens to its messages. */
import { spawn } from "node:child_process"
import { randomUUID } from "node:crypto"
import { createInterface } from "node:readline"
import { setTimeout as sleep } from "node:timers/promises"
import { Client, Codec, Topic } from "../src/promises.ts"
import { admin } from "../test/pulsar/admin.ts"
import type { Command } from "./table.ts"

export interface Workload {
  readonly event: "restart" | "start" | "kill"
  readonly size: number
  /** Whether the sizes vary from half of `size` to one and a half times it. */
  readonly isMixed?: boolean
  readonly chunkSize: number | undefined
  readonly handlerMillis: number
  readonly producers: number
}

export interface Outcome {
  /** The longest time without a delivery while messages waited. */
  readonly silenceMillis: number
  readonly isComplete: boolean
  /** How long after the event a worker named the stall. */
  readonly namedAfterMillis: number | undefined
  readonly longestCloseMillis: number
  /** The messages that didn't arrive even after unloads. */
  readonly lost: number
  readonly hasDeadLetters: boolean
}

export const quickMillis = 5
/** Producers pause at this backlog. It is more than three default receiver queues hold. */
const maxWaitingBytes = 250e6

export class Worker {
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

/** `patienceMillis` is the silence after which the run counts as stalled for good. */
export const runOnce = async (
  { adminUrl, serviceUrl }: { readonly adminUrl: string; readonly serviceUrl: string },
  workers: ReadonlyArray<Worker>,
  { chunkSize, event, handlerMillis, isMixed, producers: length, size }: Workload,
  patienceMillis: number
): Promise<Outcome> => {
  const api = admin(adminUrl)
  const topic = Topic.make(`persistent://public/default/deploy-${randomUUID()}`, { codec: Codec.bytes })
  await api.createSubscription(topic.name, "s", "earliest")
  const [waiting, handled] = [new Set<number>(), new Set<number>()]
  let [sent, silenceMillis, longestCloseMillis, quietSince] = [0, 0, 0, Date.now()]
  const working = new Set<Worker>()
  let namedAt: number | undefined
  for (const worker of workers) {
    worker.onLine = (word, argument) => {
      if (argument === "subscription_stalled") namedAt ??= Date.now()
      if (word !== "message") return
      if (waiting.size > 0) silenceMillis = Math.max(silenceMillis, Date.now() - quietSince)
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

  const clients = Array.from({ length }, () => new Client({ serviceUrl, logLevel: "error" }))
  const producers = await Promise.all(
    clients.map((it) => it.createProducer({ topic, sending: "chunk", maxMessageSize: chunkSize }))
  )
  const send = async (write: (bytes: Buffer) => Promise<unknown>) => {
    const [number, bytes] = [sent++, Buffer.alloc(isMixed === true ? Math.round(size * (0.5 + Math.random())) : size)]
    bytes.writeInt32BE(number)
    await write(bytes)
    if (waiting.size === 0) quietSince = Date.now()
    if (!handled.has(number)) waiting.add(number)
  }
  const isFull = () => waiting.size * size >= maxWaitingBytes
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
  if (event === "start") await sendWhile(() => sent < 40)
  quietSince = Date.now()
  if (event === "kill") { for (const worker of workers) await worker.tell(`open ${topic.name}`) }
  else await tellAll(`open ${topic.name}`)
  const eventAt = Date.now()
  if (event !== "start") await (event === "kill" ? killOwner() : restartEach())
  await Promise.all(clients.map((client) => client.close()))
  await drain(patienceMillis)
  const isComplete = waiting.size === 0
  const measured = { isComplete, longestCloseMillis, silenceMillis: isComplete ? silenceMillis : Infinity }

  for (let unloads = 0; waiting.size > 0 && unloads < 20; unloads++) {
    await api.unload(topic.name)
    quietSince = Date.now()
    await drain(3000)
  }
  for (const worker of workers) worker.onLine = () => {}
  await tellAll("close")
  const dead = await api.stats(`${topic.name}-dead`).catch(() => undefined)
  await api.run(({ topics }) => topics.delete(topic.name, { force: true }))
  return {
    ...measured,
    namedAfterMillis: namedAt && namedAt - eventAt,
    lost: waiting.size,
    hasDeadLetters: (dead?.msgInCounter ?? 0) > 0
  }
}
