/**
 * The runs of `scripts/soak/s3.ts` that have 40 ms in front of the broker and the bucket.
 */
import { Effect, Stream } from "effect"
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { randomBytes } from "node:crypto"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { atDistance, type Backlog, fill, type Servers } from "../../bench/claimsRun.ts"
import type { Command, Figures } from "../../bench/table.ts"
import { ClaimCheck, type ClaimCheckStore, Codec } from "../../src/index.ts"
import { layer } from "../../src/S3ClaimStore.ts"
import { adminRequest } from "../servers/s3.ts"

type Peaks = Pick<Figures, "peak_rss_mb"> & { readonly peak_allocated_mb: number }

/** Runs a worker that lists its messages, and checks each against the backlog. `killAt` is the index at which it gets SIGKILL. */
const work = async ([program, ...args]: Command, { messages }: Backlog, killAt?: number) => {
  const worker = spawn(program, args, {
    stdio: ["ignore", "pipe", "inherit"],
    timeout: 1_800_000,
    killSignal: "SIGKILL"
  })
  const [exit, indexes] = [once(worker, "exit"), [] as Array<number>]
  let figures: Peaks | undefined
  try {
    for await (const line of createInterface({ input: worker.stdout })) {
      if (line.startsWith(`{"`)) figures = JSON.parse(line)
      else if (!/^\d+ \d+$/.test(line)) console.log(line)
      else {
        const [index, checksum] = line.split(" ").map(Number)
        assert.equal(checksum, messages[index].checksum, `the message ${index} is not whole`)
        indexes.push(index)
        if (index === killAt) worker.kill("SIGKILL")
      }
    }
    assert.deepEqual(await exit, killAt === undefined ? [0, null] : [null, "SIGKILL"])
  } finally {
    worker.kill("SIGKILL")
  }
  return { figures, indexes }
}

const allOf = ({ messages }: Backlog) => [...messages.keys()]

export const kill = async (servers: Servers) => {
  using link = await atDistance(servers)
  const backlog = await fill(servers, [1000, ...Array(30).fill(100e3), ...Array(8).fill(1e6), 20e6], 400)
  const command = await link.workerOf(backlog, { isListing: true })
  const handled: Array<number> = []
  // The workers die with a large object ahead of them, at its turn, and among small ones.
  for (const killAt of [70, 158, 250, undefined]) handled.push(...(await work(command, backlog, killAt)).indexes)
  assert.deepEqual([...new Set(handled)], allOf(backlog))
  console.log(`after 3 kills all 400 files have arrived whole, with ${handled.length - 400} repeats`)
}

/** 250 KB/s. */
const megabits = 2

const receiveSlowly = async (servers: Servers, backlog: Backlog) => {
  using link = await atDistance(servers, megabits)
  const { indexes } = await work(await link.workerOf(backlog, { isListing: true }), backlog)
  assert.deepEqual(indexes, allOf(backlog))
  return `${(link.counts.bytesDown / backlog.bytes).toFixed(2)} times their bytes`
}

const sendSlowly = async (servers: Servers, value: Buffer, isStream: boolean) => {
  using link = await atDistance(servers, megabits)
  const [{ accounts, endpoint }, prefix] = [servers.bucket, `${crypto.randomUUID()}/`]
  const pieces = Stream.map(Stream.range(0, value.length / 1e5 - 1, 1), (i) => value.subarray(i * 1e5, (i + 1) * 1e5))
  const send: Effect.Effect<Uint8Array | null, unknown, ClaimCheckStore.ClaimCheckStore> = isStream
    ? ClaimCheck.putStream(pieces)
    : ClaimCheck.wrap(Codec.bytes).encode(value)
  const claim = await send.pipe(
    Effect.provide(layer({ bucketUrl: link.bucketUrl, prefix, credentials: accounts.service })),
    Effect.runPromise
  )
  const stored = await adminRequest("GET", `${endpoint}/claims/${prefix}${ClaimCheck.keyOf(claim)}`)
  assert.ok(value.equals(await stored.bytes()))
  return `${(link.counts.bytesUp / value.length).toFixed(2)} times its bytes`
}

export const narrow = async (servers: Servers) => {
  // The small objects open the window. Side by side, the large ones take longer than the claim check's timeout.
  const backlog = await fill(servers, [...Array(20).fill(70e3), ...Array(17).fill(1.2e6), 70e3], 38)
  const [value, stream] = [randomBytes(12e6), randomBytes(20e6)]
  const transfers: Record<string, () => Promise<string>> = {
    "38 messages arrive": () => receiveSlowly(servers, backlog),
    "a value of 12 MB is stored": () => sendSlowly(servers, value, false),
    "a stream of 20 MB is stored": () => sendSlowly(servers, stream, true)
  }
  const runs = Object.entries(transfers).map(async ([title, transfer]) => {
    const since = performance.now()
    const bytes = await transfer()
    console.log(`${title} in ${Math.round((performance.now() - since) / 1000)} s, with ${bytes}`)
  })
  assert.deepEqual((await Promise.allSettled(runs)).filter(({ status }) => status === "rejected"), [])
}

/**
 * Keeps garbage out of the figures. The worker collects it at each message, V8's young generation doesn't grow, and glibc returns
 * the freed objects to the system.
 */
const withoutGarbage = ([node, ...args]: Command): Command => [
  "env",
  "MALLOC_MMAP_THRESHOLD_=131072",
  node,
  "--expose-gc",
  "--no-concurrent-array-buffer-sweeping",
  "--max-semi-space-size=16",
  ...args
]

const peaksOf = async (servers: Servers, title: string, adapt = (command: Command) => command) => {
  using link = await atDistance(servers)
  const peaks: Array<{ readonly allocated: number; readonly rss: number }> = []
  for (const count of [100, 1000]) {
    const [claims, before] = [await fill(servers, Array(5).fill(20e6), count), link.counts.bytesDown]
    const { figures, indexes } = await work(adapt(await link.workerOf(claims, { isListing: true })), claims)
    const [allocated, rss] = [figures!.peak_allocated_mb, figures!.peak_rss_mb].map(Math.round)
    console.log(`${count} claims, ${title}: peaks of ${allocated} MB in the heap and buffers, and ${rss} MB of RSS`)
    assert.deepEqual(indexes, allOf(claims))
    assert.ok(link.counts.bytesDown - before >= claims.bytes, "each claim must be fetched")
    peaks.push({ allocated, rss })
  }
  return peaks
}

export const backlog = async (servers: Servers) => {
  const [few, many] = await peaksOf(servers, "without garbage", withoutGarbage)
  assert.ok(many.allocated < few.allocated + 5)
  assert.ok(many.rss < few.rss + 60)
  // By default, a longer run meets a higher peak of garbage, and Node keeps more of the memory that is freed.
  const [short, long] = await peaksOf(servers, "with Node's defaults")
  assert.ok(long.allocated < short.allocated + 80)
  assert.ok(long.rss < short.rss * 1.5)
}
