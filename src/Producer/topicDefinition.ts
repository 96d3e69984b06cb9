/**
 * Reads the topic's schemas at a producer's start, for as long as the verdict on its codec needs more of them.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../Client/connection/connection.ts"
import { isTopicNotFound } from "../Client/connection/serverError.ts"
import { isLost, isWithheld, noSchemaType } from "../Client/schemas/schemas.ts"
import { StartReads, withStartReads } from "../Client/schemas/startReads.ts"
import { askBroker } from "../Client/schemas/storedSchemas.ts"
import type { Codec } from "../Codec.ts"
import { type Finding, listOf, rulesOf } from "../Codec/registry/topicRules.ts"
import { unwritableBy } from "../Codec/registry/topicWriting.ts"
import { type History, judge, refuse, whenToJudge } from "../Codec/registry/verdict.ts"
import { fromWire, type SchemaInfo } from "../Codec/schemaInfo.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "../Warnings/log.ts"
import type { ProducerSession } from "./session.ts"
import { WritesLetters } from "./traps.ts"

/** Reads the versions, the newest first, until `wanted` asks for no more. It retries until the operation timeout. */
export const readHistory = Effect.fnUntraced(function*(
  topic: string,
  wanted: (history: History) => number,
  open?: Connection
) {
  const [{ internals }, get] = [yield* PulsarClient, yield* StartReads]
  const read = Effect.fnUntraced(function*(connection: Connection) {
    const versions: Array<SchemaInfo> = []
    const ending = (rest: History["rest"], failure?: PulsarError.PulsarError) => ({ versions, rest, failure })
    for (let upTo = 1, next: bigint | undefined;;) {
      const answer = yield* Effect.result(get(connection, topic, next))
      if (answer._tag === "Failure") {
        const { failure } = answer
        return isWithheld(failure) || isLost(failure) ? ending("unreadable", failure) : yield* failure
      }
      const stored = answer.success
      if (stored === undefined || stored.schema.type === noSchemaType) return ending("none")
      const schema = fromWire(stored.schema)
      if (schema !== undefined) versions.push(schema)
      next = (stored.version ?? 0n) - 1n
      if (next < 0n) return ending("none")
      if (versions.length < upTo) continue
      upTo = wanted(ending("unread"))
      if (upTo <= versions.length) return ending("unread")
    }
  })
  return yield* Effect.catchIf(
    askBroker(internals, topic, read, open),
    isTopicNotFound,
    () => Effect.succeed({ versions: [], rest: "none" as const, failure: undefined })
  )
})

const refusal = ({ message }: { readonly message: string }, topic: string | undefined) =>
  PulsarError.make("createProducer", new PulsarError.IncompatibleSchemaError({ message }), topic)

const refuseFor = (findings: ReadonlyArray<Finding>, topic?: string): Effect.Effect<void, PulsarError.PulsarError> =>
  findings.length === 0 ? Effect.void : Effect.fail(refusal(refuse(findings), topic))

/** Refuses a codec that can't write to any topic, for a producer that doesn't know its topics at its start. */
export const checkWritable = <A>(codec: Codec<any, A>): Effect.Effect<void, PulsarError.PulsarError> =>
  Effect.suspend(() => {
    const faults = rulesOf<any>(codec)?.writeFaults?.() ?? []
    return refuseFor(faults.length > 0 ? faults : unwritableBy<any>(codec))
  })

/** The codec to write with, by a history that has all versions which its verdict needs. */
export const codecBy = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>, history: History) {
  const verdict = judge(codec, history)
  if (verdict._tag === "ReadMore") return yield* Effect.die("the history is too short")
  if (verdict._tag === "Refuse") return yield* refusal(verdict, topic)
  const { codec: fitted, warnings } = verdict
  if (warnings.length > 0) yield* logWarning("codec_differs_from_topic", topic, `${topic}: ${listOf(warnings)}`)
  return fitted
})

const codecFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>, session?: ProducerSession) {
  const wanted = (history: History) => {
    const verdict = judge(codec, history)
    return verdict._tag === "ReadMore" ? verdict.upTo : 0
  }
  const unread: History = { versions: [], rest: "unread" }
  if (wanted(unread) === 0) return yield* codecBy(topic, codec, unread)
  const { failure, ...history } = yield* readHistory(
    session?.settings.topic ?? topic,
    wanted,
    session?.sessionState.connection
  )
  // A codec with its own definition needs no permission to read schemas, and its producer repairs a lost one.
  if (failure !== undefined && rulesOf(codec)?.takesDefinition && judge(codec, history)._tag === "Refuse") {
    return yield* failure
  }
  if (failure !== undefined && isLost(failure)) {
    const text =
      `the broker has lost a schema, so the producer can't compare its codec with it: ${failure.reason.message}`
    yield* logWarning("schema_unavailable", topic, `${topic}: ${text}`)
  }
  return yield* codecBy(topic, codec, history)
})

/** Wraps a producer's start, whose comparison and partitions then share the schema versions that they read. */
export const sharingReads = <A, E, R>(start: Effect.Effect<A, E, R>): Effect.Effect<A, E, R | PulsarClient> =>
  PulsarClient.use(({ internals }) => withStartReads(start, internals))

/** The codec, adapted to the schema of the topic with this full name, before its producer opens. */
export const fittedCodec = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<any, A>) {
  // A dead letter keeps its writer's bytes and schema, whatever its topic has.
  if (yield* WritesLetters) return codec
  const fitted: Codec<any, A> = whenToJudge<any>(codec) === "before" ? yield* codecFor<any>(topic, codec) : codec
  yield* refuseFor(unwritableBy<any>(codec, fitted), topic)
  yield* rulesOf<any>(codec)?.onTopic?.(topic) ?? Effect.void
  return fitted
})

/** The same for the other codecs, once their producer has opened. */
export const fittedOpenCodec = Effect.fnUntraced(
  function*<A>(topic: string, codec: Codec<any, A>, session: ProducerSession) {
    const isJudged = whenToJudge<any>(codec) === "after" && !(yield* WritesLetters)
    return isJudged ? yield* codecFor<any>(topic, codec, session) : codec
  }
)

/** Returns the producer's options with the codec adapted to the topic's schema. */
export const withTopicDefinition = <O extends { readonly topic: Topic<any> }>(
  options: O
): Effect.Effect<O, PulsarError.PulsarError, PulsarClient> => {
  const { topic } = options
  // Pass an invalid topic through: the validation of the options reports it.
  const name = topic?.codec?.encode !== undefined ? TopicName.parse(topic.name) : undefined
  return name?._tag !== "Success" ? Effect.succeed(options) : Effect.map(
    fittedCodec(TopicName.format(name.success), topic.codec),
    (codec) => codec === topic.codec ? options : { ...options, topic: { ...topic, codec } }
  )
}
