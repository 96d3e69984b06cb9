/**
 * Adapts a producer's codec to the topic before the producer is created, because a codec may encode with the topic's
 * definition.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { type IsEnough, isWithheld, type Stored } from "../Client/schemas/schemas.ts"
import { StartReads, warnOfNoComparison, withStartReads } from "../Client/schemas/startReads.ts"
import { fetchSchemas, listSchemasSoon, patienceOf, tryFetchSchemas } from "../Client/schemas/storedSchemas.ts"
import type { Codec } from "../Codec.ts"
import { listOf } from "../Codec/registry/compatibility.ts"
import { headersOf } from "../Codec/registry/registration.ts"
import { hasAvroTimes, rulesOf } from "../Codec/registry/topicRules.ts"
import {
  comparedVersions,
  decideWriting,
  type Decision,
  dependsOnTopic,
  equalsLatest,
  lacksFields,
  misreadingsOf,
  searchedVersions,
  searchedVersionsIfEqual
} from "../Codec/registry/topicWriting.ts"
import { fromWire, type SchemaInfo } from "../Codec/schemaInfo.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "../Warnings/log.ts"
import type { ProducerSession } from "./session.ts"
import { WritesLetters } from "./traps.ts"

const schemasOf = (list: ReadonlyArray<Stored>) => list.flatMap(({ schema }) => fromWire(schema) ?? [])

const isMissing = ({ reason }: PulsarError.PulsarError): boolean => reason._tag === "TopicNotFoundError"

type Judge<A> = (versions: ReadonlyArray<SchemaInfo>) => Decision<A>

/**
 * Reads as many versions as the decision needs. After a failed read a demanding caller reads again or fails. Any other is warned,
 * and decides by the versions that have come.
 */
const decide = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>, judge: Judge<A>, isDemanding: boolean) {
  const { internals } = yield* PulsarClient
  const { takesDefinition } = rulesOf(codec) ?? {}
  let seen: ReadonlyArray<Stored> = []
  let failure: PulsarError.PulsarError | undefined

  const read = (count: number, isEnough?: (versions: ReadonlyArray<SchemaInfo>) => boolean) => {
    const onVersion: IsEnough = (list) => {
      if (list.length > seen.length) seen = list
      return isEnough?.(schemasOf(list)) === true
    }
    const insist = fetchSchemas(internals, topic, count, onVersion)
    const goOn = (error: PulsarError.PulsarError) => Effect.sync(() => (failure = error, seen))
    const asked = isDemanding && count === Infinity ? insist : Effect.flatMap(
      tryFetchSchemas(internals, topic, count, onVersion),
      Result.match({
        onSuccess: Effect.succeed,
        onFailure: (error) => !error.isRetryable ? Effect.fail(error) : isDemanding ? insist : goOn(error)
      })
    )
    return asked.pipe(
      Effect.catch((error) => {
        // A topic that doesn't exist yet has no schemas. A codec with its own definition needs no permission to read them.
        if (isMissing(error) || (isWithheld(error) && !takesDefinition)) return Effect.succeed([])
        // An error that is still retryable has used up the time for reaching the broker.
        return isDemanding || error.isRetryable ? Effect.fail(error) : goOn(error)
      }),
      Effect.map((list) => schemasOf(seen = list))
    )
  }

  let versions = yield* read(searchedVersionsIfEqual, (versions) =>
    versions.length >= comparedVersions &&
    !(equalsLatest(codec, versions) && (lacksFields(codec, versions) || judge(versions).misreadings.length > 0)))
  // An Avro codec may still adopt the Java settings of the latest version.
  const mayAdopt = versions.length === 0 && headersOf(codec.schemaInfo).length > 0
  if (mayAdopt && failure?.isRetryable && failure.reason._tag !== "TimeoutError") versions = yield* read(1)
  const isEqual = equalsLatest(codec, versions)
  const mayHaveMore = () => failure === undefined && versions.length >= comparedVersions && seen.at(-1)!.version !== 0n
  if (mayHaveMore() && !isEqual && lacksFields(codec, versions)) versions = yield* read(searchedVersions)

  const first = judge(versions)
  // An earlier version may be one that the codec can write, may name a time's unit, or may agree with the codec.
  const needsAll = first.obstacles.length > 0 || first.times.length > 0 ||
    (!takesDefinition && first.codec.schemaInfo?.data !== codec.schemaInfo?.data) ||
    first.misreadings.some(({ severity }) => severity === "error" || !isEqual)
  const decision = mayHaveMore() && needsAll ? judge(yield* read(Infinity)) : first
  if (failure !== undefined) yield* warnOfNoComparison(topic, failure)
  return { ...decision, seen }
})

const codecFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  // A dead letter keeps its writer's bytes and schema, whatever its topic has.
  if (yield* WritesLetters) return codec
  const { isStrict, refusesMisreadings, takesDefinition } = rulesOf(codec) ?? {}
  const start = yield* StartReads
  start.isDemanding = takesDefinition || refusesMisreadings || hasAvroTimes(codec)
  const decision = yield* decide(topic, codec, (versions) => decideWriting(codec, versions), start.isDemanding)
  const { codec: fitted, misreadings, obstacles, seen, times } = decision
  start.remember(seen)
  const refused = refusesMisreadings ? misreadings : isStrict ? times.filter(({ isOfJson }) => !isOfJson) : []
  const errors = [...obstacles, ...refused.filter(({ severity }) => severity === "error")]
  if (errors.length > 0) {
    const message = `the codec can't write to the topic: ${listOf(errors)}`
    return yield* PulsarError.make("createProducer", new PulsarError.IncompatibleSchemaError({ message }), topic)
  }
  if (misreadings.length > 0) yield* logWarning("codec_differs_from_topic", topic, `${topic}: ${listOf(misreadings)}`)
  return fitted
})

/** Warns of what Java would misread of an outbox's rows. They are encoded already, so their codec adopts nothing. */
export const warnOfOutboxCodec = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  if (!dependsOnTopic(codec)) return
  const judge: Judge<A> = (all) => ({ codec, obstacles: [], misreadings: misreadingsOf(codec, all), times: [] })
  const { misreadings } = yield* decide(topic, codec, judge, false)
  if (misreadings.length === 0) return
  const problem = "the outbox writes values in other forms or other units than the topic has"
  yield* logWarning("outbox_time_units", topic, `${topic}: ${problem}: ${listOf(misreadings)}`)
}, (comparing, topic) => Effect.catch(comparing, (error) => warnOfNoComparison(topic, error)))

/**
 * Warns if a topic of text has another charset. Nothing depends on the answer, so a producer asks on the connection that it has
 * opened, which saves a lookup.
 */
export const warnOfCharset = Effect.fnUntraced(
  function*<A>(topic: string, codec: Codec<any, A>, { sessionState: { connection }, settings }: ProducerSession) {
    if (codec.schemaInfo?.type !== "STRING" || connection === undefined || (yield* WritesLetters)) return
    const { internals } = yield* PulsarClient
    const stored = yield* Effect.catch(
      listSchemasSoon(internals, connection, settings.topic, 1),
      (error) => Effect.as(warnOfNoComparison(topic, error), [])
    )
    const misreadings = misreadingsOf<any>(codec, schemasOf(stored))
    if (misreadings.length > 0) yield* logWarning("codec_differs_from_topic", topic, `${topic}: ${listOf(misreadings)}`)
  }
)

/** Wraps a producer's start, whose comparison and partitions then share the schema versions that they read. */
export const sharingReads = <A, E, R>(start: Effect.Effect<A, E, R>): Effect.Effect<A, E, R | PulsarClient> =>
  PulsarClient.use(({ internals }) => withStartReads(start, internals.clusters, patienceOf(internals)))

/** The codec, adapted to the schema of the topic with this full name. */
export const fittedCodec = <A>(topic: string, codec: Codec<any, A>) =>
  dependsOnTopic(codec) ? codecFor<any>(topic, codec) : Effect.succeed(codec)

/** Returns the producer's options with the codec adapted to the topic's schema. */
export const withTopicDefinition = <O extends { readonly topic: Topic<any> }>(
  options: O
): Effect.Effect<O, PulsarError.PulsarError, PulsarClient> => {
  const { topic } = options
  // Pass an invalid topic through: the validation of the options reports it.
  const name = topic?.codec?.encode !== undefined && dependsOnTopic(topic.codec)
    ? TopicName.parse(topic.name)
    : undefined
  return name?._tag !== "Success"
    ? Effect.succeed(options)
    : Effect.map(
      codecFor(TopicName.format(name.success), topic.codec),
      (codec) => ({ ...options, topic: { ...topic, codec } })
    )
}
