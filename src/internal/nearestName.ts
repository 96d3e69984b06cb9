/** Suggests the name that the user probably meant by an unknown one. Pure. */

/** Names of the Java and Node clients for which the closest of our names would be the wrong one. */
const foreignNames: ReadonlyArray<readonly [theirs: RegExp, ours: string]> = [
  [/^(nack|negativeack).*backoff/, "nackBackoff"],
  [/^(nack|negativeack)redeliver/, "nackDelay"],
  [/^blockifqueuefull/, "onQueueFull"],
  [/^(enablechunking|chunkingenabled)/, "sending"],
  [/^(maxpendingchunkedmessage|autoackoldestchunked|expiretimeofincomplete)/, "chunks"],
  [/^acknowledgmentgroup/, "ackGrouping"],
  [/^subscriptiontype/, "type"],
  [/^subscriptionmode/, "durable"],
  [/^(cryptokeyreader|cryptofailureaction|publickeypath|privatekeypath)/, "encryption"],
  [/^authentication/, "auth"],
  [/^(usetls|tls)/, "tls"]
]

/** A name without its case and its separators. */
export const plainName = (name: string): string => name.toLowerCase().replace(/[^a-z0-9]/g, "")

const wordsOf = (name: string): ReadonlyArray<string> => name.split(/(?=[A-Z])|[_-]/).map(plainName)

/** The edit distance between two names. */
const distance = (from: string, to: string): number => {
  let row = Array.from({ length: to.length + 1 }, (_, i) => i)
  for (const letter of from) {
    const next = [row[0] + 1]
    for (let i = 0; i < to.length; i++) {
      next.push(Math.min(row[i] + Number(letter !== to[i]), row[i + 1] + 1, next[i] + 1))
    }
    row = next
  }
  return row[to.length]
}

/**
 * Looks for a typo, another client's name for the option, or a name whose words are part of the given one. Otherwise
 * takes the name with the smallest edit distance.
 */
export const nearestName = (given: string, names: ReadonlyArray<string>): string | undefined => {
  const plain = plainName(given.slice(0, 100))
  const [closest] = names.map((name) => ({ name, edits: distance(plain, plainName(name)) })).sort((a, b) =>
    a.edits - b.edits
  )
  if (closest === undefined || closest.edits <= Math.min(2, plain.length >> 2)) return closest?.name
  const words = wordsOf(given)
  return foreignNames.find(([theirs, ours]) => theirs.test(plain) && names.includes(ours))?.[1] ??
    names.filter((name) => wordsOf(name).every((word) => words.includes(word))).sort((a, b) =>
      b.length - a.length
    )[0] ??
    closest.name
}
