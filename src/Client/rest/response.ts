/**
 * Parses the HTTP/1.1 response to a GET. Pure.
 *
 * Lookups use the sockets of the client's `Transport`, so that its tunnel and its TLS apply to them too. No HTTP client
 * takes such a socket on Node, Bun and Deno alike.
 */
import { Buffer } from "node:buffer"

export interface Response {
  readonly status: number
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly body: string
  /** Whether the connection can take another request. */
  readonly isReusable: boolean
}

/** Yields when it needs more bytes, which it keeps, or `undefined` for the end of the connection. Throws a text. */
export type Parser<A> = Generator<void, A, Buffer | undefined>

const maxHeadBytes = 64 * 1024
/** As for a list of topics in the binary protocol. */
const maxBodyBytes = 128 * 1024 * 1024

export function* parseResponse(): Parser<Response> {
  let unread: Buffer = Buffer.alloc(0)
  const parts: Array<Buffer> = []
  let bodyBytes = 0

  function* fill(): Parser<void> {
    const bytes = yield
    if (bytes === undefined) throw "it ends too early"
    unread = unread.length === 0 ? bytes : Buffer.concat([unread, bytes])
  }

  function* readUpTo(end: string): Parser<string> {
    while (!unread.includes(end)) {
      if (unread.length > maxHeadBytes) throw "its headers are too large"
      yield* fill()
    }
    const at = unread.indexOf(end)
    const text = unread.toString("latin1", 0, at)
    unread = unread.subarray(at + end.length)
    return text
  }

  function* readBody(length: number): Parser<void> {
    if ((bodyBytes += length) > maxBodyBytes) throw "it is larger than 128 MiB"
    for (let left = length; left > 0; left -= parts.at(-1)!.length) {
      if (unread.length === 0) yield* fill()
      parts.push(unread.subarray(0, left))
      unread = unread.subarray(left)
    }
  }

  function* readChunks(): Parser<void> {
    for (let length = -1; length !== 0;) {
      length = parseInt(/^[\da-f]+(?=\s*(;|$))/i.exec(yield* readUpTo("\r\n"))?.[0] ?? "", 16)
      if (Number.isNaN(length)) throw "a chunk has no length"
      yield* readBody(length)
      // Trailers may follow the last chunk.
      while ((yield* readUpTo("\r\n")) !== "") if (length > 0) throw "a chunk is longer than announced"
    }
  }

  function* readHead(): Parser<Pick<Response, "status" | "headers"> & { readonly isOld: boolean }> {
    // Check the first bytes at once, because another protocol may never send a line break.
    while (unread.length < 5) yield* fill()
    const [first, ...lines] = unread.toString("latin1", 0, 5) === "HTTP/"
      ? (yield* readUpTo("\r\n\r\n")).split("\r\n")
      : [""]
    const [, minor, status] = /^HTTP\/1\.(\d) (\d{3})\b/.exec(first) ?? []
    if (status === undefined) throw "it is not HTTP"
    if (status.startsWith("1")) return yield* readHead()
    const pairs = lines.map((line) => line.split(/:(.*)/s)).map((
      [name, value = ""]
    ) => [name.toLowerCase(), value.trim()])
    return { status: Number(status), headers: Object.fromEntries(pairs), isOld: minor === "0" }
  }

  const { headers, isOld, status } = yield* readHead()
  const length = status === 204 || status === 304 ? "0" : headers["content-length"]
  let staysOpen = !isOld && !/close/i.test(headers["connection"] ?? "")
  if (/chunked/i.test(headers["transfer-encoding"] ?? "")) yield* readChunks()
  else if (length !== undefined) {
    if (!/^\d+$/.test(length)) throw "its length is not a number"
    yield* readBody(Number(length))
  } else {
    staysOpen = false
    for (let bytes: Buffer | undefined = unread; bytes !== undefined; bytes = yield) {
      unread = bytes
      yield* readBody(bytes.length)
    }
  }
  return { status, headers, body: Buffer.concat(parts).toString(), isReusable: staysOpen && unread.length === 0 }
}
