/**
 * Conditions for `skipIf` that record their reason, which skipReporter.ts prints at the end of the run.
 */
import { TestRunner } from "vitest"
import { findProgram } from "../servers/process.ts"

declare module "vitest" {
  interface TaskMeta {
    /** On a file: why some of its tests are skipped. */
    skipReasons?: ReadonlyArray<string>
  }
}

/** Returns `condition`. If it is true, the summary of the run gives `reason` for this file. */
export const because = (condition: boolean, reason: string): boolean => {
  if (condition) {
    const { meta } = TestRunner.getCurrentSuite().file
    meta.skipReasons = [...new Set(meta.skipReasons).add(reason)]
  }
  return condition
}

/** Whether a tool was not found. In CI that is a failure. */
export const isMissing = (found: string | boolean | undefined, reason: string): boolean => {
  if (!found && process.env["CI"]) throw new Error(reason)
  return because(!found, reason)
}

export const lacksOpenssl = (): boolean =>
  isMissing(findProgram("openssl", []), "TLS certificates need OpenSSL (Debian: apt-get install openssl)")
