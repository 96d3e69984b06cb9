/**
 * Claim check: values too large for a topic are kept in a store, and the message carries the key.
 *
 * {@link wrap} puts it around any codec. A small value travels in the message as ever, a large one is stored before the
 * message is sent and fetched when it is received; a reader tells the two apart by the message alone. It refuses to hand
 * out bytes that are not those that were stored: the key says their length and SHA-256.
 *
 * @since 0.1.0
 */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { NodeInspectSymbol } from "effect/Inspectable"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import { randomUUID } from "node:crypto"
import * as Content from "./ClaimCheck/content.ts"
import {
  type ClaimCheckError,
  ClaimDigestError,
  ClaimFramingError,
  ClaimKeyError,
  ClaimLengthError,
  ClaimNoStoreError,
  ClaimNotFoundError,
  ClaimStoreError,
  type StoreError
} from "./ClaimCheck/errors.ts"
import * as Framing from "./ClaimCheck/framing.ts"
import * as StoreCalls from "./ClaimCheck/storeCalls.ts"
import { ClaimCheckStore, type Store } from "./ClaimCheckStore.ts"
import type { ByteSource, Codec, DecodeContext, Unsent } from "./Codec.ts"
import { wrapWithRules } from "./Codec/topicRules.ts"
import { asPlain } from "./internal/bytes.ts"
import { reportFetched } from "./internal/fetchedBytes.ts"
import { immediateExit } from "./internal/immediateExit.ts"
import type { Lenient } from "./internal/lenient.ts"
import * as O from "./internal/options.ts"
import { runDetached } from "./internal/runDetached.ts"
import { DecodeError, EncodeError } from "./PulsarError.ts"

export {
  /**
   * @category errors
   * @since 0.1.0
   */
  type ClaimCheckError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimDigestError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimFramingError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimKeyError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimLengthError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimNoStoreError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimNotFoundError,
  /**
   * @category errors
   * @since 0.1.0
   */
  ClaimStoreError
}

/**
 * The default of `threshold`, in bytes.
 *
 * @category constants
 * @since 0.1.0
 */
export const defaultThreshold = 65_536

/**
 * @category models
 * @since 0.1.0
 */
export type Options =
  & {
    /**
     * Encoded values of at least this many bytes are stored, smaller ones travel in the message. Default 65536; 0 stores
     * everything. It may change at any time, and differ between senders: readers don't need it.
     */
    readonly threshold?: number | undefined
    /** The store. Default: the `ClaimCheckStore` service of whoever sends or receives, or of the producer or consumer. */
    readonly store?: Store | undefined
    /**
     * How long the store may take to put or to get one object; of a value that is sent as a stream, for each piece, and at
     * the end for each 64 MiB. A codec inside that has no limit of its own may take as long to encode. Default 1 minute.
     */
    readonly timeout?: Duration.Input | undefined
  }
  & ({
    /** Equal values are one object (`"content"`, the default), or each has an object of its own (`"unique"`). */
    readonly keys?: "content" | undefined
    /**
     * What becomes of the object when its message was not sent: `"keep"` it (the default) and log a warning that names
     * the key, or `"remove"` it when it is certain that the message was not stored. Only objects that nobody shares can be
     * removed.
     */
    readonly onSendFailed?: "keep" | undefined
  } | {
    readonly keys: "unique"
    readonly onSendFailed?: "keep" | "remove" | undefined
  })

/**
 * @category models
 * @since 0.1.0
 */
export interface ClaimCheck<A> extends Codec<A> {
  /** The codec of the values. Content type, schema and `canDecode` are its own. */
  readonly delegate: Codec<A>
  readonly threshold: number
  /** What this is, for people. */
  toString(): string
}

/**
 * What the bytes of a message are: the value itself, a claim on an object, or nothing that a claim check has written.
 *
 * @category models
 * @since 0.1.0
 */
export type Framed =
  | { readonly _tag: "Inline"; readonly bytes: Uint8Array }
  | { readonly _tag: "Claim"; readonly key: string }
  | { readonly _tag: "Foreign"; readonly problem: string; readonly key: string }

/**
 * Looks at a message's payload without fetching anything. Never fails: whatever isn't framed is `Foreign`, with what is
 * wrong about it, and as much of a key as can be read.
 *
 * @category inspection
 * @since 0.1.0
 */
