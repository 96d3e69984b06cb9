/**
 * Whether a received message is still this consumer's. Pure. `SessionPosition` derives the standing from the message's epoch, and
 * docs/invariants.md says what each event does to it.
 */

export type Standing =
  /** Nothing has taken the message away. A non-durable subscription resumes after it, so there it also outlasts a reconnect. */
  | "ours"
  /** The connection is lost, or the session is closed, and the receiver queue is still in use. The broker may give it to a peer. */
  | "cutOff"
  /** The session itself has asked for all unacknowledged messages again, so a copy follows. */
  | "repeated"
  /** The broker has taken it away, by a takeover, a disconnect or an unsubscribe, and delivers it again by itself. */
  | "lost"
  /** A peer has taken over a non-durable subscription. The broker delivers it again only after a nack. */
  | "takenOver"
  /** It arrived before a seek or a switch of clusters. Settling it does nothing. */
  | "void"

/** Whether a failure counts, and may be followed by another attempt here. Otherwise this consumer gives the message up. */
export const isStillOurs = (standing: Standing): boolean => standing === "ours" || standing === "repeated"

/** Whether the subscription has moved on from this delivery, so that no nack or ack timeout needs to request another. */
export const isSuperseded = (standing: Standing): boolean =>
  standing === "repeated" || standing === "lost" || standing === "void"
