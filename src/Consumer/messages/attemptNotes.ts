/**
 * What the client knows of one attempt at a message, beside the handler's result. Each attempt has a message object of its own, and the
 * notes are attached to that. So they reach the loop however the application wraps an error, and end with the object.
 */
import type { PulsarError } from "../../PulsarError.ts"

/** Why one of the client's own wrappers of a handler asks for a pause, should the call fail. */
export type PauseNote =
  & (
    /** An inbox could not record the message in its database, so it has not called the handler. */
    | { readonly _tag: "NoDatabase" }
    /** The option `retry` wants another call after this pause. */
    | { readonly _tag: "Retry"; readonly millis: number }
    | { readonly _tag?: undefined }
  )
  & {
    /** Whether one of the call's sends was waiting for its broker when the call failed. */
    readonly hadWaitingSend?: true
  }

interface AttemptNotes {
  pause?: PauseNote | undefined
  /**
   * A mistake in the program for which a call of the handler was refused, such as a transaction that acknowledges a part of a batch. Each
   * further attempt would fail too, through no fault of the message. So the loop must fail itself, and not count that against the message.
   */
  refusal?: PulsarError
  /** An inbox has failed the call to roll it back, because the handler has declined one of its messages. The others are not to blame. */
  isRolledBack?: boolean
  /** The handler's error, for the properties of a dead letter. */
  error?: unknown
  /** Whether a withdrawal has interrupted the attempt before this one, so that this one goes on through a possible loss. */
  isSpared?: boolean
}

const byMessage = new WeakMap<object, AttemptNotes>()

const note = (messages: Iterable<object>, notes: AttemptNotes): void => {
  for (const message of messages) byMessage.set(message, { ...byMessage.get(message), ...notes })
}

export const notesOf = (message: object): Readonly<AttemptNotes> | undefined => byMessage.get(message)

export const notePause = (messages: Iterable<object>, pause: PauseNote | undefined): void => note(messages, { pause })

/** It is read once, because a half of a group is called with the same objects. */
export const takePauseNote = (message: object): PauseNote | undefined => {
  const pause = notesOf(message)?.pause
  if (pause !== undefined) notePause([message], undefined)
  return pause
}

export const noteRollback = (messages: Iterable<object>): void => note(messages, { isRolledBack: true })

export const noteRefusal = (messages: Iterable<object>, refusal: PulsarError): PulsarError => {
  note(messages, { refusal })
  return refusal
}

export const refusalAmong = (messages: ReadonlyArray<object>): PulsarError | undefined =>
  messages.map((message) => notesOf(message)?.refusal).find((refusal) => refusal !== undefined)

export const noteSpared = (message: object): void => note([message], { isSpared: true })

export const noteError = (messages: Iterable<object>, error: unknown): void => note(messages, { error })
