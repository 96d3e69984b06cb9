/**
 * How a consumer makes its subscription known for good to the controller of a scalable topic. Otherwise the broker deletes the backlog
 * of a sealed segment while no consumer runs. Only the admin API can do that, and the admin client lies above the consumer. So this is
 * a narrow view of that service, under its key.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import type { PulsarError } from "../PulsarError.ts"

export interface Keeper {
  /** Can be repeated. Puts the missing cursors of active segments at their start, and leaves the others. */
  readonly keep: (topic: string, subscription: string, type: "QUEUE" | "STREAM") => Effect.Effect<void, PulsarError>
  /** Undoes `keep`, and deletes the cursors that are left. */
  readonly forget: (topic: string, subscription: string) => Effect.Effect<void, PulsarError>
}

export const adminKey = "effect-pulsar/PulsarAdmin"

const Admin = Context.Service<{ readonly keeper?: Keeper }>(adminKey)

/** The keeper of the provided admin client. A mock has none, but may answer for any member. */
export const findKeeper: Effect.Effect<Keeper | undefined> = Effect.map(
  Effect.serviceOption(Admin),
  (admin) => Option.isSome(admin) && Object.hasOwn(admin.value, "keeper") ? admin.value.keeper : undefined
)
