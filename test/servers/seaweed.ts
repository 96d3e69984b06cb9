/**
 * A real SeaweedFS with its S3 API, which checks signatures. It has the buckets `claims`, `versioned` and `locked`.
 */
import { globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { cacheDir } from "../pulsar/cache.ts"
import { freePort, isFree } from "../pulsar/ports.ts"
import { findProgram, startServer } from "./process.ts"
import { addBuckets, administrator, adminRequest, denials, type Keys, type S3Server } from "./s3.ts"

const installed = join(cacheDir(), "seaweedfs")
export const weedProgram = findProgram("weed", [join(installed, "bin")])
export const noSeaweed = `the S3 store needs SeaweedFS (micromamba create -y -p ${installed} -c conda-forge seaweedfs)`

const keysOf = (accessKeyId: string) => ({ accessKeyId, secretAccessKey: `secret-of-the-${accessKeyId}` })
const accounts = { service: keysOf("service"), fiveRights: keysOf("fiveRights"), mustEncrypt: keysOf("mustEncrypt") }

const identity = ({ accessKeyId, secretAccessKey }: Keys, ...actions: ReadonlyArray<string>) => ({
  name: accessKeyId,
  credentials: [{ accessKey: accessKeyId, secretKey: secretAccessKey }],
  actions: ["Read", "Write", "List", ...actions]
})

const identities = [identity(administrator, "Admin"), ...Object.values(accounts).map((keys) => identity(keys))]

/** The rights of an identity are coarse, so the bucket's policy takes some away. */
const policyOf = (bucket: string) =>
  JSON.stringify({
    Version: "2012-10-17",
    Statement: Object.entries(denials).map(([account, denial]) => ({
      ...denial,
      Principal: `arn:aws:iam::*:user/${account}`,
      Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`]
    }))
  })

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

export const startSeaweed = async (): Promise<S3Server & { readonly stop: () => Promise<void> }> => {
  if (weedProgram === undefined) throw new Error(noSeaweed)
  const folder = mkdtempSync(join(tmpdir(), "seaweed-"))
  const config = join(folder, "s3.json")
  writeFileSync(config, JSON.stringify({ identities }))
  const [master, volume, filer, s3] = await freePorts(4)
  const endpoint = `http://127.0.0.1:${s3}`
  const put = () => adminRequest("PUT", `${endpoint}/claims/ready`, "yes")
  const stop = await startServer(
    weedProgram,
    [
      ...["server", `-dir=${folder}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
      ...[`-master.port=${master}`, `-volume.port=${volume}`, `-filer.port=${filer}`, `-s3.port=${s3}`],
      ...["-s3", "-s3.port.iceberg=0", `-s3.config=${config}`, "-master.volumeSizeLimitMB=1024", "-volume.max=40"]
    ],
    { cwd: folder, stopSignal: "SIGKILL" },
    // An administrator's put creates the bucket.
    () => put().then(() => true, () => false)
  )
  // A new server holds its second put for about 15 seconds.
  await put()
  await addBuckets(endpoint)
  for (const bucket of ["claims", "versioned"]) {
    await adminRequest("PUT", `${endpoint}/${bucket}?policy`, policyOf(bucket))
  }
  return {
    name: "SeaweedFS",
    endpoint,
    accounts,
    stop: async () => {
      await stop()
      const ports = [master, volume, filer, s3].flatMap((port) => [port, port + 10_000])
      const sockets = globSync(ports.map((port) => `/tmp/seaweedfs-*-${port}.sock`))
      for (const path of [folder, ...sockets]) rmSync(path, { recursive: true, force: true })
    }
  }
}
