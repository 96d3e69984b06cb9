/** Finds the Python of `.python-version`. That is the newest one for which the Python client has a build. */
import { spawnSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { cacheDir } from "../pulsar/cache.ts"

export const pythonVersion = readFileSync(new URL("../../.python-version", import.meta.url), "utf8").trim()

export const needsPython = `the Python client needs python${pythonVersion} with venv (.ci/install fetches it)`

/** The path of the interpreter: that of the `PATH`, or the one that `.ci/install` has put into the cache. */
export const findPython = (): string | undefined => {
  const name = `python${pythonVersion}`
  for (const command of [name, join(cacheDir(), name, "bin", name)]) {
    const { status, stdout } = spawnSync(command, ["-c", "import ensurepip, sys, venv; print(sys.executable)"], {
      encoding: "utf8"
    })
    if (status === 0) return stdout.trim()
  }
  return undefined
}