export const parse = (bytes: Uint8Array): Framed => Framing.parse(bytes)

/**
 * The key of the object that a message's payload claims, without fetching it. Undefined for a value that travels in the
 * message, and for bytes that no claim check has written.
 *
 * @category inspection
 * @since 0.1.0
 */
export const keyOf = (bytes: Uint8Array | null): string | undefined => {
  const framed = bytes === null ? undefined : Framing.parse(bytes)
  return framed?._tag === "Claim" ? framed.key : undefined
}

/**
 * The length that a key of this package says of its object, in bytes; undefined for keys of others.
 *
 * @category inspection
 * @since 0.1.0
 */
export const lengthOf = (key: string): number | undefined => Content.parse(key)?.length

/**
 * One line about a message's payload: `claim of sha256-… (41943040 bytes)`, `inline, 300 bytes`, `not a claim check: …`.
 *
 * @category inspection
 * @since 0.1.0
 */
export const describe = (bytes: Uint8Array | null): string => {
  if (bytes === null) return "no value (a tombstone)"
  const framed = Framing.parse(bytes)
  switch (framed._tag) {
    case "Inline":
      return `inline, ${framed.bytes.length} bytes`
    case "Claim": {
      const length = lengthOf(framed.key)
      const key = JSON.stringify(framed.key).slice(1, -1)
      return `claim of ${key}${length === undefined ? "" : ` (${length} bytes)`}`
    }
    case "Foreign":
      return `not a claim check: ${framed.problem}`
  }
}

const theStore = (options: { readonly store?: Store | undefined }, key: string, what: string) =>
  options.store !== undefined
    ? Effect.succeed(options.store)
    : Effect.flatMap(Effect.serviceOption(ClaimCheckStore), (found) =>
      Option.isSome(found)
        ? Effect.succeed(found.value)
        : Effect.fail(
          new ClaimNoStoreError({
            key,
            message: `${what}${key === "" ? "" : ` ${Framing.shown(key)}`}, and there is no store; ` +
              "provide a layer of ClaimCheckStore"
          })
        ))

const notFound = (key: string) =>
  new ClaimNotFoundError({
    key,
    message: `the object ${Framing.shown(key)} is not in the store: removed, stored elsewhere, or not there yet`
  })

/** Whether this is the object that the key names; keys of others say nothing about theirs. */
const mismatch = (key: string, actual: Content.Content): ClaimLengthError | ClaimDigestError | undefined => {
  const expected = Content.parse(key)
  if (expected === undefined) return undefined
  if (actual.length !== expected.length) {
    return new ClaimLengthError({
      key,
      message: `the object ${Framing.shown(key)} has ${actual.length} bytes, not ${expected.length}`,
      expected: expected.length,
      actual: actual.length
    })
  }
  return actual.sha256 === expected.sha256 ? undefined : new ClaimDigestError({
    key,
    message: `the object ${Framing.shown(key)} has the SHA-256 ${actual.sha256}: it was changed or damaged`,
    expected: expected.sha256,
    actual: actual.sha256
  })
}

const contentOf = (bytes: Uint8Array): Effect.Effect<Content.Content> => {
  const content = Content.of(bytes)
  return content instanceof Promise ? Effect.promise(() => content) : Effect.succeed(content)
}

const framingError = ({ key, problem }: { readonly key: string; readonly problem: string }) =>
  new ClaimFramingError({
    key,
    message: `the message is not a claim check: ${problem}${key === "" ? "" : `; key ${Framing.shown(key)}`}`
  })

const notStored = (cause: StoreError | ClaimNoStoreError) =>
  new EncodeError({ message: `the value was not stored, and not sent: ${cause.message}`, cause })

const timeout = O.withDefault(O.positiveDuration, "1 minute")
const keys = O.oneOf(["content", "unique"])
const rules = O.struct<Options>()({
  threshold: O.withDefault(O.byteSize(0), defaultThreshold),
  store: O.shaped<Store>("a store of ClaimCheckStore", (store) => typeof store.get === "function"),
  timeout,
  keys,
  onSendFailed: O.oneOf(["keep", "remove"])
})
const streamRules = O.struct<StreamOptions>()({ timeout, keys })

