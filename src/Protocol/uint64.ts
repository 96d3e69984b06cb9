/**
 * Exact 64-bit integers between the wire and JavaScript.
 *
 * Ledger and entry ids are `bigint` in the public API, because brokers do send 2^64-1; ids that the client itself
 * counts (requests, producers, consumers, sequence ids) are safe integers. This module converts, and nothing else.
 */
import type { Long, U64Input } from "./PulsarApiGenerated.js"

/** 2^64-1: what a broker writes for "no id", for instance a receipt of a deduplicated message. */
export const max: bigint = 0xffffffffffffffffn

/** The unsigned value of a decoded 64-bit field. */
export const toBigInt = (value: Long): bigint =>
  value.high === 0 ? BigInt(value.low >>> 0) : (BigInt(value.high >>> 0) << 32n) | BigInt(value.low >>> 0)

const recent = { low: 0, high: 0, value: 0n }

/** Like `toBigInt`, for a field that mostly repeats, such as a ledger's id. Each conversion allocates, and queued entries keep the result. */
export const toRepeatedBigInt = (field: Long): bigint => {
  if (field.low !== recent.low || field.high !== recent.high) {
    recent.low = field.low
    recent.high = field.high
    recent.value = toBigInt(field)
  }
  return recent.value
}

/** An unsigned 64-bit value as the protobuf encoder takes it: a number, or else two 32-bit halves. */
export const fromBigInt = (value: bigint): U64Input =>
  // Each operation on a bigint allocates, and nearly all ids fit one half.
  value >= 0n && value <= 0xffffffffn
    ? Number(value)
    : { low: Number(value & 0xffffffffn) | 0, high: Number((value >> 32n) & 0xffffffffn) | 0, unsigned: true }

/** The signed value of a decoded 64-bit field as a number; inexact beyond 2^53. */
export const toNumber = (value: Long): number => (value.high | 0) * 0x1_0000_0000 + (value.low >>> 0)

/** Whether a decoded field holds 2^64-1. */
export const isMax = (value: Long): boolean => value.high === -1 && value.low === -1
