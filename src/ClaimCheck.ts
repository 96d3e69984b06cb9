/**
 * Claim check: a large value is written to a store, and the message carries only its key.
 *
 * {@link wrap} adds a claim check to any codec. A small value stays inline in the message. A large value is stored
 * before the message is sent, and fetched when the message is received. The payload itself tells a consumer which case
 * applies. The key contains the object's length and SHA-256, and fetched bytes that don't match them are refused.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { NodeInspectSymbol } from "effect/Inspectable"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import { randomUUID } from "node:crypto"
import { isBareAvro } from "./ClaimCheck/avroLookalikes.ts"
import * as Content from "./ClaimCheck/content.ts"
import { Encrypting, notCovered } from "./ClaimCheck/encrypting.ts"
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
import { fetchAhead, fetchObject, mismatch } from "./ClaimCheck/fetching.ts"
import * as Framing from "./ClaimCheck/framing.ts"
import * as StoreCalls from "./ClaimCheck/storeCalls.ts"
import { ClaimCheckStore, type Store } from "./ClaimCheckStore.ts"
import { bytes as bytesCodec, type ByteSource, type Codec, type DecodeContext, type Unsent } from "./Codec.ts"
import { checkCodec } from "./Codec/arguments.ts"
import { type FindClaim, withClaimFinder } from "./Codec/claimFinder.ts"
import { guardedEncodeStream, needsNoCopy, ownIfSmall, valueFor } from "./Codec/memory/callerBytes.ts"
import { hold } from "./Codec/memory/heldBytes.ts"
import { wrapWithRules } from "./Codec/registry/topicRules.ts"
import { asUnframed, decodeRaw } from "./Codec/unfetchedClaim.ts"
import { asPlain } from "./internal/bytes.ts"
import { immediateExit } from "./internal/effectInternals.ts"
import { runDetached } from "./internal/runDetached.ts"
import { unframedOf } from "./internal/unframedBytes.ts"
import { codecEffect } from "./internal/userResult.ts"
import * as O from "./options/rules.ts"
import type { Size } from "./options/size.ts"
import { DecodeError, EncodeError } from "./PulsarError.ts"
import { logWarning } from "./Warnings/log.ts"

export {
  type ClaimCheckError,
  ClaimDigestError,
  ClaimFramingError,
  ClaimKeyError,
  ClaimLengthError,
  ClaimNoStoreError,
  ClaimNotFoundError,
  ClaimStoreError
}

/**
 * The default size in bytes from which a claim check stores a value: the default of the option `threshold`.
 *
 * @category constants
 */
export const defaultThreshold = 65_536

/**
 * The options of {@link wrap}.
 *
 * @category models
 */
export type Options =
  & {
    /**
     * The encoded size in bytes from which a value is stored. Smaller values stay inline in the message. Default 65536;
     * 0 stores every value. Consumers don't need this option, so it may change at any time and differ between
     * producers.
     *
     * Below 64 KiB, a round trip to the store costs more than sending the value through the broker. Above 2 GiB or the
     * broker's quotas, only a claim check works.
     */
    readonly threshold?: Size | undefined
    /**
     * States that the store or the wrapped codec encrypts the values. It encrypts nothing itself. A producer's `encryption` covers only
     * the message, so such a producer refuses a claim check without this option. Default false.
     */
    readonly encrypted?: boolean | undefined
    /**
     * The store to use. Default: the `ClaimCheckStore` service that is provided to the effect that sends or receives, or
     * else the one that was provided when the producer or consumer was created.
     */
    readonly store?: Store | undefined
    /**
     * How long the store may be silent. Default 1 minute. A shorter time notices an outage sooner, and a slow store
     * needs a longer one. It also limits encoding, if the wrapped codec has no timeout of its own. The producer's
     * `sendTimeout` starts only when the value and the earlier ones are stored.
     *
     * - With the S3 and file stores, a call fails when neither it nor an earlier one has moved a byte for this long.
     *   Socket buffers hide an upload's end, so that gets up to twice as long.
     * - A store of your own has this long for each call, from the call's turn on, and for each piece of a stream. If a
     *   call times out and no other has ended meanwhile, the waiting calls fail with it.
     * - To finish a stream, or any object in our stores, the store has this long again for each 64 MiB.
     * - A stream's source has no time limit, and neither has the wrapped codec's `encodeStream`, which may read it.
     */
    readonly timeout?: Duration.Input | undefined
  }
  & ({
    /**
     * How stored objects are named. With `"content"`, the default, the key depends only on the bytes, so equal values
     * share one object. With `"unique"`, each message has its own object.
     *
     * Each put resets an object's age, so a bucket's lifecycle rule is also safe for an object that several messages
     * share.
     */
    readonly keys?: "content" | undefined
    /**
     * What happens to the stored object when its message was not sent. `"keep"`, the default, keeps it and logs a
     * warning with the key. `"remove"` deletes it if it is certain that the broker did not store the message.
     * `"remove"` needs `keys: "unique"`, because other messages may share an object.
     */
    readonly onSendFailed?: "keep" | undefined
  } | {
    /** How stored objects are named. With `"unique"`, each message has its own object, even if another has an equal value. */
    readonly keys: "unique"
    /**
     * What happens to the stored object when its message was not sent. `"keep"`, the default, keeps it. `"remove"` deletes
     * it if it is certain that the broker did not store the message.
     *
     * `"remove"` also deletes the object if its Pulsar or SQL transaction has aborted.
     */
    readonly onSendFailed?: "keep" | "remove" | undefined
  })

