/**
 * Shows that one worker's trouble stops no other. Three streaming workers are processes with four handlers each. After the trouble
 * has begun, they get 30 files of 1 kB or 20 MB in 30 seconds:
 *
 *     npm run verify -- workers -- [--version VERSION]... [--only PATTERN]
 *
 * It runs on the Pulsar that PULSAR_URL names, or on a fresh one of each version. The cases run one after the other.
 * PATTERN is matched against "TYPE: TROUBLE".
 *
 * The workers have default options, on Shared and Key_Shared of 4.0.8 and 5.0.2, and on Shared of 3.0.7. Beside a slow handler, other files
 * may wait 10 seconds. After a kill all files must arrive, within 3 minutes on Shared and 45 seconds on Key_Shared. Two handlers of five
 * minutes beside a kill must run once, and on Shared the 3 minutes begin at their end.
 *
 * A rescue must wait for all older handlers. In Pulsar 4.0.8, `ServerCnx.handleGetLastMessageId` tells a consumer only the mark-delete
 * position, and `createConsumerStatsResponse` only counts. So a later message that the broker withholds looks like one that a peer has
 * acknowledged.
 */
import assert from "node:assert"
import { type ChildProcess, execFileSync, fork } from "node:child_process"
import { randomBytes, randomUUID } from "node:crypto"
import { once } from "node:events"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { crc32 } from "node:zlib"
import { Client, Codec, type Producer, Topic } from "../../src/promises.ts"
import { admin } from "../../test/pulsar/admin.ts"
import { type RunningBroker, startBroker } from "../../test/pulsar/broker.ts"
import { parseVersion } from "../../test/pulsar/versions.ts"

const { values } = parseArgs({
  options: {
    version: { type: "string", multiple: true, default: ["4.0.8", "5.0.2", "3.0.7"] },
    only: { type: "string", default: "" }
  }
})

type Type = "shared" | "keyShared"
type Addresses = Pick<RunningBroker, "serviceUrl" | "adminUrl">
type Report = { readonly event: string; readonly key: string; readonly checksum: number; readonly rss: number }

const content = randomBytes(50e6)

class File {
  readonly key = randomUUID()
  readonly bytes: Buffer
  /** Resolves with the first worker that handles it. */
  readonly begun = Promise.withResolvers<ChildProcess>()
  readonly done = Promise.withResolvers<void>()
  calls = 0
  sentAt = 0
  doneAt = Infinity

  constructor(size: number) {
    this.bytes = content.subarray(0, size)
  }
}

class Pool {
  readonly files = new Map<string, File>()
  readonly workers: Array<ChildProcess> = []
  peakRss = 0
  private readonly args: ReadonlyArray<string>
  private readonly producer: Producer<Uint8Array>

  constructor(args: ReadonlyArray<string>, producer: Producer<Uint8Array>) {
    this.args = args
    this.producer = producer
  }

  async addWorker(): Promise<void> {
    const worker = fork(`${import.meta.dirname}/workersPeer.mjs`, this.args)
    this.workers.push(worker)
    await once(worker, "message", { signal: AbortSignal.timeout(60_000) })
    worker.on("message", ({ checksum, event, key, rss }: Report) => {
      const file = this.files.get(key)!
      if (event === "begun") {
        file.calls++
        return file.begun.resolve(worker)
      }
      assert.strictEqual(checksum, crc32(file.bytes), `the checksum of ${key}`)
      this.peakRss = Math.max(this.peakRss, rss)
      file.doneAt = Math.min(file.doneAt, performance.now())
      file.done.resolve()
    })
  }

  async send(size: number, properties: Record<string, string> = {}, inTheMiddle?: (file: File) => Promise<void>) {
    const file = new File(size)
    this.files.set(file.key, file)
    async function* halves() {
      yield file.bytes.subarray(0, size / 2)
      await inTheMiddle?.(file)
      yield file.bytes.subarray(size / 2)
    }
    await this.producer.sendStream(halves(), { length: size, key: file.key, properties })
    file.sentAt = performance.now()
    return file
  }

  /** Kills a worker in the middle of a file, and replaces it. */
  async kill(spared: ReadonlyArray<ChildProcess> = []): Promise<void> {
    // A Shared subscription takes the next consumer for each read, so files of one size could always begin at the same one.
    for (
      let size = 50e6;
      !this.workers.some(({ killed }) => killed);
      size = 15e6 + Math.floor(Math.random() * 7) * 5e6
    ) {
      await this.send(size, {}, async ({ begun }) => {
        const worker = await begun.promise
        if (!spared.includes(worker) && worker.kill("SIGKILL")) await this.addWorker()
      })
    }
  }
}

interface Trouble {
  /** Returns the files with slow handlers. Each must be handled once. */
  readonly begin: (pool: Pool) => Promise<ReadonlyArray<File>>
  /** The longest time from the send of any other file to the end of its handler. */
  readonly seconds: Record<Type, number>
  /** The longest time in which no handler may finish. */
  readonly pauseSeconds?: number
}

