/**
 * The bytes of a checkpoint of classic topics. Pure. docs/protocol.md has the format.
 *
 * Every list has its length before it, so that no beginning of a checkpoint is a checkpoint.
 */
import * as MessageId from "../MessageId.ts"
import { isEnd } from "../MessageId/entryOrder.ts"
import { pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as TopicName from "../TopicName.ts"

/** By the full name of each partition, the id after which reading goes on. */
type Partitions = ReadonlyMap<string, MessageId.MessageId>

/** The first byte, far from those that Java may add for scalable topics. */
export const kind = 0x80

/** A seek does work for each message of its batch, so a made-up size could block the process. A position needs no size. */
const maxBatchSize = 2 ** 20

const uint16 = (value: number): Uint8Array => {
  const bytes = Buffer.alloc(2)
  bytes.writeUInt16BE(value)
  return bytes
}

const withLength = (bytes: Uint8Array) => [uint16(bytes.length), bytes]

const idBytes = (name: string, { batchIndex, batchSize, entryId, firstChunk, ledgerId }: MessageId.MessageId) => {
  const [partition, size] = [TopicName.partitionIn(name), batchSize > maxBatchSize ? 0 : batchSize]
  return MessageId.toClassicBytes(
    new MessageId.MessageId(ledgerId, entryId, partition, batchIndex, size, undefined, firstChunk)
  )
}

export const write = (partitions: Partitions): Uint8Array => {
  const topics = Map.groupBy(partitions, ([name]) => TopicName.baseOf(name))
  return Buffer.concat([
    Uint8Array.of(kind),
    uint16(topics.size),
    ...Array.from(topics).flatMap(([topic, own]) => [
      ...withLength(Buffer.from(topic)),
      uint16(own.length),
      ...own.flatMap(([name, id]) => withLength(idBytes(name, id)))
    ])
  ])
}

const isPosition = (id: MessageId.MessageId): boolean =>
  (isEnd(id) ? MessageId.compareEntries(id, MessageId.earliest) === 0 : BigInt.asIntN(64, id.entryId) >= -1n) &&
  id.partition >= -1 && id.batchIndex >= -1 && id.batchSize >= 0 && id.batchSize <= maxBatchSize &&
  (id.firstChunk === undefined || MessageId.compareEntries(id.firstChunk, id) <= 0)

/** Throws for bytes that {@link write} doesn't give. */
export const read = (given: Uint8Array): Partitions => {
  const bytes = Buffer.from(given.buffer, given.byteOffset, given.length)
  let at = 1
  const count = (): number => {
    const value = bytes.readUInt16BE(at)
    if (value === 0) throw new RangeError("an empty list")
    at += 2
    return value
  }
  const field = (): Buffer => {
    const length = count()
    return bytes.subarray(at, at += length)
  }
  const partitions = new Map<string, MessageId.MessageId>()
  for (let topics = count(); topics > 0; topics--) {
    const topic = field().toString()
    for (let left = count(); left > 0; left--) {
      const data = pulsar.proto.MessageIdData.decode(field())
      const id = MessageId.fromProto(data, data.partition)
      const name = id.partition < 0 ? topic : TopicName.partitionOf(topic, id.partition)
      if (!isPosition(id) || partitions.has(name)) throw new RangeError("an impossible position")
      partitions.set(name, isEnd(id) ? MessageId.earliest : id)
    }
  }
  if (at !== bytes.length) throw new RangeError("a wrong length")
  return partitions
}
