/** The names of the properties that a consumer adds to a dead letter or retry message, and that a copy of it leaves out. */

/** The property names that the Java client uses on dead letters and retry messages. */
export const property = {
  realTopic: "REAL_TOPIC",
  realSubscription: "REAL_SUBSCRIPTION",
  originMessageId: "ORIGIN_MESSAGE_ID",
  /** The original message id, under the name that older Java clients read. */
  oldOriginMessageId: "ORIGIN_MESSAGE_IDY_TIME",
  reconsumeTimes: "RECONSUMETIMES",
  delayTime: "DELAY_TIME"
} as const

/** The names of properties that say why a message became a dead letter. */
export const failureProperty = {
  reason: "DEAD_LETTER_REASON",
  tag: "DEAD_LETTER_ERROR_TAG",
  message: "DEAD_LETTER_ERROR_MESSAGE"
} as const

/**
 * The property that names the original schema of a dead letter or retry message, if the target topic refused that schema.
 * Its value is the schema version and the original topic, separated by a space.
 */
export const writerSchemaProperty = "WRITER_SCHEMA"

export const addedToLetters: ReadonlySet<string> = new Set([
  ...Object.values(property),
  ...Object.values(failureProperty),
  writerSchemaProperty
])
