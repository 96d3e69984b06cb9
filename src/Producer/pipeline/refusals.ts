/**
 * Refuses messages that their topic would turn into something else.
 */
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { findAdminService } from "../../Client/adminServices.ts"
import { sleepOnEitherClock } from "../../internal/sleepOnEitherClock.ts"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import { type Checked, longestClose } from "../options.ts"
import { WritesLetters } from "../traps.ts"
import type { Fields } from "./pendingSend.ts"

/** An incomplete dead letter may only be copied as a dead letter: with the name of its origin, and to another topic. */
export const incompleteRefusal = ({ properties }: Fields, topic: string): string | undefined => {
  if (properties?.some(({ key }) => key === "INCOMPLETE_REASON") !== true) return undefined
  const origin = properties.find(({ key }) => key === "REAL_TOPIC")?.value
  return origin !== undefined && TopicName.baseOf(origin) !== TopicName.baseOf(topic)
    ? undefined
    : "the message has the property INCOMPLETE_REASON, so it is a dead letter with damaged bytes or only some chunks, which consumers " +
      "would take for the whole; leave out letters whose letterInfo has isIncomplete, or copy them to another topic with all their properties"
}

export const noDelay = "a non-persistent topic stores nothing, so it would deliver the message at once; " +
  "use a persistent topic, or leave out deliverAfter and deliverAt"

const noChunksWithKey =
  "the message needs chunks and has a key, but the topic is compacted, which would keep only its last chunk; " +
  "send large values with a claim check, or give an orderingKey in place of the key"

/** How long the admin API may hold up a send. A later answer counts for later sends. */
const patience = Duration.seconds(5)

/**
 * Makes the check for a chunked message with a key, which takes its partition. Only the admin API shows compaction, and it is asked
 * once. No send fails for want of an answer. Dead letters are exempt, because their subscription gets them uncompacted.
 */
export const makeCompactionCheck = Effect.fnUntraced(function*(settings: Checked) {
  const ask = yield* findAdminService("isCompacted")
  if (ask === undefined || (yield* WritesLetters)) return undefined
  const [wanted, waited] = [Deferred.makeUnsafe<string>(), Deferred.makeUnsafe<void>()]
  let isCompacted = false
  const endWait = Deferred.succeed(waited, undefined)
  const limit = Duration.min(patience, Duration.divideUnsafe(longestClose(settings), 3))
  yield* Effect.forkScoped(
    Effect.gen(function*() {
      const partition = yield* Deferred.await(wanted)
      yield* Effect.forkChild(Effect.andThen(sleepOnEitherClock(limit), endWait))
      isCompacted = yield* Effect.orElseSucceed(ask(partition), () => false)
    }).pipe(Effect.ensuring(endWait))
  )
  const verdict = (): Effect.Effect<void, PulsarError.PulsarError> =>
    isCompacted ? Effect.fail(PulsarError.notAllowed("send", noChunksWithKey, settings.topic)) : Effect.void
  return (partition: string) =>
    Deferred.isDoneUnsafe(waited)
      ? verdict()
      : Effect.flatMap(Effect.andThen(Deferred.succeed(wanted, partition), Deferred.await(waited)), verdict)
})