const troubles: Record<string, Trouble> = {
  "a kill beside two handlers of five minutes": {
    begin: async (pool) => {
      const long = [await pool.send(20e6, { millis: "300000" }), await pool.send(20e6, { millis: "300000" })]
      await pool.kill(await Promise.all(long.map(({ begun }) => begun.promise)))
      return long
    },
    // A rescue reaches only the oldest message, so on Shared it waits for those handlers.
    seconds: { shared: 300 + 180, keyShared: 45 }
  },
  "a kill": { begin: (pool) => pool.kill().then(() => []), seconds: { shared: 180, keyShared: 45 } },
  "a handler that reads 2 MB/s": {
    begin: async (pool) => [await pool.send(50e6, { bytesPerMilli: "2000" })],
    seconds: { shared: 10, keyShared: 10 }
  },
  "a drain of 25 seconds": {
    begin: async (pool) => {
      const last = await pool.send(1000, { millis: "25000" })
      await last.begun.promise.then((worker) => worker.kill("SIGTERM"))
      return [last]
    },
    // The files in the draining worker's queue wait for its close, and on Key_Shared all files of its keys.
    seconds: { shared: 45, keyShared: 45 },
    pauseSeconds: 10
  }
}

/** `onQuiet` is called when only the slow handlers are left. Until then, a stalled subscription's reads would delay another case. */
const play = async ({ adminUrl, serviceUrl }: Addresses, type: Type, trouble: Trouble, onQuiet: () => void) => {
  const api = admin(adminUrl)
  const topic = Topic.make(`persistent://public/default/workers-${randomUUID()}`, { codec: Codec.bytes })
  await using client = new Client({ serviceUrl, logLevel: "error" })
  const pool = new Pool([serviceUrl, topic.name, type], await client.createProducer({ topic, sending: "chunk" }))
  try {
    await Promise.all([1, 2, 3].map(() => pool.addWorker()))
    const slow = await trouble.begin(pool)
    for (let i = 0; i < 30; i++) await Promise.all([pool.send(i % 2 === 0 ? 20e6 : 1000), sleep(1000)])
    const files = [...pool.files.values()]
    const patience = sleep(600_000, undefined, { ref: false })
    const others = files.filter((file) => !slow.includes(file))
    const untilDone = (some: ReadonlyArray<File>) =>
      Promise.race([Promise.all(some.map(({ done }) => done.promise)), patience])
    await untilDone(others)
    onQuiet()
    await untilDone(slow)

    const waits = others.map(({ doneAt, sentAt }) => (doneAt - sentAt) / 1000)
    const late = waits.filter((seconds) => seconds > trouble.seconds[type]).length
    const ends = [files[0].sentAt, ...files.map(({ doneAt }) => doneAt)].filter(Number.isFinite).sort((a, b) => a - b)
    const pause = Math.max(...ends.map((end, i) => (end - (ends[i - 1] ?? end)) / 1000))
    const missing = files.filter(({ doneAt }) => doneAt === Infinity).length
    const repeated = slow.filter(({ calls }) => calls > 1).length
    return {
      hasPassed: late === 0 && pause <= (trouble.pauseSeconds ?? Infinity) && missing === 0 && repeated === 0,
      text: `longest wait ${Math.max(...waits).toFixed(1)} s, ${late} above ${trouble.seconds[type]} s, ` +
        `longest pause ${pause.toFixed(1)} s, ` +
        `${missing} missing, ${repeated} slow handlers repeated, ${Math.round(pool.peakRss / 2 ** 20)} MiB`
    }
  } finally {
    for (const worker of pool.workers) worker.kill("SIGKILL")
    await client.close()
    await api.deleteTopic(topic.name, true)
  }
}

const playAll = async (broker: Addresses, name: string, types: ReadonlyArray<Type>) => {
  const cases: Array<Promise<void>> = []
  for (const type of types) {
    for (const [title, trouble] of Object.entries(troubles)) {
      if (!new RegExp(values.only).test(`${type}: ${title}`)) continue
      const quiet = Promise.withResolvers<void>()
      cases.push(
        play(broker, type, trouble, quiet.resolve).then(({ hasPassed, text }) => {
          console.log(`${hasPassed ? "passed" : "FAILED"}: ${name}, ${type}: ${title}: ${text}`)
          if (!hasPassed) process.exitCode = 1
        })
      )
      await Promise.race([quiet.promise, Promise.all(cases)])
    }
  }
  assert.notStrictEqual(cases.length, 0, `no case matches ${values.only}`)
  await Promise.all(cases)
}

// The workers load the built package.
execFileSync(process.execPath, [`${import.meta.dirname}/../build.ts`], { stdio: "inherit" })

const { PULSAR_ADMIN_URL: adminUrl = "", PULSAR_URL: serviceUrl = "" } = process.env
if (serviceUrl !== "") await playAll({ adminUrl, serviceUrl }, serviceUrl, ["shared", "keyShared"])
for (const version of serviceUrl === "" ? values.version.map(parseVersion) : []) {
  // A stalled 3.0.7 rereads the withheld chunks all the time. With a small read buffer, its bookie on busy cores then times out.
  const broker = await startBroker({
    version,
    settings: version === "3.0.7" ? { readBufferSizeBytes: "65536" } : {}
  })
  // Before 4.0, Key_Shared stalls on chunks.
  await playAll(broker, version, parseInt(version) < 4 ? ["shared"] : ["shared", "keyShared"]).finally(() =>
    broker.stop()
  )
}
