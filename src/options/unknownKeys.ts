/** The refusal of keys that are no options, with what to write instead. Pure. */
import { meantName, plainName } from "../internal/nearestName.ts"

/** The known options, each with the text that completes "it must be", if it has one. */
type Known = Readonly<Record<string, { readonly allowed?: string }>>

/** Options that exist elsewhere. `beside` is an option of the object in which people look for them. */
const misplaced: ReadonlyArray<readonly [key: RegExp, beside: string, advice: string]> = [
  [/^(concurrency|ordering|onfailure|retry)$/, "nackDelay", "it is an option of the consumer's run"],
  [/^(message)?listener$/, "nackDelay", "pass the handler to consumer.run"],
  [/^(maxredelivercount|retrytopic)$/, "deadLetter", "it is an option within deadLetter"],
  [/^(codec|schema)$/, "topic", "give the topic its codec, with Topic.make(name, { codec })"]
]

/** Other objects than literals, such as a message or a TestBroker, naturally have further keys. */
const isWrittenAsOptions = (given: object): boolean =>
  [Object.prototype, null].includes(Object.getPrototypeOf(given)) &&
  !Object.keys(given).some((key) => key.startsWith("~"))

const adviceFor = (key: string, given: object, known: Known, prefix: string): string => {
  const elsewhere = misplaced.find(([words, beside]) => words.test(plainName(key)) && Object.hasOwn(known, beside))
  if (elsewhere !== undefined) return elsewhere[2]
  const names = Object.keys(known)
  const meant = meantName(key, names.filter((name) => Reflect.get(given, name) == null))
  if (meant === undefined) return `remove it, or use one of ${names.join(", ")}`
  // The values often differ too: 30 means seconds for operationTimeoutSeconds, and milliseconds for operationTimeout.
  const { allowed } = known[meant]
  return `write ${prefix}${meant}${allowed ? `, which must be ${allowed}` : ""}`
}

/** An error text for each unknown key that has a value. */
export const unknownKeysOf = (given: object, known: Known, prefix = ""): Array<string> => {
  const keys = Object.keys(given).filter((key) => !Object.hasOwn(known, key) && Reflect.get(given, key) != null)
  return keys.length === 0 || !isWrittenAsOptions(given) ?
    [] :
    keys.slice(0, 5).map((key) =>
      `there is no option ${prefix}${key.slice(0, 100)}; ${adviceFor(key, given, known, prefix)}`
    )
}
