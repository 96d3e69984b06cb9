/** The parameter types of `sendStream`. */
import type * as Stream from "effect/Stream"
import type { SendStreamOptions, SpooledSendOptions } from "../options.ts"

/**
 * The options of `sendStream`, with a `length` or with `spool`.
 *
 * @category models
 */
export type StreamOptions = SendStreamOptions | SpooledSendOptions

/**
 * Effect's `HttpServerRequest`. An import would add the types of all of HTTP to every program.
 *
 * @category models
 */
export interface HttpServerRequest {
  readonly "~effect/http/HttpServerRequest": unknown
}

/** @internal What `sendStream` reads. */
export type Source<E, R> = Stream.Stream<Uint8Array, E, R> | HttpServerRequest
