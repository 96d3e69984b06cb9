/**
 * What producers and consumers need of the admin API. The admin client lies above them, so these are narrow views of that service, under
 * its key.
 */
import * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import type { PulsarError } from "../PulsarError.ts"

/**
 * Makes a subscription known for good to the controller of a scalable topic. Otherwise the broker deletes the backlog of a sealed
 * segment while no consumer runs.
 */
export interface Keeper {
  /** Can be repeated. Puts the missing cursors of active segments at their start, and leaves the others. */
  readonly keep: (topic: string, subscription: string, type: "QUEUE" | "STREAM") => Effect.Effect<void, PulsarError>
  /** Undoes `keep`, and deletes the cursors that are left. */
  readonly forget: (topic: string, subscription: string) => Effect.Effect<void, PulsarError>
}

/** Frees a Shared subscription that is stalled on a chunked message. */
export interface StallCure {
  /** Looks at the subscription for some seconds. `"unload"` holds only for this consumer, and only now. */
  readonly examine: (
    topic: string,
    subscription: string,
    unloader: string
  ) => Effect.Effect<"unload" | "wait" | "rateLimited", PulsarError>
  readonly unload: (topic: string) => Effect.Effect<void, PulsarError>
}

/** The consumer property by which those that may unload know each other. Its value is a random id. */
export const unloaderProperty = "effect-pulsar.unloader"

export const adminKey = "effect-pulsar/PulsarAdmin"

interface Services {
  readonly keeper?: Keeper
  readonly stallCure?: StallCure
  readonly isCompacted?: (partition: string) => Effect.Effect<boolean, PulsarError>
  /** Whether a retention, or a durable subscription on each partition, keeps the topic's messages. */
  readonly isKept?: (topic: string) => Effect.Effect<boolean, PulsarError>
  /** The TTL that is in effect on the topic. Undefined if there is none. */
  readonly messageTtl?: (topic: string) => Effect.Effect<Duration.Duration | undefined, PulsarError>
  /** After how long the broker deletes the topic's subscriptions, and with them its messages. Undefined if it doesn't. */
  readonly subscriptionExpiry?: (topic: string) => Effect.Effect<Duration.Duration | undefined, PulsarError>
}

const Admin = Context.Service<Services>(adminKey)

/** A service of the provided admin client. A mock has none, but may answer for any member. */
export const findAdminService = <Name extends keyof Services>(name: Name): Effect.Effect<Services[Name] | undefined> =>
  Effect.map(
    Effect.serviceOption(Admin),
    (admin) => Option.isSome(admin) && Object.hasOwn(admin.value, name) ? admin.value[name] : undefined
  )
