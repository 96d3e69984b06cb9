/**
 * Runs the generated histories of chunk assembly in large numbers: 100,000 of each kind, or as many as the first argument
 * says. They are the properties of ChunkHistories.test.ts and ChunkReuse.test.ts in test/Chunking, with fresh seeds each
 * time; a failure prints a shrunk history and a token that replays it. A fiftieth as many whole applications run, too.
 * Then the whole frame sweep runs.
 *
 * The sweep puts a pause of up to 40 seconds, a cut or an error at each frame. Each program must give its undisturbed result or a typed
 * error, and no pause up to 6 seconds may give an error.
 */
import { spawnSync } from "node:child_process"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { fileURLToPath } from "node:url"

const histories = process.argv[2] ?? "100000"
if (!/^[1-9]\d*$/.test(histories)) throw new Error(`not a number of histories: ${histories}`)

const root = join(dirname(fileURLToPath(import.meta.url)), "../..")
const vitest = join(dirname(createRequire(import.meta.url).resolve("vitest/package.json")), "vitest.mjs")
const { status } = spawnSync(
  process.execPath,
  [
    vitest,
    "run",
    "--project",
    "unit*",
    "test/Chunking/ChunkHistories.test.ts",
    "test/Chunking/ChunkReuse.test.ts",
    "test/applications"
  ],
  {
    cwd: root,
    env: {
      ...process.env,
      CHUNK_HISTORIES: histories,
      APPLICATIONS: String(Math.ceil(Number(histories) / 50)),
      PROPERTY_SEED: "random"
    },
    stdio: "inherit"
  }
)
const sweep = spawnSync(process.execPath, ["scripts/soak/sweep.ts"], { cwd: root, stdio: "inherit" })
process.exitCode = status === 0 && sweep.status === 0 ? 0 : 1
