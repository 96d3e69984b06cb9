/**
 * The states of a message under assembly, and what a pending limit or an expiry does in each. Pure.
 *
 * | state | the reducer keeps | pending limit | expiry |
 * | --- | --- | --- | --- |
 * | `assembling` | ids and bytes | `parked` | `expired` |
 * | `parked` | ids, because the bytes can be read again, or have gone to a stream | | `expired` |
 * | `expired` | ids, because the producer may only be slow | | |
 * | `late` | ids and bytes of chunks whose message was given up | given up | given up |
 * | `copies` | ids of duplicates of a completed message | acknowledged | acknowledged |
 *
 * A message is given up instead of `parked` or `expired` if it can't be read again, or if the configuration says so. With its last
 * chunk a message is delivered from any of the first three states.
 */
import type { Config } from "../model.ts"

export type AssemblyState = "assembling" | "parked" | "expired" | "late" | "copies"

interface Message {
  readonly state: AssemblyState
  readonly isStored: boolean
}

/** Whether the message can still be delivered. */
export const isOpen = ({ state }: Message): boolean => state !== "late" && state !== "copies"

/** Whether the reducer has dropped the message's bytes. */
export const isParked = ({ state }: Message): boolean => state === "parked" || state === "expired"

export const survivesLackOfRoom = (config: Config, message: Message): boolean =>
  config.waitsForRoom && message.isStored && isOpen(message)

export const survivesExpiry = (config: Config, message: Message): boolean =>
  config.keepsExpired && message.isStored && isOpen(message)
