/**
 * The errors of sends that were refused when they were sent again. Their first copy may be stored, so a codec must not
 * clean up after them as after a refusal.
 */
export const sentBefore = new WeakSet<object>()
