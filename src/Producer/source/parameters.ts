/**
 * The parameter types of `sendStream`. An application's wrapper takes its own parameter types from them, and must keep compiling when
 * `sendStream` accepts more.
 */
import type { SendStreamOptions, SpooledSendOptions } from "../options.ts"

/**
 * No value has this type. It lets a wrapper that never spools read `options.length` as a number.
 *
 * @category models
 */
export interface WrappedOptions extends SendStreamOptions {
  /** It is `any`, which absorbs the `undefined` of a spooled send's length. */
  readonly length: any
  /** It keeps every real value from matching. */
  readonly spool: never
}

/**
 * The options of `sendStream`, with a `length` or with `spool`.
 *
 * @category models
 */
export type StreamOptions = SendStreamOptions | SpooledSendOptions | WrappedOptions

/**
 * A caller may pass a `Usual` or an `Other`, and a wrapper sees only a `Usual`. In a call, `View` has its default `any`, which takes both
 * branches. Inside a wrapper, the compiler goes by its constraint.
 *
 * @category models
 */
export type Widened<Usual, Other, View extends "usual"> = Usual | (View extends "usual" ? Usual : Other)

/**
 * Effect's `HttpServerRequest`. An import would add the types of all of HTTP to every program.
 *
 * @category models
 */
export interface HttpServerRequest {
  readonly "~effect/http/HttpServerRequest": unknown
}
