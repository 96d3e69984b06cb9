/** Which messages of a batch are acknowledged. All deliveries of the batch share this record. */
export interface Acked {
  left: number
  /** One byte per message of the batch: 1 if it is acknowledged. */
  readonly done: Uint8Array
  /**
   * The messages of a batch that count as acknowledged only because the broker left them out of its latest delivery. The
   * broker also leaves out messages in an open transaction, and redelivers those after an abort.
   */
  skipped?: Array<number>
}

export const newBatch = (size: number): Acked => ({ left: size, done: new Uint8Array(size) })

/** Marks a message of a batch as acknowledged. Returns false if it already was. */
export const mark = (acked: Acked, batchIndex: number): boolean => {
  if (acked.done[batchIndex] === 1) return false
  acked.done[batchIndex] = 1
  acked.left--
  return true
}
