/**
 * Lets consecutive entries share the parts of their metadata that are equal, as most are. A queued entry survives garbage
 * collections, which copy each of its objects.
 */
import type * as Types from "effect/Types"
import type { MessageMetadata } from "./PulsarApiGenerated.js"

/** Larger parts are not remembered, because they would stay in memory. */
const limits = { properties: 16, length: 256 }

let properties: MessageMetadata["properties"] = []
let schemaVersion: Uint8Array = new Uint8Array(0)

export const shareRepeated = (metadata: Types.Mutable<MessageMetadata>): void => {
  const pairs = metadata.properties
  if (pairs.length > 0 && pairs.length <= limits.properties) {
    if (pairs.length === properties.length && pairs.every(isRepeatedPair)) metadata.properties = properties
    else if (pairs.every(({ key, value }) => key.length + value.length <= limits.length)) properties = pairs
  }
  const version = metadata.schemaVersion
  if (version.length > 0 && version.length <= limits.length) {
    if (isRepeatedVersion(version)) metadata.schemaVersion = schemaVersion
    else schemaVersion = version
  }
}

const isRepeatedPair = ({ key, value }: MessageMetadata["properties"][number], index: number): boolean =>
  key === properties[index].key && value === properties[index].value

/** `Buffer.compare` would move the bytes out of the heap, which costs more than this loop. */
const isRepeatedVersion = (version: Uint8Array): boolean => {
  if (version.length !== schemaVersion.length) return false
  for (let i = 0; i < version.length; i++) if (version[i] !== schemaVersion[i]) return false
  return true
}
