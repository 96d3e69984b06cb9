/**
 * What takes too long for every run: a million mutated and random frames into the parser, a million on live connections,
 * and 10,000 reconnects with an eye on the heap. They are tests of test/Protocol with larger numbers; an argument makes
 * them a fraction: `npm run verify -- frames -- 0.1`.
 */
import { spawnSync } from "node:child_process"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { fileURLToPath } from "node:url"

const share = Number(process.argv[2] ?? "1")
if (!(share > 0 && share <= 1)) throw new Error(`not a number above 0 and up to 1: ${process.argv[2]}`)

const root = join(dirname(fileURLToPath(import.meta.url)), "../..")
const vitest = join(dirname(createRequire(import.meta.url).resolve("vitest/package.json")), "vitest.mjs")
const { status } = spawnSync(
  process.execPath,
  [
    ...[vitest, "run", "--project", "unit*"],
    ...["test/Protocol/MutatedFrames.test.ts", "test/Client/Leaks.test.ts"]
  ],
  {
    cwd: root,
    stdio: "inherit",
    env: {
      ...process.env,
      RANDOM_FRAMES: String(Math.round(1_000_000 * share)),
      MUTATED_FRAMES: String(Math.round(1_000_000 * share)),
      RECONNECTS: String(Math.max(3000, Math.round(10_000 * share)))
    }
  }
)
process.exitCode = status ?? 1
