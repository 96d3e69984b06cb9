/**
 * Parses a consumer's `topic` option: a list of topics, or a pattern within a namespace. Pure.
 *
 * `Client/parts.ts` looks up the partitions and the matching topics.
 */
import * as Equal from "effect/Equal"
import * as Result from "effect/Result"
import { type Part, partOf } from "../Client/parts.ts"
import type * as SchemaInfo from "../Codec/schemaInfo.ts"
import type { MessageId } from "../MessageId.ts"
import { isPadded, paddedText } from "../options/padding.ts"
import type * as Topic from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { brokerPattern } from "./brokerPattern.ts"

type Codec<A> = Topic.Readable<A>["codec"]

/** A compiled topic pattern. */
export interface Pattern {
  readonly namespace: string
  readonly isPersistent: boolean
  readonly isScalable: boolean
  /** The regular expression for the broker's filter. It accepts at least all matching topics. */
  readonly expression: string
  readonly matches: (topic: string) => boolean
  /** `DLQ` or `RETRY`, if the topic would match but for that ending. */
  readonly lackingWordOf: (topic: string) => string | undefined
}

export interface Selection<out A> {
  /** The topic names or the pattern as one text, for errors and `Consumer.topic`. */
  readonly name: string
  /** The topics that the option lists by name. Empty for a pattern. */
  readonly named: ReadonlyArray<Part>
  readonly pattern: Pattern | undefined
  /** Whether there is, or may be, more than one topic. */
  readonly hasSeveral: boolean
  /** Whether all the topics store their messages. */
  readonly isPersistent: boolean
  /** Whether any topic is scalable. */
  readonly hasScalable: boolean
  /** The codec of each topic. A pattern has one codec for all topics. */
  readonly codecs: ReadonlyMap<string, Codec<A>>
}

/** The values of the option `topic`: a topic, a list of topics, or a pattern. */
export type Topics<A> = Topic.Readable<A> | ReadonlyArray<Topic.Readable<A>> | Topic.Pattern<A>

const noTopic = `the option topic must be Topic.make("orders", { codec }), a list of such topics, or ` +
  `Topic.matching("orders-.*", { codec }) with the pattern as text`

/** Parses and validates the option `topic`. Fails with an error text for the user. */
export const resolve = <A>(topics: Topics<A>): Result.Result<Selection<A>, string> => {
  if (isPattern(topics)) {
    const { codec } = topics
    const name = topics.pattern
    if (typeof name !== "string") return Result.fail(noTopic)
    return Result.map(
      compile(name),
      (pattern) => ({
        name,
        named: [],
        pattern,
        hasSeveral: true,
        isPersistent: pattern.isPersistent,
        hasScalable: pattern.isScalable,
        codecs: new Map([[name, codec]])
      })
    )
  }
  // A topic that is listed twice is consumed once.
  const named = new Map<string, Part>()
  const codecs = new Map<string, Codec<A>>()
  for (const topic of isList(topics) ? topics : [topics]) {
    if (topic?.name === undefined) return Result.fail(noTopic)
    const name = TopicName.parse(topic.name)
    if (name._tag === "Failure") return Result.fail(name.failure)
    const part = partOf(TopicName.format(name.success))
    named.set(part.topic, part)
    if (!isSame(codecs.get(part.baseTopic) ?? topic.codec, topic.codec)) {
      return Result.fail(
        `the list names ${part.baseTopic} with two codecs; name it once, with a codec for all its messages, such as that of a union`
      )
    }
    codecs.set(part.baseTopic, topic.codec)
  }
  if (named.size === 0) return Result.fail("topic is an empty list")
  for (const { baseTopic, topic } of named.values()) {
    if (baseTopic !== topic && named.has(baseTopic)) {
      return Result.fail(`${topic} is a partition of ${baseTopic}, which is consumed as a whole`)
    }
  }
  return Result.succeed({
    name: [...named.keys()].join(", "),
    named: [...named.values()],
    pattern: undefined,
    hasSeveral: codecs.size > 1,
    isPersistent: [...named.values()].every(({ isPersistent }) => isPersistent),
    hasScalable: [...named.keys()].some(TopicName.isScalable),
    codecs
  })
}

