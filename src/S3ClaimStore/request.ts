/**
 * The requests of the store, and which of them take each of the application's headers. S3 refuses some headers on other
 * requests, such as `x-amz-server-side-encryption` on a read.
 */
import * as Redacted from "effect/Redacted"
import * as O from "../options/rules.ts"

export const methods = {
  PutObject: "PUT",
  CopyObject: "PUT",
  CreateMultipartUpload: "POST",
  UploadPart: "PUT",
  UploadPartCopy: "PUT",
  CompleteMultipartUpload: "POST",
  AbortMultipartUpload: "DELETE",
  GetObject: "GET",
  HeadObject: "HEAD",
  DeleteObject: "DELETE",
  ListObjectsV2: "GET",
  ListMultipartUploads: "GET"
} as const

export type Operation = keyof typeof methods
export type Headers = Readonly<Record<string, string>>

export interface Request {
  readonly operation: Operation
  /** The object's name. Empty for the bucket itself. */
  readonly name: string
  readonly query?: Readonly<Record<string, string>> | undefined
  readonly headers?: Headers | undefined
  readonly body?: Uint8Array | undefined
  /** Whether the request creates an object that is deleted again at once. */
  readonly isTemporary?: boolean | undefined
  /** Whether a part or a completion carries the headers for encryption, as the start of its upload did. */
  readonly repeatsEncryption?: boolean | undefined
  /** The request's time limit, as a multiple of `requestTimeout`. Default 1. */
  readonly timeouts?: number | undefined
}

/** The metadata that tells an object of one write from an older one of the same name. */
export const markHeader = "x-amz-meta-claim-write"

const encode = (text: string) =>
  encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)

export const encodeName = (name: string): string => name.split("/").map(encode).join("/")

export const pathOf = ({ name, query = {} }: Request): string => {
  const search = Object.entries(query).map((pair) => pair.map(encode).join("=")).join("&")
  return `/${encodeName(name)}${search && `?${search}`}`
}

const creating: ReadonlyArray<Operation> = ["PutObject", "CopyObject", "CreateMultipartUpload"]
const copying: ReadonlyArray<Operation> = ["CopyObject", "UploadPartCopy"]
const withContent: ReadonlyArray<Operation> = [
  ...creating,
  ...["UploadPart", "UploadPartCopy", "CompleteMultipartUpload", "GetObject", "HeadObject"] as const
]

const customerKey = /^x-amz-server-side-encryption-customer-/

const takes = ({ isTemporary, operation, repeatsEncryption }: Request, header: string): boolean => {
  if (customerKey.test(header)) return withContent.includes(operation)
  if (repeatsEncryption && header.startsWith("x-amz-server-side-encryption")) return true
  if (/^x-amz-(request-payer|expected-bucket-owner)$/.test(header)) return true
  if (/^x-amz-(bypass-governance-retention|mfa)$/.test(header)) return operation === "DeleteObject"
  // A lock would keep a temporary object, and a colder class would charge for weeks of it.
  if (/^x-amz-(object-lock-|storage-class$)/.test(header)) return creating.includes(operation) && !isTemporary
  if (/^(x-amz-|x-goog-|content-|cache-control$|expires$)/.test(header)) return creating.includes(operation)
  // The header is for a gateway in front of the store.
  return true
}

/** What a copy needs beside one of the application's headers, because it also reads an object. */
const forSource = (header: string, value: string): Headers =>
  customerKey.test(header)
    ? { [header.replace("x-amz-", "x-amz-copy-source-")]: value }
    : header === "x-amz-expected-bucket-owner"
    ? { "x-amz-source-expected-bucket-owner": value }
    : {}

/** The application's headers that go on this request. */
export const headersFor = (request: Request, given: Headers): Headers => {
  const headers: Record<string, string> = {}
  for (const [header, value] of Object.entries(given).filter(([header]) => takes(request, header))) {
    Object.assign(headers, { [header]: value }, copying.includes(request.operation) && forSource(header, value))
  }
  return headers
}

/** The store or its HTTP client sets these headers, or they would change what a request does. */
const reserved = [
  /^(authorization|host|connection|keep-alive|expect|upgrade|traceparent|b3|range|if-.*|content-(length|md5)|.*-encoding)$/,
  /^x-amz-(date|content-sha256|security-token|trailer|write-offset-bytes|metadata-directive)$/,
  /^x-amz-(copy-source|source-|(sdk-)?checksum-)/,
  new RegExp(`^${markHeader}$`)
]

const hidden = () => "not usable"

const valueRule = O.rule("printable ASCII text that is not empty", (value) => {
  const text = Redacted.isRedacted(value) ? Redacted.value(value) : value
  return typeof text === "string" && /^[ -~]+$/.test(text.trim()) ? text.trim() : undefined
}, hidden)

const reservedRule = O.rule<never>("left out, because the store controls this header", () => undefined, () => "set")

/** Validates the option `headers`. Its errors show no value, and no invalid name, which may be a whole header line. */
export const headersRule = O.rule<Headers>(
  `a plain object with each header's name once, like { "x-amz-server-side-encryption": "AES256" }`,
  (given, name) => {
    // The keys of a Map or a Config are no headers, and objects would silently be stored without them.
    if (![Object.prototype, null].includes(Object.getPrototypeOf(given))) return undefined
    const headers: Record<string, string> = {}
    for (const [spelling, value] of Object.entries(given)) {
      const header = spelling.toLowerCase()
      if (!/^[a-z0-9][\w.-]*$/.test(header) || Object.hasOwn(headers, header)) return undefined
      const rule = reserved.some((pattern) => pattern.test(header)) ? reservedRule : valueRule
      const text = rule.read(value, `${name}.${spelling}`)
      if (text !== undefined) headers[header] = text
    }
    return headers
  },
  hidden
)
