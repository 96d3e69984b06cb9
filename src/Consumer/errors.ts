/**
 * The errors with which any call of a consumer may fail because of the consumer's state.
 */
import * as PulsarError from "../PulsarError.ts"

export const closedError = (operation: string, topic: string): PulsarError.PulsarError =>
  PulsarError.alreadyClosed(operation, "the consumer is closed", topic)

export const terminatedError = (operation: string, topic: string): PulsarError.PulsarError =>
  PulsarError.make(
    operation,
    new PulsarError.TopicTerminatedError({ message: "the topic is terminated and read to its end" }),
    topic
  )

export const ofAnotherCluster =
  "this is a message of another cluster: the client has switched since it arrived, and the " +
  "message is redelivered if this cluster has it"

/** For a log line: what becomes of a message that is not acknowledged. */
export const fateOn = ({ isPersistent }: { readonly isPersistent: boolean }): string =>
  isPersistent ? "will be redelivered" : "will not come again, because the topic is non-persistent"

export const isWithdrawn =
  "will be delivered again, because the consumer has started over after a lost connection or a takeover"
