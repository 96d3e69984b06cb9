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
import { letterExpiryText, letterTtlText } from "../../Warnings/letterExpiry.ts"
import { logWarning } from "../../Warnings/log.ts"
import { ofNonDurableConsumers, type Policy, topicFor } from "./policy.ts"

type Open<A> = (initialSubscription: string | undefined) => Effect.Effect<A, PulsarError.PulsarError, Scope.Scope>

/** The longest time for which an outage of the dead letter topic delays a consumer's start. */
const longestCheck = Duration.seconds(10)

/** The reasons for which every dead letter would fail too. */
const definiteRefusals: ReadonlySet<PulsarError.Reason["_tag"]> = new Set([
  "AuthorizationError",
  "NotAllowedError",
  "TopicNotFoundError",
  "TopicTerminatedError"
])

/** Whether the broker has refused a producer for a reason that its initial subscription can have caused. */
const isRefusal = (error: PulsarError.PulsarError): boolean =>
  error.reason._tag === "AuthorizationError" ||
  (error.reason._tag === "NotAllowedError" && (isTopicFull(error) || /initial subscription/.test(error.reason.message)))

/** Whether the namespace's auth mode is `Prefix`, and the subscription's name doesn't begin with the role. */
const lacksPrefix = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "AuthorizationError" && reason.message.includes("prefixed by the authentication role")

const withCure = (error: PulsarError.PulsarError, subscription: string): PulsarError.PulsarError => {
  const { operation, reason, topic } = error
  const cured = (cure: string) => ({ message: `${withoutRemedy(reason.message)}; ${cure}` })
  if (isTopicNotFound(error) && !/namespace/i.test(reason.message)) {
    const cure = "create this topic for the dead letters, or name another in deadLetter.topic. " +
      "If the consumer will never write one, set deadLetter.initialSubscription to false"
    return PulsarError.make(operation, new PulsarError.TopicNotFoundError(cured(cure)), topic)
  }
  if (!isRefusal(error)) return error
  if (reason._tag === "AuthorizationError") {
    const cure = lacksPrefix(error)
      ? `the subscription ${subscription} would keep the dead letters, so name one with your role's prefix in deadLetter.initialSubscription`
      : `grant produce and consume on this topic, so that the subscription ${subscription} can keep the dead letters. ` +
        "If something else keeps them, grant produce and set deadLetter.initialSubscription to false"
    return PulsarError.make(operation, new PulsarError.AuthorizationError(cured(cure)), topic)
  }
  const step = isTopicFull(error) ? "raise this topic's limit, to make room for" : "on this topic, create"
  const cure = `${step} the subscription ${subscription}, which keeps the dead letters, or name an existing ` +
    "one in deadLetter.initialSubscription, or set that option to false if something else keeps them"
  return PulsarError.notAllowed(operation, cured(cure).message, topic)
}

const askForTopic = ({ operation, reason, topic }: PulsarError.PulsarError): PulsarError.PulsarError =>
  PulsarError.notAllowed(
    operation,
    `${reason.message}. Then name this topic in deadLetter.topic, because a non-durable consumer's default topic can be new at each start`,
    topic
  )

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
 * After any other outcome the first letter tries again. An admin client is asked in the background whether the letters or their
 * subscription expire.
 */
export const checkKeeping = Effect.fnUntraced(function*(
  policy: Policy,
  sources: ReadonlyArray<string>,
  open: (topic: string) => Effect.Effect<unknown, PulsarError.PulsarError, Scope.Scope>
) {
  if (policy.initialSubscription === undefined) return
  const { internals: { clusters, lookup, operationTimeout } } = yield* PulsarClient
  const expiries = clusters.hasSeveral ? [] : [
    { ask: yield* findAdminService("messageTtl"), textOf: letterTtlText },
    { ask: yield* findAdminService("subscriptionExpiry"), textOf: letterExpiryText }
  ]
  const warnOfExpiry = Effect.fnUntraced(function*(topic: string) {
    for (const { ask, textOf } of expiries) {
      const time = ask && (yield* Effect.orElseSucceed(ask(topic), () => undefined))
      if (time !== undefined) yield* logWarning("letters_expire", topic, textOf(topic, time))
    }
  })
  const check = (topic: string) =>
    Effect.catch(
      Effect.andThen(Effect.scoped(open(topic)), Effect.forkScoped(warnOfExpiry(topic))),
      (error) =>
        definiteRefusals.has(error.reason._tag)
          ? Effect.fail(PulsarError.make("subscribe", error.reason, topic))
          : Effect.logDebug(`${topic}: could not check the subscription for dead letters`, error)
    )
  // Each start would leave an empty topic of its own, so a missing one is tried under a fixed name in the same namespace.
  const checkFor = (source: string) => {
    const topic = topicFor(policy, source)
    if (policy.isTopicPassing !== true) return check(topic)
    const standIn = topicFor({ ...policy, topic: undefined, subscription: ofNonDurableConsumers }, source)
    return Effect.matchEffect(lookup.existingPartitions(topic), {
      onSuccess: () => check(topic),
      onFailure: (error) =>
        isTopicNotFound(error)
          ? Effect.mapError(check(standIn), (it) => lacksPrefix(it) ? it : askForTopic(it))
          : Effect.void
    })
  }
  // A pattern has no names, and its dead letter topic is always given.
  const checks = policy.topic !== undefined && policy.isTopicPassing !== true
    ? [check(policy.topic)]
    : sources.map(checkFor)
  yield* Effect.timeoutOption(
    Effect.all(checks, { concurrency: "unbounded", discard: true }),
    Duration.min(longestCheck, operationTimeout)
  )
})
