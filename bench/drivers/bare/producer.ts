import { crc32c } from "@node-rs/crc32"
import { encodeFields, Type } from "./commands.js"
import type { Connection } from "./connection.js"

interface MessageId {
  readonly partition: number
  readonly ledgerId: number
  readonly entryId: number
}

interface SendOptions {
  readonly key: string
  readonly properties: Readonly<Record<string, string>>
}

interface Partition {
  /** The fields of the metadata that are the same in each entry: the producer's name and the schema's version. */
  readonly sameFields: Uint8Array
  /** A ring of the sends in flight, by their sequence ids. */
  readonly waiting: Array<(id: MessageId) => void>
  nextSequenceId: number
}

const mostInFlight = 1024
const checksumMagic = 0x0e01
const jsonSchemaType = 2

/** Java's `String.hashCode`, without its sign. */
const hashOf = (key: string): number => {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash, 31) + key.charCodeAt(i) | 0
  return hash & 0x7fffffff
}

/** Returns a function that sends a message as an entry of its own, and waits for the receipt. */
export const openProducer = async (connection: Connection, topics: ReadonlyArray<string>, jsonSchema: Uint8Array) => {
  const { input, output } = connection
  const partitions: Array<Partition> = []
  const schema = { 1: "Order", 3: jsonSchema, 4: jsonSchemaType }
  for (const [id, topic] of topics.entries()) {
    const { 2: name, 4: schemaVersion } = await connection.ask(Type.producer, { 1: topic, 2: id, 3: id, 7: schema })
    partitions.push({ sameFields: encodeFields({ 1: name, 16: schemaVersion }), waiting: [], nextSequenceId: 0 })
  }

  connection.onDelivery = () => {
    const partition = input.field()
    const sequenceId = input.field()
    input.field()
    const id = { partition, ledgerId: input.field(), entryId: input.field() }
    partitions[partition].waiting[sequenceId % mostInFlight](id)
  }

  const writeMetadata = (partition: Partition, sequenceId: number, size: number, { key, properties }: SendOptions) => {
    const start = output.at
    output.at += 4
    output.raw(partition.sameFields)
    output.number(2, sequenceId)
    output.number(3, Date.now())
    for (const name in properties) {
      const pair = output.beginNested(4)
      output.text(1, name)
      output.text(2, properties[name])
      output.endNested(pair)
    }
    output.text(6, key)
    output.number(9, size)
    output.sizeAt(start)
  }

  return (payload: Uint8Array, options: SendOptions): Promise<MessageId> => {
    const id = hashOf(options.key) % partitions.length
    const partition = partitions[id]
    const sequenceId = partition.nextSequenceId++
    const start = output.beginFrame(Type.send, payload.length + 1024)
    output.number(1, id)
    output.number(2, sequenceId)
    output.endCommand(start)
    const checksumAt = output.bytes.writeUInt16BE(checksumMagic, output.at)
    output.at = checksumAt + 4
    writeMetadata(partition, sequenceId, payload.length, options)
    output.raw(payload)
    output.bytes.writeUInt32BE(crc32c(output.bytes.subarray(checksumAt + 4, output.at)), checksumAt)
    output.endFrame(start)
    return new Promise((resolve) => partition.waiting[sequenceId % mostInFlight] = resolve)
  }
}
