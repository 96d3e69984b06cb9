/** Suggests the name that the user probably meant by an unknown one. Pure. */

/** Names of other clients for which the closest of our names would be the wrong one. */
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
  [/^deadlettertopic/, "topic"],
  [/^deadletter(policy|topic)/, "deadLetter"],
  [/^headers$/, "properties"],
  [/^(eventtimestamp|timestamp)$/, "eventTime"],
  [/^groupid$/, "subscription"],
  [/^frombeginning$/, "initialPosition"],
  [/^authentication/, "auth"],
  [/^(usetls|tls)/, "tls"]
]

/** A name without its case and its separators. */
export const plainName = (name: string): string => name.toLowerCase().replace(/[^a-z0-9]/g, "")

const wordsOf = (name: string): ReadonlyArray<string> => name.split(/(?=[A-Z])|[_-]/).map(plainName)

/** The edit distance between two names. A swap of two neighbours is one edit. */
const distance = (from: string, to: string): number => {
  let [before, row]: Array<Array<number>> = [[], Array.from({ length: to.length + 1 }, (_, i) => i)]
  for (let at = 0; at < from.length; at++) {
    const next = [row[0] + 1]
    for (let i = 0; i < to.length; i++) {
      const bySwap = at > 0 && i > 0 && from[at] === to[i - 1] && from[at - 1] === to[i] ? before[i - 1] + 1 : Infinity
      next.push(Math.min(row[i] + Number(from[at] !== to[i]), row[i + 1] + 1, next[i] + 1, bySwap))
    }
    before = row
    row = next
  }
  return row[to.length]
}

const maxTypos = (name: string): number => Math.min(2, name.length >> 2)

/**
 * Whether a key is one typo away from a name, or another spelling of it. Two edits make another name, as with `minPrice` and
 * `maxPrice`. So do other digits, and another letter in a short word, as with `date` and `data`.
 */
export const isNearMiss = (key: string, name: string): boolean => {
  const [given, meant] = [key, name].map((it) => it.toLowerCase().replace(/[\s_-]/g, ""))
  const isReplaced = given.length === meant.length && [...given].sort().join() !== [...meant].sort().join()
  const typos = Number(Math.min(given.length, meant.length) >= (isReplaced ? 6 : 4))
  return Math.abs(given.length - meant.length) <= typos && given.replace(/\D/g, "") === meant.replace(/\D/g, "") &&
    distance(given, meant) <= typos
}

/** Looks for a typo, another client's name for the option, or a name whose words are part of the given one. */
export const meantName = (given: string, names: ReadonlyArray<string>): string | undefined => {
  const plain = plainName(given.slice(0, 100))
  const [closest] = names.map((name) => ({ name, edits: distance(plain, plainName(name)) })).sort((a, b) =>
    a.edits - b.edits
  )
  if (closest === undefined || closest.edits <= maxTypos(plain)) return closest?.name
  const words = wordsOf(given)
  return foreignNames.find(([theirs, ours]) => theirs.test(plain) && names.includes(ours))?.[1] ??
    names.filter((name) => wordsOf(name).every((word) => words.includes(word))).sort((a, b) => b.length - a.length)[0]
}
