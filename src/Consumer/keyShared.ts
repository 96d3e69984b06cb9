/**
 * How the keys of a Key_Shared subscription are spread over its consumers: what the option says, as the broker is told.
 * Pure. What only the broker can know, whether the ranges of another consumer overlap, it says when it is asked.
 */
import * as Result from "effect/Result"
import { type KeySharedMetaInput, pulsar } from "../Protocol/PulsarApiGenerated.js"

/** Slots that the hashes of keys are cut into: murmur3 of the ordering key, or of the key, modulo this. */
export const slots = 65_536

export interface KeySharedOptions {
  /**
   * The keys that this consumer gets, as ranges of their hashes: each from its first to its last slot, both included,
   * 0 to 65535. A slot is murmur3 (32 bits, seed 0, the sign bit dropped) of the ordering key or else the key, modulo
   * 65536. All consumers of the subscription name their ranges then; messages in a range that nobody has wait until
   * somebody names it. Default: the broker spreads the keys over the consumers that are there.
   */
  readonly ranges?: ReadonlyArray<readonly [first: number, last: number]> | undefined
  /**
   * Whether messages of a key may come out of order when consumers come and go. Otherwise a new consumer gets nothing of
   * a key until the one that had it has settled what it got. Default false.
   */
  readonly allowOutOfOrder?: boolean | undefined
}

/** The Key_Shared part of SUBSCRIBE, or what is wrong with the option. */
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
