/**
 * An Effect Stream hides its origin. In Effect's server, the request of the sending fiber can still tell something about it.
 */
import * as Context from "effect/Context"
import { errorMonitor } from "node:events"
import { Readable, type Writable } from "node:stream"
import { headerOf, isBegun, type Origin } from "./origin.ts"

/** An import would load all of HTTP. */
const HttpServerRequest = Context.Service<{ readonly source: Origin }>("effect/http/HttpServerRequest")

export const currentRequest = (context: Context.Context<never>): Origin | undefined =>
  Context.getOrUndefined(context, HttpServerRequest)?.source

export const isParsingForm = (request: Origin): boolean =>
  isBegun(request) && request.readableEnded !== true && /^multipart\//i.test(headerOf(request, "content-type"))

/** Node has no public list of the streams into which a stream is piped. */
const pipesOf = (request: Readable): ReadonlyArray<Writable> => Reflect.get(request, "_readableState")?.pipes ?? []

/** Listens to a request of Node for the time of one send. */
export class RequestListener {
  /** Whether a reader has turned to the body, as `request.stream` does. */
  hasReader = false
  /** Effect's form parser ends its current file before it fails, so that file's Stream ends without an error. */
  hasFormFailed = false
  readonly stop: () => void

  constructor(request: Origin | undefined) {
    const readable = request instanceof Readable ? request : undefined
    const parsers = readable !== undefined && isParsingForm(readable) ? [...pipesOf(readable)] : []
    const onListener = (event: unknown) => this.hasReader ||= event === "readable"
    const onFormError = () => this.hasFormFailed = true
    readable?.on("newListener", onListener)
    for (const parser of parsers) parser.on(errorMonitor, onFormError)
    this.stop = () => {
      readable?.off("newListener", onListener)
      for (const parser of parsers) parser.off(errorMonitor, onFormError)
    }
  }
}
