/**
 * Installs examples/file-drop.ts outside the checkout, and sends it 200 uploads of about 2 GB, 30 at a time. A tenth are slow, a tenth
 * are cancelled, a tenth have no length, and three are poison. The server and one of three workers are killed inside a large file.
 *
 *     npx node scripts/soak/uploads.ts
 *
 * On the standalone Pulsar that PULSAR_URL and PULSAR_ADMIN_URL name, or a fresh one. It needs Linux, for the peak memory of the processes, whose
 * logs stay in .cache/uploads.
 *
 * The files have 1 kB to 200 MB, and Java exchanges compressed ones. Each answered upload must be stored or be a whole dead letter. The
 * backlog must be cleared, and no process may take more than 400 MB.
 */
import { Effect } from "effect"
import assert from "node:assert/strict"
import { execFileSync, spawn } from "node:child_process"
import { createCipheriv, createHash, randomUUID } from "node:crypto"
import { once } from "node:events"
import * as Fs from "node:fs"
import { request } from "node:http"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pipeline } from "node:stream/promises"
import { setTimeout as sleep } from "node:timers/promises"
import manifest from "../../package.json" with { type: "json" }
import { type ConsumedLine, javaPeer } from "../../test/interop/peers.ts"
import { startBroker } from "../../test/pulsar/broker.ts"
import * as Polling from "../../test/support/eventually.ts"
import { passBytes, startProxy } from "../../test/support/proxy.ts"
import { waitFor } from "../../test/support/waitFor.ts"

interface Upload {
  readonly name: string
  readonly size: number
  /** A `mismatched` file has another checksum than its header. For an `unwritable` one, a folder has taken its name. */
  readonly kind: "plain" | "slow" | "cancelled" | "lengthless" | "mismatched" | "unwritable"
}

const mb = 1_000_000
const maxMemory = 400 * mb
const [killsWorker, killsServer] = [55, 125]
const sizes: Record<number, number> = {
  13: 200,
  25: 200,
  41: 60,
  72: 100,
  85: 100,
  165: 30,
  [killsWorker]: 200,
  [killsServer]: 200
}
const poison: Record<number, Upload["kind"]> = { 25: "mismatched", 85: "unwritable", 165: "mismatched" }
const uploads = Array.from({ length: 200 }, (_, i): Upload => ({
  name: `file-${i}`,
  size: i in sizes ? sizes[i] * mb : Math.round(1000 * 55_000 ** (i * 77 % 200 / 199)),
  kind: poison[i] ?? (["plain", "slow", "cancelled", "lengthless"] as const)[i % 10] ?? "plain"
}))

/** At least ten pieces, which are the same at each call. A quarter of the bytes compresses. */
function* piecesOf({ name, size }: Upload): Generator<Buffer> {
  const noise = createCipheriv("aes-256-ctr", createHash("sha256").update(name).digest(), Buffer.alloc(16))
  const zeros = Buffer.alloc(Math.min(mb / 4, Math.ceil(size / 10)))
  for (let left = size; left > 0; left -= zeros.length) {
    yield noise.update(zeros).fill(0, 0, zeros.length >> 2).subarray(0, left)
  }
}

const digestOf = async (pieces: Iterable<Buffer> | AsyncIterable<Buffer>): Promise<string> => {
  const hash = createHash("sha256")
  for await (const piece of pieces) hash.update(piece)
  return hash.digest("hex")
}

const began = Date.now()
const say = (text: string) => console.log(`${Math.round((Date.now() - began) / 1000)} s: ${text}`)
const until = (what: string, isTrue: () => boolean | Promise<boolean>, millis = 20) =>
  Effect.runPromise(waitFor(what, Polling.until(isTrue, Boolean, millis), "15 minutes"))

const root = join(import.meta.dirname, "../..")
const logs = join(root, ".cache/uploads")
const home = Fs.mkdtempSync(join(tmpdir(), "effect-pulsar-uploads-"))
const [done, dead, spool] = ["done", "dead", "spool"].map((name) => join(home, name))
for (const folder of [logs, done, dead, spool]) Fs.mkdirSync(folder, { recursive: true })

const own = process.env["PULSAR_URL"] ? undefined : await startBroker()
const { adminUrl, serviceUrl } = own ??
  { serviceUrl: process.env["PULSAR_URL"]!, adminUrl: process.env["PULSAR_ADMIN_URL"]! }
const topic = `uploads-${randomUUID()}`
const admin = (path: string, method = "GET") =>
  fetch(`${adminUrl}/admin/v2/persistent/public/default/${path}`, { method })
