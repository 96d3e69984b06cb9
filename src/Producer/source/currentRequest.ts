/**
 * An Effect Stream hides its origin. In Effect's server, the request of the sending fiber can still tell something about it.
 */
import * as Context from "effect/Context"
import { errorMonitor, type EventEmitter } from "node:events"
import { Readable } from "node:stream"
import { serviceKeys } from "../../internal/effectInternals.ts"
import { headerOf, isBegun, type Origin, pipesOf } from "./origin.ts"

const HttpServerRequest = Context.Service<{ readonly source: Origin }>(serviceKeys.serverRequest)

export const currentRequest = (context: Context.Context<never>): Origin | undefined =>
  Context.getOrUndefined(context, HttpServerRequest)?.source

export const hasBegunForm = (request: Origin): boolean =>
  isBegun(request) && /^multipart\//i.test(headerOf(request, "content-type"))

type Listener = (value: unknown) => void

/** Makes a function that adds a listener, and returns its removal. An emitter gets one listener for all, because Node warns of an eleventh. */
const sharedEvent = (event: string | symbol) => {
  const groups = new WeakMap<EventEmitter, { readonly members: Set<Listener>; readonly callAll: Listener }>()
  return (emitter: EventEmitter, listener: Listener): () => void => {
    if (!groups.has(emitter)) {
      const members = new Set<Listener>()
      groups.set(emitter, { members, callAll: (value) => members.forEach((member) => member(value)) })
    }
    const { callAll, members } = groups.get(emitter)!
    if (members.add(listener).size === 1) emitter.on(event, callAll)
    return () => {
      if (members.delete(listener) && members.size === 0) emitter.off(event, callAll)
    }
  }
}

const onNewListener = sharedEvent("newListener")
const onError = sharedEvent(errorMonitor)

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
    const stops = parsers.map((parser) => onError(parser, (error) => this.formError = error))
    if (readable !== undefined) stops.push(onNewListener(readable, onListener))
    this.stop = () => stops.forEach((stop) => stop())
  }
}
