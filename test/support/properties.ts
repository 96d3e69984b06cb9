/**
 * Property tests try the same values in every run, so that a failure is about the change at hand. Other values are for
 * `npm run verify -- generated`, and for `PROPERTY_SEED=N` or `PROPERTY_SEED=random`.
 */
import * as Arbitrary from "effect/Arbitrary"

const seed = process.env["PROPERTY_SEED"] ?? "1"

if (seed !== "random") Arbitrary.configureGlobal({ check: { seed } })
