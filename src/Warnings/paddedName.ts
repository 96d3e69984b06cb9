/**
 * Warns of a topic name with a blank or a line end around it, as from a CRLF file or `"a, b".split(",")`. The name is not trimmed,
 * because a topic with that name may hold a backlog.
 */
import * as Effect from "effect/Effect"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "./log.ts"
import { Once, type Traps } from "./once.ts"

const padding = /^[\s\p{Cc}\u200b]|[\s\p{Cc}\u200b]$/u

/** JSON leaves some invisible characters as they are, such as a byte order mark. */
const shown = (name: string): string =>
  JSON.stringify(name).replace(
    /[^\S ]|[\p{Cc}\u200b]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`
  )

/** A client warns once for each topic or pattern. */
export const warnIfPadded = (name: string, traps: Traps): Effect.Effect<void> => {
  const topic = TopicName.baseOf(name)
  if (!padding.test(topic.slice(topic.lastIndexOf("/") + 1))) return Effect.void
  const line = `${shown(topic)}: the name begins or ends with a blank or an invisible character, ` +
    "so it means another topic than the name without it; trim the name, after you have consumed any backlog"
  return Effect.flatMap(
    Effect.context<never>(),
    (context) =>
      new Once(traps, topic, context).dismiss("topic_name_padded")
        ? logWarning("topic_name_padded", topic, line)
        : Effect.void
  )
}
