/**
 * Properties as plain JavaScript may give them. `Object.entries` and spreading see nothing of a Map, and would drop it.
 */
export type Properties = Readonly<Record<string, string>>

type Given = Readonly<Record<string, string | undefined>>

/** The properties as a record. One with the value `undefined` counts as left out. */
export const recordOf = (properties: Given | undefined): Properties => {
  const record =
    typeof properties === "object" && properties !== null && Symbol.iterator in properties && !Array.isArray(properties)
      ? Object.fromEntries(properties as Iterable<readonly [string, string]>)
      : properties ?? {}
  for (const name in record) if (record[name] === undefined) return withoutUndefined(record)
  return record as Properties
}

const withoutUndefined = (properties: Given): Properties => {
  // A spread keeps the symbol with which `sentWith` marks its properties.
  const copy = { ...properties }
  for (const name in copy) if (copy[name] === undefined) delete copy[name]
  return copy as Properties
}

/** It is a class, so that it dies young (docs/invariants.md#rules-for-all-code). */
class Pair {
  declare readonly key: string
  declare readonly value: string

  constructor(key: string, value: string) {
    this.key = key
    this.value = value
  }
}

/** Converts properties to the key-value pairs of the wire format. */
export const pairsOf = (
  properties: Given | undefined
): Array<{ readonly key: string; readonly value: string }> => {
  const record = recordOf(properties)
  return Object.keys(record).map((key) => new Pair(key, record[key]))
}

/** The properties of a message or a command. A name such as `__proto__` becomes an ordinary own property. */
export const fromPairs = (pairs: ReadonlyArray<{ readonly key: string; readonly value: string }>): Properties => {
  const properties: Record<string, string> = {}
  for (const { key, value } of pairs) {
    if (!(key in properties)) properties[key] = value
    else Object.defineProperty(properties, key, { value, enumerable: true, writable: true, configurable: true })
  }
  return properties
}

/** The estimated memory overhead of one message property, in bytes, in addition to its key and value. */
export const propertyBytes = 64
