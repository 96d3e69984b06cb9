/** Valid topic names that are certainly mistakes. Pure. */
import * as TopicName from "../TopicName.ts"
import { escapeInvisible, isPadded, paddedText } from "./padding.ts"

/** A pattern that matches only this topic, and has no padding itself. */
const patternOf = (namespace: string, local: string): string =>
  namespace + escapeInvisible(local.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).replaceAll(" ", "\\x20")

/** The error text for a padded topic name. */
export const paddingIn = (name: string): string | undefined => {
  const topic = TopicName.baseOf(name)
  const at = topic.lastIndexOf("/") + 1
  if (!isPadded(topic.slice(at))) return undefined
  const pattern = JSON.stringify(patternOf(topic.slice(0, at), topic.slice(at)))
  return paddedText(
    topic,
    `trim the name. If the untrimmed topic has a backlog, consume that with Topic.matching(${pattern}, { codec })`
  )
}

/** The error text for the name of a topic to read that looks like a pattern. */
export const patternIn = (name: string): string | undefined =>
  /\*|[.\]]\+/.test(name)
    ? `${name} is one topic's name, and looks like a pattern; give a consumer Topic.matching with a regular expression, ` +
      "or set createTopic: false if a topic has this name"
    : undefined
