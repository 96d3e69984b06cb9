/** Valid topic names that are certainly mistakes. Pure. */
import * as TopicName from "../TopicName.ts"

const padding = /^[\s\p{Cc}\u200b]|[\s\p{Cc}\u200b]$/u

/** JSON leaves some invisible characters as they are, such as a byte order mark. */
const shown = (name: string): string =>
  JSON.stringify(name).replace(
    /[^\S ]|[\p{Cc}\u200b]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`
  )

/**
 * The error text for a name with a blank or a line end around it, as from a CRLF file or `"a, b".split(",")`. The name is not trimmed,
 * because a topic with that name may hold a backlog.
 */
export const paddingIn = (name: string): string | undefined => {
  const topic = TopicName.baseOf(name)
  return padding.test(topic.slice(topic.lastIndexOf("/") + 1))
    ? `${shown(topic)} begins or ends with a blank or an invisible character, so it means another topic; trim the name`
    : undefined
}

/** The error text for the name of a topic to read that looks like a pattern. */
export const patternIn = (name: string): string | undefined =>
  /\*|[.\]]\+/.test(name)
    ? `${name} is one topic's name, and looks like a pattern; give a consumer Topic.matching with a regular expression, ` +
      "or set createTopic: false if a topic has this name"
    : undefined
