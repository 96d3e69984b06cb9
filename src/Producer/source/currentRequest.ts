/**
 * An Effect Stream hides its origin. In Effect's server, the request of the sending fiber can still tell something about it.
 */
import * as Context from "effect/Context"
import { errorMonitor } from "node:events"
import { Readable } from "node:stream"
import { headerOf, isBegun, type Origin, pipesOf } from "./origin.ts"

/** An import would load all of HTTP. */
const HttpServerRequest = Context.Service<{ readonly source: Origin }>("effect/http/HttpServerRequest")

export const currentRequest = (context: Context.Context<never>): Origin | undefined =>
  Context.getOrUndefined(context, HttpServerRequest)?.source

export const hasBegunForm = (request: Origin): boolean =>
  isBegun(request) && /^multipart\//i.test(headerOf(request, "content-type"))

/** Listens to a request of Node for the time of one send. */
export class RequestListener {
  /** Whether a reader has turned to the body, as `request.stream` does. */
  hasReader = false
  /** Whether two readers have shared the body, so that each has only a part. */
  hasTwoReaders = false
  /** Effect's form parser ends its current file before it fails, so that file's Stream ends without an error. */
  formError: unknown
  readonly stop: () => void

  constructor(request: Origin | undefined) {
    const readable = request instanceof Readable ? request : undefined
    const parsers = readable !== undefined && hasBegunForm(readable) ? [...pipesOf(readable)] : []
    const onListener = (event: unknown) => {
      if (event !== "readable") return
      this.hasReader = true
      this.hasTwoReaders ||= readable!.listenerCount(event) > 0
    }
    const onFormError = (error: unknown) => this.formError = error
    readable?.on("newListener", onListener)
    for (const parser of parsers) parser.on(errorMonitor, onFormError)
    this.stop = () => {
      readable?.off("newListener", onListener)
      for (const parser of parsers) parser.off(errorMonitor, onFormError)
    }
  }
}