/** Two calls of a codec's constructor give two objects. */
const isSame = (a: Codec<unknown>, b: Codec<unknown>): boolean =>
  a === b || (a.schemaInfo !== undefined && Equal.equals(a.schemaInfo, b.schemaInfo))

const isPattern = <A>(topics: Topics<A>): topics is Topic.Pattern<A> =>
  typeof topics === "object" && topics !== null && "pattern" in topics

const isList = <A>(topics: Exclude<Topics<A>, Topic.Pattern<A>>): topics is ReadonlyArray<Topic.Readable<A>> =>
  Array.isArray(topics)

/** Matches a valid tenant or namespace name. A topic pattern may use regular expressions only after those two. */
const plainName = /^[-=:.\w]+$/

/** Matches the broker's system topics, which no pattern may select. Pulsar 2.10 lists them with the other topics. */
const systemTopic = /^__(?:change_events$|transaction_buffer_snapshot)|__transaction_pending_ack$/

/** Such a topic has copies of another subscription's failed messages. Only a pattern that has the word selects it. */
const letterTopic = /-(DLQ|RETRY)$/

const compile = (pattern: string): Result.Result<Pattern, string> => {
  const invalid = (why: string) => Result.fail(`${JSON.stringify(pattern)} can't be a pattern for topics: ${why}`)
  // A pattern always matches the whole name, so a leading `^` is redundant.
  const name = TopicName.parse(pattern.replace(/^\^/, ""))
  if (name._tag === "Failure") return invalid("write persistent://tenant/namespace/pattern, or just pattern")
  const { namespace, persistent, tenant, topic } = name.success
  if (!plainName.test(tenant) || !plainName.test(namespace)) return invalid("tenant and namespace must be plain names")
  if (isPadded(topic)) return Result.fail(paddedText(pattern, "trim the pattern, or write \\s to match a blank"))
  let expression: RegExp
  try {
    expression = new RegExp(`^(?:${new RegExp(topic, "u").source})$`, "u")
  } catch (error) {
    return invalid(error instanceof Error ? error.message : String(error))
  }
  const prefix = TopicName.format({ ...name.success, topic: "" })
  const localOf = (name: string) => TopicName.baseOf(name).slice(prefix.length)
  const fits = (name: string) =>
    name.startsWith(prefix) && expression.test(localOf(name)) && !systemTopic.test(localOf(name))
  const lackingWordOf = (name: string) => {
    const word = letterTopic.exec(localOf(name))?.[1]
    return word === undefined || topic.includes(word) || !fits(name) ? undefined : word
  }
  return Result.succeed({
    namespace: `${tenant}/${namespace}`,
    isPersistent: persistent,
    isScalable: name.success.scalable === true,
    expression: brokerPattern(topic),
    matches: (name) => fits(name) && lackingWordOf(name) === undefined,
    lackingWordOf
  })
}

/** The schema of a topic's codec. For an unlisted topic, such as the retry topic: the schema that all codecs share. */
export const schemaOf = ({ codecs }: Selection<unknown>, baseTopic: string): SchemaInfo.SchemaInfo | undefined => {
  const codec = codecs.get(baseTopic)
  return commonSchema(codec === undefined ? codecs.values() : [codec])
}

/** Whether the codec of a topic needs the producer's schema to decode a message. Without a topic: whether any codec does. */
export const needsSchema = ({ codecs }: Pick<Selection<unknown>, "codecs">, baseTopic = ""): boolean => {
  const codec = codecs.get(baseTopic)
  return (codec === undefined ? [...codecs.values()] : [codec]).some((it) => it.needsSchema === true)
}

/** The schema that all these codecs share, if any. */
export const commonSchema = (codecs: Iterable<Codec<unknown>>): SchemaInfo.SchemaInfo | undefined => {
  const [first, ...others] = Array.from(codecs, ({ schemaInfo }) => schemaInfo)
  return others.every((schemaInfo) => Equal.equals(schemaInfo, first)) ? first : undefined
}

/** The error text for a message id without its topic, on a consumer of several topics. */
export const withoutTopic = (id: MessageId): string =>
  `message id ${id} doesn't say which of several topics it belongs to; write { topic, messageId }`