const subscriptionOf = async (name: string, subscription: string) =>
  (await (await admin(`${name}/stats?getPreciseBacklog=true`)).json() as {
    subscriptions?: Record<string, { msgBacklog: number; consumers: ReadonlyArray<unknown> }>
  }).subscriptions?.[subscription]

// A consumer can be minutes behind, so only the server's connection shows in time that it is inside a file. Each chunk has the file's name.
const fatalChunk = Promise.withResolvers<void>()
const tap = await startProxy(serviceUrl, (client, dial) => {
  passBytes(client, dial)
  let chunks = 0
  client.on("data", (bytes) => {
    if (bytes.includes(uploads[killsServer].name) && ++chunks === 3) fatalChunk.resolve()
  })
})

const parts: Array<Part> = []

/** One process of the example. */
class Part {
  readonly name: string
  readonly child
  output = ""
  peak = 0

  constructor(...args: ReadonlyArray<string>) {
    this.name = `${args[0].slice(2)}-${parts.push(this)}`
    const url = args[0] === "--serve" ? tap.serviceUrl : serviceUrl
    const env = { PULSAR_URL: url, TOPIC: topic, HTTP_PORT: "0", TMPDIR: spool }
    this.child = spawn(process.execPath, ["file-drop.ts", ...args], { cwd: home, env })
    const log = Fs.createWriteStream(join(logs, `${this.name}.log`))
    for (const out of [this.child.stdout, this.child.stderr]) {
      out.on("data", (text) => this.output += text).pipe(log, { end: false })
    }
  }

  async url(): Promise<string> {
    const address = /http:\/\/127\.0\.0\.1:\d+/
    await until("the server", () => address.test(this.output))
    return address.exec(this.output)![0]
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.peak = 1024 * Number(/VmHWM:\s*(\d+)/.exec(Fs.readFileSync(`/proc/${this.child.pid}/status`, "utf8"))![1])
    this.child.kill(signal)
    if (signal === "SIGKILL") say(`killed ${this.name}`)
    await once(this.child, "exit")
  }
}

/** Gives the status of the answer, or 0 without one. The second half of the body waits for `midway`. */
const put = async (server: Part, upload: Upload, midway?: () => Promise<unknown>): Promise<number> => {
  const { kind, name, size } = upload
  const headers = {
    ...kind !== "lengthless" && { "content-length": size },
    ...kind === "mismatched" && { "x-sha256": "0" }
  }
  const call = request(`${await server.url()}/files/${name}`, { method: "PUT", headers, agent: false })
  const answer = once(call, "response").then(([response]) => response.resume().statusCode, () => 0)
  await pipeline(async function*() {
    let sent = 0
    for (const piece of piecesOf(upload)) {
      yield piece
      // A slow upload takes longer than the send timeout.
      if (kind === "slow") await sleep(40_000 * piece.length / size)
      if ((sent += piece.length) < size / 2) continue
      await midway?.()
      if (kind === "cancelled") throw await sleep(200, new Error("cancelled"))
    }
  }, call).catch(() => call.destroy())
  return answer
}

const install = () => {
  const npm = (cwd: string, ...args: ReadonlyArray<string>) =>
    execFileSync("npm", ["--loglevel=error", ...args], { cwd })
  npm(root, "pack", "--pack-destination", home)
  Fs.writeFileSync(join(home, "package.json"), JSON.stringify({ type: "module" }))
  npm(home, "install", "--no-audit", `./effect-pulsar-${manifest.version}.tgz`, "effect", "@effect/platform-node")
  Fs.cpSync(join(home, "node_modules/effect-pulsar/examples/file-drop.ts"), join(home, "file-drop.ts"))
}

const finished = () => Fs.readdirSync(done).filter((name) => !name.startsWith("."))

const exchangeWithJava = async (server: Part) => {
  const java = async (args: string) =>
    await (await javaPeer()).run([
      ...args.split(" "),
      "--topic",
      topic,
      "--count",
      "1",
      "--url",
      serviceUrl
    ]) as ReadonlyArray<ConsumedLine>
  const ours: Upload = { name: "for-java", size: 30 * mb, kind: "lengthless" }
  await admin(`${topic}/subscription/java`, "PUT")
  assert.equal(await put(server, ours), 202)
  const [read] = await java("consume --subscription java --timeout-ms 60000")
  assert.equal(read.sha256, await digestOf(piecesOf(ours)))
  await admin(`${topic}/subscription/java`, "DELETE")
  const [theirs] = await java(`produce --size ${30 * mb} --chunking --compression ZSTD`)
  await until("Java's file", () => finished().length === 2)
  assert.equal(
    await digestOf(Fs.createReadStream(join(done, finished().find((name) => name !== ours.name)!))),
    theirs.sha256
  )
  say("Java has read a spooled, compressed file, and a worker one of Java's")
}

