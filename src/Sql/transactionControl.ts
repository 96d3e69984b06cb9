/**
 * Finds the statements that begin or end a transaction in a text of SQL. Pure.
 */

/** The start of a comment or a quotation, a word, or a semicolon. */
const token = /--|\/\*|e?'|"|\$(?!\d)[\w\x80-\uffff]*\$|[\w\x80-\uffff][\w$\x80-\uffff]*|;/gi

/** The signs that matter inside each kind of comment or quotation. */
const signs = new Map([
  ["--", /[\n\r]/g],
  ["/*", /\/\*|\*\//g],
  ["'", /'/g],
  ["e'", /\\[^]|'[ \t]*[\n\r]\s*'|''?/g],
  [`"`, /"/g]
])

/** The position after a comment or a quotation. Block comments nest, and other long signs are escapes or continue a text. */
const endOf = (sign: RegExp, text: string, from: number): number => {
  sign.lastIndex = from
  for (let depth = 1; depth > 0;) {
    const found = sign.exec(text)?.[0]
    if (found === undefined) return text.length
    if (found === "/*") depth++
    else if (found === "*/" || found.length === 1) depth--
  }
  return sign.lastIndex
}

/** The words and semicolons outside comments and quotations, in lower case. */
const wordsOf = (text: string): ReadonlyArray<string> => {
  const words: Array<string> = []
  for (let found; (found = token.exec(text)?.[0]) !== undefined;) {
    const word = found.toLowerCase()
    const sign = signs.get(word)
    if (sign !== undefined) token.lastIndex = endOf(sign, text, token.lastIndex)
    else if (!word.startsWith("$")) words.push(word)
    else {
      const end = text.indexOf(found, token.lastIndex)
      token.lastIndex = end < 0 ? text.length : end + found.length
    }
  }
  return words
}

const functionBody = / begin atomic (?:end|.*?; end)(?= )/g
const control = /; (begin|(start|prepare) transaction|commit|end|abort|rollback(?!( \w+)? to )) /

/** Each such statement has one of these words. Most texts have none, and need no parsing. */
const suspect = /begin|transaction|commit|end|abort|rollback/i

export const controlsTransaction = (text: string): boolean =>
  suspect.test(text) && control.test(`; ${wordsOf(text).join(" ")} `.replace(functionBody, ""))
