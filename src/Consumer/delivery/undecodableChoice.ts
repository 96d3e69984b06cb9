/**
 * Asks the option `onUndecodable` what to do with a message. A function that gives no usable action leads to a nack, which drops nothing.
 */
import { errorLine } from "../../internal/errors/loggedError.ts"
import { muteIfPromise } from "../../internal/userResult.ts"
import type { UndecodableMessage } from "../../Message.ts"
import { payloadsOf } from "../messages/payloadHead.ts"
import type { Options, UndecodableAction } from "../options.ts"

export interface Choice {
  readonly action: UndecodableAction
  /** Why the consumer takes this action, for the log. */
  readonly basis: string
}

export const nackFor = (basis: string): Choice => ({ action: "nack", basis })

export const askOnUndecodable = (
  option: Options<never>["onUndecodable"],
  message: UndecodableMessage,
  hasLetters: boolean
): Choice => {
  const basis = "option onUndecodable"
  if (typeof option !== "function") return { action: option ?? "nack", basis }
  let action: unknown
  try {
    action = option(message)
  } catch (thrown) {
    return nackFor(`onUndecodable threw ${errorLine(thrown, payloadsOf(message))}`)
  }
  if (action === "deadLetter" && !hasLetters) {
    return nackFor(`onUndecodable returned "deadLetter", which needs the option deadLetter; {} is enough`)
  }
  if (action === "nack" || action === "ack" || action === "deadLetter") return { action, basis }
  if (muteIfPromise(action)) return nackFor("onUndecodable returned a promise; it must return its action at once")
  const shown = Object(action) === action ? "an object" : errorLine(action, payloadsOf(message))
  return nackFor(`onUndecodable returned ${shown}, which is no action; return "nack", "ack" or "deadLetter"`)
}
