/**
 * Properties as plain JavaScript may give them. `Object.entries` and spreading see nothing of a Map, and would drop it.
 */
export type Properties = Readonly<Record<string, string>>

export const recordOf = (properties: Properties | undefined): Properties =>
  typeof properties === "object" && properties !== null && Symbol.iterator in properties && !Array.isArray(properties)
    ? Object.fromEntries(properties as Iterable<readonly [string, string]>)
    : properties ?? {}

/** Properties as they travel. */
export const pairsOf = (
  properties: Properties | undefined
): Array<{ readonly key: string; readonly value: string }> => {
  const record = recordOf(properties)
  return Object.keys(record).map((key) => ({ key, value: record[key] }))
}

/** The properties of a message or a command. A key like `__proto__` becomes a property like any other. */
export const fromPairs = (pairs: ReadonlyArray<{ readonly key: string; readonly value: string }>): Properties =>
  Object.fromEntries(pairs.map(({ key, value }) => [key, value]))
