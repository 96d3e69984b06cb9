/**
 * Checks the `keyShared` option and converts it for the SUBSCRIBE command. Pure. Only the broker can check whether the
 * hash ranges overlap those of another consumer.
 */
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import { murmur3 } from "../Producer/router.ts"
import { type KeySharedMetaInput, type MessageMetadata, pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"

/** The size of the Key_Shared hash space. A key's slot is its murmur3 hash modulo this number. */
export const slots = 65_536

/**
 * How a Key_Shared subscription distributes keys among its consumers.
 *
 * A consumer that loses its connection to a partition drops its queued messages of it, because a peer gets their keys.
 * With `allowOutOfOrder`, `durable: false` or a non-persistent topic, the queue stays until the consumer has subscribed
 * again.
 */
export interface KeySharedOptions {
  /**
   * The hash ranges of the keys that this consumer gets (sticky mode). Each range gives its first and last slot, from 0
   * to 65535. A key's slot is murmur3 (32 bits, seed 0, without the sign bit) of the ordering key, or else the key,
   * modulo 65536.
   *
   * All consumers of the subscription must then set ranges. Messages outside all ranges wait until a consumer claims
   * them. Default: the broker splits the keys among the connected consumers.
   */
  readonly ranges?: ReadonlyArray<readonly [first: number, last: number]> | undefined
  /**
   * Whether the messages of a key may be delivered out of order when consumers join or leave. Default false: a new
   * consumer gets a key only after the previous consumer has settled its messages of that key.
   */
  readonly allowOutOfOrder?: boolean | undefined
}

/** Builds the Key_Shared metadata of the SUBSCRIBE command. Fails with an error text for invalid hash ranges. */
export const resolve = (options: KeySharedOptions): Result.Result<KeySharedMetaInput, string> => {
  const { allowOutOfOrder = false, ranges } = options
  const order = allowOutOfOrder ? { allowOutOfOrderDelivery: true } : undefined
  if (ranges === undefined) return Result.succeed({ keySharedMode: pulsar.proto.KeySharedMode.AUTO_SPLIT, ...order })
  if (ranges.length === 0) {
    return Result.fail(
      "keyShared.ranges is empty; a consumer without a range would get nothing. Leave it out to get a share"
    )
  }
  const sorted = [...ranges].sort((a, b) => a[0] - b[0])
  for (let i = 1; i < sorted.length; i++) {
    if (sorted[i][0] <= sorted[i - 1][1]) {
      return Result.fail(`keyShared.ranges has [${sorted[i - 1]}] and [${sorted[i]}], which overlap`)
    }
  }
  return Result.succeed({
    keySharedMode: pulsar.proto.KeySharedMode.STICKY,
    hashRanges: ranges.map(([start, end]) => ({ start, end })),
    ...order
  })
}

const stickyKeyOf = (metadata: MessageMetadata): Uint8Array => {
  const { orderingKey, partitionKey, partitionKeyB64Encoded, producerName, sequenceId, uuid } = metadata
  if (Object.hasOwn(metadata, "orderingKey")) return orderingKey
  if (Object.hasOwn(metadata, "partitionKey")) {
    return Buffer.from(partitionKey, partitionKeyB64Encoded ? "base64" : "utf8")
  }
  // This client's chunks have their uuid as the ordering key on the topic, and other clients' uuids are name and sequence id.
  return Buffer.from(uuid || `${producerName}-${Uint64.toBigInt(sequenceId)}`)
}

/** Gives the hash slot by which a broker chooses an entry's consumer. */
export type SlotOf = (metadata: MessageMetadata) => number

/** On a segment, a whole bucket counts as one slot. */
export const slotsFor = (policy: KeySharedMetaInput | null | undefined): SlotOf => (metadata) => {
  const buckets = policy?.entryBucketDispatch === true ? policy.hashRanges : undefined
  const isStamped = buckets != null && Object.hasOwn(metadata, "entryHashMin")
  const hash = (isStamped ? metadata.entryHashMin : murmur3(stickyKeyOf(metadata))) % slots
  return buckets?.findIndex(({ end }) => hash <= end) ?? hash
}
