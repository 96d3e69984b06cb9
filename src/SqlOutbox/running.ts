/**
 * The relays that run in this process, so that a commit can wake them, and a list of rows can ask what holds them up.
 */
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import type { Rows, StoredRow } from "./rows.ts"

export interface RunningRelay {
  readonly rows: Rows
  readonly wake: Latch.Latch
  /** The row that failed alone in the relay's last round. */
  heldUpAt?: { readonly row: StoredRow; readonly reason: string } | undefined
}

const running = new Set<RunningRelay>()

const relaysOf = ({ table, topic }: Rows) =>
  [...running].filter(({ rows }) => rows.table === table && rows.topic === topic)

export const register = (rows: Rows) =>
  Effect.acquireRelease(
    Effect.sync(() => {
      const relay: RunningRelay = { rows, wake: Latch.makeUnsafe() }
      running.add(relay)
      return relay
    }),
    (relay) => Effect.sync(() => running.delete(relay))
  )

export const wakeRelays = (rows: Rows): Effect.Effect<void> =>
  Effect.sync(() => relaysOf(rows).forEach(({ wake }) => wake.openUnsafe()))

/** Another database can have the same table, topic and id. The options tell its row apart, because they hold a UUID. */
export const lastFailureOf = (rows: Rows, { id, options }: Pick<StoredRow, "id" | "options">): string | undefined =>
  relaysOf(rows).find(({ heldUpAt }) => heldUpAt?.row.id === id && heldUpAt.row.options === options)?.heldUpAt?.reason
