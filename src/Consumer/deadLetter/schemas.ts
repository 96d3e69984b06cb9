/**
 * Chooses the schema with which a dead letter or retry message is published. That is the schema of the original message's
 * producer, so that later consumers can decode the payload. If that schema is deleted, or the target topic refuses it, the
 * message is published as plain bytes.
 */
import * as Effect from "effect/Effect"
import * as Codec from "../../Codec.ts"
import { faultOf } from "../../Codec/registry/registration.ts"
import { identityOf, type SchemaInfo } from "../../Codec/schemaInfo.ts"
import type { Envelope } from "../../Message.ts"
import type { Producer, SendOptions } from "../../Producer.ts"
import { WritesLetters } from "../../Producer/traps.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { SchemaVersion } from "../messages/schemaCache.ts"

export interface LetterSchema {
  /** Identifies the schema. Dead letters and retry messages with the same value here share a producer. */
  readonly key: string
  readonly info: Effect.Effect<SchemaInfo | undefined, PulsarError>
  /** The schema's version and source topic. Sent as a property if the dead letter or retry topic refuses the schema. */
  readonly reference?: string | undefined
}

interface Codecs {
  /** Whether several source topics share one dead letter topic. */
  readonly isShared: boolean
  readonly needsSchema: boolean
  readonly schemaFor: (letterTopic: string) => SchemaInfo | undefined
}

export const schemaOfLetter = (
  message: Envelope,
  letterTopic: string,
  { isShared, needsSchema, schemaFor }: Codecs
): LetterSchema => {
  const source = message.received.session.schemas.sourceOf(message.received)
  const hasVersion = source instanceof SchemaVersion
  // Publish with the schema of the consumer's codec only if that codec can decode without the original producer's schema.
  if (!needsSchema && (isShared || !hasVersion)) return { key: "", info: Effect.sync(() => schemaFor(letterTopic)) }
  if (!hasVersion) return { key: "", info: Effect.succeed(undefined) }
  const reference = `${source.version} ${source.topic}`
  const known = needsSchema ? source.answer?.schema : undefined
  return {
    // The same version number may later name another schema, for example on another cluster. So the key is the schema's
    // content, or else includes the number of cluster switches.
    key: known === undefined ? `${reference} ${message.received.switchesBefore}` : identityOf(known),
    info: Effect.catchIf(
      message.schema,
      ({ reason }) => reason._tag === "DecodeError",
      () => Effect.succeed(undefined)
    ),
    reference
  }
}

type Payload = Uint8Array | null

/** The part of a producer that writing dead letters needs. */
export interface LetterProducer extends Pick<Producer<Payload>, "sendStream"> {
  readonly send: (payload: Payload, letter: SendOptions) => Effect.Effect<unknown, PulsarError>
  /** Whether the topic has refused the schema, so that each message needs its `reference`. */
  readonly lacksSchema?: boolean
}

const raw = Codec.nullable(Codec.bytes)
/**
 * A codec for namespaces that demand a schema: the producer uses the topic's schema, and its messages carry no schema
 * version.
 */
const unversioned: Codec.Codec<Payload> = { ...raw, autoProduce: { from: "message", schemaOf: () => undefined } }

export const produceWithSchema = <R>(
  open: (codec: Codec.Codec<Payload>) => Effect.Effect<Producer<Payload>, PulsarError, R>,
  schemaInfo: SchemaInfo | undefined
): Effect.Effect<LetterProducer, PulsarError, R> => {
  const produce = (codec: Codec.Codec<Payload>) => Effect.provideService(open(codec), WritesLetters, true)
  const isRefused = ({ reason }: PulsarError) => reason._tag === "IncompatibleSchemaError"
  const plain = Effect.catchIf(produce(raw), isRefused, () => produce(unversioned))
  if (schemaInfo === undefined || faultOf(schemaInfo) !== undefined) return plain
  return Effect.catchIf(
    produce({ ...raw, schemaInfo }),
    isRefused,
    () => Effect.map(plain, ({ send, sendStream }): LetterProducer => ({ send, sendStream, lacksSchema: true }))
  )
}
