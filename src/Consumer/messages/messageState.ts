/**
 * The state machine of a received message. Pure.
 *
 * Each delivery of a message has one state. Every way of consuming and of settling raises an event, and {@link step}
 * gives the next state and the action to take. Nothing else decides whether a message is acknowledged, redelivered or
 * put back. `deliveredEntry.ts` keeps the states, one byte per message. docs/invariants.md shows the table.
 */

export const State = {
  /** In the receiver queue. */
  queued: 0,
  /**
   * Taken from the receiver queue, and not yet delivered. The message waits to be decoded, for earlier messages of its
   * key, for its group to fill, or for its next attempt. No ack timeout runs.
   */
  taken: 1,
  /** Delivered to the application, and not yet settled. */
  delivered: 2,
  /** Acknowledged in an open transaction. After an abort it is `delivered` again. */
  inTransaction: 3,
  /**
   * Acknowledged in an open transaction, and the Stream that emitted it has ended. After an abort it goes back to the
   * receiver queue.
   */
  inTransactionPutBack: 4,
  /** Acknowledged in an open transaction, and also nacked, or its handler has ended. After an abort it is nacked. */
  inTransactionNacked: 5,
  /**
   * The application waits for the message to be written to the dead letter or retry topic. After a failed write it is
   * `delivered` again.
   */
  deadLettering: 6,
  /**
   * The message is being written to the dead letter or retry topic in the background. After a failed write it is
   * redelivered.
   */
  deadLetteringDetached: 7,
  /** Nacked, so the broker redelivers it, or an ordered loop retries it. An explicit `ack` still acknowledges it, but a handler's success doesn't. */
  nacked: 8,
  /**
   * The broker redelivers the message, after an ack timeout or an aborted transaction. If its handler still succeeds, the
   * message is acknowledged.
   */
  redelivering: 9,
  /** Received before a reconnect, so the broker redelivers it. It can still be settled in every way. */
  outdated: 10,
  acknowledged: 11,
  /** Received before a seek or a switch of clusters. Settling it does nothing. */
  void: 12,
  /**
   * An ordered loop had it when its session withdrew, or a copy has taken over its pause. Another delivery replaces it, and settling it
   * does nothing.
   */
  withdrawn: 13
} as const
export type State = typeof State[keyof typeof State]

export const Event = {
  /** The message leaves the receiver queue. */
  take: 0,
  /** The application receives the message. */
  deliver: 1,
  /** `runBatches` or `runTransactions` takes the message back from the handler to retry it, which suspends its ack timeout. */
  takeBack: 2,
  /** The Stream or call that took the message has ended without settling it. */
  putBack: 3,
  /** The application acknowledges the message, its dead letter is stored, or its transaction commits. */
  ack: 4,
  /** The message is acknowledged indirectly: cumulatively, or through another delivery of it. */
  covered: 5,
  /** The message's handler has succeeded, or `onFailure` has chosen to acknowledge. */
  handled: 6,
  nack: 7,
  /** The ack timeout of the message's entry has expired. */
  timeout: 8,
  /** The broker redelivers the message's whole entry. */
  entryRedelivered: 9,
  ackInTransaction: 10,
  abort: 11,
  /** The application calls `deadLetter` or `reconsumeLater`. */
  deadLetter: 12,
  /** The application calls `deadLetter` or `reconsumeLater` in a transaction, which then acknowledges the message. */
  deadLetterInTransaction: 13,
  /**
   * The consumer itself writes the message to the dead letter or retry topic, because of `maxRedeliverCount` or an option
   * such as `onFailure`.
   */
  giveUp: 14,
  letterFailed: 15,
  /** The session has subscribed again, or has requested the redelivery of everything. */
  newEpoch: 16,
  seek: 17,
  /** An ordered loop keeps a message for another attempt, in place of the broker's redelivery. */
  retry: 18,
  /** A peer may have the message of an ordered loop, earlier messages of its key may come again, or a copy has replaced it. */
  withdraw: 19
} as const
export type Event = typeof Event[keyof typeof Event]

export type Action =
  /**
   * Pass the message to the Stream or call that has taken it. Without this action the message is skipped, and only its
   * permit is freed.
   */
  | "handOut"
  | "startAckTimeout"
  /** Put the message at the front of the receiver queue. */
  | "requeue"
  /** Put the message back into the receiver queue, because its Stream has ended. */
  | "putBack"
  | "acknowledge"
  /** The message is already acknowledged. A caller that waits for an ack receipt gets one. */
  | "confirm"
  | "redeliverLater"
  | "redeliverNow"
  /** Nack the message as the application would, which dead-letters it if it has reached `maxRedeliverCount`. */
  | "nack"
  | "writeLetter"
  /** The transaction must not commit, because the message would also be dead-lettered, or is withdrawn. */
  | "conflict"

export interface Transition {
  readonly next: State
  readonly action: Action | undefined
}

