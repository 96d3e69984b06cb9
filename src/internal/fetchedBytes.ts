/**
 * How a codec that fetches its value from elsewhere, as a claim check does, tells the consumer the value's size. The limits of
 * bytes would otherwise count only the key.
 */

export const onFetched = Symbol("onFetched")

/** The consumer's decode context has this method. */
export interface CountsFetched {
  [onFetched](bytes: number): void
}

export const reportFetched = (context: object | undefined, bytes: number): void =>
  (context as Partial<CountsFetched> | undefined)?.[onFetched]?.(bytes)
