/**
 * Pairs of a key and a value, with the schema and the bytes of Java's `Schema.KeyValue`.
 *
 * A broker treats the inline and the separated encoding as the same schema. So each message's form decides how it is
 * read. The schema's encoding property decides only when both forms fit.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import { asBuffer, asPlain } from "../internal/bytes.ts"
import { immediateExit } from "../internal/effectInternals.ts"
import { codecEffect } from "../internal/userResult.ts"
import { type DecodeError, EncodeError } from "../PulsarError.ts"
import { claimFinderOf, withClaimFinder } from "./claimFinder.ts"
import { ownValue, valueFor } from "./memory/callerBytes.ts"
import { failDecoding, inField, isAsyncStep, mismatch, tombstone } from "./mismatch.ts"
import type { Codec, MakeOptions, Unsent } from "./model.ts"
import { isObject } from "./plainData.ts"
import {
  type Finding,
  forStored,
  inPart,
  readFindingsOf,
  rulesOf,
  type TopicRules,
  type Versions,
  withRules
} from "./registry/topicRules.ts"
import { type DecodeContext, isSchemaType, perSchema, type SchemaInfo } from "./schemaInfo.ts"

/**
 * A pair that `Codec.keyValue` encodes and decodes.
 *
 * @category models
 */
export interface KeyValue<out K, out V> {
  /** The key, or `null` if the pair has none. */
  readonly key: K | null
  /** The value, or `null` if the pair has none. */
  readonly value: V | null
}

/**
 * The options of `Codec.keyValue`.
 *
 * @category models
 */
export interface KeyValueOptions {
  /**
   * Where a pair is stored. `"inline"`, the default: both parts are in the payload. `"separated"`: the pair's key is the
   * message's key.
   */
  readonly encoding?: "inline" | "separated" | undefined
}

type Parts = KeyValue<Uint8Array, Uint8Array>
type Decode<A> = (bytes: Uint8Array, context?: DecodeContext) => Effect.Effect<A, DecodeError>

const noData = new Uint8Array(0)
const nothing = Effect.succeed(null)

const joinParts = (key: Uint8Array | null, value: Uint8Array | null): Uint8Array => {
  const bytes = Buffer.allocUnsafeSlow(8 + (key?.length ?? 0) + (value?.length ?? 0))
  bytes.set(key ?? noData, bytes.writeInt32BE(key?.length ?? -1))
  bytes.set(value ?? noData, bytes.writeInt32BE(value?.length ?? -1, 4 + (key?.length ?? 0)))
  return asPlain(bytes)
}

/** Splits an inline pair into key and value. Undefined unless their two lengths match the payload exactly. */
export const splitParts = (bytes: Uint8Array): Parts | undefined => {
  if (bytes.length < 8) return undefined
  const buffer = asBuffer(bytes)
  const keyLength = buffer.readInt32BE(0)
  const valueStart = 8 + Math.max(0, keyLength)
  if (keyLength < -1 || valueStart > bytes.length) return undefined
  const valueLength = buffer.readInt32BE(valueStart - 4)
  if (valueLength < -1 || valueStart + Math.max(0, valueLength) !== bytes.length) return undefined
  return {
    key: keyLength < 0 ? null : bytes.subarray(4, valueStart - 4),
    value: valueLength < 0 ? null : bytes.subarray(valueStart)
  }
}

const propertiesOf = (part: keyof Parts, schema: SchemaInfo | undefined) => ({
  [`${part}.schema.name`]: schema?.name ?? "Bytes",
  [`${part}.schema.type`]: schema?.type ?? "BYTES",
  [`${part}.schema.properties`]: JSON.stringify(schema?.properties ?? {})
})

/** The schemas of a pair's key and value. A part that is plain bytes has none. */
export const splitSchema = perSchema(({ data, properties, type }) => {
  if (type !== "KEY_VALUE") mismatch(`its writer's schema is ${type}`)
  const parts = splitParts(data) ?? mismatch("the lengths in its writer's schema don't add up")
  const schemaOf = (part: keyof Parts): SchemaInfo | undefined => {
    const type = properties[`${part}.schema.type`] ?? "BYTES"
    return type === "BYTES" || type === "NONE" ? undefined : {
      type: isSchemaType(type) ? type : mismatch(`the ${part} has the unknown schema type ${type}`),
      name: properties[`${part}.schema.name`] ?? "",
      data: parts[part] ?? noData,
      properties: { ...JSON.parse(properties[`${part}.schema.properties`] || "{}") }
    }
  }
  return { key: schemaOf("key"), value: schemaOf("value") }
})

export const saysSeparated = ({ properties }: SchemaInfo): boolean => properties["kv.encoding.type"] === "SEPARATED"

/** Whether a message's key can be the key of a separated pair. */
export const isPairKey = (key: DecodeContext["key"]): key is Uint8Array | null =>
  key === null || key instanceof Uint8Array

