/**
 * The messages whose handler was refused for a mistake in the program, such as a transaction that acknowledges a part of a batch. Each
 * further attempt would fail too, through no fault of the message. So a loop whose handler fails on one must fail itself, and not count
 * that against the message.
 */
import type { Envelope } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"

const refusals = new WeakMap<object, PulsarError>()

export const noteRefusal = (messages: Iterable<object>, refusal: PulsarError): PulsarError => {
  for (const message of messages) refusals.set(message, refusal)
  return refusal
}

export const refusalAmong = (messages: ReadonlyArray<Envelope>): PulsarError | undefined =>
  messages.map((message) => refusals.get(message)).find((refusal) => refusal !== undefined)
