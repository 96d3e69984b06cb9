import { crc32 } from "node:zlib"

/** Stands for a message in comparisons. Payloads are random, so the checksum tells the messages of a key apart. */
export interface Digest {
  readonly key: string | undefined
  readonly size: number
  readonly checksum: number
}

export const digestOf = ({ key, value }: { readonly key: string | undefined; readonly value: Uint8Array }): Digest => ({
  key,
  size: value.length,
  checksum: crc32(value)
})
