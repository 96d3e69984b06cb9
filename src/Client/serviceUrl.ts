/**
 * Parses service URLs: `pulsar://host:port,host:port` and `pulsar+ssl://...`.
 */
import * as Result from "effect/Result"
import { unquote } from "../internal/credentialText.ts"

/** The address of one host. */
export interface HostPort {
  readonly host: string
  readonly port: number
}

/** A parsed service URL: at least one host, all with or all without TLS. */
export interface ServiceUrl {
  readonly tls: boolean
  readonly hosts: readonly [HostPort, ...Array<HostPort>]
}

/** Formats an address as `host:port`, with an IPv6 address in brackets. */
export const format = (address: HostPort): string =>
  `${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`

const scheme = /^pulsar(\+ssl)?:\/\/\s*/i
const hostPort = /^(\[[0-9a-fA-F:.]+\]|[^:[\]/\s"']+)(?::(\d{1,5}))?\/?$/

/**
 * Parses a service URL. Spaces and quotes may surround the URL and its hosts, and each host may repeat the scheme. The
 * failure is an error message for the user.
 */
export const parse = (url: string): Result.Result<ServiceUrl, string> => {
  // Never echo a malformed value: a misplaced configuration value may be a secret.
  if (typeof url !== "string") return Result.fail(`a service URL is a text, not ${url === null ? "null" : typeof url}`)
  if (url.includes("@")) {
    return Result.fail("a service URL holds no user name and no password; credentials go into the option auth")
  }
  const list = url.split(/[,;]/).map((part) => unquote(part).replace(/^["'“‘]|["'”’]$/g, "").trim())
  const match = scheme.exec(list[0])
  if (match === null || /[?#=]/.test(url)) {
    // Hide the URL's query in the error, because it may contain a token.
    const shown = url.replace(/([?#=]).*/s, "$1...")
    return Result.fail(
      `${JSON.stringify(shown)} is not a service URL; write pulsar://host:6650 or pulsar+ssl://host:6651`
    )
  }
  const tls = match[1] !== undefined
  const hosts: Array<HostPort> = []
  for (const part of list) {
    const own = scheme.exec(part)
    if (own !== null && (own[1] !== undefined) !== tls) {
      return Result.fail("the service URL mixes pulsar:// and pulsar+ssl://; all its hosts need the same")
    }
    const parts = hostPort.exec(part.replace(scheme, ""))
    const port = parts?.[2] === undefined ? (tls ? 6651 : 6650) : Number(parts[2])
    if (parts === null || port < 1 || port > 65535) {
      return Result.fail(`${JSON.stringify(part)} in the service URL is not host:port`)
    }
    hosts.push({ host: parts[1].replace(/^\[|\]$/g, ""), port })
  }
  return Result.succeed({ tls, hosts: hosts as [HostPort, ...Array<HostPort>] })
}