export const pairDecoder = <K, V>(decodeKey: Decode<K>, decodeValue: Decode<V>, isSeparated: boolean) => {
  type Decoded = Effect.Effect<KeyValue<K, V>, DecodeError>

  const decodeParts = (parts: Parts | undefined, context: DecodeContext | undefined): Decoded => {
    let schemas: ReturnType<typeof splitSchema> | undefined
    try {
      if (parts === undefined) return mismatch("its lengths don't add up, and it has no separated key")
      schemas = context?.schema && splitSchema(context.schema)
    } catch (thrown) {
      return failDecoding("the message can't be read as KEY_VALUE", thrown)
    }
    const decodePart = <A>(part: keyof Parts, decode: Decode<A>): Effect.Effect<A | null, DecodeError> =>
      parts[part] === null
        ? nothing
        : decode(parts[part], context && { schema: schemas?.[part], schemaVersion: context.schemaVersion })
    return Effect.flatMapEager(
      decodePart("key", decodeKey),
      (key) => Effect.mapEager(decodePart("value", decodeValue), (value) => ({ key, value }))
    )
  }

  return (bytes: Uint8Array | null, context?: DecodeContext): Decoded => {
    const key = context?.key
    const inline = bytes === null ? undefined : splitParts(bytes)
    // The C++ client sends the key of a separated pair as text. But a message with an inline pair can have a text key too, so
    // a text key is taken as the pair's key only if the codec or the topic's schema says separated.
    const hasTextKey = typeof key === "string" && (isSeparated || (context?.schema && saysSeparated(context.schema)))
    const separated = isPairKey(key)
      ? { key: key && asPlain(key), value: bytes }
      : hasTextKey
      ? { key: new TextEncoder().encode(key), value: bytes }
      : undefined
    if (bytes === null && !(isSeparated && separated)) return Effect.fail(tombstone)
    if (inline === undefined || separated === undefined) return decodeParts(inline ?? separated, context)
    const stored = context?.schema === undefined ? context?.fetchSchema : Effect.succeed(context.schema)
    return Effect.flatMapEager(stored ?? Effect.undefined, (schema) => {
      const own = isSeparated ? separated : inline
      const first = hasTextKey
        ? inline
        : schema?.type !== "KEY_VALUE"
        ? own
        : saysSeparated(schema)
        ? separated
        : inline
      // The topic's schema records the encoding (inline or separated) of its first producer, and this message's producer may
      // have used the other. So if decoding fails, try the codec's own encoding.
      const decoded = decodeParts(first, context)
      return first === own
        ? decoded
        : Effect.catchEager(decoded, (error) => isAsyncStep(error) ? Effect.fail(error) : decodeParts(own, context))
    })
  }
}

const forPart = <A>(part: keyof Parts, run: () => A): A => {
  try {
    return run()
  } catch (thrown) {
    throw inField(part, thrown)
  }
}

const pairRules = <K, V>(key: Codec<K>, value: Codec<V>, options: KeyValueOptions): TopicRules<KeyValue<K, V>> => {
  const codecs: Record<keyof Parts, Codec<any>> = { key, value }
  const rules = [rulesOf(key), rulesOf(value)]
  const ofParts = <F extends Finding>(
    stored: SchemaInfo,
    find: (codec: Codec<unknown>, schema: SchemaInfo | undefined) => ReadonlyArray<F>
  ) =>
    (["key", "value"] as const).flatMap((part) =>
      forPart(part, () => find(codecs[part], splitSchema(stored)[part]))
        .map((finding) => inPart(part, finding))
    )
  const partsIn = (part: keyof Parts, versions: Versions | undefined) =>
    versions?.map((it) => it && Result.getOrUndefined(Result.try(() => splitSchema(it)[part])))
  const writing = (part: keyof Parts, stored: SchemaInfo, readers?: Versions): Codec<any> =>
    forPart(part, () => {
      const [codec, schema] = [codecs[part], splitSchema(stored)[part]]
      const own = rulesOf(codec)
      if (own !== undefined && schema !== undefined) return { ...codec, ...own.writeBy(schema, partsIn(part, readers)) }
      return own === undefined && codec.schemaInfo?.type === schema?.type
        ? codec
        : mismatch(`the topic's schema is ${schema?.type ?? "BYTES"}`)
    })
  const inUnitsOf = (part: keyof Parts, stored: SchemaInfo, versions?: Versions, readers?: Versions): Codec<any> => {
    const [codec, schema] = [codecs[part], splitSchema(stored)[part]]
    const fitted = schema && rulesOf(codec)?.inUnitsOf?.(schema, partsIn(part, versions), partsIn(part, readers))
    return { ...codec, ...fitted }
  }
  return {
    inUnitsOf: (...topic) => {
      const { encode, encodeKey, schemaInfo } = makeKeyValue(
        inUnitsOf("key", ...topic),
        inUnitsOf("value", ...topic),
        options
      )
      return { encode, encodeKey, schemaInfo }
    },
    forStored: rules.some((it) => it?.forStored)
      ? () => makeKeyValue(forStored(key), forStored(value), options)
      : undefined,
    takesDefinition: rules.some((it) => it?.takesDefinition),
    writeFaults: () =>
      (["key", "value"] as const).flatMap((part, i) => rules[i]?.writeFaults?.().map((it) => inPart(part, it)) ?? []),
    unwritable: (stored) =>
      (["key", "value"] as const).flatMap((part, i) =>
        rules[i]?.unwritable?.(stored && splitSchema(stored)[part]).map((it) => inPart(part, it)) ?? []
      ),
    onTopic: (topic) => Effect.forEach(rules, (it) => it?.onTopic?.(topic) ?? Effect.void, { discard: true }),
    readFindings: (writer) => ofParts(writer, readFindingsOf),
    writeBy: (stored, readers) => {
      const pair = makeKeyValue(writing("key", stored, readers), writing("value", stored, readers), options)
      return saysSeparated(stored) === (options.encoding === "separated")
        ? pair
        : mismatch(`the topic has the encoding "${saysSeparated(stored) ? "separated" : "inline"}"`)
    },
    unitConflicts: rules.some((it) => it?.unitConflicts !== undefined)
      ? (stored) =>
        stored.type !== "KEY_VALUE"
          ? []
          : ofParts(stored, (codec, schema) => (schema && rulesOf(codec)?.unitConflicts?.(schema)) ?? [])
      : undefined
  }
}

