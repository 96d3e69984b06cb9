/**
 * What each release has stored opens with today's code. A failure needs a mend or a migration, and never a new sample.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { subjects } from "./formats.ts"
import { readSamples, writersOf } from "./sample.ts"

describe.each(Object.keys(subjects))("stored %s", (subject) => {
  const [formats, samples] = [subjects[subject], readSamples(subject)]

  it("each format has a sample of every release that could write it", () => {
    for (const [name, format] of Object.entries(formats)) {
      const writers = samples.filter((sample) => sample.name === name).flatMap(({ releases }) => releases)
      assert.sameMembers(writers, writersOf(format), `${name}; run scripts/samples.ts`)
    }
  })

  for (const { data, name, releases } of samples) {
    it.live.skipIf(formats[name]?.skip?.() ?? false)(
      `${name}, as written by ${releases.join(", ") || "the coming release"}`,
      () => Effect.asVoid(formats[name].open(data, releases[0])),
      20_000
    )
  }
})
