/** JSON as editors and shells save it. Pure. A failure is a sentence that says what is wrong with the input. */
import * as Result from "effect/Result"
import { parseJson } from "../../Codec/plainData.ts"
import { decodeText } from "../../internal/credentialText.ts"

const notUtf8 = "it is neither UTF-8 nor UTF-16 with a byte order mark; save it as UTF-8"

const whyNoJson = (text: string, thrown: unknown): string => {
  if (text.trim() === "") return "it is not JSON: it is empty"
  if (text.includes("\0")) return notUtf8
  const hint = /^\s*["[{]/.test(text) ? "" : `; a text needs its quotes, like '"hello"'`
  return `it is not JSON: ${thrown instanceof Error ? thrown.message : thrown}${hint}`
}

/** Parses JSON in UTF-8 or UTF-16. The result's `text` has no byte order mark. */
export const readJson = (
  bytes: Uint8Array
): Result.Result<{ readonly text: string; readonly value: unknown }, string> =>
  Result.flatMap(
    Result.try({
      try: () => decodeText(bytes, { fatal: true }),
      catch: () => notUtf8
    }),
    (text) => Result.try({ try: () => ({ text, value: parseJson(text) }), catch: (thrown) => whyNoJson(text, thrown) })
  )
