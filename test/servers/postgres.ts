/**
 * A real PostgreSQL in a temporary folder, on a free port, and its standby.
 */
import { execFile } from "node:child_process"
import { chownSync, globSync, mkdtempSync, realpathSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { promisify } from "node:util"
import { freePort } from "../pulsar/ports.ts"
import { findProgram, startServer } from "./process.ts"

/** Debian keeps the server's programs off the PATH. */
export const postgresProgram = findProgram("postgres", globSync("/usr/lib/postgresql/*/bin"))
export const noPostgres = "the outbox and the inbox need PostgreSQL (Debian: apt-get install postgresql)"

export interface Postgres {
  /** Without a database's name. The user `postgres` needs no password. */
  readonly url: string
  readonly port: number
  /** Ends the server as a crash would, and starts it again. */
  readonly crash: () => Promise<void>
  /** Ends the server as a crash would, and deletes its data. */
  readonly stop: () => Promise<void>
}

/** A temporary folder, and the options to run a server in it. PostgreSQL and PgBouncer refuse to run as root. */
export const serverHome = (name: string) => {
  const folder = mkdtempSync(join(tmpdir(), `${name}-`))
  const nobody = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined
  if (nobody !== undefined) chownSync(folder, nobody.uid, nobody.gid)
  return { folder, options: { ...nobody, cwd: folder, env: { ...process.env, LC_ALL: "C" } } }
}

/** `tool` is the program that fills the data folder. */
const start = async (tool: string, args: ReadonlyArray<string>, settings: ReadonlyArray<string>): Promise<Postgres> => {
  if (postgresProgram === undefined) throw new Error(noPostgres)
  const { folder, options } = serverHome("postgres")
  await promisify(execFile)(
    join(dirname(realpathSync(postgresProgram)), tool),
    [...args, "-U", "postgres", "--no-sync", "-D", folder],
    options
  )
  const port = await freePort()
  const run = () =>
    startServer(
      postgresProgram,
      ["-D", folder, "-p", String(port), "-h", "127.0.0.1", "-k", "", ...settings.flatMap((it) => ["-c", it])],
      { ...options, stopSignal: "SIGQUIT" },
      (output) => /ready to accept (read-only )?connections/.test(output)
    )
  let stop = await run()
  return {
    url: `postgres://postgres@127.0.0.1:${port}`,
    port,
    crash: async () => {
      await stop()
      stop = await run()
    },
    stop: async () => {
      await stop()
      rmSync(folder, { recursive: true, force: true })
    }
  }
}

/** With `synchronous`, each commit waits for a standby. */
export const startPostgres = ({ fsync = false, synchronous = false } = {}): Promise<Postgres> =>
  start(
    "initdb",
    ["-A", "trust", "-E", "UTF8"],
    [`fsync=${fsync}`, `synchronous_standby_names=${synchronous ? "*" : ""}`]
  )

/** A standby that follows the primary, until `SELECT pg_promote()`. */
export const startStandby = (primary: Postgres): Promise<Postgres> =>
  start("pg_basebackup", ["-h", "127.0.0.1", "-p", String(primary.port), "-R", "--checkpoint=fast"], ["fsync=false"])