export const makeKeyValue = <K, V>(
  key: Codec<K>,
  value: Codec<V>,
  options: KeyValueOptions
): MakeOptions<KeyValue<K, V>> => {
  const { encoding = "inline" } = options
  if (encoding !== "inline" && encoding !== "separated") mismatch(`encoding must be "inline" or "separated"`)
  const codecs = [key, value]
  if (codecs.some((codec) => codec.encodeKey !== undefined || codec.autoProduce !== undefined)) {
    mismatch("a part of a pair can't set the message's key or schema")
  }
  const isSeparated = encoding === "separated"
  const encodePart = (part: keyof Parts, codec: Pick<Codec<never>, "encode">) => (pair: KeyValue<K, V>) =>
    !isObject(pair) || pair[part] === undefined
      ? Effect.fail(new EncodeError({ message: `expected { key, value }; the ${part} is missing, use null for none` }))
      : pair[part] === null
      ? nothing
      : codecEffect(codec.encode(valueFor(codec, pair[part] as never)))
  const encodeKey = encodePart("key", key)
  const encodeValue = encodePart("value", value)
  const encodeInline = (pair: KeyValue<K, V>) => {
    const encodedKey = encodeKey(pair)
    const kept = immediateExit(encodedKey) === undefined ? ownValue({ key: null, value: pair.value }) : pair
    return Effect.flatMapEager(encodedKey, (bytes) => {
      // The value's codec may wait, or write into the same buffer as the key's.
      const key = bytes && Buffer.from(bytes)
      return Effect.mapEager(encodeValue(kept), (value) => joinParts(key, value))
    })
  }
  const onUnsent = (bytes: Uint8Array, unsent: Unsent) => {
    const parts = isSeparated ? { key: null, value: bytes } : splitParts(bytes)!
    return Effect.andThen(
      (parts.key && key.onUnsent?.(parts.key, unsent)) ?? Effect.void,
      (parts.value && value.onUnsent?.(parts.value, unsent)) ?? Effect.void
    )
  }
  const schemaInfo: SchemaInfo = {
    type: "KEY_VALUE",
    name: "KeyValue",
    data: joinParts(key.schemaInfo?.data ?? noData, value.schemaInfo?.data ?? noData),
    properties: {
      ...propertiesOf("key", key.schemaInfo),
      ...propertiesOf("value", value.schemaInfo),
      "kv.encoding.type": encoding.toUpperCase()
    },
    ...(codecs.some((codec) => codec.schemaInfo?.register === false) ? { register: false } : undefined)
  }
  const findClaim = claimFinderOf(value)
  return withRules<MakeOptions<KeyValue<K, V>>>({
    contentType: "application/octet-stream",
    // Register no schema if the key or the value codec reads any schema, as `Codec.auto` does. That part would be registered
    // as plain bytes.
    schemaInfo: codecs.some((codec) => codec.needsSchema && codec.schemaInfo === undefined) ? undefined : schemaInfo,
    needsSchema: codecs.some((codec) => codec.needsSchema),
    hasOwnTimeout: value.hasOwnTimeout,
    storesValues: key.storesValues === "plain" ? "plain" : value.storesValues ?? key.storesValues,
    loaded: Effect.andThen(key.loaded ?? Effect.void, value.loaded ?? Effect.void),
    encode: isSeparated ? encodeValue : encodeInline,
    encodeKey: isSeparated ? encodeKey : undefined,
    decode: withClaimFinder(
      findClaim && ((payload) => findClaim(splitParts(payload)?.value ?? payload)),
      pairDecoder(
        (bytes, context) => codecEffect(key.decode(bytes, context)),
        (bytes, context) => codecEffect(value.decode(bytes, context)),
        isSeparated
      )
    ),
    onUnsent: codecs.some((codec) => codec.onUnsent !== undefined) ? onUnsent : undefined
  }, pairRules(key, value, options))
}
