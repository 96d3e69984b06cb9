/**
 * An Effect Stream hides its origin. In Effect's server, the request of the sending fiber can still tell something about it.
 */
import * as Context from "effect/Context"
import type { EventEmitter } from "node:events"
import { Readable } from "node:stream"
import { hasPersistedForm, serviceKeys } from "../../internal/effectInternals.ts"
import { headerOf, isBegun, type Origin } from "./origin.ts"

const HttpServerRequest = Context.Service<{ readonly source: Origin }>(serviceKeys.serverRequest)

export const currentRequest = (context: Context.Context<never>): Origin | undefined =>
  Context.getOrUndefined(context, HttpServerRequest)?.source

/**
 * Whether the fiber reads the form of its request as a stream. Effect's parser ends a cut file without an error, and then fails only the
 * Stream of all parts.
 */
export const isInStreamedForm = (context: Context.Context<never>): boolean => {
  const request = Context.getOrUndefined(context, HttpServerRequest)
  return request !== undefined && isBegun(request.source) && !hasPersistedForm(request) &&
    /^multipart\//i.test(headerOf(request.source, "content-type"))
}

type Listener = (value: unknown) => void

/** Makes a function that adds a listener, and returns its removal. An emitter gets one listener for all, because Node warns of an eleventh. */
const sharedEvent = (event: string) => {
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

/** Listens to a request of Node for the time of one send. */
export class RequestListener {
  /** Whether a reader has turned to the body, as `request.stream` does. */
  hasReader = false
  /** Whether two readers have shared the body, so that each has only a part. */
  hasTwoReaders = false
  readonly stop: () => void

  constructor(request: Origin | undefined) {
    const readable = request instanceof Readable ? request : undefined
    const onListener = (event: unknown) => {
      if (event !== "readable") return
      this.hasReader = true
      this.hasTwoReaders ||= readable!.listenerCount(event) > 0
    }
    this.stop = readable === undefined ? () => {} : onNewListener(readable, onListener)
  }
}
