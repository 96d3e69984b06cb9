/**
 * Translates a topic pattern into a filter for the broker. The filter lets through at least the topics that match, and
 * the client sorts out the rest. Pure.
 *
 * Brokers read Java's or RE2's syntax, and don't answer a filter that they can't read. They ignore a filter of more
 * than 50 characters. So the filter is the longest beginning of the pattern that is short and means the same
 * everywhere.
 */
const maxLength = 50

const token = /\\[pPu]\{[^}]*\}|\\.|\[(?:\\.|[^\]\\])*\]|\(\?:?|(?:[*+?]|\{[\d,]+\})\??|./gsu
const quantifier = /^[*+?{]/
const commonToken =
  /^(?:[-\w.=:|()]|\(\?:|\\[dDwW.]|\[\^?(?:\w-\w|[\w.=:]|\\[dw.-])+-?\]|\[\^?-(?:\w-\w|\w|\\[dw])*\])$/

/**
 * Splits a valid regular expression at each top-level `|`, and each alternative into its terms, such as `[a-z]+`. A term
 * that brokers may read differently from JavaScript is given as undefined.
 */
const alternativesOf = (pattern: string): Array<Array<string | undefined>> => {
  const alternatives: Array<Array<string | undefined>> = [[]]
  let depth = 0
  for (const [text] of pattern.matchAll(token)) {
    const terms = alternatives[alternatives.length - 1]
    if (depth === 0 && text === "|") {
      alternatives.push([])
      continue
    }
    const isQuantifier = quantifier.test(text)
    const before = depth > 0 || isQuantifier ? terms.pop() : ""
    // RE2 refuses large repeat counts such as `{2000}`, so replace each count with `*` or `+`, which match more.
    const widened = text.startsWith("{") ? (text.startsWith("{0") ? "*" : "+") : text
    terms.push(before !== undefined && (isQuantifier || commonToken.test(text)) ? before + widened : undefined)
    if (text.startsWith("(")) depth++
    if (text === ")") depth--
  }
  return alternatives
}

export const brokerPattern = (pattern: string): string => {
  const beginnings = alternativesOf(pattern).map((terms) =>
    terms.slice(0, Math.min(maxLength, terms.includes(undefined) ? terms.indexOf(undefined) : terms.length))
  )
  while (beginnings.every((terms) => terms.length > 0)) {
    const texts = beginnings.map((terms) => terms.join(""))
    // The filter ends in `.*`, because a partition's name continues after the topic's name.
    const filter = `.*/(?:${[...new Set(texts)].join("|")}).*`
    if (filter.length <= maxLength) return filter
    const longest = Math.max(...texts.map(({ length }) => length))
    beginnings.forEach((terms, i) => texts[i].length === longest && terms.pop())
  }
  return ".*"
}