type StateName = keyof typeof State
/** The transitions of one state. An event that the row doesn't list changes nothing. */
type Row = { readonly [E in keyof typeof Event]?: readonly [next: StateName, action?: Action] }

/** The transitions that all non-final states share. */
const unfinished: Row = {
  ack: ["acknowledged", "acknowledge"],
  covered: ["acknowledged"],
  seek: ["void"]
}

/** The transitions of an unsettled message that is in no transaction and no dead letter write. */
const unsettled: Row = {
  ...unfinished,
  handled: ["acknowledged", "acknowledge"],
  nack: ["nacked", "redeliverLater"],
  entryRedelivered: ["redelivering"],
  ackInTransaction: ["inTransaction"],
  deadLetter: ["deadLettering", "writeLetter"],
  giveUp: ["deadLetteringDetached", "writeLetter"],
  newEpoch: ["outdated"],
  withdraw: ["withdrawn"]
}

const rows: Record<StateName, Row> = {
  queued: {
    ...unsettled,
    take: ["taken", "handOut"],
    ackInTransaction: ["inTransactionPutBack"],
    deadLetter: ["deadLetteringDetached", "writeLetter"],
    deadLetterInTransaction: ["queued", "writeLetter"]
  },
  taken: {
    ...unsettled,
    deliver: ["delivered", "startAckTimeout"],
    putBack: ["queued", "requeue"],
    deadLetterInTransaction: ["taken", "writeLetter"]
  },
  delivered: {
    ...unsettled,
    takeBack: ["taken"],
    retry: ["taken"],
    putBack: ["queued", "requeue"],
    timeout: ["redelivering", "redeliverNow"],
    deadLetterInTransaction: ["delivered", "writeLetter"]
  },
  inTransaction: {
    ...unfinished,
    putBack: ["inTransactionPutBack"],
    handled: ["inTransactionNacked"],
    nack: ["inTransactionNacked"],
    giveUp: ["inTransactionNacked"],
    entryRedelivered: ["redelivering"],
    abort: ["delivered", "startAckTimeout"]
  },
  inTransactionPutBack: {
    ...unfinished,
    nack: ["inTransactionNacked"],
    giveUp: ["inTransactionNacked"],
    entryRedelivered: ["redelivering"],
    abort: ["taken", "putBack"]
  },
  inTransactionNacked: {
    ...unfinished,
    entryRedelivered: ["nacked"],
    abort: ["taken", "nack"]
  },
  deadLettering: {
    ...unfinished,
    putBack: ["deadLetteringDetached"],
    handled: ["deadLetteringDetached"],
    nack: ["deadLetteringDetached"],
    giveUp: ["deadLetteringDetached"],
    ackInTransaction: ["deadLettering", "conflict"],
    letterFailed: ["delivered", "startAckTimeout"],
    withdraw: ["withdrawn"]
  },
  deadLetteringDetached: {
    ...unfinished,
    ackInTransaction: ["deadLetteringDetached", "conflict"],
    letterFailed: ["nacked", "redeliverLater"],
    withdraw: ["withdrawn"]
  },
  nacked: {
    ...unfinished,
    retry: ["taken"],
    ackInTransaction: ["inTransactionNacked"],
    deadLetterInTransaction: ["nacked", "writeLetter"],
    withdraw: ["withdrawn"]
  },
  redelivering: {
    ...unfinished,
    handled: ["acknowledged", "acknowledge"],
    nack: ["nacked"],
    giveUp: ["nacked"],
    retry: ["taken"],
    ackInTransaction: ["inTransaction"],
    deadLetterInTransaction: ["redelivering", "writeLetter"],
    withdraw: ["withdrawn"]
  },
  outdated: {
    ...unsettled,
    deadLetterInTransaction: ["outdated", "writeLetter"]
  },
  acknowledged: {
    ack: ["acknowledged", "confirm"]
  },
  void: {
    deadLetter: ["void", "writeLetter"],
    deadLetterInTransaction: ["void", "writeLetter"],
    giveUp: ["void", "writeLetter"]
  },
  withdrawn: {
    ackInTransaction: ["withdrawn", "conflict"]
  }
}

const transitions: ReadonlyArray<ReadonlyArray<Transition>> = (Object.keys(State) as Array<StateName>).map((state) =>
  (Object.keys(Event) as Array<keyof typeof Event>).map((event) => {
    const [next, action] = rows[state][event] ?? [state]
    return { next: State[next], action }
  })
)

/** The next state and the action, for every state and event. */
export const step = (state: State, event: Event): Transition => transitions[state][event]

/** Whether this consumer still has to settle the message: it is not acknowledged, and no redelivery is on its way. */
export const isUnsettled = (state: State): boolean => state < State.nacked

/** Whether a transaction or a dead letter write in flight decides how the message is settled. */
export const isClaimed = (state: State): boolean => state >= State.inTransaction && state < State.nacked

/** Whether no event changes the state any more. */
export const isFinal = (state: State): boolean => state >= State.acknowledged
