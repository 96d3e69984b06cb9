/** How a codec tells its producer of encoded bytes that are not in the message, such as an object that waits for its store. */
import * as Context from "effect/Context"
import * as Fiber from "effect/Fiber"

export interface Holder {
  /** The bytes that the codec holds for this send so far. */
  readonly bytes: number
  hold(bytes: number): void
}

export const CurrentHolder = Context.Reference<Holder | undefined>("effect-pulsar/Codec/CurrentHolder", {
  defaultValue: () => undefined
})

/** Counts bytes towards the client's `memoryLimit` until the calling send ends. */
export const hold = (bytes: number): void => Fiber.getCurrent()?.getRef(CurrentHolder)?.hold(bytes)
