/**
 * Fits rows to their topic's schema, which the outbox couldn't read when it encoded them. A row that doesn't fit fails its round,
 * and so is held.
 */
import * as Effect from "effect/Effect"
import * as Equal from "effect/Equal"
import * as Codec from "../Codec.ts"
import * as CodecRun from "../Codec/codecRun.ts"
import { onTopic } from "../Codec/doubts.ts"
import { problemOf } from "../Codec/mismatch.ts"
import { classCheckOf } from "../Codec/registry/definitionCheck.ts"
import { absentFieldsOf, hasJavaClasses, payloadSchemaOf } from "../Codec/registry/misreadings.ts"
import { forStored } from "../Codec/registry/topicRules.ts"
import { isStored } from "../Codec/registry/topicWriting.ts"
import { unloadableDefaultsOf } from "../Codec/registry/unloadableDefaults.ts"
import { type History, judge, whenToJudge } from "../Codec/registry/verdict.ts"
import { identityOf } from "../Codec/schemaInfo.ts"
import { type EncodedMessage, makeEncoder } from "../Producer/encoder.ts"
import { codecBy, readHistory } from "../Producer/topicDefinition.ts"
import { PulsarClient } from "../PulsarClient.ts"

type Fit = (message: EncodedMessage) => Effect.Effect<EncodedMessage, unknown>

const contextOf = ({ options: { key, nullKey }, schema }: EncodedMessage): Codec.DecodeContext => ({
  schema,
  key: nullKey ? null : key
})

/** Sends the bytes as they are, under `sent`, unless `check` refuses their value. */
const checking = (check: (value: unknown) => void, sent: Codec.SchemaInfo | undefined, read = sent): Fit => (message) =>
  Effect.matchEffect(Codec.auto.decode(message.payload, { ...contextOf(message), schema: message.schema ?? read }), {
    // A tombstone or a claim has no value that Java would read.
    onFailure: () => Effect.void,
    onSuccess: ({ value }) => Effect.try({ try: () => check(value), catch: (thrown) => new Error(problemOf(thrown)) })
  }).pipe(Effect.as({ ...message, schema: sent }))

/** A row has passed its own definition, so only the topic's further Java classes need a check. */
const unchanged = (sent: Codec.SchemaInfo, { versions }: History): Fit =>
  versions.some((stored) => hasJavaClasses(sent, stored))
    ? checking(classCheckOf(sent, versions), sent)
    : (it) => Effect.succeed({ ...it, schema: sent })

const encodingAgain = Effect.fnUntraced(function*<A>(topic: string, codec: Codec.Codec<A>, fitted: Codec.Codec<A>) {
  const decode = CodecRun.decoder(codec, onTopic(yield* Effect.context<never>(), topic))
  const { encodeAll } = yield* makeEncoder({ topic: { name: topic, codec: fitted } })
  const valueOf = (message: EncodedMessage) => decode(message.payload, contextOf(message))
  return Effect.fnUntraced(function*(message: EncodedMessage) {
    if (message.payload === null && fitted.encodeKey === undefined) return { ...message, schema: fitted.schemaInfo }
    const value = yield* valueOf(message)
    const [{ options: { key, nullKey }, payload, schema }] = yield* encodeAll([value])
    const keys = key === undefined && nullKey === undefined ? undefined : { key, nullKey }
    const again = { payload, schema, options: { ...message.options, ...keys } }
    // The application's own codec in a pair may hide a Standard Schema, whose transforms would run twice.
    if (schema?.type !== "KEY_VALUE" || Equal.equals(yield* valueOf(again), value)) return again
    return yield* Effect.fail(
      new Error("the row changes when it is encoded again; give the codec the topic's definition")
    )
  }) satisfies Fit
})

/** Whether a row's definition has a default that a broker may refuse to register, and the relay's has the same fields without one. */
const isCorrectedBy = (schema: Codec.SchemaInfo, own: Codec.SchemaInfo | undefined): boolean =>
  own?.type === schema.type && unloadableDefaultsOf(schema).length > 0 && unloadableDefaultsOf(own).length === 0 &&
  absentFieldsOf(schema, own).length === 0

/** How to send the rows of a schema. They may stem from an earlier or a later release of the application. */
const fitOf = Effect.fnUntraced(
  function*<A>(topic: string, codec: Codec.Codec<A>, schema: Codec.SchemaInfo | undefined) {
    const own = codec.schemaInfo
    const isOwn = (schema && identityOf(schema)) === (own && identityOf(own))
    const history = yield* readHistory(topic, (history) => {
      const verdict = judge(codec, history)
      return !isOwn || verdict._tag === "Refuse" ? Infinity : verdict._tag === "ReadMore" ? verdict.upTo : 0
    })
    if (schema === undefined) {
      const isChecked = isOwn && (yield* codecBy(topic, codec, history)) !== codec
      const read = isChecked ? payloadSchemaOf(history.versions[0]) : undefined
      return read ? checking(classCheckOf(read), undefined, read) : Effect.succeed satisfies Fit
    }
    if (isStored(schema, history.versions)) return unchanged(schema, history)
    const verdict = judge(codec, history)
    const changesUnits = verdict._tag === "Write" && verdict.codec.schemaInfo?.data !== own?.data
    const isReplaced = changesUnits || (verdict._tag === "Write" && isCorrectedBy(schema, own))
    if (!isOwn && !isReplaced && judge({ ...Codec.bytes, schemaInfo: schema }, history)._tag === "Write") {
      return unchanged(schema, history)
    }
    const fitted = yield* codecBy(topic, codec, history)
    if (isOwn && !changesUnits) return unchanged(fitted.schemaInfo!, history)
    if (own?.type === schema.type && absentFieldsOf(schema, own).length === 0) {
      return yield* encodingAgain(topic, codec, fitted)
    }
    return yield* Effect.fail(
      new Error(
        "the row has to be encoded again for the topic's schema, and the relay's codec lacks some of its fields; run a relay with the row's codec"
      )
    )
  }
)

/** A row that is held discards what is known of its schema, so it leaves as soon as the topic has a schema for it. */
export const makeFitting = Effect.fnUntraced(function*<A>(topic: string, given: Codec.Codec<A>) {
  const [client, codec] = [yield* PulsarClient, forStored(given)]
  const isJudged = whenToJudge(codec) !== "never"
  const known = new Map<string | undefined, Fit>()
  return Effect.fnUntraced(function*(messages: ReadonlyArray<EncodedMessage>) {
    if (!isJudged) return messages
    const fitted: Array<EncodedMessage> = []
    for (const message of messages) {
      const key = message.schema && identityOf(message.schema)
      if (!known.has(key)) known.set(key, yield* fitOf(topic, codec, message.schema))
      fitted.push(yield* Effect.tapError(known.get(key)!(message), () => Effect.sync(() => known.delete(key))))
    }
    return fitted
  }, Effect.provideService(PulsarClient, client))
})
