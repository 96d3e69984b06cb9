/**
 * Resolves the topic name of a send to a multi-topic producer, and confines it to a namespace.
 */
import * as Result from "effect/Result"
import * as O from "../../options/rules.ts"
import * as TopicName from "../../TopicName.ts"

export const namespaceRule = O.rule(
  `a namespace, like "tenant/namespace"`,
  (value) => typeof value === "string" && /^[^/\s\0]+\/[^/\s\0]+$/.test(value) ? value : undefined
)

/** Gives the topic's full name, or an error text. */
export const chooseTopic = (given: unknown, namespace: string | undefined): Result.Result<string, string> => {
  if (typeof given !== "string") return Result.fail(O.refusalOf("the topic", given, "a topic's name"))
  const isLocal = namespace !== undefined && given !== "" && !given.includes("/")
  return Result.flatMap(TopicName.parse(isLocal ? `${namespace}/${given}` : given), (name) => {
    const problem = namespace === undefined ? undefined : problemWith(name, namespace)
    return problem === undefined
      ? Result.succeed(TopicName.format(name))
      : Result.fail(`${JSON.stringify(given)} ${problem}, and this producer sends only to the topics of ${namespace}`)
  })
}

/**
 * A name may come from a request, which must not reach a part of another topic, the broker's own topics, or one that no
 * pattern finds.
 */
const problemWith = (name: TopicName.TopicName, namespace: string): string | undefined =>
  `${name.tenant}/${name.namespace}` !== namespace
    ? "is in another namespace"
    : !name.persistent
    ? "is not persistent"
    : /[\p{Cc}\u2028\u2029]/u.test(name.topic)
    ? "has a control character"
    : name.partition >= 0
    ? "names a partition"
    : name.topic.startsWith("__")
    ? "begins with __, as system topics do"
    : undefined