/**
 * A codec that writes large values to a store. {@link wrap} creates it.
 *
 * @category models
 */
export interface ClaimCheck<A, I = A> extends Codec<A, I> {
  /** The wrapped codec. It also provides the content type, the schema and `canDecode`. */
  readonly delegate: Codec<A, I>
  /** The encoded size in bytes from which a value is stored. */
  readonly threshold: number
  /** Describes the codec by its content type and threshold. */
  toString(): string
}

/**
 * A parsed payload: an `Inline` value, a `Claim` with the key of a stored object, or `Foreign` bytes that are no valid
 * claim-check frame.
 *
 * @category models
 */
export type Framed =
  | { readonly _tag: "Inline"; readonly bytes: Uint8Array }
  | { readonly _tag: "Claim"; readonly key: string }
  | { readonly _tag: "Foreign"; readonly problem: string; readonly key: string }

/**
 * Parses a message's payload without fetching anything. It never fails. A payload that is no valid frame is `Foreign`,
 * with the problem and as much of the key as is readable.
 *
 * @category inspection
 */
export const parse = (bytes: Uint8Array): Framed => Framing.parse(bytes)

/**
 * Returns the object key in a message's payload, without fetching the object. Returns `undefined` for an inline value,
 * and for a payload that is no claim-check frame.
 *
 * @category inspection
 */
export const keyOf = (bytes: Uint8Array | null): string | undefined => Framing.claimedKey(bytes)

/**
 * Returns a stored object's length in bytes, read from its key. Returns `undefined` for a key that this package did not
 * make.
 *
 * @category inspection
 */
export const lengthOf = (key: string): number | undefined => Content.parse(key)?.length