class Wrapped<A> implements ClaimCheck<A> {
  readonly delegate: Codec<A>
  readonly threshold: number
  readonly contentType: string
  readonly schemaInfo: Codec<A>["schemaInfo"]
  readonly canDecode: Codec<A>["canDecode"]
  readonly needsSchema: Codec<A>["needsSchema"]
  readonly encodeKey: Codec<A>["encodeKey"]
  readonly loaded: Codec<A>["loaded"]
  readonly autoProduce: Codec<A>["autoProduce"]
  readonly encode: Codec<A>["encode"]
  /** That of the store, which is one for the delegate as well. */
  readonly hasOwnTimeout = true
  readonly decode: Codec<A>["decode"]
  readonly onUnsent: (bytes: Uint8Array, unsent: Unsent) => Effect.Effect<void>
  readonly encodeStream: NonNullable<Codec<A>["encodeStream"]>
  /** What the delegate encoded, by the message made of it. Only for one that wants to hear of what wasn't sent. */
  private readonly own = new WeakMap<Uint8Array, Uint8Array>()
  private readonly options: NonNullable<O.Checked<typeof rules>>
  private readonly timeout: Duration.Duration

  constructor(delegate: Codec<A>, given: Lenient<Options>) {
    const options = O.checkSync(rules, given, "ClaimCheck")
    const { threshold } = options
    this.delegate = delegate
    this.threshold = threshold
    this.options = options
    this.timeout = options.timeout
    this.contentType = delegate.contentType
    this.schemaInfo = delegate.schemaInfo
    this.canDecode = (contentType) =>
      contentType === undefined || contentType === null || delegate.canDecode(contentType)
    this.needsSchema = delegate.needsSchema
    this.encodeKey = delegate.encodeKey
    this.loaded = delegate.loaded
    this.autoProduce = delegate.autoProduce
    // Fields, not methods: other codecs are made of this one by spreading it.
    this.encode = (value) => {
      const frame = (bytes: Uint8Array | null) =>
        bytes === null
          ? Exit.succeed(null)
          // The delegate may reuse its buffer while the store still reads it.
          : this.frame(bytes, bytes === value || bytes.length < threshold ? bytes : new Uint8Array(bytes))
      const encoded = delegate.encode(value)
      const exit = immediateExit(encoded)
      return exit === undefined
        ? Effect.flatMap(delegate.hasOwnTimeout === true ? encoded : this.inTime(encoded), frame)
        : Exit.isSuccess(exit)
        ? frame(exit.value)
        : exit
    }
    this.decode = (bytes: Uint8Array | null, context?: DecodeContext) => this.unframe(bytes, context)
    this.onUnsent = (bytes, unsent) => this.unsent(bytes, unsent)
    this.encodeStream = (value) => {
      if (delegate.encodeStream === undefined) return this.frameStream(value)
      return Effect.flatMap(
        delegate.encodeStream(value),
        (encoded) => encoded instanceof Uint8Array ? this.frame(encoded) : this.frameStream(encoded)
      )
    }
  }

  private inTime<B>(encoding: Effect.Effect<B, EncodeError>): Effect.Effect<B, EncodeError> {
    return Effect.timeoutOrElse(runDetached(encoding), {
      duration: this.timeout,
      orElse: () =>
        Effect.fail(new EncodeError({ message: `encoding the value took more than ${Duration.format(this.timeout)}` }))
    })
  }

  private frame(bytes: Uint8Array, stored = bytes): Effect.Effect<Uint8Array, EncodeError> {
    const remember = (message: Uint8Array) => {
      if (this.delegate.onUnsent !== undefined) this.own.set(message, bytes)
      return message
    }
    return bytes.length < this.threshold
      ? Exit.succeed(remember(Framing.inline(bytes)))
      : Effect.mapBoth(this.store(stored), { onFailure: notStored, onSuccess: (key) => remember(Framing.claim(key)) })
  }

  private frameStream<E, R>(value: ByteSource<E, R>): Effect.Effect<ByteSource<E, R> | Uint8Array, E | EncodeError, R> {
    const { bytes, length } = value
    if (length < this.threshold) {
      const head = Framing.inline(new Uint8Array(0))
      return Effect.succeed({ bytes: Stream.concat(Stream.succeed(head), bytes), length: head.length + length })
    }
    return theStore(this.options, "", `a value of ${length} bytes is to be stored`).pipe(
      Effect.mapError(notStored),
      Effect.flatMap((store) =>
        StoreCalls.write({ operation: "put", key: "", timeout: this.timeout }, store, bytes, this.keyOf, notStored)
      ),
      Effect.map(Framing.claim)
    )
  }

