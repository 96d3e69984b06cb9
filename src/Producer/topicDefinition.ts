/**
 * Adapts a producer's codec to the topic before the producer is created, because a codec may encode with the topic's
 * definition.
 */
import * as Effect from "effect/Effect"
import { fetchSchemas } from "../Client/schemas/storedSchemas.ts"
import type { Codec } from "../Codec.ts"
import { listOf } from "../Codec/registry/compatibility.ts"
import { rulesOf } from "../Codec/registry/topicRules.ts"
import { decideWriting, dependsOnTopic } from "../Codec/registry/topicWriting.ts"
import { fromWire } from "../Codec/schemaInfo.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { logWarning } from "../Warnings/log.ts"

const codecFor = Effect.fnUntraced(function*<A>(topic: string, codec: Codec<A>) {
  const { internals } = yield* PulsarClient
  const decide = (count: number) =>
    fetchSchemas(internals, topic, count).pipe(
      // Go on as if the topic had no schemas if it doesn't exist yet. Do the same without permission to read them, if
      // the codec has its own definition.
      Effect.catchIf(
        ({ reason }) =>
          reason._tag === "TopicNotFoundError" ||
          (!rulesOf(codec)!.takesDefinition &&
            (reason._tag === "AuthorizationError" || reason._tag === "NotAllowedError")),
        () => Effect.succeed([])
      ),
      Effect.map((stored) => decideWriting(codec, stored.flatMap(({ schema }) => fromWire(schema) ?? [])))
    )
  const byLatest = yield* decide(1)
  const isSettled = byLatest.findings.length === 0 && (byLatest.codec === codec || rulesOf(codec)!.takesDefinition)
  const { codec: fitted, findings } = isSettled ? byLatest : yield* decide(Infinity)
  if (findings.some(({ severity }) => severity === "error")) {
    const message = `the codec can't write to the topic: ${listOf(findings)}`
    return yield* PulsarError.make("createProducer", new PulsarError.IncompatibleSchemaError({ message }), topic)
  }
  if (findings.length > 0) yield* logWarning("codec_differs_from_topic", topic, `${topic}: ${listOf(findings)}`)
  return fitted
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
