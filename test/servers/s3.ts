/**
 * What the object stores for tests share: their accounts, their buckets, and the administrator's requests.
 */
import { AwsClient } from "aws4fetch"
import { createHash } from "node:crypto"

export interface Keys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

export const administrator = { accessKeyId: "admin", secretAccessKey: "secret-of-the-admin" }

/** The statements of a policy that restrict an account. */
export const denials = {
  fiveRights: { Effect: "Deny", Action: ["s3:DeleteObjectVersion", "s3:ListBucketMultipartUploads"] },
  mustEncrypt: {
    Effect: "Deny",
    Action: ["s3:PutObject"],
    Condition: { Null: { "s3:x-amz-server-side-encryption": ["true"] } }
  }
}

/** Plain data, so that it can be passed to another process. */
export interface S3Server {
  readonly name: "SeaweedFS" | "MinIO"
  readonly endpoint: string
  /** None is an administrator, whose put may create a missing bucket. */
  readonly accounts: Readonly<Record<"service" | keyof typeof denials, Keys>>
}

const client = new AwsClient({ ...administrator, service: "s3", region: "us-east-1", retries: 0 })

/** The administrator's request. It throws if the server refuses. */
export const adminRequest = async (
  method: string,
  url: string,
  body?: string | Buffer<ArrayBuffer>,
  headers: Record<string, string> = {}
) => {
  const digest = body === undefined ? {} : { "content-md5": createHash("md5").update(body).digest("base64") }
  const response = await client.fetch(url, { method, body: body ?? null, headers: { ...digest, ...headers } })
  if (!response.ok) throw new Error(`${method} ${url}: ${response.status} ${await response.text()}`)
  return response
}

/** Adds the bucket `versioned`, and the bucket `locked`, which keeps each version for a day. */
export const addBuckets = async (endpoint: string): Promise<void> => {
  await adminRequest("PUT", `${endpoint}/versioned`)
  await adminRequest(
    "PUT",
    `${endpoint}/versioned?versioning`,
    "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
  )
  await adminRequest("PUT", `${endpoint}/locked`, undefined, { "x-amz-bucket-object-lock-enabled": "true" })
  await adminRequest(
    "PUT",
    `${endpoint}/locked?object-lock`,
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
      "<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
  )
}

/** The names of a bucket's objects, of their versions, or of its open uploads, that contain `part`. */
export const namesIn = async (
  bucketUrl: string,
  part: string,
  kind: "objects" | "versions" | "uploads" = "objects"
) => {
  const found: Array<string> = []
  // MinIO lists uploads only for a whole name, or for the whole bucket.
  const query =
    { objects: "list-type=2", versions: `versions&prefix=${encodeURIComponent(part)}`, uploads: "uploads" }[kind]
  for (let page: string | undefined = ""; page !== undefined;) {
    const xml: string = await (await adminRequest("GET", `${bucketUrl}?${query}${page}`)).text()
    const stored = xml.replace(/<DeleteMarker>.*?<\/DeleteMarker>/gs, "")
    found.push(...Array.from(stored.matchAll(/<Key>(.*?)<\/Key>/g), ([, name]) => name))
    const token = /<NextContinuationToken>(.+?)</.exec(xml)?.[1]
    page = token && `&continuation-token=${encodeURIComponent(token)}`
  }
  return found.filter((name) => name.includes(part))
}