  private readonly keyOf = (content: Content.Content): string =>
    Content.keyOf(content, this.options.keys === "unique" ? randomUUID() : undefined)

  private call<A, E>(operation: "put" | "get" | "remove", key: string, work: () => Effect.Effect<A, E>) {
    return StoreCalls.once({ operation, key, timeout: this.timeout }, work)
  }

  private store(bytes: Uint8Array): Effect.Effect<string, StoreError | ClaimNoStoreError> {
    return Effect.flatMap(contentOf(bytes), (content) => {
      const key = this.keyOf(content)
      return theStore(this.options, key, `a value of ${bytes.length} bytes is to be stored as`).pipe(
        Effect.flatMap((store) => this.call("put", key, () => store.put(key, bytes))),
        Effect.as(key)
      )
    })
  }

  private unframe(bytes: Uint8Array | null, context: DecodeContext | undefined): Effect.Effect<A, DecodeError> {
    if (bytes === null || !Framing.isMarked(bytes)) return this.delegate.decode(bytes, context)
    const framed = Framing.parse(bytes)
    if (framed._tag === "Inline") return this.delegate.decode(framed.bytes, context)
    const undecodable = (cause: ClaimCheckError) => new DecodeError({ message: cause.message, cause })
    if (framed._tag === "Foreign") return Exit.fail(undecodable(framingError(framed)))
    return this.fetch(framed.key).pipe(
      Effect.mapError(undecodable),
      Effect.flatMap((object) => {
        reportFetched(context, object.length)
        return this.delegate.decode(object, context)
      })
    )
  }

  private fetch(key: string): Effect.Effect<Uint8Array, ClaimCheckError> {
    return Effect.gen({ self: this }, function*() {
      const store = yield* theStore(this.options, key, "the value is the object")
      const object = yield* this.call("get", key, () => store.get(key))
      if (object === undefined) return yield* notFound(key)
      const wrong = mismatch(key, yield* contentOf(object))
      return wrong === undefined ? asPlain(object) : yield* wrong
    })
  }

  private unsent(bytes: Uint8Array, { error, isCertain }: Unsent): Effect.Effect<void> {
    const own = this.own.get(bytes)
    const told = own === undefined ? Effect.void : this.delegate.onUnsent!(own, { error, isCertain })
    const key = keyOf(bytes)
    return key === undefined ? told : Effect.andThen(told, this.letGo(key, { error, isCertain }))
  }

  private letGo(key: string, { error, isCertain }: Unsent): Effect.Effect<void> {
    const why = error === undefined ? "its send was interrupted" : error.message
    const keep = Effect.logWarning(
      `the object ${key} was stored, and its message ${isCertain ? "was not" : "was perhaps not"} sent: ${why}`
    )
    if (!(this.options.onSendFailed === "remove" && this.options.keys === "unique" && isCertain)) return keep
    return theStore(this.options, key, "to be removed is").pipe(
      Effect.flatMap((store) => this.call("remove", key, () => store.remove(key))),
      Effect.catch((error) => Effect.andThen(keep, Effect.logWarning(error.message)))
    )
  }

  toString(): string {
    return `ClaimCheck(${this.contentType}, threshold ${this.threshold})`
  }

  toJSON() {
    return { _id: "ClaimCheck", contentType: this.contentType, threshold: this.threshold }
  }

  [NodeInspectSymbol]() {
    return this.toString()
  }
}

/**
 * A codec whose large values are stored, and whose messages then carry the key.
 *
 * The object is in the store before the message is sent. A value that can't be stored is an `EncodeError`, and nothing
 * is sent; one that can't be fetched is a `DecodeError` of its message, which is not acknowledged unless the consumer's
 * `onUndecodable` says so. The `cause` of both is a {@link ClaimCheckError}, which names the key.
 *
 * A message that doesn't begin with the frame's mark goes to the inner codec as it is, so a topic in use can get a claim check.
 *
 * Throws a `TypeError` for options that can't be right.
 *
 * **Example** (Documents in a folder)
 *
 * ```ts
 * import { NodeServices } from "@effect/platform-node"
 * import { Layer, Schema } from "effect"
 * import { ClaimCheck, ClaimCheckStore, Codec, Topic } from "effect-pulsar"
 *
 * class Document extends Schema.Class<Document>("Document")({ name: Schema.String, text: Schema.String }) {}
 *
 * const documents = Topic.make("documents", { codec: ClaimCheck.wrap(Codec.json(Document)) })
 * const store = ClaimCheckStore.layerFileSystem({ folder: "/var/lib/claims" }).pipe(Layer.provide(NodeServices.layer))
 * ```
 *
 * @category constructors
 * @since 0.1.0
 */
