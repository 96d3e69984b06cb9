/**
 * Keeps Pulsar 5.0.1 from losing a durable subscription's messages. Everything here can go when the broker is mended.
 *
 * The controller knows a subscription only while it has a member, or for good after an admin call. For any other it gives new segments no
 * cursor, and it deletes sealed segments with their backlog.
 */
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { findAdminService } from "../../Client/adminServices.ts"
import { viewOf } from "../../Client/inquiry/consumerQuestions.ts"
import { readable, type Segment } from "../../Client/segments/layout.ts"
import type { LayoutWatch } from "../../Client/segments/layoutWatch.ts"
import type { Member } from "../../Client/segments/membership.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Once } from "../../Warnings/once.ts"
import type { ConsumerSession } from "../session/interfaces.ts"

/** Subscribes to a segment without permits, until the scope closes. Undefined if the segment is pruned, or its cursor is in use. */
export type Visit = (
  segment: Segment,
  isFromEarliest: boolean
) => Effect.Effect<ConsumerSession | undefined, PulsarError, Scope.Scope>

/**
 * Gives each segment a cursor now, also those that are read later or by another member. One that was made later at "latest" would skip
 * messages. A backlog shows that the subscription is older than the segments after it, so those begin with their first message.
 */
export const placeCursors = Effect.fnUntraced(
  function*({ current }: LayoutWatch, isFromEarliest: boolean, visit: Visit) {
    const isBehind = new Map<number, boolean>()
    const place = Effect.fnUntraced(function*(segment: Segment) {
      const followsBacklog = isFromEarliest || segment.parents.some((parent) => isBehind.get(parent))
      const session = yield* visit(segment, followsBacklog)
      const connection = session?.state.connection
      // In doubt there is a backlog.
      const backlog = connection === undefined || followsBacklog || !segment.isSealed
        ? 1
        : yield* Effect.match(viewOf(connection, session!.settings), {
          onSuccess: (view) => view.backlog,
          onFailure: () => 1
        })
      isBehind.set(segment.id, backlog > 0)
    }, Effect.scoped)
    while (isBehind.size < current.segments.size) {
      yield* Effect.forEach(readable(current, ({ id }) => isBehind.has(id)), place, { concurrency: 50, discard: true })
    }
  }
)

/**
 * Shared and Exclusive consumers need no assignment, and are members only so that the subscription is known. A closed one stays for as
 * long as the controller would wait for a lost one, which covers a restart.
 */
export const passiveMember = (isUnsubscribed: () => boolean): Pick<Member, "type" | "lingerMillis"> => ({
  type: "CHECKPOINT",
  lingerMillis: () => isUnsubscribed() ? 0 : 60_000
})

/** Makes the subscription known for good if there is an admin client, and warns otherwise. Returns the effect that undoes it. */
export const keep = Effect.fnUntraced(function*(topic: string, subscription: string, isOrdered: boolean, once: Once) {
  const keeper = yield* findAdminService("keeper")
  const warn = (cure: string) =>
    once.warn(
      "subscription_unprotected",
      topic,
      `the broker can lose messages of subscription ${subscription} when the topic splits or merges while no consumer runs; ${cure}`
    )
  if (keeper === undefined) {
    warn(
      `provide PulsarAdmin, or run "effect-pulsar subscribe" once and silence this warning; ` +
        "with promises, give the Client the option admin"
    )
    return Effect.void
  }
  yield* Effect.catch(
    keeper.keep(topic, subscription, isOrdered ? "STREAM" : "QUEUE"),
    (error) => Effect.sync(() => warn(`PulsarAdmin could not protect it: ${error.reason.message}`))
  )
  return keeper.forget(topic, subscription)
})
