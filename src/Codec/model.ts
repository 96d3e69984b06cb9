/**
 * The `Codec` interface and its companion types, which the formats in this folder implement.
 */
import type * as Effect from "effect/Effect"
import type * as Stream from "effect/Stream"
import type { DecodeError, EncodeError, InvalidConfigError, PulsarError } from "../PulsarError.ts"
import type { DecodeContext, SchemaInfo } from "./schemaInfo.ts"

/**
 * Encodes values of type `A` to message payloads and decodes them, and describes their schema to the broker. `I` is
 * the type that is sent. It differs from `A` only for a Standard Schema with defaults or transforms.
 *
 * @category models
 */
export interface Codec<A, I = A> {
  /** The media type of the encoded bytes, for people and tools. */
  readonly contentType: string
  /**
   * The schema that producers and consumers register with the broker. With `undefined` they register none and are
   * accepted on any topic, like the Java client's `Schema.BYTES`.
   */
  readonly schemaInfo: SchemaInfo | undefined
  /**
   * Encodes a value to a payload. `null` sends a message without a value (a tombstone).
   *
   * A plain `Uint8Array` or `Buffer` of up to 1 MiB arrives as a copy, so it can't be the key of a `Map`. A subclass, or an
   * array with added properties, is not copied.
   */
  readonly encode: (value: I) => Effect.Effect<Uint8Array | null, EncodeError>
  /**
   * Whether `encode` limits its own duration, for example by a timeout on a service that it calls. The producer's
   * `sendTimeout` then starts when `encode` has ended for this send and the earlier ones. Default `false`: it starts when `send` is called.
   */
  readonly hasOwnTimeout?: boolean | undefined
  /** @internal Set if `encode` may put a value into a store, which a producer's `encryption` doesn't cover. */
  readonly storesValues?: "plain" | "encrypted" | undefined
  /** Decodes a payload. The bytes may be a view into a larger buffer, so copy any part that you keep for long. */
  readonly decode: (bytes: Uint8Array | null, context?: DecodeContext) => Effect.Effect<A, DecodeError>
  /** Whether `decode` needs `context.schema`. A consumer then fetches the writer's schema first. Default `false`. */
  readonly needsSchema?: boolean | undefined
  /**
   * Derives the message key from a value, for a codec that stores a part of the value in the key. `null` is a null key.
   * `undefined` keeps the key given to `send`. The effect must be synchronous, because the key chooses the partition.
   */
  readonly encodeKey?: ((value: I) => Effect.Effect<Uint8Array | null | undefined, EncodeError>) | undefined
  /** @internal Loads the package that the codec needs. A producer runs this effect before it encodes. */
  readonly loaded?: Effect.Effect<void, InvalidConfigError> | undefined
  /** @internal Set by `encodedAs`: where the producer finds the schema of each value. */
  readonly autoProduce?: AutoProduce | undefined
  /**
   * Tells whether this codec decodes the given media type. Case and parameters are ignored. Without a type the result
   * is `true`, because only decoding can tell.
   */
  readonly canDecode: (contentType: string | null | undefined) => boolean
  /**
   * Called when a payload from `encode` was not sent, or may not have been, also because its transaction has not committed.
   * A codec that stores data outside the message can clean up here.
   *
   * A failed call waits for it only for a time, and then leaves it running: a send for `sendTimeout`, a transaction for
   * `operationTimeout`, and an outbox's send for 30 seconds. After an interruption, a send leaves the wait to its producer's close.
   * The other two then stop waiting after a second in which no call of it has ended.
   */
  readonly onUnsent?: ((bytes: Uint8Array, unsent: Unsent) => Effect.Effect<void>) | undefined
  /** @internal False if `onUnsent` does nothing for a payload, so that a transaction needn't keep it in memory. */
  readonly needsOnUnsent?: ((bytes: Uint8Array) => boolean) | undefined
  /**
   * Transforms the source of `sendStream`, whose bytes are already encoded. It returns another stream, or reads the
   * stream and returns the whole payload. Default: the stream is sent unchanged.
   */
  readonly encodeStream?:
    | (<E, R>(value: ByteSource<E, R>) => Effect.Effect<ByteSource<E, R> | Uint8Array, E | EncodeError, R>)
    | undefined
}

/** @internal How a producer finds the schema of an already encoded value. The value may be a tombstone. */
export type AutoProduce =
  | {
    readonly from: "topic"
    readonly check: (value: unknown, schema: SchemaInfo) => Effect.Effect<unknown, DecodeError>
  }
  | { readonly from: "message"; readonly schemaOf: (value: unknown) => SchemaInfo | undefined }

/**
 * A payload that is given as a stream of bytes with a known length.
 *
 * @category models
 */
export interface ByteSource<E = never, R = never> {
  /** The bytes of the payload, in pieces of any size. */
  readonly bytes: Stream.Stream<Uint8Array, E, R>
  /** The total number of bytes in the stream. */
  readonly length: number
}

/**
 * Describes a failed or interrupted send to a codec's `onUnsent`.
 *
 * @category models
 */
export interface Unsent {
  /** The error of the send; undefined when it was interrupted. */
  readonly error: PulsarError | undefined
  /** Whether it is certain that no consumer gets the message. It is `false` after a timeout, for example. */
  readonly isCertain: boolean
}

/**
 * The parts of a codec, for {@link make}.
 *
 * @category models
 */
export interface MakeOptions<A> {
  /** The media type of the encoded bytes, such as `text/csv`. Default `application/octet-stream`. */
  readonly contentType?: string | undefined
  /** The schema to register with the broker. Default: none. */
  readonly schemaInfo?: SchemaInfo | undefined
  /** Encodes a value to a payload, or to `null` for a tombstone. */
  readonly encode: Codec<A>["encode"]
  /** Whether `encode` limits its own duration, so that `sendTimeout` starts after it. Default `false`. */
  readonly hasOwnTimeout?: Codec<A>["hasOwnTimeout"]
  /** @internal */
  readonly storesValues?: Codec<A>["storesValues"]
  /** Derives the message key from a value, synchronously. Default: the key given to `send` is used. */
  readonly encodeKey?: Codec<A>["encodeKey"]
  /** Whether `decode` needs the writer's schema in `context.schema`. Default `false`. */
  readonly needsSchema?: Codec<A>["needsSchema"]
  /** Decodes a payload. `null` is a tombstone. */
  readonly decode: (bytes: Uint8Array | null, context?: DecodeContext) => Effect.Effect<A, DecodeError>
  /** @internal */
  readonly loaded?: Codec<A>["loaded"]
  /** @internal */
  readonly autoProduce?: Codec<A>["autoProduce"]
  /**
   * Tells whether the codec decodes a media type. It is not called without a type. Default: compares with
   * `contentType`.
   */
  readonly canDecode?: ((contentType: string) => boolean) | undefined
  /** Called when an encoded payload was not sent, or may not have been. Default: nothing happens. */
  readonly onUnsent?: Codec<A>["onUnsent"]
  /** Transforms the source of `sendStream`. Default: the stream is sent unchanged. */
  readonly encodeStream?: Codec<A>["encodeStream"]
}
