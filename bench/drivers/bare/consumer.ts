import { crc32c } from "@node-rs/crc32"
import { bytesTag, numberTag, Type } from "./commands.js"
import type { Connection } from "./connection.js"

export interface Message {
  readonly key: string
  readonly properties: Readonly<Record<string, string>>
  readonly payload: Uint8Array
}

interface Partition {
  readonly id: number
  /** The ledger and the entry of each acknowledgement that hasn't left. */
  readonly acks: Array<number>
  usedPermits: number
}

interface Received extends Message {
  readonly partition: Partition
  readonly ledgerId: number
  readonly entryId: number
  /** The next message in the queue. Once this one has left the queue, the next one of its key. */
  next: Received | undefined
}

const [keyShared, earliest, autoSplit, individual] = [3, 1, 0, 0]
const [propertyTag, keyTag, batchSizeTag] = [bytesTag(4), bytesTag(6), numberTag(11)]
/** The defaults of this client and of Java's. */
const [permits, mostAcks, ackMillis] = [1000, 1000, 100]

/** Subscribes on Key_Shared. `workers` calls of the handler run at once, and those of one key in order. */
export const runConsumer = async (
  connection: Connection,
  topics: ReadonlyArray<string>,
  workers: number,
  handler: (message: Message) => Promise<void>
): Promise<void> => {
  const { input, output } = connection
  const partitions = topics.map((_, id): Partition => ({ id, acks: [], usedPermits: 0 }))
  let first: Received | undefined
  let last: Received | undefined
  /** The names and values of the last message's properties, which the next one usually repeats. */
  const texts: Array<string> = []

  const readText = (place: number): string => {
    input.varint()
    return texts[place] = input.text(texts[place])
  }

  connection.onDelivery = (commandEnd, end) => {
    const partition = partitions[input.field()]
    input.field()
    const ledgerId = input.field()
    const entryId = input.field()
    const checked = commandEnd + 6
    if (crc32c(input.view(checked, end)) !== input.bytes.readUInt32BE(checked - 4)) throw new Error("a wrong checksum")
    const payloadAt = checked + 4 + input.bytes.readUInt32BE(checked)
    const properties: Record<string, string> = {}
    let key = ""
    input.at = checked + 4
    for (let place = 0; input.at < payloadAt;) {
      const tag = input.varint()
      if (tag === propertyTag) {
        input.varint()
        properties[readText(place++)] = readText(place++)
      } else if (tag === keyTag) key = input.text()
      else if (tag === batchSizeTag) throw new Error("a batch")
      else input.skip(tag)
    }
    const payload = input.view(payloadAt, end)
    const message: Received = { key, properties, payload, partition, ledgerId, entryId, next: undefined }
    if (first === undefined) first = message
    else last!.next = message
    last = message
  }

  const flushAcks = ({ acks, id }: Partition): void => {
    if (acks.length === 0) return
    const start = output.beginFrame(Type.ack, 64 + 12 * acks.length)
    output.number(1, id)
    output.number(2, individual)
    for (let i = 0; i < acks.length; i += 2) {
      const messageId = output.beginNested(3)
      output.number(1, acks[i])
      output.number(2, acks[i + 1])
      output.endNested(messageId)
    }
    output.endCommand(start)
    output.endFrame(start)
    acks.length = 0
  }

  /** The last message of each key that a worker has. */
  const lastOfKey = new Map<string, Received>()

  /** Takes messages from the queue until one has a key that no worker has. The others follow the last of their key. */
  const take = (): Received | undefined => {
    while (first !== undefined) {
      const message = first
      const { key, partition } = message
      first = message.next
      message.next = undefined
      if (++partition.usedPermits === permits / 2) {
        connection.tell(Type.flow, { 1: partition.id, 2: partition.usedPermits })
        partition.usedPermits = 0
      }
      const before = lastOfKey.get(key)
      lastOfKey.set(key, message)
      if (before === undefined) return message
      before.next = message
    }
    return undefined
  }

  let idleWorkers = workers

  const work = async (message: Received | undefined): Promise<void> => {
    for (idleWorkers--; message !== undefined; message = message.next ?? take()) {
      await handler(message)
      if (message.partition.acks.push(message.ledgerId, message.entryId) === 2 * mostAcks) flushAcks(message.partition)
      if (message.next === undefined) lastOfKey.delete(message.key)
    }
    idleWorkers++
  }

  connection.afterRead = () => {
    for (let left = idleWorkers; left > 0 && first !== undefined; left--) void work(take())
  }

  for (const [id, topic] of topics.entries()) {
    const fields = { 1: topic, 2: `s${process.pid}`, 3: keyShared, 4: id, 5: id, 13: earliest, 17: { 1: autoSplit } }
    await connection.ask(Type.subscribe, fields)
  }
  for (const { id } of partitions) connection.tell(Type.flow, { 1: id, 2: permits })
  setInterval(() => partitions.forEach(flushAcks), ackMillis)
}
