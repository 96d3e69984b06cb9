/**
 * What lookups and the admin client have in common: the headers for credentials, and which redirects to follow. Pure.
 * A failure is an error message for the user.
 */
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import type { Shown } from "../connection/credentials.ts"

export const headersOf = ({ authData, authMethodName }: Shown): Result.Result<Record<string, string>, string> => {
  if (authMethodName === "none") return Result.succeed({})
  const headers: Record<string, string> = { "x-pulsar-auth-method-name": authMethodName }
  if (authData !== undefined && authData.length > 0) {
    const secret = Buffer.from(authData)
    headers["authorization"] = authMethodName === "basic" ? `Basic ${secret.toString("base64")}` : `Bearer ${secret}`
  }
  // Check the headers here, because an HTTP client would quote the whole token in its error.
  return Object.values(headers).some((value) => /[^ -~]/.test(value))
    ? Result.fail("the token of auth has characters that an HTTP header cannot hold")
    : Result.succeed(headers)
}

/**
 * Where to repeat a request, with its credentials. Undefined if the answer is no redirect. `remedy` is the advice for a
 * server that is no broker.
 */
export const redirectOf = (
  url: URL,
  { headers: { location }, status }: {
    readonly status: number
    readonly headers: Readonly<Record<string, string | undefined>>
  },
  remedy: string
): Result.Result<URL | undefined, string> => {
  const next = location !== undefined && status >= 300 && status < 400 ? URL.parse(location, url.href) : null
  if (next === null) return Result.succeed(undefined)
  if (status < 307) {
    return Result.fail(
      `${url.host} answers ${status} and points to ${next.origin}${next.pathname}, which no broker does; ${remedy}`
    )
  }
  return next.protocol === "https:" || next.protocol === url.protocol
    ? Result.succeed(next)
    : Result.fail(`${url.host} redirects to ${next.origin}, which has no TLS; give the brokers a TLS web port`)
}
