/**
 * Sends a large file as one message (`sendStream`) and receives it into a file (`assembly: "stream"`), in a process each,
 * and says how much memory these took at most:
 *
 *     npx node scripts/soak/streams.ts [--mib N]
 *
 * Once as it is, and once with an ordering key and a schema version: bytes in each chunk's metadata. On the Pulsar that
 * PULSAR_URL names, or a fresh one. Fails when the files differ, a process fails, or takes more than 150 MiB.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process"
import { createHash, randomBytes, randomUUID } from "node:crypto"
import { createReadStream } from "node:fs"
import { mkdtemp, open, rm } from "node:fs/promises"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { pipeline } from "node:stream/promises"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { parseArgs, promisify } from "node:util"
import { startBroker } from "../../test/pulsar/broker.ts"

const here = dirname(fileURLToPath(import.meta.url))
const mib = Number(parseArgs({ options: { mib: { type: "string", default: "1024" } } }).values.mib)

// The two processes load the built package.
execFileSync(process.execPath, [join(here, "../build.ts")], { stdio: "inherit" })

const digestOf = async (path: string): Promise<string> => {
  const hash = createHash("sha256")
  await pipeline(createReadStream(path), hash)
  return hash.digest("hex")
}

const limit = 150

/** The most memory that a process was seen with until it ended, in MiB. */
const peakOf = async (child: ChildProcess): Promise<number> => {
  let peak = 0
  while (child.exitCode === null && child.signalCode === null) {
    const { stdout } = await promisify(execFile)("ps", ["-o", "rss=", "-p", String(child.pid)]).catch(() => ({
      stdout: "0"
    }))
    peak = Math.max(peak, Number(stdout))
    await sleep(50)
  }
  if (child.exitCode !== 0) {
    throw new Error(`${child.spawnargs.join(" ")} ended with ${child.exitCode ?? child.signalCode}`)
  }
  if (peak === 0) throw new Error("ps has reported no memory; install it")
  return Math.round(peak / 1024)
}

const given = process.env["PULSAR_URL"]
const broker = given === undefined || given === "" ? await startBroker() : undefined
const folder = await mkdtemp(join(tmpdir(), "effect-pulsar-stream-"))
try {
  const file = join(folder, "film.bin")
  const handle = await open(file, "w")
  for (let i = 0; i < mib; i++) await handle.write(randomBytes(1024 * 1024))
  await handle.close()
  const before = await digestOf(file)
  for (const metadata of ["plain", "bytes"]) {
    const topic = `persistent://public/default/stream-${randomUUID()}`
    const run = (part: "send" | "receive", path: string) =>
      spawn(
        process.execPath,
        [join(here, "streamsPeer.mjs"), part, given ?? broker!.serviceUrl, topic, path, metadata],
        {
          stdio: "inherit"
        }
      )
    const received = join(folder, "received.bin")
    const [receive, send] = await Promise.all([peakOf(run("receive", received)), peakOf(run("send", file))])
    const after = await digestOf(received)
    console.log(
      `${mib} MiB, ${metadata === "bytes" ? "with an ordering key and a schema version" : "as it is"}: ` +
        `peak resident memory: sending ${send} MiB, receiving ${receive} MiB; SHA-256 ` +
        (before === after ? `equal: ${before}` : `differ: ${before}, ${after}`)
    )
    if (before !== after) process.exitCode = 1
    if (Math.max(send, receive) > limit) {
      console.error(`more than ${limit} MiB of memory`)
      process.exitCode = 1
    }
  }
} finally {
  await rm(folder, { recursive: true, force: true })
  await broker?.stop()
}
