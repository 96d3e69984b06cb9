/**
 * The key file that hosted Pulsar services give for OAuth 2: JSON with `client_id`, `client_secret` and `issuer_url`.
 *
 * Errors name the file and the field, and never the contents.
 */
import * as Effect from "effect/Effect"
import type * as FileSystem from "effect/FileSystem"
import * as Predicate from "effect/Predicate"
import * as Redacted from "effect/Redacted"
import { Buffer } from "node:buffer"
import { unescape } from "node:querystring"
import { advice } from "../internal/advice.ts"
import { readCredentialFile, shownName } from "../internal/credentialFile.ts"
import { decodeText, isMisread, misread, unquote } from "../internal/credentialText.ts"
import type { PulsarError } from "../PulsarError.ts"
import { unavailable } from "./errors.ts"
import type { ClientCredentials } from "./issuer.ts"

const failure = (problem: string, cause?: unknown) => unavailable(`the OAuth 2 key file ${problem}`, cause)

/** Loads the key file's text, and the name to show in errors. */
const load = Effect.fnUntraced(function*(files: FileSystem.FileSystem, source: string) {
  if (source.startsWith("{")) return { name: "(given as text)", text: source }
  if (!source.startsWith("data:")) {
    return { name: shownName(source), text: decodeText(yield* readCredentialFile(files, source, failure)) }
  }
  const name = "(given as a data: URL)"
  const match = /^data:application\/json(?:;charset=[\w-]+)?(;base64)?,(.*)$/is.exec(source)
  if (match === null) return yield* failure(`${name} must begin with data:application/json;base64,`)
  const data = unescape(match[2])
  return { name, text: match[1] === undefined ? data : decodeText(Buffer.from(data, "base64")) }
})

export const readKeyFile = Effect.fnUntraced(function*(
  files: FileSystem.FileSystem,
  file: string | Redacted.Redacted,
  issuerUrl: string | undefined
): Effect.fn.Return<ClientCredentials, PulsarError> {
  const { name, text } = yield* load(files, unquote(Redacted.isRedacted(file) ? Redacted.value(file) : file))
  const expected = "it must be a JSON object with client_id and client_secret"
  if (text.trim() === "") return yield* failure(`${name} is empty; ${expected}`)
  // The JSON parser's error is dropped, because it quotes the text and so the secret.
  const json = yield* Effect.try({
    try: (): unknown => JSON.parse(text),
    catch: () => failure(`${name} is not JSON; ${expected}`)
  })
  const optional = (key: string) => Predicate.isObject(json) && Predicate.isString(json[key]) ? json[key] : undefined
  const field = (key: string, hint = "") => {
    const value = optional(key)
    if (isMisread(value ?? "")) return Effect.fail(failure(`${name}: its field ${key} ${misread}`))
    return value
      ? Effect.succeed(value)
      : Effect.fail(failure(`${name} has no text in the field ${key}${hint}`))
  }
  return {
    clientId: yield* field("client_id"),
    clientSecret: Redacted.make(yield* field("client_secret")),
    issuerUrl: issuerUrl || (yield* field("issuer_url", `; ${advice.nameIssuer}`)),
    scope: optional("scope")
  }
})
