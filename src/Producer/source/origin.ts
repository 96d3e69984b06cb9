/**
 * What the object behind a stream can tell: a Node or web stream, a request of either kind, or a file of a form parser.
 */
import * as Result from "effect/Result"
import { Readable } from "node:stream"

/** Each kind has only some of these members. */
export interface Origin {
  readonly readableDidRead?: boolean
  readonly readableFlowing?: boolean | null
  readonly listenerCount?: (event: "data") => number
  /** Node has no public members for this fact. */
  readonly _readableState?: { readonly resumeScheduled?: boolean }
  /** busboy, and with it multer and Fastify, ends a file at the size limit, and only sets this. */
  readonly truncated?: unknown
  readonly aborted?: unknown
  readonly signal?: { readonly aborted?: unknown } | undefined
  readonly method?: unknown
  readonly headers?: object | undefined
  readonly body?: unknown
  readonly bodyUsed?: boolean
  readonly destroyed?: boolean
  readonly locked?: boolean
}

/** A client's response of `node:http` is of the same class as a server's request, and has no method. */
export const isRequest = (origin: Origin): boolean =>
  typeof origin.method === "string" && ("httpVersion" in origin || "bodyUsed" in origin)

/** A request, or a file of a form. Its server can answer only if it stays open. */
export const isUpload = (origin: Origin): boolean => isRequest(origin) || typeof origin.truncated === "boolean"

/** A cancelled request of HTTP/2 ends like a complete one. */
export const isCancelled = (origin: Origin): boolean =>
  isRequest(origin) && (origin.aborted ?? origin.signal?.aborted) === true

export const headerOf = ({ headers = {} }: Origin, name: string): string =>
  String(("get" in headers && typeof headers.get === "function" ? headers.get(name) : Reflect.get(headers, name)) ?? "")

export const contentLengthOf = (origin: Origin): number | undefined => {
  const header = isRequest(origin) ? headerOf(origin, "content-length") : ""
  return /^\d+$/.test(header) ? Number(header) : undefined
}

/** Deno's `isDisturbed` doesn't know web streams, but its `Response` refuses one that was read. */
const isDisturbed = (web: ReadableStream): boolean =>
  "Deno" in globalThis ? Result.isFailure(Result.try(() => new Response(web))) : Readable.isDisturbed(web as never)

/** Whether anyone has read from it. */
export const isBegun = (origin: Origin): boolean =>
  origin.readableDidRead ?? origin.bodyUsed ??
    (origin instanceof ReadableStream && isDisturbed(origin))

/** Whether it is certain to give its bytes only once. */
export const isOneTime = (origin: Origin): boolean =>
  "readableDidRead" in origin || "locked" in origin || "bodyUsed" in origin ||
  Reflect.get(origin, Symbol.toStringTag) === "AsyncGenerator"

/** Whether bytes of an upload have flowed to another reader. Code that only peeks at a paused stream puts them back. */
export const hasLostBytes = (origin: Origin): boolean =>
  isUpload(origin) && isBegun(origin) && origin._readableState?.resumeScheduled !== true &&
  (origin.bodyUsed ?? (origin.readableFlowing === true || (origin.listenerCount?.("data") ?? 0) > 0))
