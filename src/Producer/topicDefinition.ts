/**
 * Adapts a producer's codec to the topic before the producer is created, because a codec may encode with the topic's
 * definition.
 */
import * as Effect from "effect/Effect"
import { fetchSchemas, tryFetchSchemas, tryListSchemas } from "../Client/schemas/storedSchemas.ts"
import type { Codec } from "../Codec.ts"
import { listOf } from "../Codec/registry/compatibility.ts"
import { headersOf } from "../Codec/registry/registration.ts"
import { rulesOf } from "../Codec/registry/topicRules.ts"
import {
  comparedVersions,
  decideWriting,
  dependsOnTopic,
  lacksFields,
  misreadingsOf,
  searchedVersions
} from "../Codec/registry/topicWriting.ts"
import { fromWire } from "../Codec/schemaInfo.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "../Warnings/log.ts"
import type { ProducerSession } from "./session.ts"
import { WritesLetters } from "./traps.ts"

const versionsFor = Effect.fnUntraced(
  function*<A>(topic: string, codec: Codec<A>, count: number, fetch: typeof tryFetchSchemas) {
    const { internals } = yield* PulsarClient
    const stored = yield* Effect.catchIf(
      fetch(internals, topic, count),
      // Go on as if the topic had no schemas if it doesn't exist yet. A codec with its own definition goes on after any
      // refusal, because a producer needs no permission to read schemas.
      ({ isRetryable, reason }) =>
        reason._tag === "TopicNotFoundError" || !(isRetryable || rulesOf(codec)?.takesDefinition),
      () => Effect.succeed([])
    )
    return stored?.flatMap(({ schema }) => fromWire(schema) ?? [])
  }
)

/** The versions that show whether a codec has a conflict. Undefined if the broker gives none. */
const comparedFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  const latest = yield* versionsFor(topic, codec, comparedVersions, tryFetchSchemas)
  if (latest?.length !== comparedVersions || !lacksFields(codec, latest)) return latest
  return (yield* versionsFor(topic, codec, searchedVersions, tryFetchSchemas)) ?? latest
})

/** Reads as many versions as the decision needs. Undefined if the broker gives none, and the codec can write without them. */
const decide = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  const { refusesMisreadings, takesDefinition } = rulesOf(codec) ?? {}
  // The bytes of an Avro codec depend on the latest version. Other codecs read it only for a warning.
  const needsLatest = takesDefinition || refusesMisreadings || headersOf(codec.schemaInfo).length > 0
  const compared = yield* comparedFor(topic, codec)
  const latest = compared ?? (needsLatest ? yield* versionsFor(topic, codec, 1, fetchSchemas) : undefined)
  if (latest === undefined) return undefined
  const first = decideWriting(codec, latest)
  const hasAll = compared !== undefined && compared.length < comparedVersions
  // An earlier version may be one that the codec can write, or may name a time's unit.
  const needsAll = first.obstacles.length > 0 || first.times.length > 0 ||
    (!takesDefinition && first.codec.schemaInfo?.data !== codec.schemaInfo?.data)
  if (hasAll || (!needsAll && first.misreadings.length === 0)) return first
  const all = yield* versionsFor(topic, codec, Infinity, needsAll && needsLatest ? fetchSchemas : tryFetchSchemas)
  return all === undefined ? first : decideWriting(codec, all)
})

const warnOfNoComparison = (topic: string) =>
  logWarning(
    "schema_unavailable",
    topic,
    `${topic}: the broker didn't give the topic's schema, so the producer can't compare its codec with it; see the broker's log`
  )

const codecFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  // A dead letter keeps its writer's bytes and schema, whatever its topic has.
  if (yield* WritesLetters) return codec
  const decision = yield* decide(topic, codec)
  if (decision === undefined) return yield* Effect.as(warnOfNoComparison(topic), codec)
  const { codec: fitted, misreadings, obstacles, times } = decision
  const { isStrict, refusesMisreadings } = rulesOf(codec) ?? {}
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
  const latest = yield* comparedFor(topic, codec)
  if (latest === undefined) return yield* warnOfNoComparison(topic)
  if (misreadingsOf(codec, latest).length === 0) return
  const misreadings = misreadingsOf(codec, (yield* versionsFor(topic, codec, Infinity, tryFetchSchemas)) ?? latest)
  if (misreadings.length === 0) return
  const problem = "the outbox writes values in other forms or other units than the topic has"
  yield* logWarning("outbox_time_units", topic, `${topic}: ${problem}: ${listOf(misreadings)}`)
})

/**
 * Warns if a topic of text has another charset. Nothing depends on the answer, so a producer asks on the connection that it has
 * opened, which saves a lookup.
 */
export const warnOfCharset = Effect.fnUntraced(
  function*<A>(topic: string, codec: Codec<any, A>, { sessionState: { connection }, settings }: ProducerSession) {
    if (codec.schemaInfo?.type !== "STRING" || connection === undefined || (yield* WritesLetters)) return
    const { internals } = yield* PulsarClient
    const stored = yield* Effect.orElseSucceed(tryListSchemas(internals, connection, settings.topic, 1), () => [])
    const misreadings = misreadingsOf<any>(codec, stored?.flatMap(({ schema }) => fromWire(schema) ?? []) ?? [])
    if (misreadings.length > 0) yield* logWarning("codec_differs_from_topic", topic, `${topic}: ${listOf(misreadings)}`)
  }
)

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
