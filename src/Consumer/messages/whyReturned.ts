/** Why a message is given back. `delivery/returns.ts` chooses from this where it goes. */
export type Why =
  /** No work on it counts. It is the next of its key, or of the receiver queue, and uses no attempt. */
  | "unused"
  /** Like `"unused"`, although a reader has acknowledged it, because the read was interrupted before it could hand the message over. */
  | "unseen"
  /** A loop without an ordering has stopped its handler. It is nacked, so that a peer may get it, and becomes no dead letter. */
  | "interrupted"
  /** It has failed by itself. It is nacked, or becomes a dead letter if it has reached `maxRedeliverCount`. */
  | "failed"
  /** It has failed with its group, or for another cause than its content. It is nacked, and becomes no dead letter. */
  | "blameless"
  /** Its payload was spent before its attempt, or is still encrypted. An ordered loop gets it anew, which uses no attempt. Otherwise it is nacked. */
  | "spent"
  /** It is no longer this consumer's, so no handler may begin with it. */
  | "lost"
