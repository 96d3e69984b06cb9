/**
 * Judges a key of a plain object that its Avro record or Protobuf message lacks.
 */
import { isNearMiss } from "../internal/nearestName.ts"
import type { Doubts } from "./doubts.ts"
import { mismatch } from "./mismatch.ts"

/** An object may have more keys than its message on purpose. But a misspelt key would send the field's default for its value. */
export const checkUnknownKey = (typeName: string, key: string, absent: ReadonlyArray<string>, doubts: Doubts): void => {
  const meant = absent.find((name) => isNearMiss(key, name))
  if (meant !== undefined) mismatch(`${typeName} has no field ${key}; write ${meant}, or leave the key out`)
  doubts.warn(`${typeName} has no field ${key}, so that key is not sent`)
}
