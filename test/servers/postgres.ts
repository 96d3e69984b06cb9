/**
 * A real PostgreSQL in a temporary folder, on a free port.
 */
import { execFileSync } from "node:child_process"
import { chownSync, globSync, mkdtempSync, realpathSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { freePort } from "../pulsar/ports.ts"
import { findProgram, startServer } from "./process.ts"

/** Debian keeps the server's programs off the PATH. */
export const postgresProgram = findProgram("postgres", globSync("/usr/lib/postgresql/*/bin"))
export const noPostgres = "the outbox and the inbox need PostgreSQL (Debian: apt-get install postgresql)"

export interface Postgres {
  /** Without a database's name. The user `postgres` needs no password. */
  readonly url: string
  /** Ends the server as a crash would, and starts it again. */
  readonly crash: () => Promise<void>
  readonly stop: () => Promise<void>
}

export const startPostgres = async ({ fsync = false } = {}): Promise<Postgres> => {
  if (postgresProgram === undefined) throw new Error(noPostgres)
  const folder = mkdtempSync(join(tmpdir(), "postgres-"))
  // PostgreSQL refuses to run as root.
  const nobody = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined
  if (nobody !== undefined) chownSync(folder, nobody.uid, nobody.gid)
  const options = { ...nobody, cwd: folder, env: { ...process.env, LC_ALL: "C" } }
  const initdb = join(dirname(realpathSync(postgresProgram)), "initdb")
  execFileSync(initdb, ["-A", "trust", "-U", "postgres", "-E", "UTF8", "--no-sync", "-D", folder], options)
  const port = await freePort()
  const start = () =>
    startServer(
      postgresProgram,
      ["-D", folder, "-p", String(port), "-h", "127.0.0.1", "-k", "", "-c", `fsync=${fsync}`],
      { ...options, stopSignal: "SIGQUIT" },
      (output) => output.includes("ready to accept connections")
    )
  let stop = await start()
  return {
    url: `postgres://postgres@127.0.0.1:${port}`,
    crash: async () => {
      await stop()
      stop = await start()
    },
    stop: async () => {
      await stop()
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
