/** The parts of a log line about a handler's failure. */
import type { Envelope } from "../../Message.ts"
import type { LetterWriter } from "../deadLetter/writer.ts"
import { fateOn } from "../errors.ts"
import { pausesOf, stateOf } from "../messages/deliveredEntry.ts"
import { State } from "../messages/messageState.ts"
import type { Holds } from "../order/holds.ts"
import type { Choice, Wait } from "./failureChoice.ts"

interface Deps {
  readonly letters: LetterWriter | undefined
  readonly messageDelivery: { readonly holds: Holds }
}

export const failedOn = ([{ messageId, topic }, ...others]: ReadonlyArray<Envelope>): string =>
  `${topic}: the handler failed on message ${messageId}${others.length === 0 ? "" : ` and ${others.length} more`}`

export const describeWait = ({ isForTopic, millis, outage }: Wait, pauseMillis: number): string =>
  millis === undefined && outage === "all"
    ? "after a pause for an outage, which uses no attempt"
    : `in ${pauseMillis} ms, which uses no attempt${isForTopic === true ? " and pauses its topic" : ""}`

/** Describes what has happened to a failed message. `pauseMillis` is the length of the pause that it has begun, if any. */
export const describeOutcome = (
  message: Envelope,
  choice: Choice,
  pauseMillis: number | undefined,
  { letters, messageDelivery: { holds } }: Deps
): string => {
  const { batchIndex, received } = message
  const action = choice._tag === "Settle" ? choice.action : "nack"
  const others = holds.holdsUp(message) ? ", and later messages wait for it" : ""
  if (choice._tag === "Wait" && pauseMillis !== undefined) {
    return choice.isRetry === true
      ? `retry ${pausesOf(message)?.retries} follows in ${pauseMillis} ms`
      : `it will be tried again ${describeWait(choice, pauseMillis)}${others}`
  }
  switch (stateOf(message)) {
    case State.void:
      return received.isOfEarlierCluster ? "it stays on its old cluster" : "a seek has moved the subscription"
    case State.acknowledged:
      return action === "ack" ? "it is acknowledged" : "it was acknowledged before"
    case State.deadLetteringDetached: {
      const isForRetryTopic = typeof action === "object" && !letters!.isFinal(message, action)
      return `it goes to the ${isForRetryTopic ? "retry" : "dead letter"} topic`
    }
    default:
      // A nack does nothing to an incomplete message. Whether it comes again depends on why its stream has failed.
      if (received.streamed?.isLost === true) return "its stream has broken off"
      return received.isRetriedHere(batchIndex) && !received.isGivenUp(batchIndex)
        ? `it will be tried again${others}`
        : `it ${fateOn(received.session.settings)}`
  }
}
