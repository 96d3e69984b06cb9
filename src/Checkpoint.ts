/**
 * Checkpoints. A checkpoint is a reader's position: the last message that it has read of each partition or segment. Get one from
 * `reader.checkpoint`, store its text or its bytes, and pass it to a later reader as `start`.
 *
 * @example Resume where the last reader has stopped
 * ```ts
 * import { Effect, Stream } from "effect"
 * import { Checkpoint, Codec, Reader, Topic } from "effect-pulsar"
 *
 * const orders = Topic.make("orders", { codec: Codec.string })
 *
 * const catchUp = Effect.fn(function*(saved: string | undefined) {
 *   const start = saved === undefined ? "earliest" : yield* Effect.fromResult(Checkpoint.fromText(saved))
 *   const reader = yield* Reader.make({ topic: orders, start })
 *   yield* Stream.runForEach(reader.messagesToEnd, (message) => Effect.log(message.value))
 *   return Checkpoint.toText(yield* reader.checkpoint)
 * }, Effect.scoped)
 * ```
 */
import * as Result from "effect/Result"
import * as ClassicBytes from "./Checkpoint/classicBytes.ts"
import * as MessageId from "./MessageId.ts"
import { crc32c } from "./Protocol/checksum.ts"
import { invalidConfig } from "./PulsarError.ts"

/**
 * The property that marks an object as a {@link Checkpoint}.
 *
 * @category type IDs
 */
export const TypeId = "~effect-pulsar/Checkpoint"

/**
 * A position on all partitions of classic topics, or on all segments of one scalable topic.
 *
 * @category models
 */
export interface Checkpoint {
  readonly [TypeId]: typeof TypeId
  /**
   * By segment, the id after which reading goes on. A segment without one is read from its start. Java's checkpoints can also name an
   * end of the whole topic. Empty for classic topics.
   */
  readonly positions: ReadonlyMap<number, MessageId.MessageId> | "earliest" | "latest"
  /**
   * Only for classic topics: by the full name of each partition, the id after which reading goes on. A partition without one is read
   * from its start.
   */
  readonly partitions?: ReadonlyMap<string, MessageId.MessageId> | undefined
}

/** @internal */
export const make = (positions: Checkpoint["positions"]): Checkpoint => ({ [TypeId]: TypeId, positions })

/** @internal */
export const ofPartitions = (partitions: ReadonlyMap<string, MessageId.MessageId>): Checkpoint => ({
  ...make(new Map()),
  partitions
})

/**
 * Tells whether a value is a {@link Checkpoint}.
 *
 * @category guards
 */
export const isCheckpoint = (u: unknown): u is Checkpoint => typeof u === "object" && u !== null && TypeId in u

/** The first byte. */
const kinds = ["positions", "earliest", "latest"] as const
const headerBytes = 5

/**
 * Serializes a checkpoint. That of a scalable topic has the same bytes as in Java's v5 client. Only {@link toText} adds a checksum.
 *
 * @category encoding
 */
export const toBytes = ({ partitions, positions }: Checkpoint): Uint8Array => {
  if (partitions !== undefined) return ClassicBytes.write(partitions)
  if (typeof positions === "string") return Uint8Array.of(kinds.indexOf(positions))
  const header = Buffer.alloc(headerBytes)
  header.writeInt32BE(positions.size, 1)
  const ids = Array.from(positions, ([segment, id]) => MessageId.withSegment(segment, MessageId.toClassicBytes(id)))
  return Buffer.concat([header, ...ids])
}

/**
 * Parses the result of {@link toBytes}.
 *
 * @category encoding
 */
export const fromBytes = (bytes: Uint8Array): Result.Result<Checkpoint, Error> =>
  Result.try({
    try: () => bytes[0] === ClassicBytes.kind ? ofPartitions(ClassicBytes.read(bytes)) : make(read(bytes)),
    catch: (cause) => new Error("not the bytes of a checkpoint", { cause })
  })

const maxTextLength = 2 ** 18
const checksumBytes = 4

/** The checksum is little-endian, because only then is it certain to reveal each changed character. */
const textOf = (bytes: Uint8Array): string => {
  const checksum = Buffer.alloc(checksumBytes)
  checksum.writeUInt32LE(crc32c(bytes))
  return Buffer.concat([bytes, checksum]).toString("base64url")
}

/**
 * Serializes a checkpoint to a text that needs no escaping in a URL, a header or a cookie. It has about 20 characters for each
 * partition, and the name of each classic topic. It is neither encrypted nor signed.
 *
 * Throws an `InvalidConfigError` beyond 262,144 characters, which takes thousands of partitions. {@link toBytes} has room for more.
 *
 * @category encoding
 */
export const toText = (self: Checkpoint): string => {
  const text = textOf(toBytes(self))
  if (text.length <= maxTextLength) return text
  throw invalidConfig("Checkpoint.toText", `the text would have more than ${maxTextLength} characters; use toBytes`)
}

/**
 * Parses the result of {@link toText}. It fails for a text that is cut, changed or too long, so the text may come from a browser.
 *
 * @category encoding
 */
export const fromText = (text: string): Result.Result<Checkpoint, Error> => {
  const refusal = (why: string, cause?: unknown) => new Error(`not the text of a checkpoint: ${why}`, { cause })
  if (typeof text !== "string") return Result.fail(refusal("it is no string"))
  if (text.length > maxTextLength) return Result.fail(refusal(`it has more than ${maxTextLength} characters`))
  const bytes = Buffer.from(text, "base64url").subarray(0, -checksumBytes)
  // Node's decoder ignores foreign characters and the spare bits of the last one, so the whole text is compared.
  if (bytes.length === 0 || textOf(bytes) !== text) {
    return Result.fail(refusal("it was cut or changed, or has never been one"))
  }
  return Result.mapError(fromBytes(bytes), ({ cause }) => refusal("its format is unknown to this version", cause))
}

const read = (bytes: Uint8Array): Checkpoint["positions"] => {
  const kind = kinds[bytes[0]]
  if (kind !== "positions") {
    if (kind === undefined || bytes.length > 1) throw new RangeError("an unknown kind")
    return kind
  }
  const positions = new Map<number, MessageId.MessageId>()
  let at = headerBytes
  for (let left = new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(1); left > 0; left--) {
    const [id, end] = MessageId.readWithSegment(bytes, at)
    positions.set(id.segment, id)
    at = end
  }
  if (at !== bytes.length) throw new RangeError("bytes after the last position")
  return positions
}
