/**
 * Warns of a program that opens a client or a producer for each request, and never closes it.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { logWarning } from "./log.ts"

const tooMany = 100

/** Counts what is open, by its purpose. One of each purpose is no sign of a leak, so only the further ones add up. */
export class OpenCount {
  private readonly byPurpose = new Map<string, number>()
  private total = 0
  private hasWarned = false

  /** Counts one until the scope closes. `warn` runs at most once. */
  add(
    purpose: string,
    warn: (total: number, purposes: number) => Effect.Effect<void>
  ): Effect.Effect<void, never, Scope.Scope> {
    const opened = Effect.suspend(() => {
      this.change(purpose, 1)
      if (this.hasWarned || this.total - this.byPurpose.size + 1 < tooMany) return Effect.void
      this.hasWarned = true
      return warn(this.total, this.byPurpose.size)
    })
    return Effect.acquireRelease(opened, () => Effect.sync(() => this.change(purpose, -1)))
  }

  private change(purpose: string, by: number): void {
    const count = (this.byPurpose.get(purpose) ?? 0) + by
    if (count === 0) this.byPurpose.delete(purpose)
    else this.byPurpose.set(purpose, count)
    this.total += by
  }
}

/** The clients of the process. */
export const OpenClients = Context.Reference<OpenCount>("effect-pulsar/Warnings/OpenClients", {
  defaultValue: () => new OpenCount()
})

const cure = "make one at the start and share it, or close each after its use"

export const countClient = Effect.flatMap(
  OpenClients,
  (clients) =>
    clients.add(
      "",
      (total) =>
        logWarning(
          "left_open",
          undefined,
          `this process has ${total} open clients, each with its own connections; ${cure}`
        )
    )
)

/** `producers` are those of one client. */
export const countProducer = (producers: OpenCount, topic: string) =>
  producers.add(topic, (total, topics) => {
    const counts = `${total} open producers for ${topics} ${topics === 1 ? "topic" : "topics"}`
    return logWarning("left_open", topic, `${topic}: the client has ${counts}; ${cure}`)
  })
