/**
 * The hook by which a codec that fetches its value, such as a claim check, reports the value's size to the consumer.
 * Otherwise the consumer's memory limits would count only the small message that refers to the value.
 */

export const onFetched = Symbol("onFetched")

/** The method of the consumer's decode context that counts fetched bytes. */
export interface CountsFetched {
  [onFetched](bytes: number): void
}

export const reportFetched = (context: object | undefined, bytes: number): void =>
  (context as Partial<CountsFetched> | undefined)?.[onFetched]?.(bytes)
