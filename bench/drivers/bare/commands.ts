/** The rare commands of the floors, whose speed doesn't matter. The numbers are those of `src/Protocol/PulsarApi.proto`. */

export const Type = {
  connect: 2,
  subscribe: 4,
  producer: 5,
  send: 6,
  receipt: 7,
  sendError: 8,
  message: 9,
  ack: 10,
  flow: 11,
  error: 14,
  ping: 18,
  pong: 19,
  lookup: 23
} as const

/** A protobuf message, by the numbers of its fields. */
export interface Fields {
  readonly [field: number]: number | string | Uint8Array | Fields
}

export const numberTag = (field: number): number => field << 3
export const bytesTag = (field: number): number => field << 3 | 2

const varint = (value: number): Array<number> => value < 128 ? [value] : [value & 127 | 128, ...varint(value >>> 7)]

export const encodeFields = (fields: Fields): Buffer =>
  Buffer.from(
    Object.keys(fields).map(Number).flatMap((field) => {
      const value = fields[field]
      if (typeof value === "number") return [...varint(numberTag(field)), ...varint(value)]
      const bytes = typeof value === "string" || value instanceof Uint8Array ? Buffer.from(value) : encodeFields(value)
      return [...varint(bytesTag(field)), ...varint(bytes.length), ...bytes]
    })
  )

export const commandFrame = (type: number, fields: Fields): Buffer => {
  const command = encodeFields({ 1: type, [type]: fields })
  const sizes = Buffer.alloc(8)
  sizes.writeUInt32BE(command.length + 4, 0)
  sizes.writeUInt32BE(command.length, 4)
  return Buffer.concat([sizes, command])
}

export const connectFrame = commandFrame(Type.connect, { 1: "floor", 4: 21 })
