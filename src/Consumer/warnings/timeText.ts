/** A length of time as a log line gives it. */
export const timeText = (seconds: number): string =>
  seconds < 120 ? `${Math.round(seconds)} s` : `${Math.floor(seconds / 60)} minutes`
