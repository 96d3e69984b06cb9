/**
 * Marks the errors of messages that failed only when they were resent, such as for a new broker's smaller size limit.
 * The first copy may be stored on the topic, so a claim-check codec must not delete the message's stored value.
 */
export const sentBefore = new WeakSet<object>()
