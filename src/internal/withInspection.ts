/**
 * Makes a resource print as a short summary in logs, JSON and consoles. Its internals are large and circular, and hold
 * credentials.
 */
import * as Inspectable from "effect/Inspectable"

/** Gives `resource` a `toJSON`, and the matching methods for printing and inspection. */
export const withInspection = <A extends object>(resource: A, toJSON: () => object): A =>
  Object.assign(resource, Inspectable.BaseProto, { toJSON })
