/**
 * The messages that the application has nacked, dead-lettered or sent to the retry topic. A handler may do that and still
 * succeed, and the inbox must not count such a message as handled. A message that the client doesn't hold is here as its id.
 */
export const declinedMessages = new WeakSet<object>()
