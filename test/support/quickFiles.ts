/**
 * Chooses the unit test files that share a process, and those of `npm run test:quick`, by their text, so that a new test needs no entry in a list.
 */
import { globSync, readFileSync } from "node:fs"
import { dirname, join } from "node:path"

const root = join(import.meta.dirname, "../..")

/** A file that measures its process or replaces a global needs a process of its own. */
const needsOwnProcess = /--expose-gc|getActiveResourcesInfo|\bvi\.stubGlobal\(/
/** Child processes and the real clock. */
const waits = /"node:child_process"|\bit\.live\b/

/** These files don't wait, but compute for seconds. */
export const heavyFiles = [
  "test/Client/sessions/Create.test.ts",
  "test/Client/connection/Dispatch.test.ts",
  "test/Client/lookup/Lookup.test.ts",
  "test/Client/observing/Outages.test.ts",
  "test/Consumer/Delivery.test.ts",
  "test/Consumer/Seek.test.ts",
  "test/Consumer/Silence.test.ts",
  "test/Consumer/UnsettledMessages.test.ts",
  "test/Encryption/Consuming.test.ts",
  "test/Encryption/Producing.test.ts",
  "test/Producer/BrokerFaults.test.ts",
  "test/Producer/Session.test.ts",
  "test/Protocol/Compression.test.ts",
  "test/Protocol/MutatedFrames.test.ts",
  "test/options.test.ts",
  "test/sweep/sweep.test.ts"
]

/** Whether a file has a sign, or imports a helper that has it. */
const has = (sign: RegExp, file: string, seen = new Set<string>()): boolean => {
  if (seen.has(file) || !file.startsWith(join(root, "test"))) return false
  seen.add(file)
  const text = readFileSync(file, "utf8")
  return sign.test(text) ||
    [...text.matchAll(/^(?:import (?!type ).*|\}) from "(\..*\.ts)"$/gm)]
      .some(([, path]) => has(sign, join(dirname(file), path), seen))
}

/** The files that run one after the other in a process, which then loads Effect and the sources only once. */
export const sharingFiles = (): Array<string> =>
  globSync(["test/**/*.test.ts", "examples/**/*.test.ts"], { cwd: root })
    .map((file) => file.replaceAll("\\", "/"))
    .filter((file) => !/\.broker\.test\.ts$|^test\/install\//.test(file) && !has(needsOwnProcess, join(root, file)))

export const quickFiles = (): Array<string> =>
  sharingFiles().filter((file) => !heavyFiles.includes(file) && !has(waits, join(root, file)))