/**
 * Describes a message's payload in one line: `claim of sha256-… (41943040 bytes)`, `inline, 300 bytes` or
 * `not a claim check: …`.
 *
 * @category inspection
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

const findStore = (options: { readonly store?: Store | undefined }, key: string, what: string) =>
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
  encrypted: O.flag,
  onSendFailed: O.oneOf(["keep", "remove"])
})
const streamRules = O.struct<StreamOptions>()({ timeout, keys })

class Wrapped<A, I> implements ClaimCheck<A, I> {
  readonly delegate: Codec<A, I>
  readonly threshold: number
  readonly contentType: string
  readonly schemaInfo: Codec<A, I>["schemaInfo"]
  readonly canDecode: Codec<A, I>["canDecode"]
  readonly needsSchema: Codec<A, I>["needsSchema"]
  readonly encodeKey: Codec<A, I>["encodeKey"]
  readonly loaded: Codec<A, I>["loaded"]
  readonly autoProduce: Codec<A, I>["autoProduce"]
  readonly encode: Codec<A, I>["encode"]
  /** The claim check's option `timeout` limits the encoding, including that of the wrapped codec. */
  readonly hasOwnTimeout = true
  readonly storesValues: Codec<A, I>["storesValues"]
  readonly decode: Codec<A, I>["decode"]
  readonly onUnsent: (bytes: Uint8Array, unsent: Unsent) => Effect.Effect<void>
  readonly encodeStream: NonNullable<Codec<A, I>["encodeStream"]>
  /**
   * Maps each payload that this codec made to the wrapped codec's bytes, to pass them to that codec's `onUnsent`. Empty if
   * it has none.
   */
  private readonly own = new WeakMap<Uint8Array, Uint8Array>()
  private readonly options: NonNullable<O.Checked<typeof rules>>
  private readonly timeout: Duration.Duration

  constructor(delegate: Codec<A, I>, given: Options) {
    const options = O.checkSync(rules, given, "ClaimCheck")
    const { threshold } = options
    this.delegate = delegate
    this.threshold = threshold
    this.storesValues = options.encrypted ? delegate.storesValues ?? "encrypted" : "plain"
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
    const encodeStream = guardedEncodeStream(delegate)
    // Assign the codec's functions as fields, not methods, because other codecs are derived from this one by spreading it.
    this.encode = (value) => {
      const frame = (bytes: Uint8Array | null) =>
        bytes === null ? Exit.succeed(null) : this.frame(bytes, bytes === value)
      const encoded = codecEffect(delegate.encode(valueFor(delegate, value)))
      const exit = immediateExit(encoded)
      return exit === undefined
        ? Effect.flatMap(delegate.hasOwnTimeout === true ? encoded : this.withEncodeTimeout(encoded), frame)
        : Exit.isSuccess(exit)
        ? frame(exit.value)
        : exit
    }
    this.decode = withClaimFinder(
      this.findClaim,
      (bytes: Uint8Array | null, context?: DecodeContext) => this.unframe(bytes, context)
    )
    this.onUnsent = (bytes, unsent) => this.unsent(bytes, unsent)
    this.encodeStream = (value) => {
      if (encodeStream === undefined) return this.frameStream(value)
      return Effect.flatMap(
        codecEffect(encodeStream(value)),
        (encoded) => encoded instanceof Uint8Array ? this.frame(encoded) : this.frameStream(encoded)
      )
    }
    needsNoCopy(this.encode)
    needsNoCopy(this.encodeStream)
  }

  private withEncodeTimeout<B>(encoding: Effect.Effect<B, EncodeError>): Effect.Effect<B, EncodeError> {
    return Effect.timeoutOrElse(runDetached(encoding), {
      duration: this.timeout,
      orElse: () =>
        Effect.fail(new EncodeError({ message: `encoding the value took more than ${Duration.format(this.timeout)}` }))
    })
  }

  private frame(bytes: Uint8Array, isCallers = false): Effect.Effect<Uint8Array, EncodeError> {
    const remember = (message: Uint8Array) => {
      if (this.delegate.onUnsent !== undefined) this.own.set(message, bytes)
      return message
    }
    if (bytes.length < this.threshold) return Exit.succeed(remember(Framing.inline(bytes)))
    // The store reads the bytes later. Meanwhile the wrapped codec may reuse its buffer, and the caller a small one.
    const stored = isCallers ? ownIfSmall(bytes) : new Uint8Array(bytes)
    hold(stored.length)
    return Effect.andThen(
      this.mayStore,
      Effect.mapBoth(this.store(stored), {
        onFailure: notStored,
        onSuccess: (key) => remember(Framing.claim(key))
      })
    )
  }

  private frameStream<E, R>(value: ByteSource<E, R>): Effect.Effect<ByteSource<E, R> | Uint8Array, E | EncodeError, R> {
    const { bytes, length } = value
    if (length < this.threshold) {
      const head = Framing.inline(new Uint8Array(0))
      return Effect.succeed({ bytes: Stream.concat(Stream.succeed(head), bytes), length: head.length + length })
    }
    return this.mayStore.pipe(
      Effect.andThen(
        Effect.mapError(findStore(this.options, "", `a value of ${length} bytes is to be stored`), notStored)
      ),
      Effect.flatMap((store) =>
        StoreCalls.write({ operation: "put", key: "", timeout: this.timeout }, store, bytes, this.keyOf, notStored)
      ),
      Effect.map(Framing.claim)
    )
  }

  private readonly mayStore = Effect.flatMap(
    Encrypting,
    (isEncrypting) =>
      isEncrypting && !this.options.encrypted ? Effect.fail(new EncodeError({ message: notCovered })) : Effect.void
  )

  private readonly keyOf = (content: Content.Content): string =>
    Content.keyOf(content, this.options.keys === "unique" ? randomUUID() : undefined)

  private call(operation: "put" | "remove", store: Store, key: string, bytes?: Uint8Array) {
    const work = () => operation === "put" ? store.put(key, bytes!) : store.remove(key)
    return StoreCalls.once({ operation, key, timeout: this.timeout }, store, bytes?.length ?? 0, work)
  }

  private store(bytes: Uint8Array): Effect.Effect<string, StoreError | ClaimNoStoreError> {
    return Effect.flatMap(Content.of(bytes), (content) => {
      const key = this.keyOf(content)
      return findStore(this.options, key, `a value of ${bytes.length} bytes is to be stored as`).pipe(
        Effect.flatMap((store) => this.call("put", store, key, bytes)),
        Effect.as(key)
      )
    })
  }

  private unframe(bytes: Uint8Array | null, context: DecodeContext | undefined): Effect.Effect<A, DecodeError> {
    if (bytes === null || !Framing.isMarked(bytes)) return this.delegate.decode(bytes, context)
    const framed = Framing.parse(bytes)
    const decode = (value: Uint8Array) => {
      unframedOf(context)?.push(value)
      return this.delegate.decode(asUnframed(value), context)
    }
    const unlessBare = (error: DecodeError) => {
      const writer = context?.schema ?? (context?.schemaVersion === undefined ? this.schemaInfo : undefined)
      return isBareAvro(bytes, framed, writer) ? codecEffect(decode(bytes)) : Exit.fail(error)
    }
    if (framed._tag === "Inline") return Effect.catchEager(codecEffect(decode(framed.bytes)), unlessBare)
    const undecodable = (cause: ClaimCheckError) => new DecodeError({ message: cause.message, cause })
    if (framed._tag === "Foreign") return unlessBare(undecodable(framingError(framed)))
    return findStore(this.options, framed.key, "the value is the object").pipe(
      Effect.flatMap((store) => fetchObject(store, framed.key, this.timeout)),
      Effect.mapError(undecodable),
      Effect.flatMap((object) => codecEffect(decode(object)))
    )
  }

  private readonly findClaim: FindClaim = (payload) => {
    const key = Framing.claimedKey(payload)
    return key === undefined ? undefined : {
      length: lengthOf(key),
      fetchAhead: (services) =>
        fetchAhead(this.options.store ?? Context.getOrUndefined(services, ClaimCheckStore), key, this.timeout)
    }
  }

  readonly needsOnUnsent = (bytes: Uint8Array): boolean => this.own.has(bytes) || keyOf(bytes) !== undefined

  private unsent(bytes: Uint8Array, { error, isCertain }: Unsent): Effect.Effect<void> {
    const own = this.own.get(bytes)
    const told = own === undefined ? Effect.void : this.delegate.onUnsent!(own, { error, isCertain })
    const key = keyOf(bytes)
    return key === undefined ? told : Effect.andThen(told, this.releaseObject(key, { error, isCertain }))
  }

  private releaseObject(key: string, { error, isCertain }: Unsent): Effect.Effect<void> {
    const why = error === undefined ? "its send was interrupted" : error.message
    const keep = logWarning(
      "claim_not_sent",
      undefined,
      `the object ${key} was stored, and its message ${isCertain ? "was not" : "was perhaps not"} sent: ${why}`
    )
    if (!(this.options.onSendFailed === "remove" && this.options.keys === "unique" && isCertain)) return keep
    return findStore(this.options, key, "to be removed is").pipe(
      Effect.flatMap((store) => this.call("remove", store, key)),
      Effect.catch((error) => Effect.andThen(keep, logWarning("claim_not_removed", undefined, error.message))),
      Effect.onInterrupt(() => keep)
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
 * Adds a claim check to a codec: large values are written to a store, and their messages carry the key.
 *
 * The object is stored before the message is sent. If a value can't be stored, the send fails with an `EncodeError` and
 * nothing is sent. If an object can't be fetched, its message has a `DecodeError`, and `onUndecodable` applies unless the
 * store itself has failed. The `cause` of both errors is a {@link ClaimCheckError}, which names the key.
 *
 * A payload without the claim-check header is passed to the wrapped codec unchanged. So you can add a claim check to a
 * topic that is already in use.
 *
 * Throws a `TypeError` for invalid options.
 *
 * All users of a store share one queue for each direction, which runs as many requests as the store keeps up with. With
 * `keys: "content"`, sending a value again restores its missing or damaged object.
 *
 * Consumers, readers and table views fetch up to 64 objects at once from the S3 and file stores. Their option
 * `decodeConcurrency` has the details.
 *
 * During an outage of the store, `deliveries` emits the message as `Undecodable`, and goes on. {@link ClaimStoreError}
 * says which failures are outages.
 *
 * Fewer requests run at once while the store throttles or stalls. Calls run in their order, so open a second store for
 * small objects that must not wait behind large ones. Waiting objects count towards the client's `memoryLimit`, which
 * stops a `sink` and sends with `onQueueFull: "fail"`. The client doesn't repeat the calls of a store of your own.
 *
 * On a topic in use, an old payload may begin with the header's bytes `AC 01`. It is decoded whole if it is no valid
 * frame, or if the frame's value doesn't fit the writer's schema. If that doesn't tell your messages apart, wait for an
 * empty backlog and switch all programs together.
 *
 * @example Documents in a folder
 * ```ts
 * import * as NodeServices from "@effect/platform-node/NodeServices"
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
 */
export const wrap = <A, I = A>(codec: Codec<A, I>, options: Options = {}): ClaimCheck<A, I> =>
  wrapWithRules(checkCodec("ClaimCheck.wrap", "the codec", codec), (delegate) => new Wrapped(delegate, options))

/**
 * A codec that passes each payload through with its frame, and fetches nothing. Use it to consume for {@link getStream}, or to forward
 * messages. `Codec.bytes` refuses a claim, because its key is not the value.
 *
 * @category constructors
 */
export const frames: Codec<Uint8Array> = { ...bytesCodec, decode: decodeRaw }

/**
 * The options of {@link putStream} and {@link getStream}.
 *
 * @category models
 */
export interface StreamOptions {
  /** How long the store may be silent, as in the option `timeout` of {@link wrap}. Default 1 minute. */
  readonly timeout?: Duration.Input | undefined
}

/**
 * Writes a stream to the store, and returns the payload of the message that refers to the object. Send that payload
 * unchanged, with {@link frames} or with `Codec.encoded` of the topic's codec. A producer with a claim check does both
 * steps in `sendStream`.
 *
 * If the store supports streaming, the stream is not buffered in memory.
 *
 * The stream needs no known length, and has no time limit. One that gives nothing for three minutes draws a warning.
 *
 * @category streaming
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
 * Reads a message's encoded value as a stream, whether the value is in the store, inline in the message, or was sent
 * without a claim check. Consume with the codec {@link frames}. The payload may itself be a stream, as from a consumer with `assembly: "stream"`. If the object
 * doesn't match its key, the stream fails at its end, so don't trust the bytes before the stream has ended.
 *
 * @category streaming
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

/** Buffers only enough of a streamed payload to classify it: the header, or the whole key of a claim. */
const fromStream = <E, R>(payload: Stream.Stream<Uint8Array, E, R>, options: StreamOptions) =>
  Stream.unwrap(Effect.gen(function*() {
    const pull = yield* Stream.toPull(payload)
    let head: Uint8Array = new Uint8Array(0)
    let isAll = false
    while (!isAll && !Framing.isClassifiable(head)) {
      const more = yield* Effect.catchIf(pull, Cause.isDone, () => Effect.succeed(undefined))
      if (more === undefined) isAll = true
      else head = asPlain(Buffer.concat([head, ...more]))
    }
    const rest = isAll ? Stream.empty : Stream.fromPull(Effect.succeed(pull))
    return Stream.concat(getStream(head, options), rest)
  }))
