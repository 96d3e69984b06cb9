/**
 * Rolls back the writes of a handler that has declined a message. They would be made again when the message comes back.
 */
import * as Effect from "effect/Effect"
import { noteRollback } from "../Consumer/messages/attemptNotes.ts"
import { stateOf } from "../Consumer/messages/deliveredEntry.ts"
import { Event, step } from "../Consumer/messages/messageState.ts"
import type { Envelope } from "../Message.ts"
import * as PulsarError from "../PulsarError.ts"

const operation = "SqlInbox"
const rollsBack = "so its SQL transaction rolls back"

/** `given` are the messages that the handler has got, and `all` those of the inbox's call. */
export const failIfDeclined = (
  given: ReadonlyArray<Envelope>,
  all: ReadonlyArray<Envelope>
): Effect.Effect<void, PulsarError.PulsarError> => {
  const declined = given.find(({ isDeclined }) => isDeclined)
  if (declined === undefined) return Effect.void
  noteRollback(all)
  const problem = `the handler has declined message ${declined.messageId}, ${rollsBack}`
  return Effect.fail(PulsarError.notAllowed(operation, problem, declined.topic))
}

export const isRollback = (error: unknown): boolean =>
  PulsarError.isPulsarError(error) && error.operation === operation && error.reason.message.endsWith(rollsBack)

/** Whether a message is declined for good. After a dead letter that was not written, a handler's success would still acknowledge it. */
export const hasLeft = (message: Envelope): boolean =>
  message.isDeclined &&
  (step(stateOf(message), Event.handled).action !== "acknowledge" ||
    message.received.session.redelivery.isDeclined(message.messageId))
