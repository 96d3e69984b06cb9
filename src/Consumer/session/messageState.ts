/**
 * The state machine of a received message. Pure.
 *
 * Each delivery of a message has one state. Every way of consuming and of settling raises an event, and {@link step} gives the
 * next state and the action to take. Nothing else decides whether a message is acknowledged, redelivered or put back.
 * `deliveredEntry.ts` keeps the states, one byte per message. docs/architecture.md shows the table.
 */

export const State = {
  /** In the receiver queue. */
  queued: 0,
  /** Taken from the queue, and waiting for its value, its key or its group. No ack timeout runs. */
  held: 1,
  /** With the application. */
  delivered: 2,
  /** Acknowledged in an open transaction. After an abort it is the application's again. */
  inTransaction: 3,
  /** As `inTransaction`, but its Stream has ended. After an abort it goes back to the queue. */
  inTransactionPutBack: 4,
  /** As `inTransaction`, but nacked or left by its handler. After an abort it is nacked. */
  inTransactionNacked: 5,
  /** The application waits for its dead letter or retry message. After a failure it is the application's again. */
  deadLettering: 6,
  /** As `deadLettering`, but nobody waits. After a failure it is redelivered. */
  deadLetteringDetached: 7,
  /** Negatively acknowledged. Only an explicit acknowledgement still counts. */
  nacked: 8,
  /** The broker redelivers it, after an ack timeout or an abort. A handler's late success still counts. */
  redelivering: 9,
  /** Received before a reconnect, so the broker redelivers it. It can still be settled in every way. */
  outdated: 10,
  acknowledged: 11,
  /** Received before a seek or a switch of clusters. Settling it does nothing. */
  void: 12
} as const
export type State = typeof State[keyof typeof State]

export const Event = {
  /** It leaves the receiver queue. */
  take: 0,
  /** The application gets it. */
  deliver: 1,
  /** A loop keeps it between two calls of the handler. */
  hold: 2,
  /** Its taker has ended without settling it. */
  putBack: 3,
  /** The application acknowledges it, its dead letter is stored, or its transaction commits. */
  ack: 4,
  /** A cumulative acknowledgement or another copy's acknowledgement covers it. */
  covered: 5,
  /** Its handler has succeeded, or `onFailure` has chosen to acknowledge. */
  handled: 6,
  nack: 7,
  /** The ack timeout of its entry is over. */
  timeout: 8,
  /** The broker redelivers its whole entry. */
  entryRedelivered: 9,
  ackInTransaction: 10,
  abort: 11,
  /** The application calls `deadLetter` or `reconsumeLater`. */
  deadLetter: 12,
  /** The same call in a transaction, which acknowledges the message afterwards. */
  deadLetterInTransaction: 13,
  /** The consumer decides on a dead letter or retry message, by the redelivery count or by a policy. */
  giveUp: 14,
  letterFailed: 15,
  /** The session has subscribed again, or has requested the redelivery of everything. */
  newEpoch: 16,
  seek: 17
} as const
export type Event = typeof Event[keyof typeof Event]

export type Action =
  /** Return its permit, and pass it to the taker. A taken message without this action only returns its permit. */
  | "handOut"
  | "startAckTimeout"
  /** Put it at the front of the receiver queue. */
  | "requeue"
  /** Put it back as its Stream would have. */
  | "putBack"
  | "acknowledge"
  /** It is acknowledged already. A caller that waits for a receipt gets one. */
  | "confirm"
  | "redeliverLater"
  | "redeliverNow"
  /** Nack it as the application would, which makes a dead letter of a last delivery. */
  | "nack"
  | "writeLetter"
  /** The transaction must not commit, because the message would be handled and also dead-lettered. */
  | "conflict"

export interface Transition {
  readonly next: State
  readonly action: Action | undefined
}

type StateName = keyof typeof State
/** An event that a row doesn't name changes nothing. */
type Row = { readonly [E in keyof typeof Event]?: readonly [next: StateName, action?: Action] }

/** The events that end every unfinished state. */
const unfinished: Row = {
  ack: ["acknowledged", "acknowledge"],
  covered: ["acknowledged"],
  seek: ["void"]
}

/** The events of a message that only this consumer has, and that nothing has claimed. */
const unsettled: Row = {
  ...unfinished,
  handled: ["acknowledged", "acknowledge"],
  nack: ["nacked", "redeliverLater"],
  entryRedelivered: ["redelivering"],
  ackInTransaction: ["inTransaction"],
  deadLetter: ["deadLettering", "writeLetter"],
  giveUp: ["deadLetteringDetached", "writeLetter"],
  newEpoch: ["outdated"]
}

const rows: Record<StateName, Row> = {
  queued: {
    ...unsettled,
    take: ["held", "handOut"],
    ackInTransaction: ["inTransactionPutBack"],
    deadLetter: ["deadLetteringDetached", "writeLetter"],
    deadLetterInTransaction: ["queued", "writeLetter"]
  },
  held: {
    ...unsettled,
    deliver: ["delivered", "startAckTimeout"],
    putBack: ["queued", "requeue"],
    deadLetterInTransaction: ["held", "writeLetter"]
  },
  delivered: {
    ...unsettled,
    hold: ["held"],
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
    abort: ["held", "putBack"]
  },
  inTransactionNacked: {
    ...unfinished,
    entryRedelivered: ["nacked"],
    abort: ["held", "nack"]
  },
  deadLettering: {
    ...unfinished,
    putBack: ["deadLetteringDetached"],
    handled: ["deadLetteringDetached"],
    nack: ["deadLetteringDetached"],
    giveUp: ["deadLetteringDetached"],
    ackInTransaction: ["deadLettering", "conflict"],
    letterFailed: ["delivered", "startAckTimeout"]
  },
  deadLetteringDetached: {
    ...unfinished,
    ackInTransaction: ["deadLetteringDetached", "conflict"],
    letterFailed: ["nacked", "redeliverLater"]
  },
  nacked: {
    ...unfinished,
    ackInTransaction: ["inTransactionNacked"],
    deadLetterInTransaction: ["nacked", "writeLetter"]
  },
  redelivering: {
    ...unfinished,
    handled: ["acknowledged", "acknowledge"],
    nack: ["nacked"],
    giveUp: ["nacked"],
    ackInTransaction: ["inTransaction"],
    deadLetterInTransaction: ["redelivering", "writeLetter"]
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

/** Whether a transaction or a letter in flight decides the message's fate. */
export const isClaimed = (state: State): boolean => state >= State.inTransaction && state < State.nacked

/** Whether no event changes the state any more. */
export const isFinal = (state: State): boolean => state >= State.acknowledged
