/**
 * When an unfinished message has expired. Pure. Times are in milliseconds.
 *
 * Usually the reducer's sweep decides (`Chunking/internal/setbacks.ts`), by the time since the latest new chunk in which the broker had
 * permits. Each function here is for a message that this clock doesn't reach.
 */
import * as Limits from "./limits.ts"

/**
 * A stream behind a full queue. The sweep's clock stands still without permits, so the age of the latest chunk decides, once the topic is
 * read to its end.
 */
export const hasExpiredAhead = (stream: { readonly age: number; readonly isEndKnown: boolean }, expiry: number) =>
  stream.isEndKnown && stream.age >= expiry

/**
 * A message on Exclusive or Failover. There each nack redelivers it too, and the sweep's clock begins anew. So the time counts since it was
 * first seen with these chunks.
 */
export const hasExpiredOverEpochs = (held: { readonly age: number; readonly isRedelivered: boolean }, expiry: number) =>
  held.isRedelivered && held.age >= expiry

/** A message whose first chunk an operator or a TTL has removed. The sweep spares it, because it would warn of chunks in the backlog. */
export const hasExpiredAfterSkip = (held: { readonly quiet: number; readonly isWithheld: boolean }, expiry: number) =>
  !held.isWithheld && held.quiet >= expiry

/**
 * The oldest message of a Shared subscription, which this consumer doesn't hold. Another one may, and gets the time to settle it first,
 * unless other messages wait.
 */
export const hasExpiredUnheld = (
  oldest: { readonly waited: number; readonly mayBlockOthers: boolean },
  expiry: number
) => oldest.waited >= expiry + (oldest.mayBlockOthers ? 0 : Limits.peerSweepMillis)