const passSlowUploads = async (server: Part) => {
  const gate = Promise.withResolvers<void>()
  let waiting = 0
  const midway = () => {
    waiting++
    return gate.promise
  }
  const slow = Array.from(
    { length: 10 },
    (_, i) => put(server, { name: `paused-${i}`, size: 12 * mb, kind: "plain" }, midway)
  )
  await until("ten slow uploads", () => waiting === 10)
  const small = put(server, { name: "small", size: 1000, kind: "plain" })
  assert.equal(await Promise.race([small, sleep(60_000, "no answer", { ref: false })]), 202)
  gate.resolve()
  assert.deepEqual(await Promise.all(slow), Array(10).fill(202))
  say("1 kB was answered while ten uploads were running")
}

/** Waits until a worker has begun to write a file. */
const writerOf = async ({ name }: Upload): Promise<Part> => {
  const writer = () => parts.find(({ output }) => output.includes(`writing ${name}\n`))
  await until(`a worker with ${name}`, () => writer() !== undefined)
  return writer()!
}

try {
  install()
  let server = new Part("--serve")
  const work = () => new Part("--work", done)
  const workers = [work(), work(), work()]
  const letters = new Part("--letters", dead)
  await server.url()
  await until(
    "the workers",
    async () => (await subscriptionOf(topic, "drop"))?.consumers.length === workers.length,
    500
  )
  await exchangeWithJava(server)
  await passSlowUploads(server)

  for (const { kind, name } of uploads) if (kind === "unwritable") Fs.mkdirSync(join(done, name))
  const killWorker = writerOf(uploads[killsWorker]).then((victim) => {
    workers[workers.indexOf(victim)] = work()
    return victim.stop("SIGKILL")
  })
  const killServer = fatalChunk.promise.then(async () => {
    const killed = server.stop("SIGKILL")
    server = new Part("--serve")
    await killed
  })
  const queue = uploads.values()
  let cut = 0
  const browser = async () => {
    for (const upload of queue) {
      const asked = server
      let status = await put(asked, upload)
      if (status === 0 && upload.kind !== "cancelled" && asked.child.killed) {
        cut++
        status = await put(server, upload)
      }
      assert.equal(status, upload.kind === "cancelled" ? 0 : 202, upload.name)
    }
  }
  await Promise.all([killWorker, killServer, ...Array.from({ length: 30 }, browser)])
  say(
    `${
      Math.round(uploads.reduce((sum, { size }) => sum + size, 0) / mb)
    } MB are answered; the kill cut ${cut} uploads, which were repeated`
  )

  assert(cut > 0, "the server's kill has come too late")
  for (const name of [topic, `${topic}-dead`]) {
    await until(`the backlog of ${name}`, async () => (await subscriptionOf(name, "drop"))?.msgBacklog === 0, 1000)
  }
  say(`the backlog is 0, and the dead letters are ${Fs.readdirSync(dead).join(", ")}`)
  for (const upload of uploads) {
    const { kind, name } = upload
    const [file, letter] = [join(done, name), join(dead, `${name}.dead`)]
    const isPoison = kind === "mismatched" || kind === "unwritable"
    assert.equal(Fs.existsSync(letter), isPoison, `the dead letter of ${name}`)
    if (kind === "cancelled") {
      assert(!parts.some(({ output }) => output.includes(`writing ${name}\n`)), `${name} has left a chunk`)
    } else {
      assert.equal(
        await digestOf(Fs.createReadStream(isPoison ? letter : file)),
        await digestOf(piecesOf(upload)),
        name
      )
    }
  }
  say("all checksums are right")

  let stopped: Promise<void> | undefined
  const stopMidway = async () => {
    stopped ??= server.stop("SIGTERM")
    await sleep(20)
  }
  assert.equal(
    await put(server, { name: "last", size: 50 * mb, kind: "plain" }, stopMidway),
    202,
    "an upload during SIGTERM"
  )
  await until("the last file", () => finished().includes("last"))
  await Promise.all([stopped, ...[letters, ...workers].map((part) => part.stop("SIGTERM"))])
  assert.deepEqual(Fs.readdirSync(spool), [])
  say(`peak memory: ${parts.map(({ name, peak }) => `${name} ${Math.round(peak / mb)} MB`).join(", ")}`)
  assert(parts.every(({ peak }) => peak <= maxMemory), "a process has taken too much memory")
} finally {
  for (const { child } of parts) child.kill("SIGKILL")
  for (const name of [topic, `${topic}-dead`, `${topic}-scraps`]) await admin(`${name}?force=true`, "DELETE")
  tap.stop()
  await own?.stop()
  Fs.rmSync(home, { recursive: true, force: true })
}
