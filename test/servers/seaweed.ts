/**
 * A real SeaweedFS with its S3 API, which checks signatures. It has the bucket `claims`.
 */
import { AwsClient } from "aws4fetch"
import { globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { cacheDir } from "../pulsar/cache.ts"
import { freePort, isFree } from "../pulsar/ports.ts"
import { findProgram, startServer } from "./process.ts"

const installed = join(cacheDir(), "seaweedfs")
export const weedProgram = findProgram("weed", [join(installed, "bin")])
export const noSeaweed = `the S3 store needs SeaweedFS (micromamba create -y -p ${installed} -c conda-forge seaweedfs)`

/** This account is no administrator, whose put would create a missing bucket. */
export const credentials = { accessKeyId: "service", secretAccessKey: "secret-of-the-service" }
const administrator = { accessKeyId: "admin", secretAccessKey: "secret-of-the-admin" }

export interface Seaweed {
  readonly endpoint: string
  readonly bucketUrl: string
  /** The administrator's request for a path in the bucket. Gives the answer's text. */
  readonly request: (method: string, path: string, body?: string) => Promise<string>
  readonly stop: () => Promise<void>
}

/** Each service also takes its port + 10000. */
const freePorts = async (count: number): Promise<ReadonlyArray<number>> => {
  const taken = new Set<number>()
  const ports: Array<number> = []
  while (ports.length < count) {
    const port = await freePort(taken)
    if (port + 10_000 >= 32_768 || taken.has(port + 10_000) || !await isFree(port + 10_000)) continue
    ports.push(port)
    taken.add(port).add(port + 10_000)
  }
  return ports
}

export const startSeaweed = async (): Promise<Seaweed> => {
  if (weedProgram === undefined) throw new Error(noSeaweed)
  const folder = mkdtempSync(join(tmpdir(), "seaweed-"))
  const identity = ({ accessKeyId, secretAccessKey }: typeof credentials, ...actions: ReadonlyArray<string>) => ({
    name: accessKeyId,
    credentials: [{ accessKey: accessKeyId, secretKey: secretAccessKey }],
    actions: ["Read", "Write", "List", ...actions]
  })
  const config = join(folder, "s3.json")
  writeFileSync(config, JSON.stringify({ identities: [identity(administrator, "Admin"), identity(credentials)] }))
  const [master, volume, filer, s3] = await freePorts(4)
  const endpoint = `http://127.0.0.1:${s3}`
  const bucketUrl = `${endpoint}/claims`
  const client = new AwsClient({ ...administrator, service: "s3", region: "us-east-1", retries: 0 })
  const request: Seaweed["request"] = async (method, path, body) => {
    const response = await client.fetch(bucketUrl + path, { method, body: body ?? null })
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`)
    return response.text()
  }
  const stop = await startServer(
    weedProgram,
    [
      ...["server", `-dir=${folder}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
      ...[`-master.port=${master}`, `-volume.port=${volume}`, `-filer.port=${filer}`, `-s3.port=${s3}`],
      ...["-s3", "-s3.port.iceberg=0", `-s3.config=${config}`, "-master.volumeSizeLimitMB=1024", "-volume.max=40"]
    ],
    { cwd: folder, stopSignal: "SIGKILL" },
    // An administrator's put creates the bucket.
    () => request("PUT", "/ready", "yes").then(() => true, () => false)
  )
  // A new server holds its second put for about 15 seconds.
  await request("PUT", "/ready", "yes")
  return {
    endpoint,
    bucketUrl,
    request,
    stop: async () => {
      await stop()
      const ports = [master, volume, filer, s3].flatMap((port) => [port, port + 10_000])
      const sockets = globSync(ports.map((port) => `/tmp/seaweedfs-*-${port}.sock`))
      for (const path of [folder, ...sockets]) rmSync(path, { recursive: true, force: true })
    }
  }
}