export const wrap = <A>(codec: Codec<A>, options: Lenient<Options> = {}): ClaimCheck<A> =>
  wrapWithRules(codec, (delegate) => new Wrapped(delegate, options))

/**
 * @category models
 * @since 0.1.0
 */
export interface StreamOptions {
  /** How long the store may take for each piece, and for each 64 MiB at the end of a stream that is put. Default 1 minute. */
  readonly timeout?: Duration.Input | undefined
}

/**
 * Stores what a stream brings, and gives the bytes of the message that claims it: to be sent as they are, by a producer
 * whose codec is `Codec.bytes` or `Codec.encoded` of the topic's. `sendStream` of a producer with the claim check does both.
 * Nothing of the stream is held in memory, where the store can stream.
 *
 * @category streaming
 * @since 0.1.0
 */
export const putStream = <E, R>(
  bytes: Stream.Stream<Uint8Array, E, R>,
  options: StreamOptions & { readonly keys?: "content" | "unique" | undefined } = {}
): Effect.Effect<Uint8Array, E | StoreError, R | ClaimCheckStore> =>
  Effect.flatMap(ClaimCheckStore, (store) => {
    const { keys, timeout } = O.checkSync(streamRules, options, "ClaimCheck")
    const uuid = keys === "unique" ? randomUUID() : undefined
    const call = { operation: "put", key: "", timeout } as const
    const keyOf = (content: Content.Content) => Content.keyOf(content, uuid)
    return Effect.map(StoreCalls.write(call, store, bytes, keyOf, (error) => error), Framing.claim)
  })

/**
 * The encoded value of a message's payload as a stream, whether it has no frame, travels in one, or is claimed. The payload may
 * itself be a stream: the value of a consumer whose `assembly` is `"stream"`. The stream fails at its end when the object
 * was not what its key says: what came before is not to be relied on until then.
 *
 * @category streaming
 * @since 0.1.0
 */
export const getStream = <E = never, R = never>(
  payload: Uint8Array | Stream.Stream<Uint8Array, E, R>,
  options: StreamOptions = {}
): Stream.Stream<Uint8Array, ClaimCheckError | E, ClaimCheckStore | R> => {
  if (!(payload instanceof Uint8Array)) return fromStream(payload, options)
  if (!Framing.isMarked(payload)) return Stream.succeed(payload)
  const framed = Framing.parse(payload)
  if (framed._tag === "Foreign") return Stream.fail(framingError(framed))
  if (framed._tag === "Inline") return Stream.succeed(framed.bytes)
  const { key } = framed
  const call = { operation: "get", key, timeout: O.checkSync(streamRules, options, "ClaimCheck").timeout } as const
  return Stream.unwrap(Effect.map(ClaimCheckStore, (store) => {
    const meter = new Content.Meter()
    return Stream.concat(
      Stream.map(StoreCalls.read(call, store), (piece) => {
        meter.add(piece)
        return asPlain(piece)
      }),
      Stream.suspend(() => {
        const wrong = mismatch(key, meter.content())
        return wrong === undefined ? Stream.empty : Stream.fail(wrong)
      })
    )
  }))
}

/** Reads as much of a message as it takes to tell what it is: its first bytes, or all of a key. */
const fromStream = <E, R>(payload: Stream.Stream<Uint8Array, E, R>, options: StreamOptions) =>
  Stream.unwrap(Effect.gen(function*() {
    const pull = yield* Stream.toPull(payload)
    let head: Uint8Array = new Uint8Array(0)
    let isAll = false
    while (!isAll && !Framing.isTold(head)) {
      const more = yield* Effect.catchIf(pull, Cause.isDone, () => Effect.succeed(undefined))
      if (more === undefined) isAll = true
      else head = asPlain(Buffer.concat([head, ...more]))
    }
    const rest = isAll ? Stream.empty : Stream.fromPull(Effect.succeed(pull))
    return Stream.concat(getStream(head, options), rest)
  }))
