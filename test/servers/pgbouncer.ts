/**
 * A real PgBouncer in transaction mode, on a free port.
 */
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { freePort } from "../pulsar/ports.ts"
import { serverHome } from "./postgres.ts"
import { findProgram, startServer } from "./process.ts"

export const pgbouncerProgram = findProgram("pgbouncer", ["/usr/sbin"])
export const noPgbouncer = "the outbox behind a pooler needs PgBouncer (Debian: apt-get install pgbouncer)"

/** Serves every database of the PostgreSQL on this port. It gives out its connections in turns. */
export const startPgbouncer = async (postgresPort: number) => {
  if (pgbouncerProgram === undefined) throw new Error(noPgbouncer)
  const { folder, options } = serverHome("pgbouncer")
  const port = await freePort()
  const settings = [
    "[databases]",
    `* = host=127.0.0.1 port=${postgresPort} user=postgres`,
    "[pgbouncer]",
    "listen_addr = 127.0.0.1",
    `listen_port = ${port}`,
    "unix_socket_dir =",
    "auth_type = any",
    "pool_mode = transaction",
    "server_round_robin = 1",
    "server_login_retry = 1"
  ]
  writeFileSync(join(folder, "pgbouncer.ini"), settings.join("\n"))
  const stop = await startServer(
    pgbouncerProgram,
    ["pgbouncer.ini"],
    { ...options, stopSignal: "SIGKILL" },
    (output) => output.includes("process up")
  )
  return {
    url: `postgres://postgres@127.0.0.1:${port}`,
    stop: async () => {
      await stop()
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
