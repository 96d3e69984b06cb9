/**
 * Keeps Pulsar 5.0.1 from losing a durable subscription's messages. Everything here can go when the broker is mended.
 *
 * The controller knows a subscription only while it has a member, or for good after an admin call. For any other it gives new segments no
 * cursor, and it deletes sealed segments with their backlog.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { constVoid } from "effect/Function"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { findAdminService } from "../../Client/adminServices.ts"
import { protectsSubscriptions } from "../../Client/brokerVersion.ts"
import { viewOf } from "../../Client/inquiry/consumerQuestions.ts"
import { whyOf } from "../../Client/observing/outages.ts"
import type { Client } from "../../Client/segments/brokerWatch.ts"
import { readable, type Segment } from "../../Client/segments/layout.ts"
import type { LayoutWatch } from "../../Client/segments/layoutWatch.ts"
import { type Member, Membership } from "../../Client/segments/membership.ts"
import type { Change } from "../../ConnectionState.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { logWarning } from "../../Warnings/log.ts"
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
 * Returns whether the brokers protect the subscription by themselves.
 */
export const placeCursors = Effect.fnUntraced(
  function*({ current }: LayoutWatch, isFromEarliest: boolean, visit: Visit) {
    const isBehind = new Map<number, boolean>()
    const versions = new Set<string>()
    const place = Effect.fnUntraced(function*(segment: Segment) {
      const followsBacklog = isFromEarliest || segment.parents.some((parent) => isBehind.get(parent))
      const session = yield* visit(segment, followsBacklog)
      const connection = session?.state.connection
      if (connection !== undefined) versions.add(connection.serverVersion)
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
    return versions.size > 0 && [...versions].every(protectsSubscriptions)
  }
)

/** How long the controller keeps a member that has lost its connection. */
const graceMillis = 60_000

/**
 * Shared and Exclusive consumers need no assignment, and are members only so that the subscription is known. So they work without the
 * controller, and its absence is no outage. A closed one stays for as long as a lost one would, which covers a restart.
 *
 * Such a member has a price: until the subscription has no member left, the controller gives each segment to only one Key_Shared
 * consumer. A member of the type STREAM would avoid that, but makes the controller seal segments to get a bucket for each member.
 */
export const joinPassively = Effect.fnUntraced(function*(
  layout: LayoutWatch,
  member: Pick<Member, "name" | "subscription">,
  isUnsubscribed: () => boolean,
  isProtected: boolean,
  client: Client
) {
  const clock = yield* Clock.Clock
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const answered = Latch.makeUnsafe()
  let warnFrom = -Infinity
  const onState = (change: Change) => {
    answered.openUnsafe()
    if (isProtected || change._tag !== "Reconnecting") return
    if (!change.failed) warnFrom = monotonicMillis(clock) + graceMillis
    if (monotonicMillis(clock) < warnFrom) return
    warnFrom = Infinity
    runFork(
      logWarning(
        "subscription_unprotected",
        layout.topic,
        `${layout.topic}: the broker can lose messages of subscription ${member.subscription} even while this consumer runs, unless ` +
          `"effect-pulsar subscribe" has protected it. The consumer keeps trying to register: ${whyOf(change.error)}`
      )
    )
  }
  const lingerMillis = () => isUnsubscribed() ? 0 : graceMillis
  const quiet = { ...client, outages: { ...client.outages, lost: constVoid } }
  yield* new Membership(layout, { ...member, type: "CHECKPOINT", lingerMillis, onState }, quiet).join(undefined)
  yield* Effect.timeoutOption(answered.await, Duration.times(client.operationTimeout, 0.25))
})

/** Makes the subscription known for good if there is an admin client, and warns otherwise. `forget` undoes it. */
export const keep = Effect.fnUntraced(
  function*(topic: string, subscription: string, isOrdered: boolean, once: Once, operationTimeout: Duration.Duration) {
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
      return { isKept: false, forget: Effect.void }
    }
    // The request is redirected to the controller's inner address. If that can't be reached, the rest of `make` still needs time.
    const kept = yield* Effect.result(
      withTimeLimit(
        keeper.keep(topic, subscription, isOrdered ? "STREAM" : "QUEUE"),
        Duration.times(operationTimeout, 0.4),
        "subscribe",
        topic
      )
    )
    if (kept._tag === "Failure") warn(`PulsarAdmin could not protect it: ${kept.failure.reason.message}`)
    return { isKept: kept._tag === "Success", forget: keeper.forget(topic, subscription) }
  }
)
