/**
 * Checkpoints. A checkpoint is a reader's position on a scalable topic: the last message that it has read of each segment. Get one from
 * `reader.checkpoint`, store its bytes, and pass it to a later reader as `start`.
 *
 * @example Resume where the last reader has stopped
 * ```ts
 * import { Effect, Stream } from "effect"
 * import { Checkpoint, Codec, Reader, Topic } from "effect-pulsar"
 *
 * const orders = Topic.make("topic://public/default/orders", { codec: Codec.string })
 *
 * const catchUp = Effect.fn(function*(saved: Uint8Array | undefined) {
 *   const start = saved === undefined ? "earliest" : yield* Effect.fromResult(Checkpoint.fromBytes(saved))
 *   const reader = yield* Reader.make({ topic: orders, start })
 *   yield* Stream.runForEach(reader.messagesToEnd, (message) => Effect.log(message.value))
 *   return Checkpoint.toBytes(yield* reader.checkpoint)
 * }, Effect.scoped)
 * ```
 */
import * as Result from "effect/Result"
import * as MessageId from "./MessageId.ts"

/**
 * The property that marks an object as a {@link Checkpoint}.
 *
 * @category type IDs
 */
export const TypeId = "~effect-pulsar/Checkpoint"

/**
 * A position on all segments of one scalable topic.
 *
 * @category models
 */
export interface Checkpoint {
  readonly [TypeId]: typeof TypeId
  /**
   * By segment, the id after which reading goes on. A segment without one is read from its start. Java's checkpoints can also name an
   * end of the whole topic.
   */
  readonly positions: ReadonlyMap<number, MessageId.MessageId> | "earliest" | "latest"
}

/** @internal */
export const make = (positions: Checkpoint["positions"]): Checkpoint => ({ [TypeId]: TypeId, positions })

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
 * Serializes a checkpoint to the same bytes as Java's v5 client.
 *
 * @category encoding
 */
export const toBytes = ({ positions }: Checkpoint): Uint8Array => {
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
  Result.try({ try: () => make(read(bytes)), catch: (cause) => new Error("not the bytes of a checkpoint", { cause }) })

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
