/**
 * The S3 store on a real SeaweedFS, and on a real MinIO if that is installed:
 *
 *     npm run verify -- s3 -- [memory] [release] [faults] [kill] [narrow] [backlog]
 *
 * - `memory` sends streams of 200 MB and 1 GB there and back. The client's memory must grow by less than 200 MiB.
 * - `release` reads the objects of the last release's store with today's, and the reverse. It needs git's history.
 * - `faults` runs the store's tests, with every fault at every step of a transfer.
 *
 * Three more have 40 ms in front of the broker and of SeaweedFS:
 *
 * - `kill` kills three `run` workers in turn. Every file must arrive whole.
 * - `narrow` sends and receives at 250 KB/s. All must arrive with the default limits.
 * - `backlog` receives 100 and 1,000 claims of 20 MB. Without garbage, the peak of the heap and buffers must be the same, within 5 MB.
 *
 * `backlog` moves 40 GB, and is a measurement that runs only by name.
 *
 * It uses the broker of PULSAR_URL and PULSAR_ADMIN_URL, or starts one.
 *
 * For the faults, a proxy loses, cuts, stalls or garbles each answer in turn. A warning must name every leftover.
 */
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import { Effect, Stream } from "effect"
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { randomBytes, randomUUID } from "node:crypto"
import { once } from "node:events"
import { join } from "node:path"
import * as ClaimCheck from "../../src/ClaimCheck.ts"
import { ClaimCheckStore } from "../../src/ClaimCheckStore.ts"
import * as Codec from "../../src/Codec.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import * as Distance from "../../test/ClaimCheck/s3Distance.ts"
import { startBroker } from "../../test/pulsar/broker.ts"
import { run } from "../../test/pulsar/cache.ts"
import { lastRelease, unpack, whyUnavailable } from "../../test/released/history.ts"
import { minioProgram, noMinio, startMinio } from "../../test/servers/minio.ts"
import type { S3Server } from "../../test/servers/s3.ts"
import { startSeaweed } from "../../test/servers/seaweed.ts"

const root = join(import.meta.dirname, "../..")
type Run = (server: S3Server, env: NodeJS.ProcessEnv) => Promise<void>

const memory: Run = async (server, env) => {
  for (const [bytes, http] of [["200e6", "own"], ["1e9", "own"], ["1e9", "fetch"]]) {
    const args = [join(root, "test/ClaimCheck/bigStream.ts"), JSON.stringify(server), env["PULSAR_URL"]!, bytes, http]
    const { stdout } = await run(process.execPath, args, { env })
    console.log(stdout.trim())
    const { growthMiB, isEqual } = JSON.parse(stdout)
    assert.ok(isEqual && growthMiB < 200)
  }
}

const release: Run = async ({ accounts, endpoint }) => {
  const [commit, folder] = [lastRelease, join(root, ".cache/released/s3")] as const
  assert.equal(whyUnavailable(root, commit), undefined)
  unpack(root, commit, folder)
  const today = { ClaimCheck, Codec, S3ClaimStore }
  const released: typeof today = {
    ClaimCheck: await import(join(folder, "src/ClaimCheck.ts")),
    Codec: await import(join(folder, "src/Codec.ts")),
    S3ClaimStore: await import(join(folder, "src/S3ClaimStore.ts"))
  }
  const exchange = Effect.fnUntraced(function*(writer: typeof today, reader: typeof today, bucket: string) {
    const options = { bucketUrl: `${endpoint}/${bucket}`, prefix: `${randomUUID()}/`, credentials: accounts.service }
    const [out, store] = [yield* writer.S3ClaimStore.make(options), yield* reader.S3ClaimStore.make(options)]
    const keys = []
    for (const length of [0, 100_000, 9_000_000]) {
      const [whole, streamed] = [randomBytes(length), randomBytes(length + 1)]
      const payloads = [
        yield* writer.ClaimCheck.wrap(writer.Codec.bytes, { store: out, threshold: 0 }).encode(whole),
        yield* Effect.provideService(writer.ClaimCheck.putStream(Stream.make(streamed)), ClaimCheckStore, out)
      ]
      for (const [i, value] of [whole, streamed].entries()) {
        assert.ok(value.equals(yield* reader.ClaimCheck.wrap(reader.Codec.bytes, { store }).decode(payloads[i])))
        const pieces = Stream.runCollect(reader.ClaimCheck.getStream(payloads[i]!))
        assert.ok(value.equals(Buffer.concat(yield* Effect.provideService(pieces, ClaimCheckStore, store))))
        keys.push(ClaimCheck.keyOf(payloads[i])!)
      }
    }
    assert.deepEqual((yield* Stream.runCollect(store.list)).map(({ key }) => key).toSorted(), keys.toSorted())
  }, Effect.provide(NodeHttpClient.layerNodeHttp))
  for (const bucket of ["claims", "versioned"]) {
    await Effect.runPromise(Effect.andThen(exchange(released, today, bucket), exchange(today, released, bucket)))
  }
  console.log(`${commit} and today's store read each other's objects`)
}

/** It must not block this process, which reads the server's log: a full pipe would stop the server. */
const faults: Run = async (server, env) => {
  const tests = spawn("npm", ["run", "-s", "test:only", "--", "ClaimCheck/s3.broker", "--reporter=verbose"], {
    cwd: root,
    env: { ...env, S3_SERVER: JSON.stringify(server), S3_FAULTS: "all" },
    stdio: "inherit"
  })
  assert.equal((await once(tests, "exit"))[0], 0)
}

/** These runs test the consumer rather than the server, so one server is enough. */
const distant = (name: keyof typeof Distance): Run => async (bucket, env) => {
  const broker = { serviceUrl: env["PULSAR_URL"]!, adminUrl: env["PULSAR_ADMIN_URL"]! }
  if (bucket.name === "SeaweedFS") await Distance[name]({ broker, bucket })
}

const runs: Readonly<Record<string, Run>> = {
  memory,
  release,
  faults,
  kill: distant("kill"),
  narrow: distant("narrow"),
  backlog: distant("backlog")
}
const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(runs).filter((name) => name !== "backlog")
for (const name of chosen) assert.ok(Object.hasOwn(runs, name), `${name} is not one of ${Object.keys(runs).join(", ")}`)

const broker = process.env["PULSAR_URL"] ? undefined : await startBroker()
const addresses = broker && { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl }
try {
  for (const start of minioProgram === undefined ? [startSeaweed] : [startSeaweed, startMinio]) {
    const server = await start()
    console.log(`On ${server.name}:`)
    const env = {
      ...process.env,
      ...addresses,
      ...("caFile" in server && { NODE_EXTRA_CA_CERTS: String(server.caFile) })
    }
    try {
      for (const name of chosen) await runs[name](server, env)
    } finally {
      await server.stop()
    }
  }
  if (minioProgram === undefined) console.log(`Skipped: ${noMinio}`)
} finally {
  await broker?.stop()
}
