/**
 * The messages whose transaction was refused because it acknowledged only a part of their batch. Each further attempt would fail too,
 * through no fault of the message. So a loop whose handler fails on one must fail itself, and not count that against the message.
 */
import type { Envelope } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"

const refusals = new WeakMap<object, PulsarError>()

export const noteSplit = (messages: Iterable<object>, refusal: PulsarError): void => {
  for (const message of messages) refusals.set(message, refusal)
}

export const splitAmong = (messages: ReadonlyArray<Envelope>): PulsarError | undefined =>
  messages.map((message) => refusals.get(message)).find((refusal) => refusal !== undefined)
