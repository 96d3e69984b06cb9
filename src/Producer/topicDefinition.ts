/**
 * Adapts a producer's codec to the topic before the producer is created, because a codec may encode with the topic's
 * definition.
 */
import * as Effect from "effect/Effect"
import { fetchSchemas } from "../Client/schemas/storedSchemas.ts"
import type { Codec } from "../Codec.ts"
import { listOf } from "../Codec/registry/compatibility.ts"
import { rulesOf } from "../Codec/registry/topicRules.ts"
import { comparedVersions, decideWriting, dependsOnTopic, misreadingsOf } from "../Codec/registry/topicWriting.ts"
import { fromWire } from "../Codec/schemaInfo.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "../Warnings/log.ts"
import { WritesLetters } from "./traps.ts"

const versionsFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>, count: number) {
  const { internals } = yield* PulsarClient
  const stored = yield* Effect.catchIf(
    fetchSchemas(internals, topic, count),
    // Go on as if the topic had no schemas if it doesn't exist yet. A codec with its own definition goes on after any
    // refusal, because a producer needs no permission to read schemas.
    ({ isRetryable, reason }) =>
      reason._tag === "TopicNotFoundError" || !(isRetryable || rulesOf(codec)?.takesDefinition),
    () => Effect.succeed([])
  )
  return stored.flatMap(({ schema }) => fromWire(schema) ?? [])
})

const codecFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  // A dead letter keeps its writer's bytes and schema, whatever its topic has.
  if (yield* WritesLetters) return codec
  const { isStrict = false, takesDefinition = false } = rulesOf(codec) ?? {}
  const count = takesDefinition ? 1 : comparedVersions
  const latest = yield* versionsFor(topic, codec, count)
  const first = decideWriting(codec, latest)
  const isSettled = latest.length < count || (first.obstacles.length + first.misreadings.length === 0 &&
    (takesDefinition || first.codec.schemaInfo?.data === codec.schemaInfo?.data))
  const { codec: fitted, misreadings, obstacles } = isSettled
    ? first
    : decideWriting(codec, yield* versionsFor(topic, codec, Infinity))
  const errors = [...obstacles, ...misreadings.filter(({ severity }) => isStrict && severity === "error")]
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
  const misreadings = misreadingsOf(codec, yield* versionsFor(topic, codec, Infinity))
  if (misreadings.length === 0) return
  const problem = "the outbox writes values in other forms or other units than the topic has"
  yield* logWarning("outbox_time_units", topic, `${topic}: ${problem}: ${listOf(misreadings)}`)
})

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
