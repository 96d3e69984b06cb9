/**
 * Makes sure that something keeps the dead letters. Their producer asks the broker for a subscription. If the broker refuses that
 * for good, each letter would fail and hold its key, so the consumer tries it once before it subscribes.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { findAdminService } from "../../Client/adminServices.ts"
import { isTopicFull, isTopicNotFound, withoutRemedy } from "../../Client/connection/serverError.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import { type Policy, topicFor } from "./policy.ts"

type Open<A> = (initialSubscription: string | undefined) => Effect.Effect<A, PulsarError.PulsarError, Scope.Scope>

/** The longest time for which an outage of the dead letter topic delays a consumer's start. */
const longestCheck = Duration.seconds(10)

/** Whether the broker has refused a producer for a reason that its initial subscription can have caused. */
const isRefusal = (error: PulsarError.PulsarError): boolean =>
  error.reason._tag === "AuthorizationError" ||
  (error.reason._tag === "NotAllowedError" && (isTopicFull(error) || /initial subscription/.test(error.reason.message)))

const withCure = (error: PulsarError.PulsarError, subscription: string): PulsarError.PulsarError => {
  const { operation, reason, topic } = error
  const cured = (cure: string) => ({ message: `${withoutRemedy(reason.message)}; ${cure}` })
  if (isTopicNotFound(error)) {
    const cure = "create this topic for the dead letters, or name another in deadLetter.topic"
    return PulsarError.make(operation, new PulsarError.TopicNotFoundError(cured(cure)), topic)
  }
  if (!isRefusal(error)) return error
  if (reason._tag === "AuthorizationError") {
    const cure =
      `grant produce and consume on this topic, so that the subscription ${subscription} can keep the dead letters. ` +
      "If something else keeps them, grant produce and set deadLetter.initialSubscription to false"
    return PulsarError.make(operation, new PulsarError.AuthorizationError(cured(cure)), topic)
  }
  const step = isTopicFull(error) ? "raise that limit for" : "create"
  const cure =
    `${step} the subscription ${subscription} on this topic, which keeps the dead letters, or name an existing ` +
    "one in deadLetter.initialSubscription, or set that option to false if something else keeps them"
  return PulsarError.notAllowed(operation, cured(cure).message, topic)
}

/** Gives the function that opens a producer on a dead letter topic, so that its letters are kept. */
export const makeOpenKept = Effect.fnUntraced(function*({ initialSubscription, isSubscriptionDefaulted }: Policy) {
  const { internals: { clusters } } = yield* PulsarClient
  const isKept = yield* findAdminService("isKept")
  const { key } = clusters.link.cluster
  /** Fails during an outage of the admin API. With several clusters, the admin client may describe another one than that in use. */
  const isKeptOtherwise = (topic: string) =>
    isKept === undefined || !isSubscriptionDefaulted || clusters.hasSeveral || clusters.link.cluster.key !== key
      ? Effect.succeed(false)
      : Effect.catchIf(isKept(topic), ({ isRetryable }) => !isRetryable, () => Effect.succeed(false))
  return <A>(topic: string, open: Open<A>): ReturnType<Open<A>> =>
    initialSubscription === undefined ? open(undefined) : open(initialSubscription).pipe(
      Effect.catchIf(
        isRefusal,
        (refusal) => Effect.flatMap(isKeptOtherwise(topic), (isKept) => isKept ? open(undefined) : Effect.fail(refusal))
      ),
      Effect.mapError((error) => withCure(error, initialSubscription))
    )
})

/**
 * Opens and closes a producer on each dead letter topic, which creates the topic and its subscription. Only a definite refusal fails.
 * After any other outcome the first letter tries again.
 */
export const checkKeeping = Effect.fnUntraced(function*(
  policy: Policy,
  sources: ReadonlyArray<string>,
  open: (topic: string) => Effect.Effect<unknown, PulsarError.PulsarError, Scope.Scope>
) {
  if (policy.initialSubscription === undefined) return
  const { internals: { lookup, operationTimeout } } = yield* PulsarClient
  const check = (topic: string) =>
    Effect.when(
      Effect.scoped(open(topic)),
      policy.isTopicPassing ? Effect.isSuccess(lookup.existingPartitions(topic)) : Effect.succeed(true)
    ).pipe(Effect.catch((error) =>
      isRefusal(error) || isTopicNotFound(error)
        ? Effect.fail(PulsarError.make("subscribe", error.reason, topic))
        : Effect.logDebug(`${topic}: could not check the subscription for dead letters`, error)
    ))
  const topics = new Set(policy.topic === undefined ? sources.map((name) => topicFor(policy, name)) : [policy.topic])
  yield* Effect.timeoutOption(
    Effect.forEach(topics, check, { concurrency: "unbounded", discard: true }),
    Duration.min(longestCheck, operationTimeout)
  )
})
