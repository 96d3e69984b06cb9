/**
 * The programs of the last release's docs that break on purpose. A release empties these lists.
 */
export interface Break {
  /** Places in the last release, as the failed test prints them: `"docs/PAGE.md:LINE"` or `"examples/NAME"`. */
  readonly programs: ReadonlyArray<string>
  /** Matches the compiler's error, or the output of the failed run. Any other error of these programs still fails the test. */
  readonly error: RegExp
  /** What users have to do. The changelog must say it too. */
  readonly upgradeStep: string
}

export const breaks: ReadonlyArray<Break> = []

/** Upgrade steps that are applied before the run, to programs that would otherwise wait until their time limit. */
export const upgrades: ReadonlyArray<{ readonly file: string; readonly from: string; readonly to: string }> = []
