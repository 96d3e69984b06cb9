/**
 * Rolls back the writes of a handler that has declined a message. They would be made again when the message comes back.
 *
 * A rollback also undoes the writes for the other messages of a group, and those that the handler has acknowledged don't come back. So the
 * inbox handles them again itself. Where it can't, it commits, because a write that is made twice is better than a lost one.
 */
import * as Effect from "effect/Effect"
import { noteRollback } from "../Consumer/messages/attemptNotes.ts"
import { stateOf } from "../Consumer/messages/deliveredEntry.ts"
import { Event, State, step } from "../Consumer/messages/messageState.ts"
import type { Envelope } from "../Message.ts"
import * as PulsarError from "../PulsarError.ts"
import { settingsOf } from "./records.ts"

const operation = "SqlInbox"
const rollsBack = "so its SQL transaction rolls back"

/** The original of a dead letter or a retry message is acknowledged too, and doesn't count. */
export const isAcknowledged = (message: Envelope): boolean =>
  stateOf(message) === State.acknowledged && !message.isDeclined

/**
 * `given` are the messages that the handler has got, and `all` those of the inbox's call. `isOwn` says that the inbox has begun the
 * transaction, so that it can begin another.
 */
export const failIfDeclined = (
  given: ReadonlyArray<Envelope>,
  all: ReadonlyArray<Envelope>,
  isOwn: boolean
): Effect.Effect<void, PulsarError.PulsarError> => {
  const declined = given.find(({ isDeclined }) => isDeclined)
  if (declined === undefined) return Effect.void
  // An acknowledgement gives a pooled buffer to another message.
  const canRepeat = (message: Envelope) => isOwn && settingsOf(message)?.poolMessages !== true
  if (!given.filter(isAcknowledged).every(canRepeat)) return Effect.void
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
