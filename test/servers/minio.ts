/**
 * A real MinIO, with TLS and a key for encryption. It has the buckets `claims`, `versioned` and `locked`.
 */
import { AwsClient } from "aws4fetch"
import { randomBytes } from "node:crypto"
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { getCACertificates, setDefaultCACertificates } from "node:tls"
import { cacheDir } from "../pulsar/cache.ts"
import { freePort } from "../pulsar/ports.ts"
import { makeTlsFiles } from "../pulsar/tls.ts"
import { findProgram, startServer } from "./process.ts"
import { addBuckets, administrator, adminRequest, denials, type Keys, type S3Server } from "./s3.ts"

const installed = join(cacheDir(), "minio")
export const minioProgram = findProgram("minio", [join(installed, "bin")])
export const noMinio = `MinIO is missing (micromamba create -y -p ${installed} -c conda-forge minio-server)`

const allow = (...actions: ReadonlyArray<string>) => ({
  Effect: "Allow",
  Action: actions.map((action) => `s3:${action}`)
})
const fiveRights = allow("GetObject", "PutObject", "DeleteObject", "AbortMultipartUpload", "ListBucket")

/** Temporary credentials with the rights of these statements. */
const assume = async (endpoint: string, ...statements: ReadonlyArray<object>): Promise<Keys> => {
  const Statement = statements.map((statement) => ({ ...statement, Resource: ["arn:aws:s3:::*"] }))
  const Policy = JSON.stringify({ Version: "2012-10-17", Statement })
  const sts = new AwsClient({ ...administrator, service: "sts", region: "us-east-1", retries: 0 })
  const response = await sts.fetch(endpoint, {
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: String(new URLSearchParams({ Action: "AssumeRole", Version: "2011-06-15", DurationSeconds: "43200", Policy }))
  })
  const xml = await response.text()
  if (!response.ok) throw new Error(xml)
  const [accessKeyId, secretAccessKey, sessionToken] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map((name) =>
    new RegExp(`<${name}>(.*?)<`).exec(xml)![1]
  )
  return { accessKeyId, secretAccessKey, sessionToken }
}

/** Another process must trust `caFile`. */
export const startMinio = async (): Promise<
  S3Server & { readonly caFile: string; readonly stop: () => Promise<void> }
> => {
  if (minioProgram === undefined) throw new Error(noMinio)
  const folder = mkdtempSync(join(tmpdir(), "minio-"))
  // MinIO takes a customer's key only over TLS.
  const { caFile, serverCertFile, serverKeyFile } = await makeTlsFiles(folder)
  copyFileSync(serverCertFile, join(folder, "public.crt"))
  copyFileSync(serverKeyFile, join(folder, "private.key"))
  setDefaultCACertificates([...getCACertificates(), readFileSync(caFile, "utf8")])
  const address = `127.0.0.1:${await freePort()}`
  const endpoint = `https://${address}`
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: administrator.accessKeyId,
    MINIO_ROOT_PASSWORD: administrator.secretAccessKey,
    MINIO_KMS_SECRET_KEY: `claims-key:${randomBytes(32).toString("base64")}`,
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off"
  }
  const stop = await startServer(
    minioProgram,
    ["server", "--quiet", "--address", address, "--certs-dir", folder, join(folder, "data")],
    { cwd: folder, env, stopSignal: "SIGKILL" },
    () => adminRequest("PUT", `${endpoint}/claims`).then(() => true, () => false)
  )
  await addBuckets(endpoint)
  return {
    name: "MinIO",
    endpoint,
    accounts: {
      service: await assume(endpoint, allow("*")),
      fiveRights: await assume(endpoint, fiveRights, denials.fiveRights),
      mustEncrypt: await assume(endpoint, fiveRights, denials.mustEncrypt)
    },
    caFile,
    stop: async () => {
      await stop()
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
